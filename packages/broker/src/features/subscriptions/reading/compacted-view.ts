import { comparePositions, type Position } from '@daybook/proto';
import { partitionPointAsync } from '@daybook/runtime/internal';
import type { Account } from '../../../common/contract/accounts.ts';
import type { Search } from '../../../common/contract/log-index.ts';
import { managedLedgerErrors } from '../../../storage/errors.ts';
import { beforeAll, type ManagedLedger, positionText, type StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { positionFinder } from '../../../storage/read/entry-numbers.ts';
import { type CompactedEntry, decodeCompactedEntry } from './compacted-entry.ts';
import { TopicIndex } from './topic-index.ts';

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
  /** When a run last dropped values that another log of the topic had replaced. */
  readonly replacedAtMs?: number | undefined;
  readonly removedCount: number;
  readonly endedMs: number;
  readonly tookMs: number;
}

export interface ViewPage {
  readonly entries: readonly CompactedEntry[];
  /** The position in the topic up to which the view has no other entries for the reader. */
  readonly upTo: Position;
}

export interface ViewFilter extends Pick<Search, 'filter' | 'user'> {
  readonly work: Account;
}

/** The entries that one compaction has kept, read by their positions in the topic. Its log is opened on first use. */
export class CompactedView {
  readonly record: ViewRecord;
  readonly #open: () => Promise<ManagedLedger>;
  #log: Promise<ManagedLedger> | undefined;
  /** The numbers of recently read entries, by their positions in the topic. It is written for every entry, which makes an LRU cache slower. */
  readonly #numbers = new Map<string, number>();
  #index: TopicIndex | undefined;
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

  /** Of its log. It is built on first use, and not stored. */
  async index(work: Account): Promise<TopicIndex> {
    const log = await this.log();
    this.#index ??= new TopicIndex({ work, log, unwrap: ({ payload }) => decodeCompactedEntry(payload).entry });
    if (this.#isClosed) this.#index.stop();
    return this.#index;
  }

  /** At least one entry, if any follows `after`. With `only`, the entries that may match, which can be none although more follow. */
  async read(after: Position, limits: { entriesMax: number; bytesMax: number }, only?: ViewFilter): Promise<ViewPage> {
    const log = await this.log();
    const skippedCount = this.#numbers.get(positionText(after)) ?? (comparePositions(after, beforeAll) <= 0 ? 0 : await countUpTo(log, after));
    const start = positionFinder(log)(skippedCount);
    const found = only && (await (await this.index(only.work)).read(only.filter, start, limits, only.user));
    const stored = found?.entries ?? (await log.read(start, limits));
    const end = found?.upTo ?? stored.at(-1)?.position ?? start;
    const isLast = log.countBetween(end, log.lastConfirmed) === 0;
    // Only the entry itself tells its position in the topic.
    const last = isLast ? undefined : (stored.findLast(({ position }) => comparePositions(position, end) === 0) ?? (await log.readOne(end)));
    const entries = stored.map(({ payload }) => decodeCompactedEntry(payload));
    const upTo = isLast ? this.upTo : last === undefined ? after : decodeCompactedEntry(last.payload).entry.position;
    const numberOf = (position: Position): number => log.countBetween(log.beforeFirst, position);
    if (this.#numbers.size > rememberedMax) this.#numbers.clear();
    for (const [index, { entry }] of entries.entries())
      this.#numbers.set(positionText(entry.position), numberOf((stored[index] as StoredEntry).position));
    this.#numbers.set(positionText(upTo), numberOf(end));
    return { entries, upTo };
  }

  async lastLiveEntry(): Promise<CompactedEntry | undefined> {
    const log = await this.log();
    const stored = await log.readOne(positionFinder(log)(this.record.lastLiveNumber ?? log.entriesCount));
    return stored && decodeCompactedEntry(stored.payload);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#index?.stop();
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
