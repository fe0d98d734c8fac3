import type { Position } from '@daybook/proto';
import type { Account } from '../../../common/contract/accounts.ts';
import type { MessageFilter } from '../../../common/filters/message-filter.ts';
import { beforeAll, type StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { isAborted, lastStable } from '../../../storage/visibility.ts';
import { indexesExcept } from '../base/batch-indexes.ts';
import { type CompactedEntry, decodeCompactedEntry } from '../reading/compacted-entry.ts';
import type { CompactedView } from '../reading/compacted-view.ts';
import { type IndexedLog, walkLog } from '../reading/log-walk.ts';
import { screen } from './screening.ts';

/** Bounds the entries that are read in vain, as for a filter without terms. */
const rejectedMax = 20_000;

type LastMessage = Position & { readonly batchIndex: number };

export interface LastMatchParts extends IndexedLog {
  readonly work: Account;
  readonly filter: MessageFilter;
  readonly user: Account | undefined;
  /** The consumer gets batches of only the matching messages. */
  readonly isCondensed: boolean;
}

/** The last message that a filtered consumer can receive, from the log or else from the view that it reads. `unknown`: the search was given up. */
export async function lastMatch(parts: LastMatchParts, view: CompactedView | undefined): Promise<LastMessage | 'unknown' | undefined> {
  const { log } = parts;
  const visible = (entry: StoredEntry): CompactedEntry | undefined =>
    isAborted(log, entry.position) ? undefined : { entry, droppedIndexes: [], tombstoneIndexes: [] };
  const inLog = await lastIn(parts, { after: view?.upTo ?? beforeAll, upTo: lastStable(log) }, visible);
  if (inLog !== undefined || view === undefined) return inLog;
  const compacted = { ...parts, log: await view.log(), index: await view.index(parts.work) };
  return lastIn(compacted, { after: beforeAll, upTo: compacted.log.lastConfirmed }, ({ payload }) => decodeCompactedEntry(payload));
}

async function lastIn(
  parts: LastMatchParts,
  range: { after: Position; upTo: Position },
  unwrap: (stored: StoredEntry) => CompactedEntry | undefined,
): Promise<LastMessage | 'unknown' | undefined> {
  const { filter, user } = parts;
  let rejectedCount = 0;
  for await (const { entries } of walkLog(parts, { filter, ...range, isBackward: true, user }, 1)) {
    if (rejectedCount >= rejectedMax) return 'unknown';
    for (const stored of entries) {
      const entry = unwrap(stored);
      const found = entry && (await lastOf(parts, entry));
      if (found !== undefined) return found;
    }
    rejectedCount += entries.length;
  }
  return undefined;
}

async function lastOf({ work, filter, isCondensed }: LastMatchParts, compacted: CompactedEntry): Promise<LastMessage | undefined> {
  const [screened] = await screen(work, filter, [compacted.entry], false);
  if (screened === undefined || screened.verdict === 'none' || screened.verdict === 'unreadable') return undefined;
  const { messagesInBatch: size, onlyForSubscription } = screened.message?.metadata ?? {};
  const hidden = new Set([...compacted.droppedIndexes, ...compacted.tombstoneIndexes]);
  const matching = indexesExcept(size ?? 1, screened.verdict === 'all' ? [] : screened.verdict);
  const place = matching.findLastIndex((index) => !hidden.has(index));
  if (place < 0 || onlyForSubscription !== undefined) return undefined;
  return { ...screened.position, batchIndex: size === undefined ? -1 : isCondensed ? place : (matching[place] as number) };
}
