import { createHash } from 'node:crypto';
import { ledgerErrors } from '@daybook/ledger';
import { type EntryId, type LedgerId, type Position, partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { BrokerApi } from '../../admin/broker-api.ts';
import { beforeAll } from '../../storage/managed-ledger-api.ts';
import { createdKey, incarnationKey } from '../../topics/base/log-properties.ts';
import type { Topic } from '../../topics/topic/topic.ts';

/*
 * Message ids are unique only within one history of one cluster. An origin identifies that history for one topic or
 * partition, as `NAME.PARTITION~INCARNATION.LEDGER.TIME.MARK`:
 *
 * - NAME is a hash of the topic's name. INCARNATION is the topic's identity, which all partitions share, and a hash of the log's
 *   creation time, which tells a restored or recreated partition from the earlier one.
 * - LEDGER is the newest ledger that the client may have messages from. TIME is the owner's, or any later one that the log and the
 *   subscription have recorded, so a clock that is behind causes no reset. A copy of the cluster's files has the same incarnation
 *   and reuses ledger ids, but creates those ledgers after that time.
 * - MARK is the subscription's stored mark-delete position, in two fields. The client may never have seen the messages before it.
 *   A crash loses recent acknowledgements, but never moves the subscription behind this position.
 */

const originPattern = /^[\w-]{8}\.\d{0,10}~[\w-]{11}(\.-?[0-9a-z]{1,11}){4}$/;

export function isOrigin(text: unknown): text is string {
  return typeof text === 'string' && originPattern.test(text);
}

const identityLength = 6;
const keys = new WeakMap<TopicName, string>();
const ofTopics = new WeakMap<Topic, TopicOrigin>();

/** The part of an origin before `~`. */
export function originKey(topic: TopicName): string {
  const key = keys.get(topic) ?? `${hash(partitionedTopicOf(topic).full, 8)}.${topic.partition ?? ''}`;
  keys.set(topic, key);
  return key;
}

/** Differs between clusters, also if they have the same name. */
export async function clusterIdentity(broker: BrokerApi): Promise<string> {
  return hash(JSON.stringify([await broker.instanceId?.(), broker.clusterName]), 11);
}

/** Names one incarnation of a topic in one cluster. */
export async function topicIdentity(broker: BrokerApi, incarnation: string | undefined): Promise<string> {
  return hash(JSON.stringify([await clusterIdentity(broker), incarnation]), identityLength);
}

export function identityIn(origin: string): string {
  return origin.slice(origin.indexOf('~') + 1).slice(0, identityLength);
}

/** The text before LEDGER. Applications may have stored positions of 0.6.0, which begin with `previous`: its INCARNATION differs between partitions. */
type Prefixes = Readonly<Record<'current' | 'previous', string>>;

/** Issues and checks the origins of a persistent topic on its owner. All of its consumers share one. */
export class TopicOrigin {
  readonly #broker: BrokerApi;
  readonly #clock: Clock;
  readonly #topic: Topic;
  readonly #cluster: string;
  readonly #identity: string;
  /** The creation time that {@link #prefixes} were made from. */
  #created: string | undefined;
  #knownPrefixes: Prefixes | undefined;
  /** Of the ledger that was last asked for, so that a crowd of returning clients costs one read. */
  #creation: { readonly ledgerId: LedgerId; readonly atMs: Promise<number> } | undefined;

  static known(topic: Topic): TopicOrigin | undefined {
    return ofTopics.get(topic);
  }

  static async of(parts: { broker: BrokerApi; clock: Clock }, topic: Topic): Promise<TopicOrigin> {
    const { broker } = parts;
    const whole = topic.name.partition === undefined ? undefined : await broker.partitionedTopics.find(partitionedTopicOf(topic.name));
    const identity = await topicIdentity(broker, whole?.incarnation ?? topic.storage.log.properties.get(incarnationKey));
    const cluster = await clusterIdentity(broker);
    return ofTopics.getOrInsertComputed(topic, () => new TopicOrigin(parts, topic, cluster, identity));
  }

  private constructor({ broker, clock }: { broker: BrokerApi; clock: Clock }, topic: Topic, cluster: string, identity: string) {
    this.#broker = broker;
    this.#clock = clock;
    this.#topic = topic;
    this.#cluster = cluster;
    this.#identity = identity;
  }

  get #prefixes(): Prefixes {
    const created = this.#topic.storage.log.properties.get(createdKey);
    if (created === this.#created && this.#knownPrefixes !== undefined) return this.#knownPrefixes;
    const key = originKey(this.#topic.name);
    const ofLog = hash(JSON.stringify([this.#cluster, created]), 11);
    this.#created = created;
    this.#knownPrefixes = { current: `${key}~${this.#identity}${ofLog.slice(identityLength)}.`, previous: `${key}~${ofLog}.` };
    return this.#knownPrefixes;
  }

  /** Covers every message up to the end of the newest ledger. */
  issue(subscription: string): string {
    const { ledgerId, entryId } = this.#topic.lastPosition;
    const { log } = this.#topic.storage;
    const mark = log.cursors.get(subscription)?.storedMark ?? beforeAll;
    const { lastStamp } = log.ledger(log.previous({ ledgerId, entryId: (entryId + 1) as EntryId }).ledgerId) ?? {};
    const recordedMs = Math.max(lastStamp?.storedAtMs ?? 0, this.#topic.subscriptionStartedMs?.(subscription) ?? 0);
    const issuedMs = Math.ceil(Math.max(this.#clock.wallMs(), recordedMs));
    const prefix = this.#prefixes.current;
    return `${prefix}${ledgerId.toString(36)}.${issuedMs.toString(36)}.${mark.ledgerId.toString(36)}.${mark.entryId.toString(36)}`;
  }

  /** Whether the message ids of an earlier origin mean the same messages here. */
  async continues(origin: string): Promise<boolean> {
    if (!origin.startsWith(this.#prefixes.current) && !origin.startsWith(this.#prefixes.previous)) return false;
    const { ledgerId, issuedMs } = fieldsOf(origin);
    const ledgers = this.#topic.storage.log.ledgers();
    if (ledgerId > (ledgers.at(-1)?.ledgerId ?? ledgerId)) return false;
    const newest = ledgers.findLast((ledger) => ledger.ledgerId <= ledgerId);
    return newest === undefined || (await this.#creationOf(newest.storedIn ?? newest.ledgerId)) <= issuedMs;
  }

  #creationOf(ledgerId: LedgerId): Promise<number> {
    if (this.#creation?.ledgerId === ledgerId) return this.#creation.atMs;
    const atMs = this.#broker.ledgerMetadata(ledgerId).then(
      ({ createdAtMs = 0 }) => createdAtMs,
      (error: unknown) => {
        this.#creation = undefined;
        // It was offloaded, or trimmed just now.
        if (ledgerErrors.NOT_FOUND.is(error)) return 0;
        throw error;
      },
    );
    this.#creation = { ledgerId, atMs };
    return atMs;
  }

  /**
   * Whether the subscription was created or moved after an origin was issued. An earlier acknowledgement
   * would then cover unseen messages, or undo a replay. The time is lost when the topic is unloaded, but the position is not.
   */
  isSubscriptionReplaced(subscription: string, origin: string): boolean {
    const { issuedMs, mark } = fieldsOf(origin);
    const current = this.#topic.markDeleteOf?.(subscription) ?? mark;
    return (this.#topic.subscriptionStartedMs?.(subscription) ?? 0) > issuedMs || this.#topic.storage.log.countBetween(current, mark) > 0;
  }
}

function fieldsOf(origin: string): { ledgerId: number; issuedMs: number; mark: Position } {
  const [ledgerId = 0, issuedMs = 0, markLedgerId, entryId] = origin
    .split('.')
    .slice(-4)
    .map((field) => Number.parseInt(field, 36));
  return { ledgerId, issuedMs, mark: { ledgerId: markLedgerId, entryId } as Position };
}

function hash(text: string, length: number): string {
  return createHash('sha256').update(text).digest('base64url').slice(0, length);
}
