import type { Position } from '@daybook/proto';
import type { Random } from '@daybook/runtime';
import { backoffMs } from '@daybook/runtime/internal';
import type { Failure } from '../../../common/contract/dead-letters.ts';
import { topicErrors } from '../../../common/contract/errors.ts';
import type { Attempt, WorkerReport } from '../../../common/contract/jobs.ts';
import type {
  Caller,
  ConsumerSession,
  Delivery,
  EndReason,
  KeyRange,
  MessageIds,
  SeekTarget,
  SubscribeOptions,
  TopicConsumer,
  UndeliverableReport,
} from '../../../common/contract/topic.ts';
import { Traffic } from '../../../common/contract/traffic.ts';
import type { MessageFilter } from '../../../common/filters/message-filter.ts';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import { Permits } from './permits.ts';
import { Worker } from './worker.ts';

/** A worker that asks for so many jobs at once soon begins the rest of a batch too. */
const quickWindowMin = 100;

/** What consumers report of a delivered message, other than success. See `TopicConsumer`. */
export interface AttemptReports {
  giveBack(consumer: Consumer, ids: readonly MessageIds[] | 'all', delayMs: number | undefined, failure: Failure | undefined): void;
  extend(consumer: Consumer, id: MessageIds, timeoutMs: number, attempt: Attempt | undefined): boolean;
  report(consumer: Consumer, report: WorkerReport): void;
}

/** What a consumer asks of the subscription it belongs to. */
export interface ConsumerOwner {
  readonly cursor: Cursor;
  readonly traffic: Traffic;
  readonly filter: MessageFilter | undefined;
  readonly unackedPerConsumerMax: number;
  /** Some job was held by a consumer that has vanished. */
  readonly hasCrashedJobs: boolean;
  /** The consumer may have room now. */
  wake(): void;
  permitted(consumer: Consumer): void;
  acknowledge(consumer: Consumer, ids: readonly MessageIds[]): void;
  acknowledgeUpTo(consumer: Consumer, id: MessageIds): void;
  seek(to: SeekTarget): Promise<void>;
  seekWholeMessage(to: SeekTarget): Promise<void>;
  /** Undefined once the subscription is closed. */
  readonly attempts: AttemptReports | undefined;
  unsubscribe(consumer: Consumer): Promise<void>;
  /** The topic was terminated, and nobody else has what this consumer could still get. */
  isAtEnd(consumer: Consumer): boolean;
  hasDeliveredAllTo(consumer: Consumer): boolean;
  hasBacklogFor(consumer: Consumer): boolean;
  persistAcknowledgements(): Promise<void>;
  reportUndeliverable(report: UndeliverableReport): void;
  hasPassed(position: Position): boolean;
  closed(consumer: Consumer, isClean: boolean): void;
}

export interface ConsumerParts {
  owner: ConsumerOwner;
  session: ConsumerSession;
  options: SubscribeOptions;
  consumerName: string;
  connectedSinceMs: number;
  /** The subscription never has another consumer, so both have the same traffic. */
  isOnlyOne: boolean;
}

/** One connected consumer: its permits, its counters, and the messages collected for it in this turn. */
export class Consumer implements TopicConsumer {
  readonly options: SubscribeOptions;
  readonly consumerName: string;
  readonly priorityLevel: number;
  readonly keyRanges: readonly KeyRange[] | undefined;
  readonly entryBuckets: readonly KeyRange[] | undefined;
  readonly deadLetters: SubscribeOptions['deadLetters'];
  readonly ackTimeoutMs: number;
  /** Reads the compacted view. One that needs every message since its start reads the log instead. */
  readonly readsView: boolean;
  /** An Exclusive consumer with key ranges. */
  readonly filtersKeys: boolean;
  readonly allowsOutOfOrder: boolean;
  /** The consumer has no window, ack timeout or dead-letter policy, so its deliveries need no tracking. */
  readonly mayBeUntracked: boolean;
  readonly isPrefetching: boolean;
  readonly worker: Worker | undefined;
  readonly caller: Caller;
  readonly connectedSinceMs: number;
  readonly permits: Permits;
  readonly traffic: Traffic;
  /** Its own and the subscription's. */
  readonly traffics: readonly Traffic[];
  /** Delivered to it and not acknowledged, given back or timed out. */
  heldCount = 0;
  /** Given back by it and not yet due. */
  readonly retrying: { count: number } = { count: 0 };
  /** The consumer has received entries that the subscription does not track. */
  hasUntracked = false;
  /** Entries outside its key ranges that were passed over. */
  filteredCount = 0;
  /** Set while it gets nothing more, so that a message which may kill its consumer is handled alone. */
  isolation: 'drains' | 'runs-alone' | undefined;
  /** The messages that it has been given in this turn, and when they time out. */
  turn: { readonly deliveries: Delivery[]; readonly dueMs: number | undefined } | undefined;
  readonly #owner: ConsumerOwner;
  readonly session: ConsumerSession;
  readonly #isInOrder: boolean;
  #isClosed = false;

  constructor(parts: ConsumerParts) {
    const { options } = parts;
    this.options = options;
    this.#owner = parts.owner;
    this.session = parts.session;
    this.consumerName = parts.consumerName;
    this.priorityLevel = options.priorityLevel;
    this.keyRanges = options.keyRanges;
    this.entryBuckets = options.entryBuckets;
    this.#isInOrder = options.type === 'Exclusive' || options.type === 'Failover';
    this.deadLetters = options.deadLetters;
    this.ackTimeoutMs = options.ackTimeoutMs;
    this.readsView = readsView(options);
    this.filtersKeys = options.type === 'Exclusive' && options.keyRanges !== undefined;
    this.allowsOutOfOrder = options.allowsOutOfOrder === true;
    this.mayBeUntracked = this.#isInOrder && options.flow.kind === 'credit' && options.ackTimeoutMs === 0 && options.deadLetters === undefined;
    this.worker = options.worker === undefined ? undefined : new Worker(options.worker, options.isOneOfSeveral === true);
    this.isPrefetching = options.isPrefetching === true && this.worker === undefined;
    this.caller = options.caller;
    this.connectedSinceMs = parts.connectedSinceMs;
    this.traffic = parts.isOnlyOne ? parts.owner.traffic : new Traffic();
    this.traffics = parts.isOnlyOne ? [this.traffic] : [this.traffic, parts.owner.traffic];
    this.permits = new Permits(options.flow);
  }

  /** Redelivery to this consumer needs a rewind, because the subscription does not track all of its unacknowledged entries. */
  get needsRewind(): boolean {
    return this.readsView || this.hasUntracked || this.filteredCount > 0;
  }

  /** Pulsar's ordered consumers are told no redelivery counts, so theirs are not worth storing. */
  get seesCounts(): boolean {
    return !this.#isInOrder || this.caller.protocol !== 'binary';
  }

  /** How many unacknowledged messages it may hold. */
  get unackedMax(): number {
    return this.#owner.unackedPerConsumerMax;
  }

  /** How many messages it may get right now. */
  get roomCount(): number {
    if (this.#isClosed || !this.session.isWritable || this.worker?.takesJobs === false) return 0;
    if (this.isolation !== undefined && this.#owner.hasCrashedJobs) return 0;
    return Math.max(0, Math.min(this.permits.available, this.unackedMax - this.heldCount));
  }

  /** A batch normally goes out whole. But messages that wait for permits would time out unseen, or be kept from other workers, keys and topics. */
  get batchRoomCount(): number {
    const { type, heldPerKeyMax, isPrioritized, flow } = this.options;
    const isSlowWorker = this.worker !== undefined && type === 'Shared' && this.heldCount + this.roomCount < quickWindowMin;
    const splits = isSlowWorker || this.ackTimeoutMs > 0 || heldPerKeyMax !== undefined || isPrioritized;
    return splits && flow.kind === 'credit' ? this.roomCount : Number.POSITIVE_INFINITY;
  }

  get hasBacklog(): boolean {
    return this.heldCount < this.unackedMax && this.#owner.hasBacklogFor(this);
  }

  get isFiltered(): boolean {
    return this.#owner.filter !== undefined;
  }

  get markDelete(): Position {
    return this.#owner.cursor.markDelete;
  }

  get isWritable(): boolean {
    return this.session.isWritable;
  }

  /** How long a message waits that was given back `count` times before. */
  negativeAckDelayMs(count: number): number {
    return backoffMs(count, this.options.negativeAckDelayMs, this.options.negativeAckDelayMaxMs ?? this.options.negativeAckDelayMs);
  }

  /** Messages it held are no longer its own. */
  release(count: number): void {
    this.heldCount -= count;
    if (this.heldCount === 0) this.isolation = undefined;
    this.permits.release(count);
  }

  /** Hands the turn's messages to the session. All states are right before it is called: it may acknowledge, or close, from inside. */
  flush(): void {
    const turn = this.turn;
    this.turn = undefined;
    if (turn !== undefined && !this.#isClosed) this.session.deliver(turn.deliveries);
  }

  permit(count: number): void {
    if (this.#isClosed) return;
    this.permits.add(count);
    this.#owner.permitted(this);
  }

  resizeWindow(size: number): number {
    const usedCount = this.permits.resize(size);
    this.writable();
    return usedCount;
  }

  writable(): void {
    if (!this.#isClosed) this.#owner.wake();
  }

  acknowledge(ids: readonly MessageIds[], options?: { readonly isCumulative?: boolean }): void {
    if (options?.isCumulative && !this.#isInOrder) throw topicErrors.CUMULATIVE_REFUSED();
    if (this.#isClosed || this.worker?.state.kind === 'resetting') return;
    if (!options?.isCumulative) this.#owner.acknowledge(this, ids);
    else for (const id of ids) this.#owner.acknowledgeUpTo(this, id);
  }

  negativeAcknowledge(ids: readonly MessageIds[] | 'all', delayMs?: number, failure?: Failure): void {
    if (!this.#isClosed) this.#owner.attempts?.giveBack(this, ids, delayMs, failure);
  }

  extend(id: MessageIds, timeoutMs: number, attempt?: Attempt): boolean {
    return !this.#isClosed && this.#owner.attempts?.extend(this, id, timeoutMs, attempt) === true;
  }

  report(report: WorkerReport): void {
    if (!this.#isClosed) this.#owner.attempts?.report(this, report);
  }

  async persistAcknowledgements(): Promise<void> {
    await this.#owner.persistAcknowledgements();
  }

  reportUndeliverable(report: UndeliverableReport): void {
    if (!this.#isClosed) this.#owner.reportUndeliverable(report);
  }

  async seek(to: SeekTarget): Promise<void> {
    if (!this.#isClosed) await (this.options.joinsChunks ? this.#owner.seekWholeMessage(to) : this.#owner.seek(to));
  }

  async unsubscribe(): Promise<void> {
    if (!this.#isClosed) await this.#owner.unsubscribe(this);
  }

  isEndOfTopic(): boolean {
    return this.#owner.isAtEnd(this);
  }

  hasReceivedAll(): boolean {
    return this.#owner.hasDeliveredAllTo(this);
  }

  hasPassed(position: Position): boolean {
    return this.#owner.hasPassed(position);
  }

  close(how?: { readonly isClean: boolean }): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.turn = undefined;
    this.#owner.closed(this, how?.isClean === true);
  }

  /** The subscription ends it: the session is told. */
  end(reason: EndReason | 'outrun'): void {
    if (this.#isClosed) return;
    this.close();
    this.session.ended(reason);
  }
}

export function readsView({ isCompacted, needsDeletions, initial }: SubscribeOptions): boolean {
  return isCompacted === true && !(needsDeletions === true && typeof initial === 'object');
}

/** As Pulsar names consumers: five letters or digits. */
export function randomConsumerName(random: Random): string {
  const alphabet = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789';
  let name = '';
  for (let bits = random.u32(); name.length < 5; bits = Math.floor(bits / alphabet.length)) name += alphabet[bits % alphabet.length];
  return name;
}
