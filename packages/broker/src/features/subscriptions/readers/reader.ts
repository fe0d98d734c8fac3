import { comparePositions, type Position } from '@daybook/proto';
import type {
  Caller,
  ConsumerSession,
  Delivery,
  EndReason,
  MessageIds,
  SubscribeOptions,
  TopicReader,
  UndeliverableReport,
} from '../../../common/contract/topic.ts';
import { countAcknowledged, countDelivered, Traffic } from '../../../common/contract/traffic.ts';
import type { MessageFilter, Term } from '../../../common/filters/message-filter.ts';
import { isLeadingChunk } from '../../../common/payloads/chunks.ts';
import type { StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { latestOf } from '../../../storage/position-order.ts';
import { isAborted, isHeld, lastStable } from '../../../storage/visibility.ts';
import { randomConsumerName } from '../base/consumer.ts';
import { DecodedEntry, EntryDelivery } from '../base/decoded-entry.ts';
import { DueTimer, earliest } from '../base/due-timer.ts';
import { Throttle } from '../base/throttle.ts';
import { ScreenedEntry, screen, unreadableBatch, verdictOn } from '../dispatch/screening.ts';
import { Undeliverable } from '../dispatch/undeliverable.ts';
import { EntryReader, filteredReadMin } from '../reading/entry-reader.ts';
import type { ReaderParts, ReaderPlace } from '../reading/subscription-parts.ts';
import type { Follower, TailReader } from '../reading/tail-feed.ts';
import { ReaderWindow } from './reader-window.ts';

/**
 * A filter, a position, a window and the session that gets its events. At the end of the log it follows the topic's feed, and otherwise it
 * walks. It has no cursor and no table of jobs. docs/internals/dispatch.md#readers has the rules.
 */
export class Reader implements TopicReader, TailReader {
  readonly name: string;
  readonly consumerName: string;
  readonly caller: Caller;
  readonly connectedSinceMs: number;
  readonly session: ConsumerSession;
  readonly filter: MessageFilter | undefined;
  readonly window: ReaderWindow;
  readonly traffic = new Traffic();
  readonly throttle: Throttle;
  /** Created for the first message that it had to leave out. */
  undeliverable: Undeliverable | undefined;
  /** Entries that were trimmed before it read them. */
  missedCount = 0;
  /** The messages that were there before it began at the end. */
  earlierCount = 0;
  isClosed = false;
  /** Exactly one of these two has its position. */
  walk: EntryReader | undefined;
  #follower: Follower | undefined;
  readonly #parts: ReaderParts;
  readonly #hasEndNotice: boolean;
  /** Where its session knows it to be. Undefined if the session wants no notices. */
  #told: Position | undefined;
  #firstBatch: ReaderPlace['batch'];
  /** The last read has brought entries that the filter rejects. */
  #hasRejected = false;
  #timer: DueTimer | undefined;
  #isWakeScheduled = false;

  constructor(parts: ReaderParts, options: SubscribeOptions, session: ConsumerSession, filter: MessageFilter | undefined, start: ReaderPlace) {
    this.#parts = parts;
    this.name = options.subscription;
    this.consumerName = options.consumerName ?? randomConsumerName(parts.random);
    this.caller = options.caller;
    this.connectedSinceMs = this.traffic.lastFlowMs = parts.clock.wallMs();
    this.session = session;
    this.filter = filter;
    this.window = new ReaderWindow(options.flow.kind === 'window' ? options.flow.size : 0);
    this.throttle = new Throttle(parts.clock);
    this.#hasEndNotice = options.hasEndNotice === true;
    this.#told = options.hasPositionNotices ? start.position : undefined;
    this.moveTo(start);
  }

  /** Every entry up to here was delivered, or is not for this reader. */
  get position(): Position {
    return this.walk?.position ?? this.#parts.host.feed.positionOf(this.#follower as Follower);
  }

  /** Everything up to here is acknowledged too. */
  get markDelete(): Position {
    const [first] = this.window.held;
    return first === undefined ? this.position : this.#parts.log.previous(first);
  }

  get terms(): readonly Term[] | undefined {
    return this.filter?.terms;
  }

  moveTo(start: ReaderPlace): void {
    const { log, host } = this.#parts;
    this.#firstBatch = start.batch;
    this.#told &&= start.position;
    this.#stop();
    this.walk = undefined;
    this.#follower = host.feed.follow(this, start.position);
    if (this.#follower === undefined) this.#walkFrom(start.position, log.ordinal(start.position));
  }

  acknowledge(ids: readonly MessageIds[]): void {
    const count = this.window.release(ids);
    if (count === 0) return;
    countAcknowledged(count, this.#parts.clock, [this.traffic]);
    this.writable();
  }

  resizeWindow(size: number): number {
    this.window.size = size;
    this.writable();
    return this.window.usedCount;
  }

  /** It may have room again, or the log has changed other than by an append. */
  writable(): void {
    const { log, clock, host } = this.#parts;
    if (this.#follower !== undefined && log.terminatedAt !== undefined) host.feed.drop(this.#follower);
    if (this.walk === undefined || this.#isWakeScheduled) return;
    this.#isWakeScheduled = true;
    clock.endOfTurn(() => {
      this.#isWakeScheduled = false;
      this.#step();
    });
  }

  reportUndeliverable(report: UndeliverableReport): void {
    this.undeliverable ??= new Undeliverable();
    this.undeliverable.add(report);
  }

  isEndOfTopic(): boolean {
    const { log } = this.#parts;
    return log.terminatedAt !== undefined && log.countBetween(this.position, log.lastConfirmed) === 0 && !this.walk?.removedCount;
  }

  hasReceivedAll(): boolean {
    return this.isEndOfTopic();
  }

  hasPassed(position: Position): boolean {
    return comparePositions(this.#parts.log.next(this.markDelete), position) > 0;
  }

  /** Tells the session if it has passed entries since its last message, so that it can resume there after those were trimmed. */
  tellPosition(): void {
    const { position } = this;
    if (this.#told === undefined || comparePositions(position, this.#told) <= 0) return;
    this.#told = position;
    this.session.passed?.(position);
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#stop();
    this.#parts.readers.closed(this);
  }

  end(reason: EndReason): void {
    if (this.isClosed) return;
    this.close();
    this.session.ended(reason);
  }

  /** @internal For the feed, as is the next one. */
  take(entries: readonly DecodedEntry[]): boolean {
    const follower = this.#follower as Follower;
    const deliveries: Delivery[] = [];
    const count = this.#select(entries, deliveries);
    if (count < entries.length) {
      this.#parts.host.feed.leave(follower);
      this.#walkFrom(entries[count - 1]?.position ?? follower.position, follower.ordinal + count);
    }
    this.#deliver(deliveries);
    return true;
  }

  dropped(): void {
    const { position, ordinal } = this.#follower as Follower;
    this.#walkFrom(position, ordinal);
  }

  #stop(): void {
    this.walk?.close();
    this.#timer?.arm(undefined);
    if (this.#follower !== undefined) this.#parts.host.feed.leave(this.#follower);
  }

  #walkFrom(start: Position, ordinal: number): void {
    const { clock, log, limits, host, tenant, memory } = this.#parts;
    const { filter } = this;
    const walk: EntryReader = new EntryReader({
      clock,
      log,
      start,
      entriesMax: limits.readEntriesMax,
      bytesMax: limits.readBytesMax,
      isAcknowledged: (position) => isAborted(log, position),
      memory: memory.account(tenant),
      host,
      received: (entries, _, upTo) => this.#received(walk, entries, upTo),
      follow: (after) => this.#follow(after),
      wake: () => this.writable(),
      missed: (count) => this.missed(count),
      failed: () => this.#arm(walk),
    });
    walk.skipTo(start, ordinal);
    walk.selection = filter && { filter, user: host.accounts.ofUser(this.caller) };
    walk.prepare = filter && ((entries) => screen({ clock, owner: tenant }, filter, entries, 'empty'));
    this.walk = walk;
    this.#follower = undefined;
    this.writable();
  }

  /** The walk ends at the end of the log. */
  #follow(after: Position): { stop(): void } | undefined {
    this.#follower = this.#parts.host.feed.follow(this, after);
    if (this.#follower === undefined) return undefined;
    this.walk = undefined;
    if (this.#told !== undefined && comparePositions(after, this.#told) > 0) this.#parts.readers.tellPositionsLater();
    return { stop: () => {} };
  }

  #step(): void {
    const { walk, traffic } = this;
    if (!walk?.canRead) return;
    const isAtEnd = this.#parts.log.countBetween(walk.position, lastStable(this.#parts.log)) === 0;
    const roomCount = isAtEnd ? 1 : this.#roomCount();
    const entriesCount = Math.ceil((roomCount * (traffic.entriesOutCount + 1)) / (traffic.messagesOutCount + 1));
    if (roomCount > 0) walk.readNew(this.#hasRejected ? Math.max(entriesCount, filteredReadMin) : entriesCount);
    else if (this.throttle.untilMs !== undefined) this.#arm(walk);
    if (this.isEndOfTopic() && (this.#hasEndNotice || this.window.usedCount === 0)) this.session.reachedEnd?.();
  }

  #arm(walk: EntryReader): void {
    const { clock } = this.#parts;
    this.#timer ??= new DueTimer(clock, () => {
      this.walk?.retry(clock.monoMs());
      this.throttle.untilMs = undefined;
      if (this.walk !== undefined) this.#arm(this.walk);
      this.#step();
    });
    this.#timer.arm(earliest(walk.retryAtMs, this.throttle.untilMs));
  }

  /** In messages. */
  #roomCount(): number {
    const count = this.session.isWritable ? Math.max(0, this.window.available) : 0;
    if (count === 0 || this.throttle.rates.length === 0) return count;
    return this.throttle.allow(count, this.traffic.bytesOutCount / this.traffic.messagesOutCount || this.#entryBytes);
  }

  get #entryBytes(): number {
    const { log } = this.#parts;
    return log.totalBytes / Math.max(1, log.entriesCount);
  }

  /** With `upTo`, the entries up to there that the read has left out do not match. */
  #received(walk: EntryReader, entries: readonly StoredEntry[], upTo: Position | undefined): void {
    const { log } = this.#parts;
    const deliveries: Delivery[] = [];
    const count = this.#select(entries, deliveries);
    const left = entries[count];
    const passed = upTo === undefined ? entries[count - 1]?.position : left === undefined ? upTo : log.previous(left.position);
    walk.position = latestOf(walk.position, passed !== undefined && isHeld(log, passed) ? lastStable(log) : passed);
    this.#deliver(deliveries);
    this.writable();
  }

  /** Adds the deliveries of the first entries, as far as there is room. Returns how many entries it has dealt with. */
  #select(entries: readonly StoredEntry[], deliveries: Delivery[]): number {
    const { log } = this.#parts;
    let roomCount: number | undefined;
    this.#hasRejected = false;
    for (let at = 0; at < entries.length; at++) {
      const stored = entries[at] as StoredEntry;
      const { position } = stored;
      // The log forgets the aborts of a trimmed ledger.
      if (log.visibility !== undefined && (isHeld(log, position) || comparePositions(position, log.beforeFirst) <= 0)) return at;
      const delivery = isAborted(log, position) ? undefined : this.#deliveryOf(stored instanceof DecodedEntry ? stored : new DecodedEntry(stored));
      if (delivery === 'packed') return at;
      if (delivery === undefined) continue;
      roomCount ??= this.#roomCount();
      if (roomCount <= 0) return at;
      roomCount -= delivery.messagesCount;
      deliveries.push(delivery);
    }
    return entries.length;
  }

  /** Undefined if none of its messages is for this reader. `packed`: only the walk unpacks a batch for a filter. */
  #deliveryOf(entry: DecodedEntry): Delivery | 'packed' | undefined {
    // A redriven message is only for the subscription that failed on it.
    if (entry.message?.metadata.onlyForSubscription !== undefined) return undefined;
    const verdict = this.filter === undefined ? 'all' : entry instanceof ScreenedEntry ? entry.verdict : verdictOn(this.filter, entry);
    if (verdict === undefined) return 'packed';
    if (verdict === 'unreadable') this.reportUndeliverable({ positions: [entry.position], cause: unreadableBatch, isSkipped: true });
    if (verdict !== 'none' && verdict !== 'unreadable') return this.#partOf(entry, verdict);
    this.#hasRejected = true;
    return undefined;
  }

  /** `hidden`: the messages of a batch that do not match. */
  #partOf(entry: DecodedEntry, hidden: 'all' | readonly number[]): Delivery | undefined {
    const first = this.#firstBatch;
    const skippedCount = first !== undefined && comparePositions(first.position, entry.position) === 0 ? first.skippedCount : 0;
    const size = entry.message?.metadata.messagesInBatch;
    if (size === undefined || (hidden === 'all' && skippedCount === 0)) return wholeDeliveryOf(entry);
    const skipped = Array.from({ length: Math.min(size, skippedCount) }, (_, index) => index);
    const delivery = new EntryDelivery(entry);
    delivery.acknowledgedIndexes = hidden === 'all' ? skipped : [...skipped, ...hidden.filter((index) => index >= skipped.length)];
    delivery.messagesCount = size - delivery.acknowledgedIndexes.length;
    return delivery.messagesCount > 0 ? delivery : undefined;
  }

  /** The session may acknowledge or close from inside, so this comes last. */
  #deliver(deliveries: readonly Delivery[]): void {
    if (deliveries.length === 0) return;
    for (const delivery of deliveries) this.window.add(delivery);
    this.#told &&= (deliveries[deliveries.length - 1] as Delivery).entry.position;
    countDelivered(deliveries, this.#parts.clock, [this.traffic]);
    this.throttle.took(deliveries);
    this.session.deliver(deliveries);
  }

  /** It continues after so many entries that it has not read. */
  missed(count: number): void {
    const { logger, topicName } = this.#parts;
    this.missedCount += count;
    logger.warn(
      { topic: topicName, subscription: this.name, missedCount: count },
      'messages were removed before a reader received them: it continues after them',
    );
    this.tellGap(latestOf(this.position, this.#parts.log.beforeFirst));
  }

  /** The session learns where the gap ends, or it would be told again at each reconnect. */
  tellGap(end: Position): void {
    this.session.missed?.();
    if (this.#told === undefined) return;
    this.#told = end;
    this.session.passed?.(end);
  }
}

/** All readers that get a whole entry from the feed share one delivery. */
function wholeDeliveryOf(entry: DecodedEntry): Delivery {
  if (entry.delivery !== undefined) return entry.delivery;
  const delivery = new EntryDelivery(entry);
  const facts = entry.message?.metadata;
  delivery.messagesCount = facts !== undefined && isLeadingChunk(facts) ? 0 : (facts?.messagesInBatch ?? 1);
  entry.delivery = delivery;
  return delivery;
}
