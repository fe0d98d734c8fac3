import { type LedgerReader, ledgerErrors } from '@daybook/ledger';
import {
  type BatchDeletion,
  type CursorPosition,
  comparePositions,
  decodeCursorPosition,
  type EntryId,
  type LedgerId,
  type ManagedCursorInfo,
  type MessageRange,
  noEntry,
  type Position,
  protoErrors,
} from '@daybook/proto';
import type { LedgerChain } from '../chain/ledger-chain.ts';
import { newestReadable, noPassword } from '../chain/next-ledger.ts';
import { managedLedgerErrors } from '../errors.ts';
import type { LogContext } from '../settings.ts';
import { AckSet } from './ack-set.ts';
import { CursorOrder, type OrderedLog } from './cursor-order.ts';
import { CursorRecords } from './cursor-records.ts';
import { type AckWord, type CursorStatePart, decodeCursorStatePart } from './cursor-state-format.ts';

const recordsReadBytesMax = 1024 * 1024;

export interface RecoveredCursor {
  readonly order: CursorOrder;
  readonly acks: AckSet;
  readonly properties: Map<string, bigint>;
  readonly records: CursorRecords;
}

interface Stored {
  readonly markDelete: Position | undefined;
  readonly ranges: readonly MessageRange[];
  readonly words: readonly AckWord[];
  readonly batches: readonly BatchDeletion[];
  readonly properties: ManagedCursorInfo['properties'];
  /** A peek leaves them out. */
  readonly records: CursorRecords;
}

export interface CursorToRecover extends OrderedLog {
  log: string;
  name: string;
  info: ManagedCursorInfo;
  /** Reads the record again. */
  current?(): Promise<ManagedCursorInfo | undefined>;
  /** Only looks: whoever writes to the cursor's ledger goes on. */
  isPeek?: boolean;
}

/**
 * What a cursor had acknowledged. Its ledger is recovered first, which fences whoever still writes to it. A ledger that is gone, empty or unreadable for
 * good gives the older position of the record: messages come again, none is lost. A failure that may pass rejects: never "start at 0".
 */
export async function recoverCursor(context: Pick<LogContext, 'ledgers' | 'logger'>, cursor: CursorToRecover): Promise<RecoveredCursor> {
  const stored = await readState(context, cursor);
  const properties = new Map(stored.properties.map(({ name, value }) => [name, value]));
  const order = new CursorOrder(cursor, properties);
  return { order, acks: restored(stored, cursor.chain, order), properties, records: stored.records };
}

async function readState(context: Pick<LogContext, 'ledgers' | 'logger'>, cursor: CursorToRecover): Promise<Stored> {
  for (let { info } = cursor; ;) {
    const { cursorLedgerId: ledgerId } = info;
    const { markDelete, individuallyDeleted: ranges, batchDeletions: batches, properties } = info;
    const inline: Stored = { markDelete, ranges, words: [], batches, properties, records: new CursorRecords() };
    if (info.records !== undefined) inline.records.apply(info.records);
    if (ledgerId === undefined) return inline;
    const found = await readCursorLedger(context, ledgerId, cursor.isPeek === true);
    if (typeof found !== 'string') return found;
    // Whoever had the log before may have moved on to another ledger since the record was read, and deleted this one.
    const now = await cursor.current?.();
    if (now === undefined || now.cursorLedgerId === ledgerId) {
      const { log, name } = cursor;
      context.logger.warn({ log, cursor: name, ledgerId }, `a cursor reverts to an older position, so messages are redelivered: ${found}`);
      return inline;
    }
    info = now;
  }
}

/** The state as acknowledgements; a mark in a ledger that is gone counts from what follows. */
function restored(stored: Stored, chain: LedgerChain, order: CursorOrder): AckSet {
  const newest = chain.lastConfirmed;
  let mark = stored.markDelete ?? chain.beforeFirst;
  // A mark is never beyond what was confirmed; should it be, nothing that comes later is acknowledged.
  if (comparePositions(mark, newest) > 0) mark = newest;
  const acks = new AckSet(order, mark);
  const isKept = (ledgerId: LedgerId): boolean => ledgerId < chain.first.ledgerId && order.keeps({ ledgerId, entryId: noEntry });
  for (const range of stored.ranges) {
    const { lower, upper } = range;
    if (lower.ledgerId === upper.ledgerId && isKept(upper.ledgerId)) acks.restoreRange(upper.ledgerId, lower.entryId + 1, upper.entryId);
    else restoreRange(acks, range, chain);
  }
  for (const { ledgerId, wordIndex, word } of stored.words) {
    const entries = chain.ledger(ledgerId)?.entries ?? (isKept(ledgerId) ? Number.POSITIVE_INFINITY : 0);
    const known = entries - wordIndex * 32;
    if (known > 0) acks.restoreWord(ledgerId, wordIndex, known >= 32 ? word : word & ((1 << known) - 1));
  }
  for (const batch of stored.batches) if (order.has(batch.position) && !acks.has(batch.position)) acks.batches.restore(batch);
  acks.settle();
  return acks;
}

/** A range may lie across ledgers. */
function restoreRange(acks: AckSet, range: MessageRange, chain: LedgerChain): void {
  let at = chain.next(range.lower);
  while (chain.has(at) && comparePositions(at, range.upper) <= 0) {
    const entries = chain.ledger(at.ledgerId)?.entries ?? 0;
    const last = at.ledgerId === range.upper.ledgerId ? Math.min(range.upper.entryId, entries - 1) : entries - 1;
    acks.restoreRange(at.ledgerId, at.entryId, last);
    at = chain.next({ ledgerId: at.ledgerId, entryId: (entries - 1) as Position['entryId'] });
  }
}

/** The newest state in a cursor's ledger; a text when there is none for good. */
async function readCursorLedger(context: Pick<LogContext, 'ledgers'>, ledgerId: LedgerId, isPeek: boolean): Promise<Stored | string> {
  let reader: LedgerReader;
  try {
    const open = isPeek ? context.ledgers.openWithoutRecovery : context.ledgers.openWithRecovery;
    reader = await open.call(context.ledgers, ledgerId, { password: noPassword });
  } catch (error) {
    if (!isForGood(error)) throw error;
    return (error as Error).message;
  }
  try {
    // From the end to the front: the newest state that is whole counts.
    for (let last = (isPeek ? await newestReadable(reader) : reader.lastAddConfirmed) as number; last >= 0;) {
      const parts = await readParts(reader, last);
      last -= parts.read.length;
      if (!parts.isWhole) continue;
      const { state } = parts.read[0] as CursorStatePart;
      return { ...joinParts(parts.read), records: isPeek ? new CursorRecords() : await readRecords(reader, state, last) };
    }
    return 'its ledger holds no state';
  } catch (error) {
    if (!isForGood(error)) throw error;
    return (error as Error).message;
  } finally {
    await reader.close();
  }
}

/** The parts that end with entry `last`; not whole when the rest of them never came. */
async function readParts(reader: LedgerReader, last: number): Promise<{ read: CursorStatePart[]; isWhole: boolean }> {
  const end = await readPart(reader, last);
  const read = [end];
  for (let part = end.part - 1; part >= 0; part--) {
    const entry = last - read.length;
    const found = entry < 0 ? undefined : await readPart(reader, entry);
    if (found?.part !== part || found.partsCount !== end.partsCount) return { read, isWhole: false };
    read.unshift(found);
  }
  return { read, isWhole: end.part === end.partsCount - 1 };
}

async function readPart(reader: LedgerReader, entry: number): Promise<CursorStatePart> {
  const id = entry as Position['entryId'];
  const [found] = await reader.readUnconfirmed(id, id, 1);
  if (found === undefined) throw ledgerErrors.READ_FAILED(reader.ledgerId, entry, 'the read returned no entries');
  return decodeCursorStatePart(found.payload);
}

/** `before` is the entry before the state. */
async function readRecords(reader: LedgerReader, state: CursorPosition, before: number): Promise<CursorRecords> {
  const records = new CursorRecords();
  for (let next = state.recordsFrom ?? before + 1; next <= before;) {
    const entries = await reader.readUnconfirmed(next as EntryId, before as EntryId, recordsReadBytesMax);
    if (entries.length === 0) throw ledgerErrors.READ_FAILED(reader.ledgerId, next, 'the read returned no entries');
    for (const { payload } of entries) records.apply(decodeCursorPosition(payload).records ?? '[]');
    next += entries.length;
  }
  records.apply(state.records ?? '[]');
  return records;
}

function joinParts(parts: readonly CursorStatePart[]): Omit<Stored, 'records'> {
  const { markDelete, properties } = (parts[0] as CursorStatePart).state;
  return {
    markDelete,
    properties,
    ranges: parts.flatMap((part) => part.state.individuallyDeleted),
    words: parts.flatMap((part) => part.words),
    batches: parts.flatMap((part) => part.state.batchDeletions),
  };
}

/** It will be the same the next time. Everything else may pass. */
function isForGood(error: unknown): boolean {
  return (
    ledgerErrors.NOT_FOUND.is(error) ||
    ledgerErrors.NO_SUCH_ENTRY.is(error) ||
    managedLedgerErrors.BAD_CURSOR_STATE.is(error) ||
    protoErrors.MANAGED_LEDGER_MALFORMED.is(error)
  );
}
