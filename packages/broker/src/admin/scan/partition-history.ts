import type { Position } from '@daybook/proto';
import type { Account } from '../../common/contract/accounts.ts';
import type { HistoryMatch, HistoryRequest, HistoryStep, InboxSelection, Selection } from '../../common/contract/history.ts';
import { gapBefore, idBefore } from '../../common/contract/history.ts';
import { type ScanCursor, type ScanDirection, scanLimits } from '../../common/contract/scan.ts';
import type { Caller, MessageIds } from '../../common/contract/topic.ts';
import type { UnpackWork } from '../../common/payloads/unpack.ts';
import { checkLetterAccess } from '../../features/dead-letters/letter-access.ts';
import { EntryDelivery } from '../../features/subscriptions/base/decoded-entry.ts';
import { storedAtMs } from '../../features/subscriptions/reading/entry-times.ts';
import { anyEntry, walkLog, windowLimits } from '../../features/subscriptions/reading/log-walk.ts';
import {
  cursorAfter,
  MessageReader,
  type ScannedMessage,
  type ScanRange,
  type ScanStep,
} from '../../features/subscriptions/reading/scanned-messages.ts';
import { readingFilter } from '../../features/subscriptions/subscription-filter.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import { lastStable } from '../../storage/visibility.ts';
import { checkOwnId } from '../../topics/base/foreign-ids.ts';
import { withBatchSize } from '../../topics/base/start-position.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { idOf, matchOf } from './scan-formats.ts';

/** A step for an inbox examines so many messages, so that it soon gives up its slot. */
const unreadStepMessages = 400;
/** A few large batches may fill a step. */
const unreadFirstEntries = 16;

export interface UnreadMessage {
  readonly id: MessageIds;
  /** The leading chunks, which are marked with it. */
  readonly chunks: readonly Position[];
  readonly storedAtMs: number;
  /** 0 without a delay. */
  readonly dueMs: number;
}

export interface UnreadStep extends Pick<HistoryStep, 'cursor' | 'end'> {
  /** In the order of the walk. */
  readonly messages: readonly UnreadMessage[];
}

export type ReadWork = UnpackWork & { readonly user: Account | undefined };

/** Reads what a reader of the caller would receive. */
export class PartitionHistory {
  readonly #topic: PersistentTopic;
  readonly #caller: Caller;
  readonly #user: Account | undefined;
  readonly #reader: MessageReader;

  constructor(topic: PersistentTopic, work: ReadWork, caller: Caller) {
    checkLetterAccess(topic, caller, 'consume');
    this.#topic = topic;
    this.#caller = caller;
    this.#user = work.user;
    this.#reader = new MessageReader(topic.storage, work);
  }

  async step(request: HistoryRequest): Promise<HistoryStep> {
    const { log, name } = this.#topic;
    const { cursor: from, count, bytesMax, partitions } = request;
    // A cursor at the start of a ledger may be that of an empty one which the log has dropped.
    if (from.ledgerId !== Number.MAX_SAFE_INTEGER && (from.entryId > 0 || from.index > 0)) checkOwnId(log, name.full, from);
    const { cost } = this.#reader;
    const end = cursorAfter(lastStable(log));
    const held = log.visibility?.heldFrom && (await log.readOne(log.visibility.heldFrom));
    const heldAtMs = held && finite(storedAtMs(log, held));
    const matches: HistoryMatch[] = [];
    const result = (cursor?: ScanCursor): HistoryStep => ({ matches, cursor, end, heldAtMs, scannedCount: cost.messages });
    let bytes = 0;
    for await (const step of this.#steps(request, { direction: 'backward', from, expectedCount: count, upTo: idBefore(end) })) {
      for (const scanned of step.messages) {
        const match = matchOf(scanned, finite(step.storedAtMs as number), name.partition, bytesMax);
        bytes += match.bytes;
        if (matches.push(match) === count || bytes >= (bytesMax ?? Number.POSITIVE_INFINITY)) return result(gapBefore(match.id));
      }
      if (this.#reader.isSpent(partitions)) return result(step.cursor);
    }
    return result();
  }

  /** One bounded step of a walk over what a subscription has not acknowledged. It ends with `count` messages or a few more. */
  async unread({ filter, subscription }: InboxSelection, direction: ScanDirection, from: ScanCursor, count: number): Promise<UnreadStep> {
    const upTo = lastStable(this.#topic.log);
    const messages: UnreadMessage[] = [];
    const selection = { filter, unreadIn: subscription };
    const result = (cursor?: ScanCursor): UnreadStep => ({ messages, cursor, end: cursorAfter(upTo) });
    for await (const step of this.#steps(selection, { direction, from, expectedCount: Math.min(count, unreadFirstEntries), upTo })) {
      for (const scanned of step.messages) {
        const dueMs = this.#dueMs(scanned.metadata);
        messages.push({ id: idOf(scanned), chunks: leadingChunksOf(scanned), storedAtMs: step.storedAtMs as number, dueMs });
      }
      if (messages.length >= count || this.#reader.isSpent(scanLimits.scannedMessages / unreadStepMessages)) return result(step.cursor);
    }
    return result();
  }

  /** The same backward for whole entries, of which it reads only the outer metadata. */
  async unreadEntries(subscription: string, from: ScanCursor): Promise<Omit<UnreadStep, 'end'>> {
    const { log, subscriptions, storage } = this.#topic;
    const { cursor: marks } = subscriptions.get(subscription);
    const search = {
      filter: readingFilter(this.#topic.name, { caller: this.#caller }) ?? anyEntry,
      after: marks.markDelete,
      upTo: log.previous(from.index > 0 ? cursorAfter(from) : from),
      isBackward: true,
      user: this.#user,
      isSkipped: (position: Position): boolean => marks.isAcknowledged(position),
    };
    for await (const { entries, edge } of walkLog(storage, search, windowLimits.entriesMax)) {
      const messages = entries.map((entry) => {
        const dueMs = this.#dueMs(new EntryDelivery(entry).message?.metadata);
        return { id: entry.position, chunks: [], storedAtMs: storedAtMs(log, entry), dueMs };
      });
      return { messages, cursor: cursorAfter(edge) };
    }
    return { messages: [], cursor: undefined };
  }

  #dueMs(metadata: { readonly deliverAtMs?: number | undefined } | undefined): number {
    return this.#topic.subscriptions.limits.isDelaying ? (metadata?.deliverAtMs ?? 0) : 0;
  }

  async *#steps({ filter: own, unreadIn }: Selection & { readonly unreadIn?: string }, range: Omit<ScanRange, 'after'>): AsyncGenerator<ScanStep> {
    const { log, subscriptions } = this.#topic;
    const filter = readingFilter(this.#topic.name, { caller: this.#caller, filter: own });
    // Nothing is marked in a partition that the subscription has not reached yet.
    const marks = unreadIn === undefined ? undefined : subscriptions.find(unreadIn)?.cursor;
    const isSkipped = marks && ((position: Position): boolean => marks.isAcknowledged(position));
    const after = marks?.markDelete ?? log.beforeFirst;
    for await (const step of this.#reader.steps({ ...range, after, filter, isSkipped, user: this.#user })) {
      const forReaders = step.messages.filter(({ metadata }) => metadata.onlyForSubscription === undefined);
      yield { ...step, messages: forReaders.filter((scanned) => !isAcknowledged(marks, idOf(scanned))) };
    }
  }

  /** What acknowledges this message. The log decides on the size of its batch, and on its chunks. */
  async entriesOf(id: MessageIds): Promise<MessageIds[]> {
    const { log } = this.#topic;
    const position = { ledgerId: id.ledgerId, entryId: id.entryId };
    if (log.ledger(id.ledgerId) === undefined || log.countBetween(idBefore(gapBefore(position)), lastStable(log)) === 0) return [];
    const own = await withBatchSize(log, { ...id, batchSize: 0 });
    if (own.batchIndexes !== undefined) return own.batchIndexes.every((index) => index < (own.batchSize ?? 0)) ? [own] : [];
    const range = { from: gapBefore(position), after: log.beforeFirst, upTo: position };
    for await (const { messages } of this.#reader.steps({ direction: 'forward', ...range })) return [...messages.flatMap(leadingChunksOf), position];
    return [];
  }
}

/** Whether the cursor has acknowledged this message, which may be one of a batch. */
export function isAcknowledged(cursor: Cursor | undefined, id: MessageIds): boolean {
  const from = id.batchIndexes?.[0];
  if (cursor === undefined) return false;
  return from === undefined ? cursor.isAcknowledged(id) : cursor.unacknowledgedPart(id, from + 1, { from, countMax: 1 }).length === 0;
}

function leadingChunksOf({ stored }: ScannedMessage): Position[] {
  return stored.slice(0, -1).map(({ position }) => position);
}

/** An entry without a stamp in an open ledger has no time yet, and JSON has no infinity. */
export function finite(timeMs: number): number {
  return Math.min(timeMs, Number.MAX_SAFE_INTEGER - 1);
}
