import type { EntryId, LedgerId, Position } from '@daybook/proto';
import { comparePositions, noEntry } from '@daybook/proto';
import { backoffMs, Queue } from '@daybook/runtime/internal';
import type { KeysPage } from '../../common/contract/backups.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { digestsIn, type FoundKeys, type KeySiblings, type Original, type StoredId } from '../../common/contract/idempotency.ts';
import { EntryDelivery } from '../../features/subscriptions/base/decoded-entry.ts';
import { lastLedgerStoredBefore } from '../../features/subscriptions/reading/entry-times.ts';
import type { StoredEntry } from '../../storage/managed-ledger-api.ts';
import { lineOf, recordsIn, type StoredRecord } from '../../storage/records/record-pages.ts';
import { RecordStore, type RecordStoreParts } from '../../storage/records/record-store.ts';
import { type Snapshot, SnapshotCursor, type SnapshotState } from '../../storage/snapshot-cursor.ts';
import { sideLogName } from '../../storage/stored-state.ts';

const pace = { idleMs: 20_000, busyMs: 1000, busyEntries: 10_000 };
/** Messages with keys wait while so many bytes of keys are only in memory. */
const recentBytesMax = 8 * 1024 * 1024;
const digestsPerLookupMax = 5000;
/** How long a lookup waits for another partition to store or give up the same key. */
const contentionMaxMs = 30_000;

export interface IdempotencyKeysParts extends RecordStoreParts {
  readonly topicName: string;
  /** -1 for a plain topic. */
  readonly partition: number;
  readonly windowMs: number;
  /** Undefined for a plain topic. */
  readonly siblings: KeySiblings | undefined;
}

interface Lookup {
  readonly digests: Set<string>;
  readonly done: Promise<void>;
  resolve(): void;
  reject(error: unknown): void;
}

/**
 * The idempotency keys that one partition has stored, and the decision whether a key is new in the whole topic.
 *
 * A key that is not in memory needs a lookup, in the stored runs and in the other partitions. The partition claims its keys before it
 * asks, and until the messages are stored. So of two partitions with the same key, at least one sees the other.
 */
export class IdempotencyKeys implements SnapshotState {
  readonly records: RecordStore;
  readonly cursor: SnapshotCursor;
  readonly #parts: IdempotencyKeysParts;
  readonly #inFlight = new Map<string, Original>();
  /** The entries in flight that have keys, each with the value of `#confirmedCount` at which it is confirmed. */
  readonly #appends = new Queue<{ readonly digests: readonly string[]; readonly isBatch: boolean; readonly serial: number }>();
  #confirmedCount = 0;
  readonly #lookups = new Queue<Lookup>();
  #running: Promise<void> | undefined;
  /** The keys of the running lookup. */
  #claimed: ReadonlySet<string> | undefined;
  /** The originals that the lookup has found. Set for the one turn in which its messages are published. */
  #found: ReadonlyMap<string, Original> | undefined;
  #isStopped = false;

  constructor(parts: IdempotencyKeysParts) {
    const { log, windowMs } = parts;
    this.#parts = parts;
    this.records = new RecordStore(parts, { logName: sideLogName(log.name, 'idempotencyKeys') ?? `${log.name}-keys`, lifetimeMs: windowMs });
    this.cursor = new SnapshotCursor(parts, { kind: 'idempotencyKeys', pace }, this);
    // After a failure, the next caller tries again.
    if (this.cursor.exists) this.cursor.ready().catch(() => {});
  }

  get hasAppendsInFlight(): boolean {
    return this.#inFlight.size > 0;
  }

  /** Undefined if {@link originalOf} knows these keys in this turn. Otherwise, call it again when the promise resolves. */
  admit(digests: readonly string[]): Promise<void> | undefined {
    if (this.cursor.isReady && !this.#isFull && digests.every((digest) => this.#isDecided(digest))) return undefined;
    let lookup = this.#lookups.last;
    if (lookup === undefined || lookup.digests.size >= digestsPerLookupMax) {
      lookup = newLookup();
      this.#lookups.push(lookup);
      this.#parts.siblings?.lookingUp(lookup.done);
    }
    for (const digest of digests) lookup.digests.add(digest);
    this.#running ??= this.#runLookups();
    return lookup.done;
  }

  /** Undefined for a new key. Only in a turn in which {@link admit} has admitted it. */
  originalOf(digest: string): Original | undefined {
    return this.#inMemory(digest) ?? this.#found?.get(digest);
  }

  /** An entry has these keys, in the order of its messages. `appendsCount` appends are in flight, and this one is the last. */
  published(digests: readonly string[], isBatch: boolean, appendsCount: number): void {
    for (const digest of digests) if (digest !== '') this.#inFlight.set(digest, { id: undefined });
    this.#appends.push({ digests, isBatch, serial: this.#confirmedCount + appendsCount });
  }

  /** The log has confirmed the oldest `count` appends, with or without keys. */
  stored(ledgerId: LedgerId, first: EntryId, count: number): void {
    const before = this.#confirmedCount;
    this.#confirmedCount += count;
    for (let append = this.#appends.first; append !== undefined && append.serial <= this.#confirmedCount; append = this.#appends.first) {
      this.#appends.shift();
      const position = { ledgerId, entryId: (first + append.serial - before - 1) as EntryId };
      this.#add(append.digests, append.isBatch, position, this.#parts.clock.wallMs());
    }
    this.cursor.stored(count);
  }

  /** Answers another partition. */
  async find(digests: readonly string[]): Promise<FoundKeys> {
    await this.#recovered();
    const claimed = digests.filter((digest) => this.#inFlight.has(digest) || this.#claimed?.has(digest));
    const found = await this.records.find(digests);
    return { stored: Array.from(found, ([digest, values]) => [digest, this.#idOf(values)]), claimed };
  }

  /** Entries that were stored within the window may have been trimmed. */
  get mayOutliveMessages(): boolean {
    const { log } = this.#parts;
    return this.cursor.exists && log.lastTrimmed !== undefined && log.countBetween(log.beforeFirst, this.expiredUpTo) === 0;
  }

  /** For a backup: the keys of the entries up to a position. */
  async listUpTo(upTo: Position, page: number | undefined): Promise<KeysPage> {
    try {
      await this.#recovered();
      const { records, next } = await this.records.list(page);
      const isWanted = ({ value }: StoredRecord): boolean => {
        const [ledgerId, entryId] = this.#idOf([value]);
        return comparePositions({ ledgerId, entryId }, upTo) <= 0;
      };
      return { lines: records.filter(isWanted).map(lineOf).join(''), next };
    } catch (cause) {
      throw topicErrors.UNAVAILABLE(this.#parts.topicName, `its idempotency keys cannot be read: ${(cause as Error).message}`, { cause });
    }
  }

  /** For a restore: adds the lines of {@link listUpTo}, durably. */
  async addStored(lines: string): Promise<void> {
    for (const record of recordsIn(lines)) this.records.add(record);
    if (!(await this.cursor.storeChange()) && !this.isUnused)
      throw topicErrors.UNAVAILABLE(this.#parts.topicName, 'its idempotency keys cannot be stored');
  }

  /** Resolves when no message waits for a lookup. */
  get lookups(): Promise<void> | undefined {
    return this.#running;
  }

  /** Before an unload: writes what a last snapshot cannot hold. */
  drain(): Promise<void> | undefined {
    return this.records.needsRun ? this.cursor.release() : undefined;
  }

  finish(): void {
    this.cursor.finish(this.records.smallSnapshot());
    this.stop();
  }

  stop(): void {
    this.#isStopped = true;
    this.cursor.stop();
  }

  /** @internal For the cursor, as are the members below. */
  restore(snapshot: Snapshot): void {
    this.records.restore(snapshot);
  }

  replay(entry: StoredEntry): void {
    const metadata = new EntryDelivery(entry).message?.metadata;
    if (metadata?.idempotencyDigest === undefined || metadata.replicatedFrom !== undefined) return;
    const storedAtMs = entry.stamp?.storedAtMs ?? metadata.publishTimeMs;
    this.#add(digestsIn(metadata.idempotencyDigest), metadata.messagesInBatch !== undefined, entry.position, storedAtMs);
  }

  get expiredUpTo(): Position {
    const { log, clock, windowMs } = this.#parts;
    return lastLedgerStoredBefore(log, clock.wallMs() - windowMs);
  }

  get isOverfull(): boolean {
    return this.records.recentBytes > 2 * recentBytesMax;
  }

  snapshot(): Snapshot | Promise<Snapshot> {
    return this.records.snapshot();
  }

  get isUnused(): boolean {
    return this.records.isEmpty && this.#inFlight.size === 0 && this.#running === undefined;
  }

  get #isFull(): boolean {
    return this.records.recentBytes > recentBytesMax;
  }

  async #recovered(): Promise<void> {
    if (this.cursor.exists) await this.cursor.ready();
  }

  /** A record's value is `LEDGER:ENTRY`, followed in a batch by `:INDEX:SIZE`. It is empty if release 0.6.0 has stored the key. Persisted. */
  #add(digests: readonly string[], isBatch: boolean, { ledgerId, entryId }: Position, storedAtMs: number): void {
    for (const [index, key] of digests.entries()) {
      if (key === '') continue;
      const value = isBatch ? `${ledgerId}:${entryId}:${index}:${digests.length}` : `${ledgerId}:${entryId}`;
      this.records.add({ key, storedAtMs, value });
      const original = this.#inFlight.get(key);
      if (original !== undefined) original.id = [ledgerId, entryId, this.#parts.partition, isBatch ? index : -1, isBatch ? digests.length : 0];
      this.#inFlight.delete(key);
    }
  }

  #idOf(values: readonly string[]): StoredId {
    const [ledgerId = -1, entryId = noEntry, index = -1, size = 0] = values.find(Boolean)?.split(':').map(Number) ?? [];
    return [ledgerId as LedgerId, entryId as EntryId, this.#parts.partition, index, size];
  }

  #inMemory(digest: string): Original | undefined {
    const values = this.records.recentValues(digest);
    return values.length > 0 ? { id: this.#idOf(values) } : this.#inFlight.get(digest);
  }

  #isDecided(digest: string): boolean {
    if (digest === '' || (this.#found !== undefined && this.#claimed?.has(digest))) return true;
    const hasAllInMemory = !this.records.hasRuns && this.#parts.siblings === undefined && this.#running === undefined;
    return hasAllInMemory || this.#inMemory(digest) !== undefined;
  }

  /** One lookup runs at a time, so a claimed key never waits behind one that another partition has claimed. */
  async #runLookups(): Promise<void> {
    const endOfTurn = (): Promise<void> => new Promise((resolve) => this.#parts.clock.endOfTurn(resolve));
    await endOfTurn();
    for (let lookup = this.#lookups.shift(); lookup !== undefined; lookup = this.#lookups.shift()) {
      try {
        lookup.digests.delete('');
        await this.#prepare();
        this.#found = await this.#lookUp(lookup.digests);
        lookup.resolve();
      } catch (error) {
        lookup.reject(topicErrors.UNAVAILABLE(this.#parts.topicName, `its idempotency keys cannot be read: ${(error as Error).message}`));
      }
      await endOfTurn();
      this.#found = undefined;
      this.#claimed = undefined;
    }
    this.#running = undefined;
  }

  async #prepare(): Promise<void> {
    await this.cursor.ready();
    if (this.#isFull) await this.cursor.release();
    if (this.#isFull) throw new Error('the earlier ones cannot be stored');
  }

  /** If two partitions claim a key, the one with the higher number gives up its claims for a while. */
  async #lookUp(digests: ReadonlySet<string>): Promise<Map<string, Original>> {
    const { clock, siblings, partition } = this.#parts;
    const deadlineMs = clock.monoMs() + contentionMaxMs;
    for (let attempt = 0; !this.#isStopped && clock.monoMs() < deadlineMs; attempt++) {
      this.#claimed = digests;
      const found = new Map<string, Original>();
      const unknown: string[] = [];
      for (const digest of digests) {
        const original = this.#inMemory(digest);
        if (original === undefined) unknown.push(digest);
        else found.set(digest, original);
      }
      for (const [digest, values] of await this.records.find(unknown)) found.set(digest, { id: this.#idOf(values) });
      const asked = unknown.filter((digest) => !found.has(digest));
      const answer = asked.length === 0 ? undefined : await siblings?.ask(asked);
      for (const [digest, id] of answer?.stored ?? []) found.set(digest, { id });
      if (answer?.rival === undefined) return found;
      const yields = answer.rival < partition;
      if (yields) this.#claimed = undefined;
      await clock.sleep(yields ? backoffMs(attempt, 10, 1000) : backoffMs(attempt, 1, 50));
    }
    throw new Error(this.#isStopped ? 'it is being closed' : 'another partition is still storing the same key');
  }
}

function newLookup(): Lookup {
  const { promise: done, resolve, reject } = Promise.withResolvers<void>();
  return { digests: new Set(), done, resolve, reject };
}
