import { type LedgerReader, ledgerErrors } from '@daybook/ledger';
import {
  type BatchDeletion,
  type CursorPages,
  type CursorPosition,
  comparePositions,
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
import { positionText } from '../managed-ledger-api.ts';
import type { LogContext } from '../settings.ts';
import { AckSet } from './ack-set.ts';
import { rangesIn } from './cursor-changes.ts';
import { CursorOrder, type OrderedLog } from './cursor-order.ts';
import { readPages } from './cursor-pages.ts';
import { CursorRecords } from './cursor-records.ts';
import type { RecoveredCursor } from './cursor-state.ts';
import { type AckWord, type CursorStatePart, decodeCursorStatePart } from './cursor-state-format.ts';

const readBytesMax = 1024 * 1024;

type RecoveryContext = Pick<LogContext, 'ledgers' | 'store' | 'logger'>;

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
export async function recoverCursor(context: RecoveryContext, cursor: CursorToRecover): Promise<RecoveredCursor> {
  const stored = await readState(context, cursor);
  const properties = new Map(stored.properties.map(({ name, value }) => [name, value]));
  const order = new CursorOrder(cursor, properties);
  return { order, acks: restored(stored, cursor.chain, order), properties, records: stored.records };
}

async function readState(context: RecoveryContext, cursor: CursorToRecover): Promise<Stored> {
  for (let { info } = cursor; ;) {
    const { cursorLedgerId: ledgerId, pages } = info;
    const { markDelete, individuallyDeleted: ranges, batchDeletions: batches, properties } = info;
    const inline: Stored = { markDelete, ranges, words: [], batches, properties, records: new CursorRecords() };
    if (info.records !== undefined) inline.records.apply(info.records);
    if (ledgerId === undefined && pages === undefined) return inline;
    const found = await (pages === undefined
      ? readCursorLedger(context, ledgerId as LedgerId, cursor.isPeek === true)
      : readPagedState(context, { ...cursor, info }, pages));
    if (typeof found !== 'string') return found;
    // Whoever had the log before may have moved on to another ledger or other pages since the record was read, and deleted these.
    const now = await cursor.current?.();
    if (now === undefined || (now.cursorLedgerId === ledgerId && now.pages?.id === pages?.id)) {
      const { log, name } = cursor;
      context.logger.warn({ log, cursor: name, ledgerId }, `a cursor reverts to an older position, so messages are redelivered: ${found}`);
      return inline;
    }
    info = now;
  }
}

/** A text when it is lost for good. */
async function readPagedState(
  context: RecoveryContext,
  { log, name, info, isPeek = false }: CursorToRecover,
  pages: CursorPages,
): Promise<Stored | string> {
  let stored: Stored;
  try {
    const nothing = { markDelete: undefined, ranges: [], words: [], batches: [], properties: [], records: new CursorRecords() };
    stored = withChanges(nothing, await readPages(context, { log, name }, pages), isPeek);
  } catch (error) {
    if (!isForGood(error)) throw error;
    return (error as Error).message;
  }
  const earlier = info.cursorLedgerId === undefined || isPeek ? undefined : await readCursorLedger(context, info.cursorLedgerId, false);
  if (typeof earlier === 'object') stored.records.addTextsOf(earlier.records);
  return stored;
}

function withChanges(whole: Stored, entries: readonly CursorPosition[], isPeek: boolean): Stored {
  if (!isPeek) for (const { records } of entries) whole.records.apply(records ?? '[]');
  const batches = [...whole.batches, ...entries.flatMap(({ batchDeletions }) => batchDeletions)];
  return {
    ...whole,
    markDelete: entries.at(-1)?.markDelete ?? whole.markDelete,
    ranges: [...whole.ranges, ...entries.flatMap(rangesIn)],
    batches: [...new Map(batches.map((batch) => [positionText(batch.position), batch])).values()],
    properties: entries.findLast(({ changes }) => changes?.hasProperties)?.properties ?? whole.properties,
  };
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
    // From the end to the front: the newest state that is whole counts, with the changes that follow it.
    for (let last = (isPeek ? await newestReadable(reader) : reader.lastAddConfirmed) as number; last >= 0;) {
      const parts = await readParts(reader, last);
      const stateEntryId = parts.read.at(-1)?.state.changes?.stateEntryId;
      if (parts.isWhole) return await wholeState(reader, parts.read, last, isPeek);
      if (stateEntryId === undefined) {
        last -= parts.read.length;
        continue;
      }
      const whole = stateEntryId < last ? await readParts(reader, stateEntryId) : undefined;
      if (!whole?.isWhole) throw managedLedgerErrors.BAD_CURSOR_STATE(`its changes follow entry ${stateEntryId}, which ends no state`);
      const changes = await Array.fromAsync(entriesBetween(reader, stateEntryId + 1, last));
      return withChanges(await wholeState(reader, whole.read, stateEntryId, isPeek), changes, isPeek);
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

/** Both ends are included. */
async function* entriesBetween(reader: LedgerReader, first: number, last: number): AsyncGenerator<CursorPosition> {
  for (let next = first; next <= last;) {
    const entries = await reader.readUnconfirmed(next as EntryId, last as EntryId, readBytesMax);
    if (entries.length === 0) throw ledgerErrors.READ_FAILED(reader.ledgerId, next, 'the read returned no entries');
    for (const { payload } of entries) yield decodeCursorStatePart(payload).state;
    next += entries.length;
  }
}

/** The parts end with entry `last`. */
async function wholeState(reader: LedgerReader, parts: readonly CursorStatePart[], last: number, isPeek: boolean): Promise<Stored> {
  const { state } = parts[0] as CursorStatePart;
  const before = last - parts.length;
  const records = new CursorRecords();
  if (!isPeek) {
    for await (const entry of entriesBetween(reader, state.recordsFrom ?? before + 1, before)) records.apply(entry.records ?? '[]');
    records.apply(state.records ?? '[]');
  }
  return { ...joinParts(parts), records };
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
