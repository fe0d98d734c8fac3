import { createHash } from 'node:crypto';
import { ledgerErrors } from '@daybook/ledger';
import { comparePositions, type EntryId, type LedgerId, type Position, partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { BrokerApi } from '../../admin/broker-api.ts';
import type { LogIdentity, LogSource } from '../../common/contract/backups.ts';
import type { InitialPosition } from '../../common/contract/topic.ts';
import { beforeAll, justBefore } from '../../storage/managed-ledger-api.ts';
import { sourcesIn } from '../../topics/base/log-properties.ts';
import { identityOfLog } from '../../topics/registry/topic-identities.ts';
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
 *
 * A restored log has an origin of its own. It also accepts those of its sources, from readers that have not read beyond the backup.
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
  return hashOfCluster({ instanceId: (await broker.instanceId?.()) ?? '', clusterName: broker.clusterName });
}

/** Names one incarnation of a topic in one cluster. */
export async function topicIdentity(broker: BrokerApi, incarnation: string | undefined): Promise<string> {
  return hashOfTopic({ instanceId: (await broker.instanceId?.()) ?? '', clusterName: broker.clusterName, incarnation });
}

function hashOfCluster({ instanceId, clusterName }: LogIdentity): string {
  return hash(JSON.stringify([instanceId, clusterName]), 11);
}

/** The {@link topicIdentity} of a log's topic. */
export function hashOfTopic(log: LogIdentity): string {
  return hash(JSON.stringify([hashOfCluster(log), log.incarnation]), identityLength);
}

/** 0 for a plain topic. */
export function partitionIn(origin: string): number {
  return Number(origin.slice(origin.indexOf('.') + 1, origin.indexOf('~')));
}

export function identityIn(origin: string): string {
  return origin.slice(origin.indexOf('~') + 1).slice(0, identityLength);
}

/** The text before LEDGER. Applications may have stored positions of 0.6.0, which begin with `previous`: its INCARNATION differs between partitions. */
type Prefixes = Readonly<Record<'current' | 'previous', string>>;

function prefixesOf(topic: TopicName, log: LogIdentity): Prefixes {
  const key = originKey(topic);
  const ofLog = hash(JSON.stringify([hashOfCluster(log), log.created]), 11);
  return { current: `${key}~${hashOfTopic(log)}${ofLog.slice(identityLength)}.`, previous: `${key}~${ofLog}.` };
}

function hasPrefix(origin: string, { current, previous }: Prefixes): boolean {
  return origin.startsWith(current) || origin.startsWith(previous);
}

/** Issues and checks the origins of a persistent topic on its owner. All of its consumers share one. */
export class TopicOrigin {
  readonly #broker: BrokerApi;
  readonly #clock: Clock;
  readonly #topic: Topic;
  readonly #identity: LogIdentity;
  readonly #prefixes: Prefixes;
  /** Of the ledger that was last asked for, so that a crowd of returning clients costs one read. */
  #creation: { readonly ledgerId: LedgerId; readonly atMs: Promise<number> } | undefined;

  static known(topic: Topic): TopicOrigin | undefined {
    return ofTopics.get(topic);
  }

  static async of(parts: { broker: BrokerApi; clock: Clock }, topic: Topic): Promise<TopicOrigin> {
    const identity = await identityOfLog(parts.broker, { name: topic.name, log: topic.storage.log });
    return ofTopics.getOrInsertComputed(topic, () => new TopicOrigin(parts, topic, identity));
  }

  private constructor({ broker, clock }: { broker: BrokerApi; clock: Clock }, topic: Topic, identity: LogIdentity) {
    this.#broker = broker;
    this.#clock = clock;
    this.#topic = topic;
    this.#identity = identity;
    this.#prefixes = prefixesOf(topic.name, identity);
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

  /** Whether the message ids of an earlier origin mean the same messages here. `start` is that of a reader. */
  async continues(origin: string, start: InitialPosition | undefined): Promise<boolean> {
    if (!hasPrefix(origin, this.#prefixes))
      return this.#sources.some((source) => hasPrefix(origin, prefixesOf(this.#topic.name, source)) && isWithin(start, source));
    const { ledgerId, issuedMs } = fieldsOf(origin);
    const ledgers = this.#topic.storage.log.ledgers();
    if (ledgerId > (ledgers.at(-1)?.ledgerId ?? ledgerId)) return false;
    const newest = ledgers.findLast((ledger) => ledger.ledgerId <= ledgerId);
    return newest === undefined || (await this.#creationOf(newest.storedIn ?? newest.ledgerId)) <= issuedMs;
  }

  /** For a reader that has only the origin of another partition: whether that is from a source, of which it has read more than the backup had. */
  isBeyondSource(voucher: string, start: InitialPosition): boolean {
    const identity = identityIn(voucher);
    // A partitioned topic that was emptied and then restored is still the same incarnation.
    if (identity === hashOfTopic(this.#identity) && fieldsOf(voucher).issuedMs >= Number(this.#identity.created)) return false;
    const source = this.#sources.find((one) => hashOfTopic(one) === identity);
    return source !== undefined && typeof start === 'object' && !isWithin(start, source);
  }

  get #sources(): LogSource[] {
    return sourcesIn(this.#topic.storage.log.properties);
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

function isWithin(start: InitialPosition | undefined, { upTo }: LogSource): boolean {
  if (typeof start !== 'object') return start === 'earliest';
  return comparePositions(start.isInclusive ? justBefore(start.position) : start.position, upTo) <= 0;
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
