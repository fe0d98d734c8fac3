import { ledgerErrors } from '@daybook/ledger';
import { comparePositions, type EntryId, type Position } from '@daybook/proto';
import { forEachOf, silentLogger } from '@daybook/runtime';
import { type ChainLedger, LedgerChain } from '../chain/ledger-chain.ts';
import { chainLedger, LedgerList, propertiesOf } from '../chain/ledger-list.ts';
import { newestReadable, noPassword, stampAt } from '../chain/next-ledger.ts';
import { unstamped } from '../entry-stamp.ts';
import type { Acknowledgements, CursorBacklog, ReadableLog, StoredEntry, StoredLog, StoredSpace } from '../managed-ledger-api.ts';
import { latestOf } from '../position-order.ts';
import { MessageCounts } from '../read/message-counts.ts';
import type { ReadLimits } from '../read/read-ahead-cache.ts';
import type { LogContext } from '../settings.ts';
import { deadLetterCursor, isBrokersCursor, isReplicatorCursor, isRetentionCursor } from '../stored-state.ts';
import { AckSet } from './ack-set.ts';
import { CursorRecord, cursorsOf } from './cursor-record.ts';
import { recoverCursor } from './cursor-recovery.ts';

/* The backlogs of a log that is not open here, from the metadata and the bookies. Nothing is changed, and no writer is fenced. */

const cursorsAtOnceMax = 4;

export async function backlogsOf(context: LogContext, name: string): Promise<CursorBacklog[]> {
  return readCursors(context, name, await LedgerList.read(context, name), (cursor) => !isBrokersCursor(cursor));
}

export async function inspectLog(context: LogContext, name: string): Promise<StoredLog> {
  const list = await LedgerList.read(context, name);
  const chain = list.exists ? await chainOf(context, list) : undefined;
  const isWanted = (cursor: string): boolean => cursor === deadLetterCursor || isRetentionCursor(cursor) || !isBrokersCursor(cursor);
  const all = await readCursors(context, name, list, isWanted, chain);
  const cursors = all.filter((cursor) => !isRetentionCursor(cursor.name));
  return {
    properties: list.exists ? propertiesOf(list.info) : new Map(),
    subscriptions: cursors.filter((cursor) => cursor.name !== deadLetterCursor),
    deadLetters: cursors.find((cursor) => cursor.name === deadLetterCursor),
    cursors: new Map(all.map((cursor) => [cursor.name, cursor])),
    isTerminated: list.exists && list.info.terminatedPosition !== undefined,
    space: chain && spaceOf(chain, cursors),
    entries: chain && readable(context, chain),
    after(position, cursor) {
      if (chain === undefined || chain.countBetween(position, chain.lastConfirmed) === 0) return undefined;
      return { name: cursor, notes: new Map(), ...acknowledgementsOf(chain, new AckSet(chain, position)) };
    },
  };
}

function acknowledgementsOf(chain: LedgerChain, acks: AckSet): Omit<Acknowledgements, 'name' | 'notes'> {
  return {
    backlog: acks.backlog(chain.lastConfirmed, chain.first.ledgerId),
    markDelete: acks.mark,
    isAcknowledged: (position) => acks.has(position),
    nextUnacknowledged: (after) => acks.nextUnset(latestOf(after, chain.beforeFirst)),
  };
}

function readable(context: LogContext, chain: LedgerChain): ReadableLog {
  return {
    lastConfirmed: chain.lastConfirmed,
    beforeFirst: chain.beforeFirst,
    ledger: (ledgerId) => chain.ledger(ledgerId),
    previous: (position) => chain.previous(position),
    next: (position) => chain.next(position),
    countBetween: (after, upTo) => chain.countBetween(after, upTo),
    bytesAfter: (position) => chain.bytesAfter(position),
    read: (after, limits) => peekEntries(context, chain, chain.next(after), limits),
    readOne: (position) => peekEntry(context, chain, position),
  };
}

function spaceOf(chain: LedgerChain, cursors: readonly CursorBacklog[]): StoredSpace | undefined {
  const oldest = chain.ledgers().find(({ entries }) => entries > 0);
  if (oldest === undefined) return undefined;
  const last = { ledgerId: oldest.ledgerId, entryId: oldest.entries - 1 } as Position;
  const isAcknowledged = cursors.every(({ markDelete }) => comparePositions(markDelete, last) >= 0);
  const storedMs = oldest.lastStamp?.storedAtMs ?? oldest.closedAtMs ?? 0;
  return { bytes: chain.totalBytes, oldestLedgerEnd: last, acknowledgedStoredMs: isAcknowledged ? storedMs : undefined };
}

async function readCursors(
  context: LogContext,
  name: string,
  list: LedgerList,
  isWanted: (cursor: string) => boolean,
  known?: LedgerChain,
): Promise<CursorBacklog[]> {
  const cursors = list.exists ? (await cursorsOf(context, name)).filter((cursor) => isWanted(cursor.name)) : [];
  if (cursors.length === 0) return [];
  const chain = known ?? (await chainOf(context, list));
  const counts = new MessageCounts(chain, (position) => peekEntry(context, chain, position));
  const backlogs: CursorBacklog[] = [];
  await forEachOf(cursors, cursorsAtOnceMax, async (cursor) => {
    const record = await CursorRecord.read(context, list, cursor.path);
    if (record === undefined) return;
    const { acks, properties, records } = await recoverCursor(
      { ...context, logger: silentLogger },
      { log: name, name: cursor.name, info: record.info, chain, list, current: () => record.reread(), isPeek: true },
    );
    if (isReplicatorCursor({ properties })) return;
    backlogs.push({
      name: cursor.name,
      ...acknowledgementsOf(chain, acks),
      notes: new Map(record.info.cursorProperties.map(({ key, value }) => [key, value])),
      properties,
      records: records.all,
      hasLedger: record.info.cursorLedgerId !== undefined,
      async countMessages() {
        // An offloaded ledger cannot be read here, so its part stays an estimate.
        await counts.load(acks).catch(() => undefined);
        return counts.backlog(acks);
      },
    });
  });
  return backlogs;
}

export async function contentsOf(context: LogContext, name: string): Promise<{ entriesCount: number; bytes: number; wasTrimmed: boolean }> {
  const list = await LedgerList.read(context, name);
  const { entriesCount = 0, totalBytes: bytes = 0 } = list.exists ? await chainOf(context, list) : {};
  return { entriesCount, bytes, wasTrimmed: list.exists && list.info.lastTrimmed !== undefined };
}

async function peekEntry(context: LogContext, chain: LedgerChain, position: Position): Promise<StoredEntry | undefined> {
  return (await peekEntries(context, chain, position, { entriesMax: 1, bytesMax: 1 }))[0];
}

async function peekEntries({ ledgers }: LogContext, chain: LedgerChain, first: Position, limits: ReadLimits): Promise<StoredEntry[]> {
  if (!chain.has(first)) return [];
  const { ledgerId, entryId } = first;
  const lastId = Math.min(entryId + limits.entriesMax, chain.ledger(ledgerId)?.entries ?? 0) - 1;
  const reader = await ledgers.openWithoutRecovery(chain.storageId(ledgerId), { password: noPassword });
  try {
    const found = await reader.readUnconfirmed(entryId, lastId as EntryId, limits.bytesMax);
    return found.map(({ entryId, payload }) => unstamped({ position: { ledgerId, entryId }, payload }));
  } finally {
    await reader.close();
  }
}

async function chainOf(context: LogContext, list: LedgerList): Promise<LedgerChain> {
  const ledgers = (await list.ledgers()).map(chainLedger);
  const last = ledgers.pop() as ChainLedger;
  return new LedgerChain([...ledgers, await withCurrentEnd(context, last)]);
}

/** The list has the end of closed ledgers only. */
async function withCurrentEnd({ ledgers }: LogContext, last: ChainLedger): Promise<ChainLedger> {
  try {
    const reader = await ledgers.openWithoutRecovery(last.ledgerId, { password: noPassword });
    try {
      const lastEntryId = await newestReadable(reader);
      // Reading the last entry also gives the length of an open ledger.
      const lastStamp = await stampAt(reader, lastEntryId);
      return { ...last, entries: lastEntryId + 1, bytes: reader.length, lastStamp };
    } finally {
      await reader.close();
    }
  } catch (error) {
    if (!ledgerErrors.NOT_FOUND.is(error)) throw error;
    return { ...last, entries: 0 };
  }
}
