import type { Position } from '@daybook/proto';
import type { Found, Search } from '../../../common/contract/log-index.ts';
import type { ManagedLedger, StoredEntry } from '../../../storage/managed-ledger-api.ts';
import type { ReadLimits } from '../../../storage/read/read-ahead-cache.ts';

export const windowLimits = { entriesMax: 500, bytesMax: 1024 * 1024 } as const;
/** Selects every entry. */
export const anyEntry: Search['filter'] = { required: [] };

type BoundedSearch = Search & { readonly upTo: Position };

export interface IndexedLog {
  readonly log: ManagedLedger;
  readonly index: { search(search: Search, limits: ReadLimits): Promise<Found> };
}

/**
 * Walks through a range of a log in either direction, and reads only the entries that the search may match. Each window is bounded, and
 * about as long as all before it, so a caller that stops early has read little.
 */
export async function* walkLog({ log, index }: IndexedLog, search: BoundedSearch, firstCount = 16): AsyncGenerator<Found> {
  for (let left = search, size = firstCount; log.countBetween(left.after, left.upTo) > 0;) {
    const found = await index.search(left, { ...windowLimits, entriesMax: Math.min(size, windowLimits.entriesMax) });
    yield found;
    size += found.entries.length;
    left = search.isBackward ? { ...left, upTo: found.edge } : { ...left, after: found.edge };
  }
}

/** Reads only the first entry that is not skipped. `isSkipped` is asked once about each entry up to that one. */
export async function firstEntry(source: IndexedLog, search: Omit<BoundedSearch, 'filter'>): Promise<StoredEntry | undefined> {
  for await (const { entries } of walkLog(source, { ...search, filter: anyEntry }, 1)) if (entries.length > 0) return entries[0];
  return undefined;
}
