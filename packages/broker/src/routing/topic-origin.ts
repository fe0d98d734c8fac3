import { createHash } from 'node:crypto';
import { ledgerErrors } from '@daybook/ledger';
import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { BrokerApi } from '../contract/broker.js';
import type { Topic } from '../contract/topic.js';
import { createdKey } from '../topic/log-properties.js';

/*
 * Message ids are unique only within one history of one cluster. An origin identifies that history for one topic or
 * partition, as `NAME.PARTITION~INCARNATION.LEDGER.TIME`:
 *
 * - NAME and INCARNATION are hashes: of the topic's name, and of the cluster's identity with the topic's creation time.
 * - LEDGER is the newest ledger that the client may have messages from, and TIME is when the owner said so. A copy of the
 *   cluster's files has the same incarnation and reuses ledger ids, but creates those ledgers after that time.
 */

const originPattern = /^[\w-]{8}\.\d{0,10}~[\w-]{11}\.[0-9a-z]{1,11}\.[0-9a-z]{1,11}$/;

export function isOrigin(text: unknown): text is string {
  return typeof text === 'string' && originPattern.test(text);
}

/** The part of an origin before `~`. */
export function originKey(topic: TopicName): string {
  return `${hash(partitionedTopicOf(topic).full, 8)}.${topic.partition ?? ''}`;
}

/** Issues and checks the origins of a persistent topic on its owner, for one consumer. */
export class TopicOrigin {
  readonly #broker: Pick<BrokerApi, 'ledgerMetadata'>;
  readonly #clock: Clock;
  readonly #topic: Topic;
  readonly #prefix: string;
  #issuedLedgerId: number | undefined;

  constructor({ broker, clock }: { broker: BrokerApi; clock: Clock }, topic: Topic, instanceId: string) {
    this.#broker = broker;
    this.#clock = clock;
    this.#topic = topic;
    const incarnation = JSON.stringify([instanceId, broker.clusterName, topic.storage.log.properties.get(createdKey)]);
    this.#prefix = `${originKey(topic.name)}~${hash(incarnation, 11)}.`;
  }

  /** Undefined while the previously issued origin still covers every message. */
  issue(): string | undefined {
    const { ledgerId } = this.#topic.lastPosition;
    if (ledgerId === this.#issuedLedgerId) return undefined;
    this.#issuedLedgerId = ledgerId;
    return `${this.#prefix}${Math.max(0, ledgerId).toString(36)}.${Math.ceil(this.#clock.wallMs()).toString(36)}`;
  }

  /** Whether the message ids of an earlier origin mean the same messages here. */
  async continues(origin: string): Promise<boolean> {
    if (!origin.startsWith(this.#prefix)) return false;
    const { ledgerId, issuedMs } = fieldsOf(origin);
    const ledgers = this.#topic.storage.log.ledgers();
    if (ledgerId > (ledgers.at(-1)?.ledgerId ?? ledgerId)) return false;
    const newest = ledgers.findLast((ledger) => ledger.ledgerId <= ledgerId);
    if (newest === undefined) return true;
    try {
      const { createdAtMs = 0 } = await this.#broker.ledgerMetadata(newest.storedIn ?? newest.ledgerId);
      return createdAtMs <= issuedMs;
    } catch (error) {
      // It was offloaded, or trimmed just now.
      if (ledgerErrors.NOT_FOUND.is(error)) return true;
      throw error;
    }
  }

  /** Whether the subscription was created after an origin was issued, so that earlier acknowledgements were meant for another. */
  isSubscriptionNewer(subscription: string, origin: string): boolean {
    return (this.#topic.subscriptionCreatedMs?.(subscription) ?? 0) > fieldsOf(origin).issuedMs;
  }
}

function fieldsOf(origin: string): { ledgerId: number; issuedMs: number } {
  const [ledgerId = 0, issuedMs = 0] = origin
    .split('.')
    .slice(-2)
    .map((field) => Number.parseInt(field, 36));
  return { ledgerId, issuedMs };
}

function hash(text: string, length: number): string {
  return createHash('sha256').update(text).digest('base64url').slice(0, length);
}
