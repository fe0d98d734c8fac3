import { ledgerErrors } from '@daybook/ledger';
import { batchedBytesMax, entryPayloadBytesMax, type TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { BacklogLimits, QuotaAction } from '../../cluster/policies/backlog-quota.ts';
import { MessageRate, tightest } from '../../cluster/policies/message-rate.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { publishRate } from '../../cluster/policies/rates.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Excess } from '../../common/contract/explanation.ts';
import type { MessageFacts } from '../../common/contract/topic.ts';
import { transactionOf } from '../../common/contract/transactions.ts';
import { DueTimer } from '../../features/subscriptions/base/due-timer.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import type { TopicHost } from '../base/topic-host.ts';
import { BacklogQuota, type BacklogQuotaParts } from '../upkeep/backlog-quota.ts';
import type { Producer } from './producers.ts';

/** What producers may send while the quota makes them wait: enough to tell them when their time-out comes. */
const heldBytesMax = 64 * 1024;

/** What an empty message counts towards the size of a batch. */
const batchedBytesMin = batchedBytesMax({ sequenceId: 0n, publishTimeMs: 0, payload: new Uint8Array(0) });

/** A publish that waits for the quota. */
export interface HeldPublish {
  readonly producer: Producer;
  readonly entry: Uint8Array;
  readonly facts: MessageFacts;
}

export interface PublishControlParts {
  readonly clock: Clock;
  readonly topicName: string;
  /** All that limit it: the topic's own, the broker's. */
  readonly rates: readonly MessageRate[];
  /** Producers wait for this rate too, but their messages do not use it up. */
  readonly dispatchRate?: MessageRate | undefined;
  readonly quota: BacklogQuota | undefined;
  /** Creates the quota for the replicators of remote clusters, which counts fewer backlogs. */
  readonly replicatorQuota?: (() => BacklogQuota) | undefined;
  /** To the log. */
  publish(held: HeldPublish): void;
}

/** Stands before the log of a topic whose policies limit publishing: makes producers wait for the rate, and holds or refuses their messages beyond the quota. */
export class PublishControl {
  readonly quota: BacklogQuota | undefined;
  rateLimitedCount = 0;
  readonly #parts: PublishControlParts;
  readonly #awaitedRates: readonly MessageRate[];
  readonly #timer: DueTimer;
  #replicatorQuota: BacklogQuota | undefined;
  #held: HeldPublish[] = [];
  #heldBytes = 0;
  #released: PromiseWithResolvers<void> | undefined;
  #waiters: { readonly task: () => void; readonly isReplicator: boolean }[] = [];

  constructor(parts: PublishControlParts) {
    this.#parts = parts;
    this.quota = parts.quota;
    this.#awaitedRates = parts.dispatchRate === undefined ? parts.rates : [...parts.rates, parts.dispatchRate];
    this.#timer = new DueTimer(parts.clock, () => this.#wake());
  }

  /** Who holds up producers right now. */
  get limitedBy(): MessageRate | undefined {
    return tightest(this.#awaitedRates);
  }

  /** A batch passes whole, so one that the broker makes takes no more than a tenth of a second of any rate. */
  get batchBytesMax(): number | undefined {
    let bytesMax: number | undefined;
    for (const { limit } of this.#parts.rates) {
      const bytesPerSecond = (Math.min(limit.bytes, limit.messages * batchedBytesMin) * 1000) / limit.periodMs;
      bytesMax = Math.min(bytesMax ?? Number.POSITIVE_INFINITY, Math.floor(bytesPerSecond / 10));
    }
    return bytesMax;
  }

  /** A replicator waits only for rates: the backlog that holds other producers may need its progress to shrink. */
  isFull(isReplicator = false): boolean {
    return this.#isHolding(isReplicator) || this.limitedBy !== undefined;
  }

  #isHolding(isReplicator: boolean): boolean {
    return !isReplicator && this.#heldBytes >= heldBytesMax;
  }

  /** Measures the backlog quota that applies to this kind of producer. */
  excessFor(isReplicator: boolean): Excess | undefined {
    if (isReplicator) this.#replicatorQuota ??= this.#parts.replicatorQuota?.();
    const quota = isReplicator ? this.#replicatorQuota : this.quota;
    quota?.publishing();
    return quota?.excess;
  }

  /** Calls `task` once there is room, never synchronously. Waiting producers take turns. */
  onDrain(task: () => void, isReplicator = false): void {
    this.#waiters.push({ task, isReplicator });
    this.#arm();
  }

  /** Whether a message may go to the log now; if not, it is kept and goes later. `TOPIC_QUOTA_EXCEEDED`. */
  admit(producer: Producer, entry: Uint8Array, facts: MessageFacts): boolean {
    const { isReplicator } = producer;
    if (isReplicator && facts.markerType !== undefined) return true;
    const excess = this.excessFor(isReplicator);
    if (excess !== undefined && (excess.action === 'producer_exception' || producer.failsOverQuota || isReplicator))
      throw topicErrors.QUOTA_EXCEEDED(this.#parts.topicName, excess.detail);
    if (excess === undefined && (isReplicator || this.#held.length === 0)) return true;
    // A held entry could outlast its transaction.
    if (transactionOf(facts) !== undefined) throw topicErrors.QUOTA_EXCEEDED(this.#parts.topicName, excess?.detail ?? 'earlier messages are waiting');
    if (entry.length > entryPayloadBytesMax) throw ledgerErrors.TOO_LARGE(entry.length, entryPayloadBytesMax);
    this.#held.push({ producer, entry: Uint8Array.from(entry), facts: keptFacts(facts) });
    this.#heldBytes += entry.length;
    return false;
  }

  /** Undefined unless {@link admit} would keep a message of this producer. Resolves when that may have changed. */
  untilReleased(producer: Producer): Promise<void> | undefined {
    const excess = this.excessFor(false);
    const wouldHold = excess === undefined ? this.#held.length > 0 : excess.action !== 'producer_exception' && !producer.failsOverQuota;
    if (!wouldHold) return undefined;
    this.#released ??= Promise.withResolvers();
    return this.#released.promise;
  }

  #endWaits(): void {
    this.#released?.resolve();
    this.#released = undefined;
  }

  /** So much went to the log. */
  published(messagesCount: number, bytes: number): void {
    this.quota?.stored(bytes);
    this.#replicatorQuota?.stored(bytes);
    for (const rate of this.#parts.rates) rate.take(messagesCount, bytes);
  }

  /** The producer was told that the oldest of its `unansweredCount` publishes failed. True: it was kept here, and is dropped. */
  withdraw(producer: Producer, unansweredCount: number): boolean {
    const own = this.#held.filter((held) => held.producer === producer);
    if (unansweredCount > own.length) return false;
    const [oldest] = own;
    this.#held = this.#held.filter((held) => held !== oldest);
    this.#heldBytes -= oldest?.entry.length ?? 0;
    this.#wake();
    return true;
  }

  /** What waits goes to the log, as far as the quota lets it. */
  release(): void {
    while (this.#held.length > 0) {
      this.quota?.publishing();
      if (this.quota?.excess?.action === 'producer_request_hold') break;
      const held = this.#held.shift() as HeldPublish;
      this.#heldBytes -= held.entry.length;
      this.#parts.publish(held);
    }
    this.#endWaits();
    this.#wake();
  }

  /** All that waits goes to the log, whatever the quota says. */
  flush(): void {
    this.#heldBytes = 0;
    for (const held of this.#held.splice(0)) this.#parts.publish(held);
    this.#endWaits();
    this.#arm();
  }

  /** Returns what still waits. */
  close(): readonly HeldPublish[] {
    this.quota?.close();
    this.#replicatorQuota?.close();
    this.#timer.arm(undefined);
    this.#endWaits();
    // Deferred, or a woken producer would overtake its own held messages.
    for (const { task } of this.#waiters.splice(0)) this.#parts.clock.endOfTurn(task);
    return this.#held.splice(0);
  }

  /** What waited before the policies changed. */
  adopt(held: readonly HeldPublish[]): void {
    this.#held = [...held];
    for (const { entry } of held) this.#heldBytes += entry.length;
    this.release();
  }

  /** Waiters always have a timer, unless the backlog quota holds them: then {@link release} wakes them. */
  #arm(): void {
    if (this.#waiters.every(({ isReplicator }) => this.#isHolding(isReplicator))) return;
    const rate = this.limitedBy;
    if (rate !== undefined) this.rateLimitedCount++;
    this.#timer.arm(this.#parts.clock.monoMs() + (rate?.waitMs ?? 0));
  }

  /** One after the other, as long as there is something for them; who gets something queues up behind the others. */
  #wake(): void {
    for (let left = this.#waiters.length; left > 0 && this.limitedBy === undefined; left--) {
      const index = this.#waiters.findIndex(({ isReplicator }) => !this.#isHolding(isReplicator));
      if (index < 0) break;
      this.#waiters.splice(index, 1)[0]?.task();
    }
    this.#arm();
  }
}

/** Those that are passed are good for the call only. */
function keptFacts({
  producerName,
  sequenceId,
  highestSequenceId,
  publishTimeMs,
  deliverAtMs,
  messagesInBatch,
  uuid,
  chunkId,
  chunksCount,
  markerType,
  replicatedFrom,
  properties,
}: MessageFacts): MessageFacts {
  const replication = { markerType, replicatedFrom, properties };
  return { producerName, sequenceId, highestSequenceId, publishTimeMs, deliverAtMs, messagesInBatch, uuid, chunkId, chunksCount, ...replication };
}

type RatesHost = Pick<TopicHost, 'clock' | 'groupRate' | 'accountOf' | 'publishRate'>;

/** The publish rates of a topic: its own, its resource group's, its tenant's and the broker's. */
export function publishRates(host: RatesHost, name: TopicName, effective: Readonly<Policies>): MessageRate[] {
  const limit = publishRate(effective);
  const rates = [limit && new MessageRate(host.clock, 'Topic', limit), ...sharedPublishRates(host, name, effective), host.publishRate];
  return rates.filter((rate) => rate !== undefined);
}

/** Those of its resource group and its tenant. */
export function sharedPublishRates(host: RatesHost, { tenant }: TopicName, effective: Readonly<Policies>): MessageRate[] {
  return [host.groupRate(effective.resource_group_name)?.publish, host.accountOf(tenant)?.publish.rate].filter((rate) => rate !== undefined);
}

export interface PublishPolicies {
  readonly backlog?: BacklogLimits;
  readonly rates: readonly MessageRate[];
}

/** Undefined where no policy limits publishing: then messages go straight to the log. */
export function publishControl(
  { backlog, rates }: PublishPolicies,
  parts: Omit<PublishControlParts, 'rates' | 'quota'> &
    Omit<BacklogQuotaParts, 'lifted'> & { cursorsLimitingRemotes(quotaBytes: number): readonly Cursor[] },
): PublishControl | undefined {
  const hasQuota = backlog !== undefined && Math.min(backlog.bytes, backlog.ageMs) !== Number.POSITIVE_INFINITY;
  if (rates.length === 0 && !hasQuota) return undefined;
  const quota = hasQuota ? new BacklogQuota({ ...parts, lifted: () => control.release() }, backlog) : undefined;
  const replicatorQuota = (): BacklogQuota => {
    const limits = withoutEviction(backlog as BacklogLimits);
    const cursors = (): readonly Cursor[] => parts.cursorsLimitingRemotes(limits.bytes);
    return new BacklogQuota({ ...parts, cursors, lifted: () => {} }, limits);
  };
  const control: PublishControl = new PublishControl({ ...parts, rates, quota, replicatorQuota: quota && replicatorQuota });
  return control;
}

/** The topic's main quota does the evicting. */
function withoutEviction(limits: BacklogLimits): BacklogLimits {
  const { bytes, bytesAction, ageMs, ageAction } = limits;
  const blocking = (limit: number, action: QuotaAction): number => (action === 'consumer_backlog_eviction' ? Number.POSITIVE_INFINITY : limit);
  return { ...limits, bytes: blocking(bytes, bytesAction), ageMs: blocking(ageMs, ageAction) };
}
