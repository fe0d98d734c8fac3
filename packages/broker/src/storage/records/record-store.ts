import type { EntryId, LedgerId, Position } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { inSlices, takeTurn } from '@daybook/runtime/internal';
import { positionText } from '../managed-ledger-api.ts';
import type { Snapshot, SnapshotHost } from '../snapshot-cursor.ts';
import { type RecordCache, RecordLog } from './record-log.ts';
import { type HashedKey, hashed, lineOf, mayContain, pageOf, RunBuilder, recordsIn, recordsOf, type StoredRecord } from './record-pages.ts';

/** Up to this many bytes of records stay in the snapshot itself, so that a quiet topic needs no log for them. */
const inlineBytesMax = 4 * 1024;
const runBytesMax = 2 * 1024 * 1024;
/** A lookup stops collecting the values of a key at this size. */
const valuesBytesMax = 1024 * 1024;
const readsAtOnceMax = 16;
const probeCpuMs = 0.00005;

/*
 * A snapshot names each run as `#LEDGER:ENTRY:PAGES:BYTES`, with the time of its newest record. It names each other record as
 * `KEY VALUE`, or as `KEY` if the value is empty, with its time. Persisted.
 */
const runPrefix = '#';

interface Run {
  readonly first: Position;
  readonly pagesCount: number;
  readonly bytes: number;
  readonly newestMs: number;
}

export interface RecordStoreParts extends SnapshotHost {
  readonly cache: RecordCache;
  /** The CPU time of lookups and merges is charged to it. */
  readonly tenant: string;
}

export interface RecordStoreOptions {
  readonly logName: string;
  readonly lifetimeMs: number;
  /** Above this size, the oldest runs are dropped before their time. */
  readonly storedBytesMax?: number;
  /** If no run can be written, as on full disks, the snapshot itself takes the records, but no more than this. */
  readonly emergencyBytesMax?: number;
}

/**
 * A map from hashes to short texts that expire. New records are in memory until the next snapshot, which writes them to a log as
 * a run. Small runs are merged with their successors, so a record is written only a few times, and a lookup checks few filters.
 */
export class RecordStore {
  readonly #parts: RecordStoreParts;
  readonly #options: RecordStoreOptions;
  readonly #log: RecordLog;
  /** The lines of the records that are in no run, by key and oldest first. */
  readonly #recent = new Map<string, string>();
  #recentBytes = 0;
  #recentNewestMs = 0;
  /** Oldest first. The list is replaced, never changed. */
  #runs: readonly Run[] = [];
  #mayHaveLog = false;

  constructor(parts: RecordStoreParts, options: RecordStoreOptions) {
    this.#parts = parts;
    this.#options = options;
    this.#log = new RecordLog({ topicLog: parts.log, name: options.logName, cache: parts.cache, rolloverMs: options.lifetimeMs });
  }

  get isEmpty(): boolean {
    return this.#runs.length === 0 && this.#recent.size === 0;
  }

  get hasRuns(): boolean {
    return this.#runs.length > 0;
  }

  /** The size of the records that are only in memory. */
  get recentBytes(): number {
    return this.#recentBytes;
  }

  /** Whether a snapshot would have to write a run. */
  get needsRun(): boolean {
    return this.#recentBytes > inlineBytesMax;
  }

  /** When the oldest run expires, or else the last record. */
  get expiresAtMs(): number | undefined {
    return this.isEmpty ? undefined : (this.#runs[0]?.newestMs ?? this.#recentNewestMs) + this.#options.lifetimeMs;
  }

  add(record: StoredRecord): void {
    if (record.storedAtMs <= this.#expiredMs) return;
    const line = lineOf(record);
    this.#recent.set(record.key, (this.#recent.get(record.key) ?? '') + line);
    this.#recentBytes += line.length;
    this.#recentNewestMs = Math.max(this.#recentNewestMs, Math.ceil(record.storedAtMs));
  }

  /** The values of a key that are in no run. */
  recentValues(key: string): string[] {
    const lines = this.#recent.get(key);
    return lines === undefined ? [] : this.#valuesIn(lines, key);
  }

  /** The records that are in no run. */
  *#recentRecords(): Generator<StoredRecord> {
    const expiredMs = this.#expiredMs;
    for (const lines of this.#recent.values()) for (const record of recordsIn(lines)) if (record.storedAtMs > expiredMs) yield record;
  }

  /** Bounds the memory while no run can be written. */
  forgetOldest(keptBytes: number): void {
    for (const [key, lines] of this.#recent) {
      if (this.#recentBytes <= keptBytes) return;
      this.#forget(key, lines);
    }
  }

  /** The values of those keys that have any. It covers at least the records that exist at the time of the call. */
  async find(keys: readonly string[]): Promise<Map<string, string[]>> {
    for (;;) {
      const runs = this.#runs;
      const found = new Map<string, string[]>();
      for (const key of keys) collect(found, key, this.recentValues(key));
      const hashes = runs.length === 0 ? [] : keys.map(hashed);
      try {
        for (const run of runs.toReversed()) await this.#findIn(run, hashes, found);
        return found;
      } catch (error) {
        // A run that has been merged or has expired meanwhile may be gone.
        if (runs.every((run) => this.#runs.includes(run))) throw error;
      }
    }
  }

  /**
   * Lists the records page by page: first those in memory, and then the runs by their times. A merge never makes a run older, so a
   * listing has every record that existed at its start, perhaps several times.
   */
  async list(page: number | undefined): Promise<{ records: StoredRecord[]; next: number | undefined }> {
    if (page === undefined) return { records: [...this.#recentRecords()], next: 0 };
    const newestMs = Math.min(...this.#runs.map((run) => run.newestMs).filter((timeMs) => timeMs > page));
    const texts: string[] = [];
    for (const run of this.#runs.filter((one) => one.newestMs === newestMs)) await this.#readPages(run, texts);
    return { records: [...recordsIn(texts.join(''))], next: Number.isFinite(newestMs) ? newestMs : undefined };
  }

  /** Adds what a snapshot holds. */
  restore(snapshot: Snapshot): void {
    const runs: Run[] = [];
    for (const [name, time] of snapshot) {
      if (name.startsWith(runPrefix)) runs.push(runNamed(name, Number(time)));
      else {
        const [key = '', value = ''] = name.split(' ');
        this.add({ key, value, storedAtMs: Number(time) });
      }
    }
    this.#mayHaveLog ||= runs.length > 0;
    this.#log.keptFrom = runs[0]?.first;
    this.#runs = runs;
    this.#dropExpiredRuns();
  }

  /** A snapshot of the present records, if they need no run. */
  smallSnapshot(): Snapshot | undefined {
    return this.needsRun ? undefined : this.#snapshotWith([...this.#recentRecords()]);
  }

  /** A snapshot of the present records. Calls must not overlap. */
  async snapshot(): Promise<Snapshot> {
    this.#dropExpiredRuns();
    if (this.#recentNewestMs <= this.#expiredMs) this.forgetOldest(0);
    const small = this.smallSnapshot();
    if (small !== undefined) return small;
    try {
      await this.#writeRecent();
      return this.#snapshotWith([]);
    } catch (error) {
      if (this.#recentBytes > (this.#options.emergencyBytesMax ?? Number.POSITIVE_INFINITY)) throw error;
      return this.#snapshotWith([...this.#recentRecords()]);
    }
  }

  /** The last snapshot is durable, so the runs that it does not name can go. */
  async snapshotStored(): Promise<void> {
    this.#log.keptFrom = this.#runs[0]?.first;
    if (this.#runs.length === 0 && this.#mayHaveLog) await this.discard();
  }

  /** Deletes the log, which no run may need. */
  async discard(): Promise<void> {
    await this.#log.delete();
    this.#mayHaveLog = false;
  }

  close(): Promise<void> {
    return this.#log.close();
  }

  get #expiredMs(): number {
    return this.#parts.clock.wallMs() - this.#options.lifetimeMs;
  }

  #valuesIn(lines: string, key: string): string[] {
    const expiredMs = this.#expiredMs;
    return [...recordsOf(key, lines)].filter(({ storedAtMs }) => storedAtMs > expiredMs).map(({ value }) => value);
  }

  /** Lines that were added after these stay. */
  #forget(key: string, lines: string): void {
    const now = this.#recent.get(key);
    if (now === undefined || !now.startsWith(lines)) return;
    if (now.length === lines.length) this.#recent.delete(key);
    else this.#recent.set(key, now.slice(lines.length));
    this.#recentBytes -= lines.length;
  }

  #snapshotWith(records: readonly StoredRecord[]): Snapshot {
    const snapshot = new Map(this.#runs.map((run) => [nameOf(run), BigInt(run.newestMs)]));
    for (const { key, value, storedAtMs } of records) snapshot.set(value === '' ? key : `${key} ${value}`, BigInt(storedAtMs));
    return snapshot;
  }

  #dropExpiredRuns(): void {
    const expiredMs = this.#expiredMs;
    let room = this.#options.storedBytesMax ?? Number.POSITIVE_INFINITY;
    const kept: Run[] = [];
    for (const run of this.#runs.toReversed()) {
      room -= run.bytes;
      if (run.newestMs > expiredMs && room >= 0) kept.push(run);
    }
    this.#runs = kept.reverse();
  }

  async #findIn(run: Run, keys: readonly HashedKey[], found: Map<string, string[]>): Promise<void> {
    const { clock, tenant } = this.#parts;
    if (keys.length > 100) await takeTurn(clock, tenant, keys.length * probeCpuMs);
    const filter = this.#log.cached(run.first, 0) ?? (await this.#read(run, 0));
    const byPage = new Map<number, string[]>();
    for (const key of keys) if (mayContain(filter, key)) append(byPage, pageOf(key, run.pagesCount), key.key);
    if (byPage.size === 0) return;
    await forEachOf(byPage, readsAtOnceMax, async ([number, candidates]) => {
      const page = await this.#page(run, number);
      for (const key of candidates) collect(found, key, this.#valuesIn(page, key));
    });
  }

  #readPages(run: Run, into: string[]): Promise<void> {
    return forEachOf(Array(run.pagesCount).keys(), readsAtOnceMax, async (number) => void into.push(await this.#page(run, number)));
  }

  async #page(run: Run, number: number): Promise<string> {
    return (this.#log.cached(run.first, number + 1) ?? (await this.#read(run, number + 1))).toString('latin1');
  }

  /** A ledger is gone only if a reconciliation has removed it. Its run is then dropped, or the topic would refuse keys until it expires. */
  async #read(run: Run, index: number): Promise<Buffer> {
    const entry = await this.#log.read(run.first, index);
    if (entry !== undefined) return entry;
    const { logName } = this.#options;
    if (this.#runs.includes(run)) this.#parts.logger.warn({ log: logName }, 'stored deduplication records are gone, so repeats may be stored again');
    this.#runs = this.#runs.filter((other) => other !== run);
    throw new Error(`a run of ${logName} is gone`);
  }

  async #writeRecent(): Promise<void> {
    const parts: [key: string, lines: string][][] = [];
    let bytes = runBytesMax;
    for (const recent of this.#recent) {
      if (bytes >= runBytesMax) {
        parts.push([]);
        bytes = 0;
      }
      parts.at(-1)?.push(recent);
      bytes += recent[1].length;
    }
    for (const part of parts) {
      await this.#writeRun(part.map(([, lines]) => lines));
      for (const [key, lines] of part) this.#forget(key, lines);
    }
  }

  /** The new run takes in the newest ones while they are no larger than it, so run sizes at least double. */
  async #writeRun(texts: string[]): Promise<void> {
    const { clock, tenant } = this.#parts;
    let bytes = texts.reduce((sum, { length }) => sum + length, 0);
    const merged: Run[] = [];
    for (const run of this.#runs.toReversed()) {
      if (run.bytes > 1.5 * bytes || bytes + run.bytes > runBytesMax) break;
      await this.#readPages(run, texts);
      bytes += run.bytes;
      merged.push(run);
    }
    const builder = new RunBuilder();
    const entries = await inSlices(clock, tenant, build(builder, texts, this.#expiredMs));
    const added: Run[] = [];
    if (builder.bytes > 0) {
      this.#mayHaveLog = true;
      added.push({ first: await this.#log.append(entries), pagesCount: entries.length - 1, bytes: builder.bytes, newestMs: builder.newestMs });
    }
    this.#runs = [...this.#runs.filter((run) => !merged.includes(run)), ...added];
  }
}

function* build(builder: RunBuilder, texts: readonly string[], expiredMs: number): Generator<void, Buffer[]> {
  let count = 0;
  for (const lines of texts)
    for (const record of recordsIn(lines)) {
      if (record.storedAtMs > expiredMs) builder.add(record);
      if (++count % 1000 === 0) yield;
    }
  return yield* builder.entries();
}

function append<K>(lists: Map<K, string[]>, key: K, value: string): void {
  lists.getOrInsertComputed(key, () => []).push(value);
}

function collect(found: Map<string, string[]>, key: string, values: readonly string[]): void {
  if (values.length === 0 || (found.get(key) ?? []).reduce((sum, { length }) => sum + length, 0) > valuesBytesMax) return;
  for (const value of values) append(found, key, value);
}

function nameOf({ first, pagesCount, bytes }: Run): string {
  return `${runPrefix}${positionText(first)}:${pagesCount}:${bytes}`;
}

function runNamed(name: string, newestMs: number): Run {
  const [ledgerId, entryId, pagesCount = 0, bytes = 0] = name.slice(runPrefix.length).split(':').map(Number);
  return { first: { ledgerId: ledgerId as LedgerId, entryId: entryId as EntryId }, pagesCount, bytes, newestMs };
}
