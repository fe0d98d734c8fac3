import { type LedgerClient, type LedgerReader, ledgerErrors } from '@daybook/ledger';
import type { EntryId, LedgerId, Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { LedgerChain } from '../chain/ledger-chain.ts';
import { unstamped } from '../entry-stamp.ts';
import type { StoredEntry } from '../managed-ledger-api.ts';
import type { BacklogPacer } from './backlog-pacer.ts';
import type { ReadAheadCache, ReadLimits } from './read-ahead-cache.ts';
import type { TailIndex } from './tail-index.ts';

/** Chooses between the bookies and tiered storage. Its entries have the ledger's storage id. */
interface Tiers {
  read(first: Position, limits: ReadLimits, fromBookies: () => Promise<StoredEntry[]>): Promise<StoredEntry[]>;
}

interface LogReadsParts {
  name: string;
  chain: LedgerChain;
  tail: TailIndex;
  readers: LedgerReaders;
  readAhead: ReadAheadCache;
  pacer: BacklogPacer;
  tiers: Tiers;
  /** Entries came from bookies. */
  onFetched: (count: number) => void;
}

/** The reading half of a log: from what its queue still has in memory, else from its tier. What is confirmed and cannot be read is an error, never "not there". */
export class LogReads {
  readonly #parts: LogReadsParts;
  readonly #chain: LedgerChain;

  constructor(parts: LogReadsParts) {
    this.#parts = parts;
    this.#chain = parts.chain;
  }

  /** Confirmed entries after `after`: at least one if there is any. A part of one ledger at a time; empty ledgers are stepped over. */
  async read(after: Position, limits: ReadLimits): Promise<StoredEntry[]> {
    for (;;) {
      const first = this.#chain.next(after);
      if (!this.#chain.has(first)) return [];
      try {
        const entries =
          this.#cached(first, limits) ??
          (await this.#parts.pacer.read(this.#parts.name, limits, (slice) => this.#stored(first, slice, { readsAhead: true })));
        // The log forgets the ordinals and aborts of a trimmed ledger, so callers could not interpret its entries.
        if (this.#chain.has(first)) return entries.map(unstamped);
      } catch (error) {
        // Trimmed meanwhile: then what follows is next.
        if (this.#chain.ledger(first.ledgerId) !== undefined) throw error;
      }
    }
  }

  async readOne(position: Position): Promise<StoredEntry | undefined> {
    if (!this.#chain.has(position)) return undefined;
    try {
      const limits = { entriesMax: 1, bytesMax: 1 };
      const [entry] = this.#cached(position, limits) ?? (await this.#stored(position, limits, { readsAhead: false }));
      return entry && unstamped(entry);
    } catch (error) {
      if (this.#chain.ledger(position.ledgerId) !== undefined) throw error;
      return undefined;
    }
  }

  async measureBytesAfter(position: Position): Promise<number> {
    const chain = this.#chain;
    if (!chain.knowsBytesAfter(position))
      chain.measured(position, await this.#parts.readers.use(chain.storageId(position.ledgerId), (reader) => reader.readLength(position.entryId)));
    return chain.bytesAfter(position);
  }

  #cached({ ledgerId, entryId }: Position, { entriesMax, bytesMax }: ReadLimits): StoredEntry[] | undefined {
    return this.#parts.tail.read(ledgerId, entryId, { entriesMax: Math.max(1, entriesMax), bytesMax });
  }

  /** Readers and caches are shared by all logs, so they get the storage id: a restored ledger's own id is not unique. */
  async #stored(first: Position, limits: ReadLimits, { readsAhead }: { readsAhead: boolean }): Promise<StoredEntry[]> {
    const { ledgerId, entryId } = first;
    const stored = { ledgerId: this.#chain.storageId(ledgerId), entryId };
    const fetch = (wanted: ReadLimits): Promise<StoredEntry[]> => this.#fetch(first, stored, wanted);
    const prefetch = async (next: EntryId, wanted: ReadLimits): Promise<StoredEntry[]> => {
      const isNeeded = this.#chain.has({ ledgerId, entryId: next }) && next < (this.#parts.tail.firstOf(ledgerId) ?? Number.POSITIVE_INFINITY);
      return isNeeded ? this.#fetch({ ledgerId, entryId: next }, { ...stored, entryId: next }, wanted) : [];
    };
    const entries = await this.#parts.tiers.read(first, limits, () =>
      readsAhead ? this.#parts.readAhead.read(stored, limits, fetch, prefetch) : fetch(limits),
    );
    return stored.ledgerId === ledgerId ? entries : entries.map(({ position, payload }) => ({ position: { ...position, ledgerId }, payload }));
  }

  async #fetch({ ledgerId, entryId }: Position, stored: Position, { entriesMax, bytesMax }: ReadLimits): Promise<StoredEntry[]> {
    const entries = this.#chain.ledger(ledgerId)?.entries ?? 0;
    const cachedFrom = this.#parts.tail.firstOf(ledgerId);
    // Nothing is fetched that the cache has.
    const limit = cachedFrom !== undefined && cachedFrom > entryId ? Math.min(entries, cachedFrom) : entries;
    const last = Math.min(limit - 1, entryId + Math.max(1, entriesMax) - 1) as EntryId;
    const fetched = await this.#parts.readers.read(stored, last, bytesMax);
    this.#parts.onFetched(fetched.length);
    return fetched;
  }
}

interface Opened {
  readonly reader: Promise<LedgerReader>;
  usersCount: number;
  lastUsedMs: number;
  /** Out of the map: closed by its last user. */
  isDropped: boolean;
}

const noPassword = new Uint8Array(0);

/** Readers of ledgers, kept open over all logs of a broker, the least recently used ones closed first. */
export class LedgerReaders {
  readonly #ledgers: LedgerClient;
  readonly #clock: Clock;
  readonly #openMax: number;
  readonly #idleMaxMs: number;
  readonly #background: (task: Promise<unknown>) => void;
  #opened = new Map<LedgerId, Opened>();
  /** Those without a user, in the order of their last use. */
  readonly #idle = new Map<LedgerId, Opened>();

  constructor(options: { ledgers: LedgerClient; clock: Clock; openMax: number; idleMaxMs: number; background: (task: Promise<unknown>) => void }) {
    this.#ledgers = options.ledgers;
    this.#clock = options.clock;
    this.#openMax = options.openMax;
    this.#idleMaxMs = options.idleMaxMs;
    this.#background = options.background;
  }

  get count(): number {
    return this.#opened.size;
  }

  /** Consecutive entries from the given one, which must be confirmed; at least one. */
  async read({ ledgerId, entryId }: Position, last: EntryId, bytesMax: number): Promise<StoredEntry[]> {
    // Unconfirmed: the owner knows what was acknowledged; the bookies may learn it later.
    const read = await this.use(ledgerId, (reader) => reader.readUnconfirmed(entryId, last, Math.max(1, bytesMax)));
    if (read.length === 0 || read.some((entry, index) => entry.entryId !== entryId + index)) {
      throw ledgerErrors.READ_FAILED(ledgerId, entryId, 'the response does not contain the requested entries');
    }
    return read.map((entry) => ({ position: { ledgerId, entryId: entry.entryId }, payload: entry.payload }));
  }

  /** Lends a reader. One that failed is dropped, and the task gets one more chance with a new one: where the entries lie may have changed. */
  async use<T>(ledgerId: LedgerId, task: (reader: LedgerReader) => Promise<T>): Promise<T> {
    const wasOpen = this.#opened.has(ledgerId);
    try {
      return await this.#useOnce(ledgerId, task);
    } catch (error) {
      if (!wasOpen) throw error;
      return this.#useOnce(ledgerId, task);
    }
  }

  /** Called when a ledger is deleted or its log closed here. */
  drop(ledgerId: LedgerId): void {
    const opened = this.#opened.get(ledgerId);
    if (opened !== undefined) this.#drop(ledgerId, opened);
  }

  /** Closes what nobody has used for a while. */
  sweep(): void {
    const limitMs = this.#clock.monoMs() - this.#idleMaxMs;
    for (const [ledgerId, opened] of this.#idle) if (opened.lastUsedMs < limitMs) this.#drop(ledgerId, opened);
  }

  close(): void {
    for (const [ledgerId, opened] of this.#opened) this.#drop(ledgerId, opened);
  }

  async #useOnce<T>(ledgerId: LedgerId, task: (reader: LedgerReader) => Promise<T>): Promise<T> {
    let opened = this.#opened.get(ledgerId);
    if (opened === undefined) {
      this.#makeRoom();
      opened = {
        reader: this.#ledgers.openWithoutRecovery(ledgerId, { password: noPassword, skipsLacQuery: true }),
        usersCount: 0,
        lastUsedMs: 0,
        isDropped: false,
      };
    }
    this.#idle.delete(ledgerId);
    this.#opened.set(ledgerId, opened);
    opened.usersCount++;
    try {
      return await task(await opened.reader);
    } catch (error) {
      if (!opened.isDropped) this.#drop(ledgerId, opened);
      throw error;
    } finally {
      opened.usersCount--;
      opened.lastUsedMs = this.#clock.monoMs();
      if (opened.usersCount === 0 && opened.isDropped) this.#close(opened);
      else if (opened.usersCount === 0) this.#idle.set(ledgerId, opened);
    }
  }

  #makeRoom(): void {
    const [idle] = this.#idle;
    if (idle !== undefined && this.#opened.size >= this.#openMax) this.#drop(...idle);
  }

  #drop(ledgerId: LedgerId, opened: Opened): void {
    if (this.#opened.get(ledgerId) === opened) this.#opened.delete(ledgerId);
    if (this.#idle.get(ledgerId) === opened) this.#idle.delete(ledgerId);
    opened.isDropped = true;
    if (opened.usersCount === 0) this.#close(opened);
  }

  #close(opened: Opened): void {
    this.#background(
      opened.reader.then(
        (reader) => reader.close().catch(() => undefined),
        () => undefined,
      ),
    );
  }
}
