const bytesMin = 32 * 1024;
const sparesMax = 8;

/** Reuses large, short-lived buffers. Each new one costs page faults, and makes V8 mark its whole heap sooner. */
export class BufferPool {
  readonly #bytesMax: number;
  readonly #spares: ArrayBufferLike[] = [];

  /** Larger buffers are not reused. The pool keeps at most eight times `bytesMax`, which is a power of two. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Uninitialized. The memory behind a reusable buffer is at most twice its size. */
  take(size: number): Buffer {
    if (!this.#isReused(size)) return Buffer.allocUnsafe(size);
    const capacity = 2 ** Math.ceil(Math.log2(size));
    const index = this.#spares.findLastIndex(({ byteLength }) => byteLength === capacity);
    return Buffer.from(index < 0 ? Buffer.allocUnsafeSlow(capacity).buffer : (this.#spares.splice(index, 1)[0] as ArrayBufferLike), 0, size);
  }

  /** `buffer` came from {@link take}, and no view of it is used again. One that is never given back is simply collected. */
  give(buffer: Buffer): void {
    if (this.#isReused(buffer.length) && this.#spares.push(buffer.buffer) > sparesMax) this.#spares.shift();
  }

  #isReused(size: number): boolean {
    return size >= bytesMin && size <= this.#bytesMax;
  }
}
