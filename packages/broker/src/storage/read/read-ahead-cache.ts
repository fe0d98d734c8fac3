import type { EntryId, Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { StoredEntry } from '../managed-ledger-api.ts';

export interface ReadLimits {
  entriesMax: number;
  bytesMax: number;
}

/** Reads entries from `first` on. Returns none if the bookies need not be asked for that one. */
type Prefetch = (first: EntryId, limits: ReadLimits) => Promise<StoredEntry[]>;

const totalBytesMax = 32 * 1024 * 1024;
const runBytesMax = 512 * 1024;
const runEntriesMax = 1000;
/** The estimated memory of an entry or a run, beside payloads. */
const overheadBytes = 256;
const idleMaxMs = 5000;
/** Each fetch of a sequential reader is this many times as large as its last. */
const growth = 8;
/** A sequential reader that has fetched this much at once is draining a backlog. */
const drainBytesMin = 256 * 1024;
/** A reader that takes longer to consume one fetch gains nothing from a prefetch. */
const drainMaxMs = 1000;
const prefetchBytes = 2 * 1024 * 1024;

/** The entries of one fetch. They share buffers, so all count until the last is taken. */
interface Run {
  entries: readonly StoredEntry[];
  next: number;
  bytes: number;
  usedMs: number;
  readonly fetchedMs: number;
  readonly fetchedCount: number;
  readonly entryBytes: number;
  /** The entries after these, or none if they could not be read. `bytes` includes the limit of their fetch. */
  following: Promise<StoredEntry[]> | undefined;
}

/**
 * Turns small sequential reads into large fetches from the bookies, for all logs of a broker. A consumer that spreads its
 * window over many partitions asks each for a few entries at a time. For a reader that drains a backlog, the next fetch
 * runs while the last one is delivered.
 */
export class ReadAheadCache {
  readonly #clock: Pick<Clock, 'monoMs'>;
  /** By the position that the reader will ask for next; least recently used first. */
  readonly #runs = new Map<string, Run>();
  #bytes = 0;

  constructor(clock: Pick<Clock, 'monoMs'>) {
    this.#clock = clock;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** `fetch` reads at least one entry, from `first` on. */
  async read(
    first: Position,
    limits: ReadLimits,
    fetch: (limits: ReadLimits) => Promise<StoredEntry[]>,
    prefetch?: Prefetch,
  ): Promise<StoredEntry[]> {
    const key = `${first.ledgerId}:${first.entryId}`;
    const run = this.#runs.get(key);
    if (run !== undefined && run.entries.length > 0) return this.#take(this.#remove(key) as Run, limits);
    const bytesMax = Math.min(runBytesMax, Math.floor(totalBytesMax / (this.#runs.size + 1)));
    const entriesMax = run === undefined ? 0 : Math.min(runEntriesMax, run.fetchedCount * growth, Math.floor(bytesMax / run.entryBytes));
    // An unreadable entry further on must not fail this read.
    const fetchLess = (): Promise<StoredEntry[]> => {
      this.#remove(key);
      return fetch(limits);
    };
    const isFast = run !== undefined && this.#clock.monoMs() - run.fetchedMs <= drainMaxMs;
    let entries = run?.following === undefined ? [] : await run.following;
    if (entries.length === 0) entries = await (entriesMax > limits.entriesMax ? fetch({ entriesMax, bytesMax }).catch(fetchLess) : fetch(limits));
    // Until now the empty run has counted among those that share the memory.
    if (this.#runs.get(key) === run) this.#remove(key);
    const bytes = entries.reduce((sum, { payload }) => sum + payload.length + overheadBytes, 0);
    const fetched = {
      entries,
      next: 0,
      bytes,
      usedMs: 0,
      fetchedMs: this.#clock.monoMs(),
      fetchedCount: entries.length,
      entryBytes: bytes / entries.length,
      following: undefined,
    };
    // A reader with a lower limit is being paced, or is short of memory.
    if (isFast && prefetch !== undefined && limits.bytesMax >= runBytesMax) this.#prefetch(fetched, prefetch);
    return this.#take(fetched, limits);
  }

  #prefetch(run: Run, prefetch: Prefetch): void {
    if (run.bytes < drainBytesMin || run.entryBytes > runBytesMax || this.#bytes > totalBytesMax / 2) return;
    const first = ((run.entries.at(-1) as StoredEntry).position.entryId + 1) as EntryId;
    const entriesMax = Math.min(runEntriesMax, Math.floor(prefetchBytes / run.entryBytes));
    run.following = prefetch(first, { entriesMax, bytesMax: prefetchBytes }).catch(() => []);
    run.bytes += prefetchBytes;
  }

  /** Drops the runs of readers that have stopped, and the prefetches of those that have slowed down. */
  sweep(): void {
    const limitMs = this.#clock.monoMs() - idleMaxMs;
    for (const [key, { usedMs, fetchedMs, bytes }] of this.#runs) if ((bytes > 2 * runBytesMax ? fetchedMs : usedMs) < limitMs) this.#remove(key);
  }

  #take(run: Run, { entriesMax, bytesMax }: ReadLimits): StoredEntry[] {
    const taken: StoredEntry[] = [];
    for (let bytes = 0; run.next < run.entries.length; run.next++) {
      const entry = run.entries[run.next] as StoredEntry;
      bytes += entry.payload.length;
      if (taken.length > 0 && (taken.length >= entriesMax || bytes > bytesMax)) break;
      taken.push(entry);
    }
    // An empty run remains, to show that the next read is sequential.
    if (run.next === run.entries.length) Object.assign(run, { entries: [], bytes: run.following === undefined ? overheadBytes : prefetchBytes });
    const { ledgerId, entryId } = (taken.at(-1) as StoredEntry).position;
    this.#keep(`${ledgerId}:${entryId + 1}`, run);
    return taken;
  }

  #keep(key: string, run: Run): void {
    // Another reader is at the same position.
    if ((this.#runs.get(key)?.bytes ?? 0) > run.bytes) return;
    this.#remove(key);
    run.usedMs = this.#clock.monoMs();
    this.#runs.set(key, run);
    this.#bytes += run.bytes;
    while (this.#bytes > totalBytesMax) this.#remove(this.#runs.keys().next().value as string);
  }

  #remove(key: string): Run | undefined {
    const run = this.#runs.get(key);
    this.#runs.delete(key);
    this.#bytes -= run?.bytes ?? 0;
    return run;
  }
}
