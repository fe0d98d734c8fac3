type ViewConstructor = new (memory: ArrayBufferLike, offset: number, length: number) => Buffer;

const rememberedBytesMax = 1024 * 1024;

/** The class that `subarray` itself instantiates. */
const BufferView = (Buffer as unknown as { [Symbol.species]: ViewConstructor })[Symbol.species];

/**
 * A faster `subarray` for many views of the same buffer. Reading `buffer` and `byteOffset` takes two thirds of the time of
 * `subarray`, so they are remembered. That keeps the latest source alive.
 */
export class BufferViews {
  #source: Buffer | undefined;
  #memory: ArrayBufferLike | undefined;
  #offset = 0;

  of(source: Buffer, start: number, end: number): Buffer {
    if (start < 0 || start > end || end > source.length || source.length > rememberedBytesMax) return source.subarray(start, end);
    if (source !== this.#source) {
      this.#source = source;
      this.#memory = source.buffer;
      this.#offset = source.byteOffset;
    }
    return new BufferView(this.#memory as ArrayBufferLike, this.#offset + start, end - start);
  }
}
