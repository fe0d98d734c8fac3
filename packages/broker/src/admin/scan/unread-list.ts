import { comparePositions, messageIdText, type Position } from '@daybook/proto';
import type { Clock, Timer } from '@daybook/runtime';
import { partitionPoint, within } from '@daybook/runtime/internal';
import { topicErrors } from '../../common/contract/errors.ts';
import { gapAfter, gapBefore, inboxLimits, type UnreadChanges } from '../../common/contract/history.ts';
import type { ScanCursor } from '../../common/contract/scan.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { MessageFilter } from '../../common/filters/message-filter.ts';
import type { DecodedEntry } from '../../features/subscriptions/base/decoded-entry.ts';
import { verdictOn } from '../../features/subscriptions/dispatch/screening.ts';
import { cursorAfter } from '../../features/subscriptions/reading/scanned-messages.ts';
import type { Follower } from '../../features/subscriptions/reading/tail-feed.ts';
import { imposedFilter } from '../../features/subscriptions/subscription-filter.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import { lastStable } from '../../storage/visibility.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { isAcknowledged, type UnreadMessage, type UnreadStep } from './partition-history.ts';

/** While nothing can announce a change, it looks again after this time. */
const pollMs = 1000;
/** The wall clock may be set meanwhile. */
const dueCheckMaxMs = 60_000;
/** The inbox needs this time to learn that a message waits. */
const noticeMs = 250;

export interface UnreadListParts {
  readonly clock: Clock;
  readonly topic: PersistentTopic;
  /** Undefined in a partition that the subscription has not reached yet. */
  readonly marks: Cursor | undefined;
  readonly filter: MessageFilter | undefined;
}

/**
 * The newest unread messages of one open inbox in one partition, and all that wait for their time. It reads them, and then follows the cursor,
 * the end of the log and the clock.
 */
export class UnreadList {
  /** How many results its inbox has got, if none was lost. */
  version = 0;
  /** Of older messages, it lists only those that wait. Undefined if there are none. */
  from: ScanCursor | undefined;
  /** Older messages have not been read yet. Undefined if there are none, or if too many wait. */
  searchFrom: ScanCursor | undefined;
  to: ScanCursor;
  /** The oldest is the first. */
  readonly messages: UnreadMessage[] = [];
  readonly #parts: UnreadListParts;
  readonly #begunMs: number;
  /** The subscription's, when the list began. */
  readonly #firstFilter: MessageFilter | undefined;
  readonly #delayed = new Set<UnreadMessage>();
  /** What the inbox has not been told yet. */
  readonly #changed = new Map<UnreadMessage, 'added' | 'due' | 'removed'>();
  readonly #marksWatch: { stop(): void } | undefined;
  #follower: Follower | undefined;
  /** After the last entry that may be for this inbox, as far as the feed has come. */
  #offered: ScanCursor;
  #timer: Timer | undefined;
  #nextDueMs = Number.POSITIVE_INFINITY;
  #isReset = true;
  #isClosed = false;
  #hasNews = true;
  #wake: (() => void) | undefined;

  constructor(parts: UnreadListParts) {
    this.#parts = parts;
    this.#begunMs = parts.clock.wallMs();
    this.#firstFilter = this.#subscriptionFilter();
    this.to = cursorAfter(lastStable(parts.topic.log));
    this.from = this.to;
    this.searchFrom = this.to;
    this.#offered = this.to;
    this.#marksWatch = parts.marks?.watch({ acknowledged: (first, last) => this.#acknowledged(first, last), reset: () => this.close() });
  }

  /** How many older messages it has room for. */
  get missingCount(): number {
    return this.from === undefined || this.#delayed.size >= inboxLimits.delayed ? 0 : Math.max(0, inboxLimits.unread - this.#dueCount);
  }

  isFor({ topic, marks, filter }: UnreadListParts): boolean {
    const own = this.#parts;
    return !this.#isClosed && topic === own.topic && marks === own.marks && filter?.text === own.filter?.text;
  }

  /** A narrower token on another device makes the subscription acknowledge what it hides. This device is about to be disconnected then. */
  checkToken(caller: Caller): void {
    const { topic } = this.#parts;
    const present = this.#subscriptionFilter();
    if (caller.user === undefined || present?.text === this.#firstFilter?.text || present?.text === imposedFilter(topic.name, { caller })?.text)
      return;
    throw topicErrors.UNAVAILABLE(topic.name.full, 'another token has changed the filter of the inbox');
  }

  /** Moves {@link to} over what the feed has found to be for others. */
  skipOthers(): void {
    if (this.#follower !== undefined && !this.#isBehind) this.#advance(cursorAfter(this.#parts.topic.subscriptions.feed.positionOf(this.#follower)));
  }

  /** The step has walked forward from {@link to}. */
  addNewer({ messages, cursor, end }: UnreadStep): void {
    this.#advance(cursor ?? end);
    this.#admit(messages);
  }

  /** The step has walked backward from {@link from}. */
  addOlder({ messages, cursor }: UnreadStep): void {
    this.from = cursor;
    if (cursor === undefined || (this.searchFrom && compareGaps(cursor, this.searchFrom) < 0)) this.searchFrom = cursor;
    this.#admit(messages);
  }

  /** Whether its time had not come when the list began. */
  readonly isAwaited = ({ dueMs }: UnreadMessage): boolean => dueMs > this.#begunMs;

  /** The step has walked backward from {@link searchFrom}. */
  addAwaited({ messages, cursor }: Omit<UnreadStep, 'end'>): void {
    const soonMs = this.#parts.clock.wallMs() + noticeMs;
    this.#admit(messages.filter(this.isAwaited).map((message) => ({ ...message, dueMs: Math.max(message.dueMs, soonMs) })));
    this.searchFrom = this.#delayed.size < inboxLimits.delayed ? cursor : undefined;
  }

  takeChanges(): UnreadChanges {
    const nowMs = this.#parts.clock.wallMs();
    this.#releaseDue(nowMs);
    const unread: [string, number][] = [];
    const removed: string[] = [];
    for (const message of this.#isReset ? this.messages : this.#changed.keys()) {
      const { ledgerId, entryId, batchIndexes: [index = -1] = [], batchSize = 0 } = message.id;
      const id = messageIdText(ledgerId, entryId, this.#parts.topic.name.partition ?? -1, index, batchSize);
      if (this.#changed.get(message) === 'removed') removed.push(id);
      else unread.push([id, this.#delayed.has(message) ? Math.ceil(message.dueMs - nowMs) : 0]);
    }
    const isKnown = this.from === undefined || this.#dueCount >= inboxLimits.unread;
    const changes = { isReset: this.#isReset, from: this.from, to: this.to, unread, removed, count: isKnown ? this.#dueCount : null };
    this.#changed.clear();
    this.#isReset = false;
    this.#watch(nowMs);
    return changes;
  }

  /** True as soon as there may be changes to take, and false after that time. */
  async awaitChanges(waitMaxMs: number): Promise<boolean> {
    if (this.#hasNews) return true;
    const woken = new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    await within(this.#parts.clock, waitMaxMs, woken);
    return this.#hasNews;
  }

  close(): void {
    this.#isClosed = true;
    this.#marksWatch?.stop();
    if (this.#follower !== undefined) this.#parts.topic.subscriptions.feed.leave(this.#follower);
    this.#announce();
  }

  #subscriptionFilter(): MessageFilter | undefined {
    const { topic, marks } = this.#parts;
    return marks && topic.subscriptions.find(marks.name)?.filter;
  }

  get #isBehind(): boolean {
    return comparePositions(this.to, this.#offered) < 0;
  }

  get #dueCount(): number {
    return this.messages.length - this.#delayed.size;
  }

  /** Messages may have been marked or listed while they were being read. */
  #admit(messages: readonly UnreadMessage[]): void {
    const nowMs = this.#parts.clock.wallMs();
    for (const message of messages) {
      const place = this.#countBefore(gapBefore(message.id));
      if (isAcknowledged(this.#parts.marks, message.id) || this.#countBefore(gapAfter(message.id)) > place) continue;
      this.messages.splice(place, 0, message);
      this.#changed.set(message, 'added');
      if (message.dueMs <= nowMs) continue;
      this.#delayed.add(message);
      this.#nextDueMs = Math.min(this.#nextDueMs, message.dueMs);
    }
    this.#dropOldest();
  }

  #remove(message: UnreadMessage): void {
    this.messages.splice(this.#countBefore(gapBefore(message.id)), 1);
    this.#delayed.delete(message);
    if (this.#changed.get(message) === 'added') this.#changed.delete(message);
    else this.#changed.set(message, 'removed');
  }

  #dropOldest(): void {
    while (this.#dueCount > inboxLimits.unread || this.#delayed.size > inboxLimits.delayed) {
      const oldest = this.messages.find((one) => this.#delayed.size > inboxLimits.delayed || !this.#delayed.has(one)) as UnreadMessage;
      this.#remove(oldest);
      if (this.from === undefined || compareGaps(this.from, gapAfter(oldest.id)) < 0) this.from = gapAfter(oldest.id);
    }
  }

  #acknowledged(first: Position, last: Position): void {
    const candidates = this.messages.slice(this.#countBefore(gapBefore(first)), this.#countBefore(cursorAfter(last)));
    const read = candidates.filter(({ id }) => isAcknowledged(this.#parts.marks, id));
    for (const message of read) this.#remove(message);
    if (read.length > 0) this.#announce();
  }

  #countBefore(gap: ScanCursor): number {
    return partitionPoint(0, this.messages.length, (at) => compareGaps(gapBefore((this.messages[at] as UnreadMessage).id), gap) < 0);
  }

  #releaseDue(nowMs: number): void {
    if (this.#nextDueMs > nowMs) return;
    this.#nextDueMs = Number.POSITIVE_INFINITY;
    for (const message of this.#delayed) {
      if (message.dueMs > nowMs) this.#nextDueMs = Math.min(this.#nextDueMs, message.dueMs);
      else if (this.#delayed.delete(message) && !this.#changed.has(message)) this.#changed.set(message, 'due');
    }
    this.#dropOldest();
  }

  #advance(to: ScanCursor): void {
    if (comparePositions(this.to, to) <= 0) this.to = to;
  }

  #watch(nowMs: number): void {
    const { clock, topic, marks } = this.#parts;
    this.#timer?.cancel();
    this.#follower ??= this.#follow();
    this.#hasNews = this.#isBehind;
    // The feed does not serve a terminated topic, in which a transaction may still commit.
    const isPolling = marks === undefined || (this.#follower === undefined && topic.log.visibility?.heldFrom !== undefined);
    const waitMs = Math.min(this.#nextDueMs - nowMs, isPolling ? pollMs : Number.POSITIVE_INFINITY);
    if (Number.isFinite(waitMs)) this.#timer = clock.after(Math.ceil(Math.min(waitMs, dueCheckMaxMs)), () => this.#announce());
    if (this.#hasNews) this.#announce();
  }

  /** In the feed, the messages of other users cost nothing. */
  #follow(): Follower | undefined {
    const { topic, filter } = this.#parts;
    const { log, subscriptions } = topic;
    const take = (entries: readonly DecodedEntry[]): true => {
      for (const entry of entries) {
        if (filter !== undefined && verdictOn(filter, entry) === 'none') continue;
        if (!this.#isBehind) this.#advance(cursorAfter(log.previous(entry.position)));
        this.#offered = cursorAfter(entry.position);
      }
      if (this.#isBehind) this.#announce();
      return true;
    };
    const dropped = (): void => {
      this.#follower = undefined;
      this.#announce();
    };
    this.#offered = cursorAfter(lastStable(log));
    return subscriptions.feed.follow({ terms: filter?.terms, take, dropped }, lastStable(log));
  }

  #announce(): void {
    this.#timer?.cancel();
    this.#hasNews = true;
    this.#wake?.();
  }
}

function compareGaps(one: ScanCursor, other: ScanCursor): number {
  return comparePositions(one, other) || one.index - other.index;
}
