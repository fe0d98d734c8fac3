import type { AppendBatch } from '@daybook/proto';

/** Memory that holds several frames. */
export type Block = NonNullable<AppendBatch['memory']>;

const blockBytes = 1024 * 1024;
const sparesCountMax = 16;

/** Memory for received frames. Allocating each would make V8 mark its whole heap several times per second. */
export class FrameMemory {
  readonly #spares: Buffer[] = [];
  /** A flush of the write cache releases many blocks at once. They are reused under load, and collected otherwise. */
  readonly #surplus: WeakRef<Buffer>[] = [];
  #current: Block | undefined;
  #usedBytes = 0;

  /** The caller releases the block. */
  allocate(bytes: number): { block: Block; frame: Buffer } {
    if (bytes > blockBytes) {
      const block = { bytes: Buffer.allocUnsafeSlow(bytes), retain: () => {}, release: () => {} };
      return { block, frame: block.bytes };
    }
    if (this.#current === undefined || this.#usedBytes + bytes > blockBytes) {
      this.#current?.release();
      this.#current = this.#newBlock();
      this.#usedBytes = 0;
    }
    this.#current.retain();
    this.#usedBytes += bytes;
    return { block: this.#current, frame: this.#current.bytes.subarray(this.#usedBytes - bytes, this.#usedBytes) };
  }

  #newBlock(): Block {
    const bytes = this.#spare() ?? Buffer.allocUnsafeSlow(blockBytes);
    let usesCount = 1;
    return {
      bytes,
      retain: () => {
        usesCount++;
      },
      release: () => {
        if (--usesCount > 0) return;
        if (this.#spares.length < sparesCountMax) this.#spares.push(bytes);
        else this.#surplus.push(new WeakRef(bytes));
      },
    };
  }

  #spare(): Buffer | undefined {
    let spare = this.#spares.pop();
    while (spare === undefined && this.#surplus.length > 0) spare = this.#surplus.pop()?.deref();
    return spare;
  }
}
