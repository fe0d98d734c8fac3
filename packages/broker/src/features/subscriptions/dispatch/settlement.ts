import type { Position } from '@daybook/proto';
import { comparePositions } from '@daybook/proto';
import type { MessageIds } from '../../../common/contract/topic.ts';
import { acknowledgeRange, type EntryRange } from '../../../storage/cursors/acknowledge-range.ts';
import type { BatchPart } from '../../../storage/cursors/batch-acks.ts';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import { justBefore, precedesTrimmed } from '../../../storage/managed-ledger-api.ts';
import { deadLetterCursor } from '../../../storage/stored-state.ts';
import type { DecodedEntry } from '../base/decoded-entry.ts';
import { EntryDelivery } from '../base/decoded-entry.ts';
import { userMark } from '../base/subscription-id.ts';
import type { Finisher, Jobs } from '../jobs/jobs.ts';
import type { SubscriptionParts } from '../reading/subscription-parts.ts';
import { endFilterTrial } from './filter-trial.ts';
import type { Verdict } from './screening.ts';

export interface SettlementOwner {
  readonly isClosed: boolean;
  /** The mark may have moved, and consumers may have room again. */
  settled(): void;
}

/**
 * Acknowledges messages in a subscription's jobs and cursor together, for consumers, operators and policies alike.
 * On a dead-letter topic, an acknowledgement by a durable subscription also releases the dead letter.
 */
export class Settlement {
  readonly #parts: SubscriptionParts;
  readonly #jobs: Jobs;
  readonly #owner: SettlementOwner;
  #skipEpoch = 0;

  constructor(parts: SubscriptionParts, jobs: Jobs, owner: SettlementOwner) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#owner = owner;
  }

  /** Acknowledges an entry or some of its messages, whoever holds them. Returns how many were unacknowledged. With `by`, other workers are told. */
  settle(id: MessageIds, by?: Finisher): number {
    const { batchIndexes: indexes, restFrom } = id;
    endFilterTrial(this.#parts.cursor);
    this.#jobs.withdraw(id, by);
    if (indexes !== undefined) return this.#settlePart(id, restFrom === undefined ? indexes : { indexes, restFrom });
    this.#jobs.finish(id);
    this.#deadLetters?.acknowledge(id);
    const count = Number(this.#parts.cursor.acknowledge(id));
    this.#owner.settled();
    return count;
  }

  /** The same for a message and everything before it, or only for what follows `from`. */
  settleUpTo(id: MessageIds, from?: Position, by?: Finisher): number {
    const { log, cursor } = this.#parts;
    const { backlog, markDelete } = cursor;
    const after = from !== undefined && comparePositions(log.next(markDelete), from) <= 0 ? from : undefined;
    const mark: Position = id.batchIndexes === undefined ? { ledgerId: id.ledgerId, entryId: id.entryId } : justBefore(id);
    endFilterTrial(cursor);
    this.#jobs.finishUpTo(mark, after, by);
    if (after === undefined) cursor.acknowledgeUpTo(mark);
    else cursor.acknowledgeUnread(after, mark);
    const count = backlog - cursor.backlog;
    const deadLetters = this.#deadLetters;
    if (deadLetters !== undefined && count > 0)
      acknowledgeRange(log, deadLetters, after === undefined ? { after: markDelete, upTo: cursor.markDelete } : { after, upTo: mark });
    this.#owner.settled();
    return id.batchIndexes === undefined
      ? count
      : count + this.#settlePart(id, { firstCount: id.batchIndexes.reduce((last, index) => Math.max(last, index), -1) + 1 });
  }

  /** The same for expired ranges in ascending order. Settling one as a whole visits every held message, so short ones go entry by entry. */
  settleRanges(ranges: readonly EntryRange[]): number {
    const { log } = this.#parts;
    let count = 0;
    for (const [index, { after, upTo }] of ranges.entries()) {
      if (index === 0 || log.countBetween(after, upTo) > 1000) count += this.settleUpTo(upTo, after, 'expired');
      else for (let at = upTo; log.countBetween(after, at) > 0; at = log.previous(at)) count += this.settle(at, 'expired');
    }
    return count;
  }

  /** Acknowledges what a filter rejects of an entry. No consumer has processed those messages, so no dead letter is released. */
  pass({ position, message }: Pick<DecodedEntry, 'position' | 'message'>, verdict: Verdict): void {
    const { cursor, host } = this.#parts;
    const size = message?.metadata.messagesInBatch ?? 0;
    if (verdict === 'unreadable') return;
    if (verdict !== 'none' && cursor.properties.has(userMark)) host.waiting.matched(position, verdict, size);
    if (verdict === 'all') return;
    if (verdict === 'none') cursor.acknowledge(position);
    else cursor.acknowledgePart(position, verdict, size);
    if (!cursor.isAcknowledged(position)) return;
    this.#jobs.finish(position);
    this.#owner.settled();
  }

  /** The same for the entries in (after, upTo], which the subscription has not read. */
  passRange(after: Position, upTo: Position): void {
    const { log, cursor } = this.#parts;
    // Trimmed entries may live on in the compacted view.
    const from = precedesTrimmed(log, after) ? log.beforeFirst : after;
    if (comparePositions(from, upTo) < 0) cursor.acknowledgeUnread(from, upTo);
  }

  /** The same for what a read by the index has left out. */
  passUnmatched(after: Position, upTo: Position): void {
    if (this.#parts.log.countBetween(after, upTo) === 0) return;
    this.passRange(after, upTo);
    this.#owner.settled();
  }

  /** Acknowledges the first `count` unacknowledged entries or messages. Skipping entries needs no reads, so it passes damaged ones. */
  async skip(count: number, unit: 'entries' | 'messages'): Promise<number> {
    const { log, clock, cursor } = this.#parts;
    const epoch = this.#skipEpoch;
    let skippedCount = 0;
    let next = log.next(cursor.markDelete);
    for (let passed = 1; skippedCount < count && comparePositions(next, log.lastConfirmed) <= 0 && !this.#owner.isClosed; passed++) {
      if (!cursor.isAcknowledged(next)) {
        const id = unit === 'entries' ? next : await this.#firstMessages(next, count - skippedCount);
        if (epoch !== this.#skipEpoch) break;
        skippedCount += this.settle(id, 'cancelled');
      }
      next = log.next(next);
      if (passed % 10_000 === 0) await clock.sleep(0);
    }
    return skippedCount;
  }

  /** Stops the skips in progress, which would otherwise acknowledge messages that a seek has restored. */
  cancelSkips(): void {
    this.#skipEpoch++;
  }

  async #firstMessages(position: Position, count: number): Promise<MessageIds> {
    const { log, cursor } = this.#parts;
    const entry = await log.readOne(position);
    const batchSize = entry && new EntryDelivery(entry).message?.metadata.messagesInBatch;
    if (batchSize === undefined) return position;
    return { ...position, batchSize, batchIndexes: cursor.unacknowledgedPart(position, batchSize, { countMax: count }) };
  }

  #settlePart(id: MessageIds, part: BatchPart): number {
    const { cursor } = this.#parts;
    const size = this.#jobs.table.find(id)?.batch?.size ?? Math.max(id.batchSize ?? 0, id.restFrom === undefined ? 0 : id.restFrom + 1);
    const count = cursor.acknowledgePart(id, part, size);
    this.#deadLetters?.acknowledgePart(id, part, size);
    if (cursor.isAcknowledged(id)) this.#jobs.finish(id);
    else this.#jobs.finishPart(id, part, count);
    this.#owner.settled();
    return count;
  }

  get #deadLetters(): Cursor | undefined {
    const { log, cursor } = this.#parts;
    return cursor.isDurable ? log.cursors.get(deadLetterCursor) : undefined;
  }
}
