import { comparePositions, type EntryId, type Position } from '@daybook/proto';
import type { Logger, Timer } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import type { Account } from '../../../common/contract/accounts.ts';
import type { Found, Search } from '../../../common/contract/log-index.ts';
import { type ManagedLedger, precedesTrimmed, type StoredEntry } from '../../../storage/managed-ledger-api.ts';
import type { ReadLimits } from '../../../storage/read/read-ahead-cache.ts';
import { type IndexBlock, PageCache } from './index-block.ts';
import { IndexBlocks, type IndexBlocksParts } from './index-blocks.ts';
import { anyTerm, hashOf, offsetsWith } from './index-pages.ts';
import { IndexStore, indexKey } from './index-store.ts';
import { anyEntry } from './log-walk.ts';
import { readPositions } from './read-positions.ts';

/** New entries are indexed while the tail cache still has them. */
const followDelayMs = 250;
const loadWaitMaxMs = 2000;
/** One search looks up about so many terms in blocks, and builds blocks until it has read so many entries for them. */
const searchMax = { lookups: 256, indexed: 1000, builds: 4, skipped: 20_000 };
/** Reading this much costs less than a search, and waits for no turn. */
const plainMax = { entries: 2, bytes: 16 * 1024 };
const beforeTrimBytes = 4 * 1024 * 1024;
const pagesAtOnceMax = 16;
const cpuMs = { search: 0.02, lookup: 0.005, entry: 0.004, skipped: 0.0002 };

export interface TopicIndexParts extends Pick<IndexBlocksParts, 'work' | 'log' | 'unwrap'> {
  /** Without it, nothing is stored. */
  readonly logger?: Pick<Logger, 'warn'> | undefined;
  readonly cache?: PageCache | undefined;
}

export interface MatchingEntries {
  readonly entries: StoredEntry[];
  readonly upTo: Position;
}

type Hashes = readonly (readonly number[])[];

/**
 * The index of a topic or a compacted view: docs/internals/key-index.md. Whatever it cannot index, it reads entry by entry.
 * Like the log, it ignores transactions and passes over trimmed entries.
 */
export class TopicIndex {
  readonly #work: Account;
  readonly #log: ManagedLedger;
  readonly #cache: PageCache;
  readonly #store: IndexStore | undefined;
  readonly #blocks: IndexBlocks;
  #loading: Promise<void> | undefined;
  #following: { stop(): void } | undefined;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor({ work, log, unwrap, logger, cache = PageCache.of(work.clock) }: TopicIndexParts) {
    this.#work = work;
    this.#log = log;
    this.#cache = cache;
    const store = logger && new IndexStore({ clock: work.clock, logger, log });
    this.#store = store;
    this.#blocks = new IndexBlocks({ work, log, cache, store, unwrap });
    if (store === undefined || !log.properties.has(indexKey)) return;
    const loaded = store.load().then((blocks) => this.#blocks.adopt(blocks));
    this.#loading = within(work.clock, loadWaitMaxMs, loaded).then(() => {
      this.#loading = undefined;
    });
  }

  /** Indexes new entries from now on, so that a reader which comes back later finds them indexed. */
  follow(): void {
    if (this.#following === undefined) this.#followAfter(this.#log.lastConfirmed);
  }

  /** An operator may trim before the readers are back after a move. The newest entries are indexed first, so that they get no false gap. */
  async prepareTrim(): Promise<void> {
    this.#blocks.isStoring = false;
    await within(this.#work.clock, loadWaitMaxMs, this.#index(this.#log.positionBefore(beforeTrimBytes), this.#log.lastConfirmed));
    this.#blocks.isStoring = true;
  }

  /** Reads the entries after `after` that may match, in order. No other entry in (after, upTo] matches, and `upTo` is after `after` unless the log ends there. */
  async read(filter: Search['filter'], after: Position, limits: ReadLimits, user?: Account): Promise<MatchingEntries> {
    const log = this.#log;
    const isShort = log.countBetween(after, log.lastConfirmed) <= plainMax.entries && log.bytesAfter(after) <= plainMax.bytes;
    const { entries, edge } = await (isShort
      ? this.#search({ filter: anyEntry, after, user }, limits)
      : this.#searchInTurn({ filter, after, user }, limits));
    return { entries, upTo: edge };
  }

  /** One bounded step of a search. It makes progress, but may find nothing. */
  search(search: Search, limits: ReadLimits): Promise<Found> {
    return search.user?.inQueue('reads', () => this.#searchInTurn(search, limits)) ?? this.#searchInTurn(search, limits);
  }

  #searchInTurn(search: Search, limits: ReadLimits): Promise<Found> {
    return (search.user ?? this.#work).takeTurn(cpuMs.search).then(() => this.#search(search, limits));
  }

  /** Whether an entry after this position was trimmed that may have matched. Only what is in memory can rule that out. */
  hasMissed(filter: Search['filter'] | undefined, after: Position): boolean {
    const hashes = hashesOf(filter);
    for (let at = after; precedesTrimmed(this.#log, at);) {
      const block = hashes.length === 0 ? undefined : this.#blocks.following(at);
      const lists = block && listsFor(block, hashes);
      if (block === undefined || lists === undefined || block.missingFor(lists).length > 0) return true;
      const from = block.has(at) ? at.entryId + 1 - block.first.entryId : 0;
      if (!offsetsWith(lists, block.pages, { from, to: block.count - 1, step: 1 }).next().done) return true;
      at = block.last;
    }
    return false;
  }

  stop(): void {
    this.#isStopped = true;
    this.#following?.stop();
    this.#timer?.cancel();
    this.#blocks.close();
  }

  /** See {@link IndexStore.dropTrimmed}. */
  async dropTrimmed(): Promise<void> {
    await this.#store?.dropTrimmed();
  }

  close(): Promise<void> | undefined {
    this.stop();
    return this.#store?.close();
  }

  #followAfter(position: Position): void {
    if (this.#isStopped) return;
    this.#following = this.#log.onAppended(position, () => {
      this.#timer = this.#work.clock.after(followDelayMs, () => {
        const end = this.#log.lastConfirmed;
        void this.#index(position, end).then(() => this.#followAfter(end));
      });
    });
  }

  /** What fails here is built when a reader needs it. */
  async #index(position: Position, end: Position): Promise<void> {
    const log = this.#log;
    await this.#loading;
    for (let at = position, buildsCount = 0; log.countBetween(at, end) > 0 && buildsCount < searchMax.builds && !this.#isStopped;) {
      const block = this.#blocks.covering(log.next(at));
      if (block !== undefined) {
        at = block.last;
        buildsCount = 0;
      } else buildsCount += (await this.#tryBuild(log.next(at))) ? 1 : searchMax.builds;
    }
  }

  #tryBuild(position: Position): Promise<boolean> {
    return this.#blocks.build(position).then(
      () => true,
      () => false,
    );
  }

  async #search(search: Search, limits: ReadLimits): Promise<Found> {
    const log = this.#log;
    if (this.#loading !== undefined) await this.#loading;
    const walk = new Walk(log, search, Math.max(1, limits.entriesMax));
    const indexedBefore = this.#blocks.indexedCount;
    const lookupsCount = await this.#walkIndex(walk, hashesOf(search.filter));
    if (!walk.hasMoved) walk.takeAll();
    const { entries, count } = await readPositions(log, walk.positions, limits);
    // This covers the caller's work on the entries too, and delays whatever the owner asks for next.
    void (search.user ?? this.#work).takeTurn(lookupsCount * cpuMs.lookup + walk.skippedCount * cpuMs.skipped + entries.length * cpuMs.entry);
    const edge = walk.edgeAfter(count);
    // The log names what it trims a moment before that is gone.
    const isTrimmed = !search.isBackward && precedesTrimmed(log, edge) && comparePositions(edge, log.beforeFirst) < 0;
    return {
      entries: entries.filter(({ position }) => comparePositions(position, log.beforeFirst) > 0),
      edge: isTrimmed ? log.beforeFirst : edge,
      indexedCount: this.#blocks.indexedCount - indexedBefore,
    };
  }

  /** Returns how many lookups it has made. */
  async #walkIndex(walk: Walk, hashes: Hashes): Promise<number> {
    const termsCount = hashes.reduce((sum, { length }) => sum + length, 0);
    const indexedMax = this.#blocks.indexedCount + searchMax.indexed;
    let lookupsCount = 0;
    let buildsCount = 0;
    for (let next = walk.next; next !== undefined && termsCount > 0 && lookupsCount < searchMax.lookups && !this.#isStopped; next = walk.next) {
      const block = this.#blocks.covering(next);
      if (block === undefined) {
        const isEnough = walk.positions.length > 0 || (walk.hasMoved && this.#blocks.indexedCount > indexedMax);
        if (isEnough || buildsCount++ === searchMax.builds || !(await this.#tryBuild(next))) break;
        continue;
      }
      lookupsCount += termsCount;
      const lists = listsFor(block, hashes);
      if (block.missingFor(lists).length > 0) await this.#loadPages(this.#blocksFrom(block, walk, pagesAtOnceMax / termsCount), hashes);
      if (block.missingFor(lists).length > 0 || !block.has(walk.next ?? block.after)) continue;
      this.#cache.touch(block);
      walk.takeFrom(block, lists);
    }
    return lookupsCount;
  }

  /** This block and those that the walk meets next. */
  #blocksFrom(block: IndexBlock, walk: Walk, countMax: number): IndexBlock[] {
    const beyond = ({ after, last }: IndexBlock): IndexBlock | undefined => this.#blocks.covering(walk.isBackward ? after : this.#log.next(last));
    const blocks = [block];
    for (let next = beyond(block); next !== undefined && blocks.length < countMax; next = beyond(next)) blocks.push(next);
    return blocks;
  }

  /** The first block is needed now, so it enters the cache last. */
  async #loadPages(blocks: readonly IndexBlock[], hashes: Hashes): Promise<void> {
    const wanted = blocks.flatMap((block) => block.missingFor(listsFor(block, hashes)).map((number) => ({ block, number }))).reverse();
    const pages = await Promise.all(wanted.map(({ block, number }) => this.#store?.page(block, number)));
    for (const [index, { block, number }] of this.#isStopped ? [] : wanted.entries()) {
      block.pages[number] ??= pages[index];
      this.#cache.touch(block);
    }
  }
}

/** Collects the positions that one search reads. */
class Walk {
  readonly positions: Position[] = [];
  hasMoved = false;
  skippedCount = 0;
  readonly #log: ManagedLedger;
  readonly #search: Search;
  readonly #step: 1 | -1;
  readonly #countMax: number;
  /** As in {@link Found}. */
  #edge: Position;

  constructor(log: ManagedLedger, search: Search, countMax: number) {
    this.#log = log;
    this.#search = search;
    this.#countMax = countMax;
    this.#step = search.isBackward ? -1 : 1;
    this.#edge = search.isBackward ? this.#upTo : search.after;
  }

  get isBackward(): boolean {
    return this.#step < 0;
  }

  /** The entry to look at next. Undefined at the end, and when it has enough. */
  get next(): Position | undefined {
    const log = this.#log;
    const { ledgerId, entryId } = this.#edge;
    if (this.#leftCount === 0 || this.positions.length >= this.#countMax || this.skippedCount >= searchMax.skipped) return undefined;
    return this.#step > 0 ? log.next(this.#edge) : log.previous({ ledgerId, entryId: (entryId + 1) as EntryId });
  }

  /** The block has {@link next}. */
  takeFrom(block: IndexBlock, lists: Hashes): void {
    const step = this.#step;
    const from = (this.next as Position).entryId - block.first.entryId;
    const to = Math.max(0, Math.min(block.count - 1, from + step * (this.#leftCount - 1)));
    for (const offset of offsetsWith(lists, block.pages, { from, to, step })) if (this.#take(block.at(offset)) === this.#countMax) break;
    this.#pass(this.positions.length === this.#countMax ? (this.positions.at(-1) as Position) : block.at(to));
  }

  takeAll(): void {
    for (let { next } = this; next !== undefined; { next } = this) {
      this.#take(next);
      this.#pass(next);
    }
  }

  /** If only so many of the positions were read. */
  edgeAfter(count: number): Position {
    const unread = this.positions[count];
    if (unread === undefined)
      return this.#step > 0 && this.#leftCount === 0 && comparePositions(this.#upTo, this.#edge) > 0 ? this.#upTo : this.#edge;
    return this.#step > 0 ? this.#log.previous(unread) : unread;
  }

  get #upTo(): Position {
    return this.#search.upTo ?? this.#log.lastConfirmed;
  }

  get #leftCount(): number {
    return this.#step > 0 ? this.#log.countBetween(this.#edge, this.#upTo) : this.#log.countBetween(this.#search.after, this.#edge);
  }

  /** Returns how many positions it has then. */
  #take(position: Position): number {
    if (this.#search.isSkipped?.(position)) this.skippedCount++;
    else this.positions.push(position);
    return this.positions.length;
  }

  #pass(position: Position): void {
    this.#edge = this.#step > 0 ? position : this.#log.previous(position);
    this.hasMoved = true;
  }
}

function hashesOf(filter: Search['filter'] | undefined): Hashes {
  return filter?.required.map((terms) => terms.map(([field, value]) => hashOf(field, value))) ?? [];
}

function listsFor({ hasAnyTerm }: IndexBlock, hashes: Hashes): Hashes {
  return hasAnyTerm ? hashes.map((list) => [...list, anyTerm]) : hashes;
}
