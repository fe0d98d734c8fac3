import { comparePositions, type Position } from '@daybook/proto';
import type { Logger } from '@daybook/runtime';
import { defaultRetention } from '../../cluster/policies/ageing.ts';
import type { Work } from '../../common/contract/work.ts';
import { MessageFilter } from '../../common/filters/message-filter.ts';
import { indexesExcept } from '../../features/subscriptions/base/batch-indexes.ts';
import { positionIn, withPosition } from '../../features/subscriptions/base/position-property.ts';
import { screen, type Verdict } from '../../features/subscriptions/dispatch/screening.ts';
import { type FilterSearch, giveBack } from '../../features/subscriptions/filter-changes.ts';
import { isFiltered } from '../../features/subscriptions/reading/backlog-size.ts';
import { storedFilter } from '../../features/subscriptions/subscription-filter.ts';
import { withheldCursorOf } from '../../features/subscriptions/withheld-messages.ts';
import { acknowledgeExpired, type Expired } from '../../storage/cursors/acknowledge-range.ts';
import { type Cursor, type ManagedLedger, storesAllBatchesKey } from '../../storage/managed-ledger-api.ts';
import { earliestOf, latestOf } from '../../storage/position-order.ts';
import type { CursorProperty } from '../../storage/stored-state.ts';
import { isSubscriptionCursor, waitingCursor } from '../../storage/stored-state.ts';
import { isPassed, lastStable, skipAborted } from '../../storage/visibility.ts';
import { recordPass } from './retention-records.ts';
import { endsWaiting, waitingAfter, waitingCursorOf } from './retention-rule.ts';

export interface WaitingMessagesParts {
  readonly log: ManagedLedger;
  readonly work: Work;
  readonly logger: Pick<Logger, 'info'>;
  /** With another retention, that alone keeps the messages which no subscription holds. */
  hasDefaultRetention(): boolean;
}

/** A position among a subscription's cursor properties: it has started there or skipped to there, and is due all later messages. Persisted. */
export const dueAfterKey: CursorProperty = 'daybook.dueAfter';

const retentionMs = defaultRetention.retentionTimeInMinutes * 60_000;
const readEntriesMax = 500;
const readBytesMax = 1024 * 1024;

/**
 * Stores which messages have stopped waiting for a subscription, and why. Its cursor is created when the topic's subscriptions no longer
 * tell that, so most topics have none.
 */
export class WaitingMessages {
  readonly #parts: WaitingMessagesParts;
  /** Stands for the stored cursor while that is missing, or behind the compacted view. */
  #transient: Cursor | undefined;

  constructor(parts: WaitingMessagesParts) {
    this.#parts = parts;
  }

  /** The waiting messages as a backlog, for the TTL and the quotas. Pending dead letters have rules of their own. */
  get backlogs(): Cursor[] {
    const { log, hasDefaultRetention } = this.#parts;
    const after = hasDefaultRetention() ? waitingAfter(log) : undefined;
    const stored = waitingCursorOf(log);
    if (after === undefined || (stored !== undefined && stored.name !== waitingCursor)) return [];
    if (stored !== undefined && comparePositions(stored.markDelete, after) >= 0) return [stored];
    this.#transient ??= log.openTransientCursor(waitingCursor, log.beforeFirst);
    this.#transient.acknowledgeUpTo(after);
    return [this.#transient];
  }

  /** Expires or evicts waiting messages. */
  evict(expiredOf: (cursor: Cursor) => Expired): void {
    const [backlog] = this.backlogs;
    if (backlog === undefined) return;
    const { markDelete } = backlog;
    const expired = expiredOf(backlog);
    if ('ledgerId' in expired ? comparePositions(markDelete, expired) >= 0 : expired.length === 0) return;
    if (this.#transient !== undefined) acknowledgeExpired(this.#transient, expired);
    this.#release((cursor) => {
      cursor.acknowledgeUpTo(markDelete);
      acknowledgeExpired(cursor, expired);
    });
  }

  /** A user's subscription is due what its filter has matched of this entry. */
  matched(position: Position, verdict: Verdict, size: number): void {
    this.#release((cursor) => releaseMatches(cursor, position, verdict, size));
  }

  /** Call it before a subscription is created with this mark. Resolves with its cursor properties. */
  async starting(mark: Position, properties: Cursor['properties']): Promise<Cursor['properties']> {
    const { log } = this.#parts;
    const after = waitingAfter(log);
    if (after !== undefined) await this.#record(after, mark, false);
    return log.countBetween(log.beforeFirst, mark) === 0 ? properties : withPosition(properties, dueAfterKey, mark);
  }

  /** Call it before a request moves a subscription forward. Other subscriptions may be due those messages, or have received them. */
  async skipping(cursor: Cursor, upTo: Position): Promise<void> {
    const { log } = this.#parts;
    withheldCursorOf(log, cursor.name)?.acknowledgeUpTo(upTo);
    if (comparePositions(cursor.markDelete, upTo) >= 0) return;
    let passedUpTo = upTo;
    for (const other of log.cursors.values())
      if (other !== cursor && endsWaiting(other) && !isFiltered(other))
        passedUpTo = earliestOf(passedUpTo, positionIn(other.properties, dueAfterKey) ?? log.beforeFirst);
    await this.#record(cursor.markDelete, passedUpTo, true);
    cursor.setProperties(withPosition(cursor.properties, dueAfterKey, upTo));
  }

  /** Call it before a subscription stops deciding on all messages. What it has consumed stays consumed, and its backlog waits unless others remain. */
  async leaving(cursor: Cursor, others: readonly Cursor[]): Promise<void> {
    const { log } = this.#parts;
    const deciding = others.filter(endsWaiting);
    // It has not consumed what it started after or has rejected, and another one may still be owed that.
    const notDueUpTo = isFiltered(cursor) ? log.lastConfirmed : (positionIn(cursor.properties, dueAfterKey) ?? log.beforeFirst);
    const isMisleading = deciding.some(({ markDelete }) => comparePositions(markDelete, notDueUpTo) < 0);
    if (deciding.length > 0 && cursor.backlog > 0) await this.skipping(cursor, log.lastConfirmed);
    const hasAcknowledged = cursor.backlog < log.entriesCount || cursor.lastPartialBatch !== undefined;
    if (!hasAcknowledged || isMisleading || deciding.some(({ backlog }) => backlog === 0)) return;
    const stored = await this.#open(cursor.markDelete);
    stored?.acknowledgeLike(cursor);
    await stored?.flush();
  }

  /** Call it before a user's subscription gets another filter. It is due the waiting messages that only the present one rejects. */
  async widening(search: FilterSearch, cursor: Cursor, present: MessageFilter, next: MessageFilter | undefined): Promise<void> {
    const { log } = this.#parts;
    const after = waitingAfter(log);
    if (after === undefined || (next !== undefined && present.includes(next))) return;
    const waiting = log.openTransientCursor(waitingCursor, latestOf(log.beforeFirst, after, positionIn(cursor.properties, dueAfterKey)));
    const stored = waitingCursorOf(log);
    if (stored !== undefined) waiting.acknowledgeLike(stored);
    await giveBack(search, { from: waiting, to: cursor }, next?.and(present.negated()) ?? present.negated());
  }

  /** Call it before a user's filtered subscription is deleted. The backlog of the last one waits again. */
  async userLeaving(search: FilterSearch, cursor: Cursor, isLast: boolean): Promise<void> {
    const { log } = this.#parts;
    const stored = log.cursors.get(waitingCursor);
    const filter = storedFilter(cursor);
    if (cursor.backlog === 0 || filter === undefined) return;
    if (!isLast) await this.skipping(cursor, log.lastConfirmed);
    else if (stored !== undefined) await giveBack(search, { from: cursor, to: stored }, filter);
  }

  /**
   * Releases the oldest waiting messages as far as users' subscriptions are due them. A filter reports its matches by itself, but not
   * those that its user acknowledged before it came to them, or that an earlier release stored.
   */
  async catchUp(): Promise<void> {
    const { log, work } = this.#parts;
    const subscriptions = this.backlogs.some(({ backlog }) => backlog > 0) ? [...log.cursors.values()].filter(isSubscriptionCursor) : [];
    const filters = subscriptions.flatMap((cursor) => storedFilter(cursor) ?? []);
    const stored = filters.length === 0 ? undefined : await this.#open(log.beforeFirst);
    if (stored === undefined) return;
    const filter = MessageFilter.anyOf(filters);
    for (let entriesMax = 1; log.countBetween(stored.markDelete, lastStable(log)) > 0; entriesMax = Math.min(2 * entriesMax, readEntriesMax)) {
      const entries = await log.read(stored.markDelete, { entriesMax, bytesMax: readBytesMax });
      const open = entries.filter(({ position }) => !isPassed(log, stored, position));
      for (const { position, verdict, message } of await screen(work, filter, open, false)) {
        releaseMatches(stored, position, verdict, message?.metadata.messagesInBatch ?? 0);
        if (!stored.isAcknowledged(position)) return;
      }
    }
  }

  async #record(after: Position, upTo: Position, isRequested: boolean): Promise<void> {
    const { log, work, hasDefaultRetention } = this.#parts;
    if (hasDefaultRetention())
      await recordPass(log, { after: latestOf(log.beforeFirst, after), upTo, isRequested }, retentionMs, work.clock.wallMs());
  }

  /** After a failure the messages go on waiting, until the next check of their age. */
  #release(change: (cursor: Cursor) => void): void {
    const { log, logger } = this.#parts;
    const stored = log.cursors.get(waitingCursor);
    if (stored !== undefined) {
      change(stored);
      return;
    }
    this.#open(log.beforeFirst).then(
      (cursor) => cursor && change(cursor),
      (error: unknown) => logger.info({ log: log.name, error }, 'cannot store which messages have stopped waiting'),
    );
  }

  /** Undefined where the dead-letter cursor has its role. */
  async #open(mark: Position): Promise<Cursor | undefined> {
    const { log } = this.#parts;
    const known = waitingCursorOf(log);
    if (known !== undefined) return known.name === waitingCursor ? known : undefined;
    const cursor = await log.openCursor(waitingCursor, mark, new Map([[storesAllBatchesKey, 1n]]));
    skipAborted(log, cursor);
    return cursor;
  }
}

function releaseMatches(cursor: Cursor, position: Position, verdict: Verdict, size: number): void {
  if (verdict === 'all') cursor.acknowledge(position);
  else if (typeof verdict === 'object') cursor.acknowledgePart(position, indexesExcept(size, verdict), size);
}
