import { type Clock, invariant } from '@daybook/runtime';
import { Queue } from '@daybook/runtime/internal';

const slabBytes = 64 * 1024;
/** Slabs up to this size are multiples of `slabBytes`, and their buffers are reused. */
const reusedBytesMax = 16 * slabBytes;
const evictedShare = 1 / 32;
const reclaimed = Buffer.alloc(0);

/** A block of copied payloads of any number of logs. Its buffer is reused after eviction, so views of it must not be kept. */
export interface Slab {
  bytes: Buffer;
  usedBytes: number;
  /** Unconfirmed payloads. The buffer is reused only if this is 0 at eviction. */
  pendingCount: number;
  /** The slab has left the cache: readers have to ask the bookies. */
  isEvicted: boolean;
  lastUsedMs: number;
  /** Logs that have entries in it, to be told when it is dropped. */
  readonly owners: { prune(): void }[];
}

/** A range of a slab that the caller may keep. */
export function keepRange({ bytes }: Slab, start: number, end: number): Buffer {
  invariant(end <= bytes.length, 'a slab is not read after its buffer was reclaimed');
  const view = bytes.subarray(start, end);
  return bytes.length <= reusedBytesMax ? Buffer.from(view) : view;
}

/**
 * The newest payloads of all logs of a broker, so that whoever reads at the tail needs no bookie. Payloads are copied at the append into shared
 * slabs that are dropped oldest first, by size or age: an idle log holds nothing.
 *
 * Slabs live long enough to reach V8's old generation. Reusing their buffers spares a steady load the full collections
 * that would otherwise free them.
 */
export class EntryCache {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #ageMaxMs: number;
  readonly #slabs = new Queue<Slab>();
  #bytes = 0;
  /** Buffers of evicted slabs, kept until the next sweep. With the slabs, they stay within the limit. */
  #spares: Buffer[] = [];
  #spareBytes = 0;
  /** How much of the newest slab its `lastUsedMs` covers. */
  #notedBytes = 0;
  /** Where in the slab {@link copy} put the payload. */
  lastOffset = 0;

  constructor(options: { clock: Clock; bytesMax: number; ageMaxMs: number }) {
    this.#clock = options.clock;
    this.#bytesMax = options.bytesMax;
    this.#ageMaxMs = options.ageMaxMs;
  }

  get bytes(): number {
    return this.#bytes + this.#spareBytes;
  }

  /** Copies a payload, behind its prefix, to `lastOffset` of the slab returned. */
  copy(payload: Uint8Array, prefix?: Uint8Array): Slab {
    const bytes = payload.length + (prefix?.length ?? 0);
    let slab = this.#slabs.last;
    if (slab === undefined || slab.usedBytes + bytes > slab.bytes.length) slab = this.#newSlab(bytes);
    this.lastOffset = slab.usedBytes;
    if (prefix !== undefined) slab.bytes.set(prefix, slab.usedBytes);
    slab.usedBytes += bytes;
    slab.bytes.set(payload, slab.usedBytes - payload.length);
    return slab;
  }

  /** Evicts slabs that have not grown for `ageMaxMs`. Called periodically. */
  sweep(): void {
    this.#dropSpares(0);
    const nowMs = this.#clock.monoMs();
    this.#noteGrowth(nowMs);
    while (this.#slabs.first !== undefined && this.#slabs.first.lastUsedMs < nowMs - this.#ageMaxMs) this.#evictOldest();
    if (this.#slabs.length === 0) this.#dropSpares(0);
  }

  #dropSpares(keptBytes: number): void {
    let count = 0;
    while (count < this.#spares.length && this.#spareBytes > keptBytes) this.#spareBytes -= (this.#spares[count++] as Buffer).length;
    this.#spares.splice(0, count);
  }

  /** Updates the newest slab's `lastUsedMs` if the slab has grown, so that {@link copy} need not read the clock. */
  #noteGrowth(nowMs: number): void {
    const newest = this.#slabs.last;
    if (newest === undefined || newest.usedBytes === this.#notedBytes) return;
    newest.lastUsedMs = nowMs;
    this.#notedBytes = newest.usedBytes;
  }

  #newSlab(payloadBytes: number): Slab {
    const nowMs = this.#clock.monoMs();
    this.#noteGrowth(nowMs);
    const capacity = payloadBytes > reusedBytesMax ? payloadBytes : Math.max(1, Math.ceil(payloadBytes / slabBytes)) * slabBytes;
    if (this.#bytes + capacity > this.#bytesMax) this.#makeRoom(capacity);
    const spare = this.#takeSpare(capacity);
    const bytes = spare ?? Buffer.allocUnsafeSlow(capacity);
    this.#dropSpares(this.#bytesMax - this.#bytes - bytes.length);
    const slab: Slab = {
      bytes,
      usedBytes: 0,
      pendingCount: 0,
      isEvicted: false,
      lastUsedMs: nowMs,
      owners: [],
    };
    this.#slabs.push(slab);
    this.#bytes += bytes.length;
    this.#notedBytes = 0;
    return slab;
  }

  /** Evicts several slabs at once: most have the same owners, whose state is then still in the processor's cache. */
  #makeRoom(capacity: number): void {
    const keptBytes = this.#bytesMax - Math.max(capacity, this.#bytesMax * evictedShare);
    while (this.#slabs.length > 0 && this.#bytes > keptBytes) this.#evictOldest();
  }

  /** A larger spare serves too, because the following payloads fill it. */
  #takeSpare(capacity: number): Buffer | undefined {
    const index = this.#spares.findLastIndex(({ length }) => length >= capacity && this.#bytes + length <= this.#bytesMax);
    const [spare] = index < 0 ? [] : this.#spares.splice(index, 1);
    this.#spareBytes -= spare?.length ?? 0;
    return spare;
  }

  #evictOldest(): void {
    const slab = this.#slabs.shift() as Slab;
    slab.isEvicted = true;
    this.#bytes -= slab.bytes.length;
    for (const owner of slab.owners) owner.prune();
    slab.owners.length = 0;
    if (slab.pendingCount > 0 || slab.bytes.length > reusedBytesMax) return;
    this.#spares.push(slab.bytes);
    this.#spareBytes += slab.bytes.length;
    slab.bytes = reclaimed;
  }
}
