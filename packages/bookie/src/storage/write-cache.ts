import type { AppendBatch } from '@daybook/proto';
import { invariant } from '@daybook/runtime';
import { countIn, entryBytesIn, entryIdIn, entryStartIn, indexOfEntry } from './files/batch-bytes.ts';
import { grown, RangeChains } from './files/range-chains.ts';

/** An entry where it lies in the cache: good until the next `await`. */
export interface CachedEntry {
  bytes: Buffer;
  start: number;
  end: number;
}

/** Memory that holds batches. A borrowed batch can move to the cache's own memory, so `bytes` must be read again after each `await`. */
export interface BatchSource {
  bytes: Buffer;
  /** True only for an uncopied batch whose writer has stated CRC32C digests. */
  readonly hasCrc32cDigests: boolean;
}

type Visitor = (entryId: number, source: BatchSource, start: number, end: number) => void;

const chunkBytesMax = 1 << 20;
/** A small cache has small chunks: several in each half. */
const chunksPerHalfMin = 4;
/** What a batch costs beside its bytes: its node in the chains, its place. */
const batchOverheadBytes = 40;

/** A batch keeps its shared memory alive only if it fills at least this part of it, and if a half has room for so many of that size. */
const heldShareMin = 1 / 64;
const heldPerHalfMin = 8;

/** Chunks that were used once: taken again rather than allocated, until somebody drops them. */
export class ChunkPool {
  readonly #chunkBytes: number;
  #free: Buffer[] = [];

  constructor(chunkBytes = chunkBytesMax) {
    this.#chunkBytes = chunkBytes;
  }

  take(bytesMin: number): Buffer {
    if (bytesMin > this.#chunkBytes) return Buffer.allocUnsafeSlow(bytesMin);
    return this.#free.pop() ?? Buffer.allocUnsafeSlow(this.#chunkBytes);
  }

  give(chunk: Buffer): void {
    if (chunk.length === this.#chunkBytes) this.#free.push(chunk);
  }

  get bytes(): number {
    return this.#free.length * this.#chunkBytes;
  }

  /** Returns the memory beyond `keptBytes` to the process. */
  shrink(keptBytes: number): void {
    this.#free.splice(Math.ceil(keptBytes / this.#chunkBytes));
  }
}

/** Batches that are not in an entry log yet. Each is copied into an arena of chunks, held in shared memory, or borrowed from its caller. */
export class WriteCacheHalf {
  readonly #pool: ChunkPool;
  #chunks: Buffer[] = [];
  #usedInChunk = 0;
  /** The chunks and the borrowed batches. */
  #sources: BatchSource[] = [];
  /** The index of the last chunk in `#sources`. */
  #chunkSource = 0;
  #borrowed: BatchSource[] = [];
  readonly #held = new Set<NonNullable<AppendBatch['memory']>>();
  readonly #heads = new Map<number, number>();
  readonly #batches = new RangeChains();
  #sourceOf = new Uint32Array(0);
  #offsetOf = new Uint32Array(0);
  #bytes = 0;
  #entriesCount = 0;

  constructor(pool: ChunkPool) {
    this.#pool = pool;
  }

  /** Bytes held, bookkeeping included. */
  get bytes(): number {
    return this.#bytes;
  }

  get entriesCount(): number {
    return this.#entriesCount;
  }

  get isEmpty(): boolean {
    return this.#bytes === 0;
  }

  add(ledgerId: number, batch: Buffer): void {
    const at = this.#copy(batch);
    this.#index(ledgerId, batch, this.#chunkSource, at);
  }

  /** Adds a batch without copying it. Its bytes must not change before {@link copyBorrowed} or {@link clear}. */
  borrow({ ledgerId, bytes, hasCrc32cDigests = false }: AppendBatch): void {
    const source = { bytes, hasCrc32cDigests };
    this.#borrowed.push(source);
    this.#index(ledgerId, bytes, this.#sources.push(source) - 1, 0);
  }

  /** Adds a batch without copying it. All of its memory counts, because none of that is reused before {@link clear}. */
  hold({ ledgerId, bytes, hasCrc32cDigests = false }: AppendBatch, memory: NonNullable<AppendBatch['memory']>): void {
    this.#index(ledgerId, bytes, this.#sources.push({ bytes, hasCrc32cDigests }) - 1, 0);
    this.#bytes -= bytes.length;
    if (this.#held.has(memory)) return;
    this.#held.add(memory);
    memory.retain();
    this.#bytes += memory.bytes.length;
  }

  copyBorrowed(): void {
    for (const source of this.#borrowed.splice(0)) {
      const at = this.#copy(source.bytes);
      source.bytes = (this.#chunks.at(-1) as Buffer).subarray(at, this.#usedInChunk);
    }
  }

  find(ledgerId: number, entryId: number): CachedEntry | undefined {
    const head = this.#heads.get(ledgerId);
    if (head === undefined) return undefined;
    for (let node = this.#batches.find(head, entryId); node >= 0; node = this.#batches.find(this.#batches.previous(node), entryId)) {
      const { bytes } = this.#sourceAt(node);
      const at = this.#offsetOf[node] as number;
      const index = indexOfEntry(bytes, at, entryId);
      if (index < 0) continue;
      const start = entryStartIn(bytes, at, index);
      return { bytes, start, end: start + entryBytesIn(bytes, at, index) };
    }
    return undefined;
  }

  /** The highest entry id of a ledger, or -1. */
  lastId(ledgerId: number): number {
    return this.#batches.lastId(this.#heads.get(ledgerId) ?? -1);
  }

  /** The ledger is gone: nothing of it is found or flushed any more; its bytes are free with those of the others. */
  forget(ledgerId: number): void {
    this.#heads.delete(ledgerId);
  }

  /** Of the entries that are still wanted; looks at each. */
  wantedBytes(): number {
    let bytes = 0;
    for (const ledgerId of this.#heads.keys()) this.visit(ledgerId, (_id, _source, start, end) => (bytes += end - start));
    return bytes;
  }

  /** Ascending. */
  ledgerIds(): Float64Array {
    return Float64Array.from(this.#heads.keys()).sort();
  }

  /** Calls `visit` for each entry of a ledger in ascending order; of an entry that came twice, for the newest. */
  visit(ledgerId: number, visit: Visitor): void {
    for (const _ of this.visitInSteps(ledgerId, visit));
  }

  /** The same, yielding after each group of entries. */
  *visitInSteps(ledgerId: number, visit: Visitor): Generator<void> {
    const head = this.#heads.get(ledgerId) ?? -1;
    if (this.#batches.isAscending(head)) {
      for (const node of this.#batches.oldestFirst(head)) yield this.#visitBatch(node, visit);
      return;
    }
    const newest = new Map<number, { source: BatchSource; start: number; end: number }>();
    for (const node of this.#batches.oldestFirst(head)) this.#visitBatch(node, (id, source, start, end) => newest.set(id, { source, start, end }));
    for (const [id, { source, start, end }] of [...newest].sort(([a], [b]) => a - b)) visit(id, source, start, end);
    yield;
  }

  /** Gives the memory back to the pool; what `find` returned is void. */
  clear(): void {
    for (const chunk of this.#chunks) this.#pool.give(chunk);
    for (const memory of this.#held) memory.release();
    this.#held.clear();
    this.#chunks = [];
    this.#usedInChunk = 0;
    this.#sources = [];
    this.#borrowed = [];
    this.#heads.clear();
    this.#batches.clear();
    this.#bytes = 0;
    this.#entriesCount = 0;
  }

  #visitBatch(node: number, visit: Visitor): void {
    const source = this.#sourceAt(node);
    const { bytes } = source;
    const at = this.#offsetOf[node] as number;
    const count = countIn(bytes, at);
    for (let i = 0; i < count; i++) {
      const start = entryStartIn(bytes, at, i);
      visit(entryIdIn(bytes, at, i), source, start, start + entryBytesIn(bytes, at, i));
    }
  }

  #sourceAt(node: number): BatchSource {
    return this.#sources[this.#sourceOf[node] as number] as BatchSource;
  }

  /** Returns the offset of the copy in the last chunk. */
  #copy(batch: Buffer): number {
    let chunk = this.#chunks.at(-1);
    if (chunk === undefined || this.#usedInChunk + batch.length > chunk.length) {
      chunk = this.#pool.take(batch.length);
      this.#chunks.push(chunk);
      this.#chunkSource = this.#sources.push({ bytes: chunk, hasCrc32cDigests: false }) - 1;
      this.#usedInChunk = 0;
    }
    const at = this.#usedInChunk;
    chunk.set(batch, at);
    this.#usedInChunk += batch.length;
    return at;
  }

  #index(ledgerId: number, batch: Buffer, source: number, offset: number): void {
    const count = countIn(batch, 0);
    const node = this.#batches.push(this.#heads.get(ledgerId) ?? -1, entryIdIn(batch, 0, 0), entryIdIn(batch, 0, count - 1));
    this.#heads.set(ledgerId, node);
    if (node >= this.#sourceOf.length) {
      const length = Math.max(64, node * 2);
      this.#sourceOf = grown(this.#sourceOf, new Uint32Array(length));
      this.#offsetOf = grown(this.#offsetOf, new Uint32Array(length));
    }
    this.#sourceOf[node] = source;
    this.#offsetOf[node] = offset;
    this.#bytes += batch.length + batchOverheadBytes;
    this.#entriesCount += count;
  }
}

/** Two halves: one takes appends while the other is flushed. Bounded: a batch that does not fit must wait. */
export class WriteCache {
  readonly #halfBytesMax: number;
  readonly #pool: ChunkPool;
  #active: WriteCacheHalf;
  #flushing: WriteCacheHalf | undefined;

  constructor(bytesMax: number) {
    this.#halfBytesMax = Math.floor(bytesMax / 2);
    this.#pool = new ChunkPool(Math.max(1, Math.min(chunkBytesMax, Math.floor(this.#halfBytesMax / chunksPerHalfMin))));
    this.#active = new WriteCacheHalf(this.#pool);
  }

  hasRoomFor(bytes: number): boolean {
    return this.#active.bytes + bytes + batchOverheadBytes <= this.#halfBytesMax;
  }

  add(ledgerId: number, batch: Buffer, mayExceed = false): void {
    invariant(mayExceed || this.hasRoomFor(batch.length), 'the write cache has room for what is added');
    this.#active.add(ledgerId, batch);
  }

  /** Like {@link add}, but a large batch stays in its shared memory. */
  keep(batch: AppendBatch): void {
    if (!this.#tryHold(batch)) this.add(batch.ledgerId, batch.bytes);
  }

  /** Adds a batch without copying it. Its bytes must not change until it is flushed, or until {@link copyBorrowed}. */
  borrow(batch: AppendBatch): void {
    invariant(this.hasRoomFor(batch.bytes.length), 'the write cache has room for a borrowed batch');
    if (!this.#tryHold(batch)) this.#active.borrow(batch);
  }

  #tryHold(batch: AppendBatch): boolean {
    const { memory, bytes } = batch;
    if (memory === undefined || bytes.length < memory.bytes.length * heldShareMin || memory.bytes.length * heldPerHalfMin > this.#halfBytesMax)
      return false;
    this.#active.hold(batch, memory);
    return true;
  }

  copyBorrowed(): void {
    for (const half of this.halves()) half.copyBorrowed();
  }

  find(ledgerId: number, entryId: number): CachedEntry | undefined {
    return this.#active.find(ledgerId, entryId) ?? this.#flushing?.find(ledgerId, entryId);
  }

  lastId(ledgerId: number): number {
    return Math.max(this.#active.lastId(ledgerId), this.#flushing?.lastId(ledgerId) ?? -1);
  }

  forget(ledgerId: number): void {
    for (const half of this.halves()) half.forget(ledgerId);
  }

  /** All halves that hold something, oldest first. */
  halves(): WriteCacheHalf[] {
    return this.#flushing === undefined ? [this.#active] : [this.#flushing, this.#active];
  }

  get bytes(): number {
    return this.#active.bytes + (this.#flushing?.bytes ?? 0);
  }

  get entriesCount(): number {
    return this.#active.entriesCount + (this.#flushing?.entriesCount ?? 0);
  }

  /** Share of the active half in use, 0 to 1. */
  get fullness(): number {
    return this.#active.bytes / this.#halfBytesMax;
  }

  get isActiveEmpty(): boolean {
    return this.#active.isEmpty;
  }

  /** The half to flush: the one a failed flush left behind, or the active one, which is swapped for an empty one. */
  beginFlush(): WriteCacheHalf {
    if (this.#flushing === undefined) {
      this.#flushing = this.#active;
      this.#active = new WriteCacheHalf(this.#pool);
    }
    return this.#flushing;
  }

  /** Memory kept for reuse. */
  get spareBytes(): number {
    return this.#pool.bytes;
  }

  /**
   * Drops the flushed half: its entries must be found in the entry log from this turn on. `mayIdle` releases spare memory.
   * While appends keep arriving, enough stays for another such half: replacing it would cause a full V8 collection.
   */
  endFlush(mayIdle: boolean): void {
    const flushedBytes = this.#flushing?.bytes ?? 0;
    this.#flushing?.clear();
    this.#flushing = undefined;
    if (mayIdle) this.#pool.shrink(this.#active.isEmpty ? 0 : flushedBytes);
  }
}
