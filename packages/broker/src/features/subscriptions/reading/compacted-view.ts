import { comparePositions, type Position } from '@daybook/proto';
import { partitionPointAsync } from '@daybook/runtime/internal';
import { managedLedgerErrors } from '../../../storage/errors.js';
import { type ManagedLedger, positionText, type StoredEntry } from '../../../storage/managed-ledger-api.js';
import { positionFinder } from '../../../storage/read/entry-numbers.js';
import { type CompactedEntry, decodeCompactedEntry } from './compacted-entry.js';

/** Sequential readers continue from one of the positions that were read last, which saves them a binary search. */
const rememberedMax = 10_000;

/** The result of one compaction. Persisted as JSON among the properties of the topic's log. */
export interface ViewRecord {
  /** One log is read while the next one is written into the other. */
  readonly slot: 0 | 1;
  /** The view replaces the topic's entries up to here. */
  readonly upTo: Position;
  /** It has the tombstones after this position. Absent: it has none. */
  readonly tombstonesAfter?: Position | undefined;
  /** Tombstones up to `upTo` are kept for at least a day from `sinceMs`. */
  readonly grace?: { readonly upTo: Position; readonly sinceMs: number } | undefined;
  /** The number of the last entry with a live message, counted from 1. Absent: that of the last entry. */
  readonly lastLiveNumber?: number | undefined;
  /** The size of its log. Absent if an older release wrote it. */
  readonly bytes?: number | undefined;
  readonly removedCount: number;
  readonly endedMs: number;
  readonly tookMs: number;
}

export interface ViewPage {
  readonly entries: readonly CompactedEntry[];
  /** No entry follows. */
  readonly isLast: boolean;
}

/** The entries that one compaction has kept, read by their positions in the topic. Its log is opened on first use. */
export class CompactedView {
  readonly record: ViewRecord;
  readonly #open: () => Promise<ManagedLedger>;
  #log: Promise<ManagedLedger> | undefined;
  /** The numbers of recently read entries, by their positions in the topic. It is written for every entry, which makes an LRU cache slower. */
  readonly #numbers = new Map<string, number>();
  #isClosed = false;

  constructor(record: ViewRecord, open: () => Promise<ManagedLedger>) {
    this.record = record;
    this.#open = open;
  }

  get upTo(): Position {
    return this.record.upTo;
  }

  get tombstonesAfter(): Position {
    return this.record.tombstonesAfter ?? this.record.upTo;
  }

  log(): Promise<ManagedLedger> {
    if (this.#isClosed) return Promise.reject(managedLedgerErrors.CLOSED('with the compacted view'));
    this.#log ??= this.#open().catch((error: unknown) => {
      this.#log = undefined;
      throw error;
    });
    return this.#log;
  }

  /** At least one entry, if any follows `after`. */
  async read(after: Position, limits: { entriesMax: number; bytesMax: number }): Promise<ViewPage> {
    const log = await this.log();
    const skippedCount = this.#numbers.get(positionText(after)) ?? (await countUpTo(log, after));
    const entries = (await log.read(positionFinder(log)(skippedCount), limits)).map(({ payload }) => decodeCompactedEntry(payload));
    if (this.#numbers.size > rememberedMax) this.#numbers.clear();
    for (const [index, { entry }] of entries.entries()) this.#numbers.set(positionText(entry.position), skippedCount + index + 1);
    return { entries, isLast: skippedCount + entries.length === log.entriesCount };
  }

  async lastLiveEntry(): Promise<CompactedEntry | undefined> {
    const log = await this.log();
    const stored = await log.readOne(positionFinder(log)(this.record.lastLiveNumber ?? log.entriesCount));
    return stored && decodeCompactedEntry(stored.payload);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await (await this.#log?.catch(() => undefined))?.close();
  }
}

/** How many of the view's entries lie at or before this position of the topic. */
function countUpTo(log: ManagedLedger, position: Position): Promise<number> {
  const positionOf = positionFinder(log);
  return partitionPointAsync(0, log.entriesCount, async (index) => {
    const { payload } = (await log.readOne(positionOf(index + 1))) as StoredEntry;
    return comparePositions(decodeCompactedEntry(payload).entry.position, position) <= 0;
  });
}
