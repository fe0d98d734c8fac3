declare const WebAssembly: { Memory: new (limits: { initial: number; maximum: number }) => { buffer: ArrayBuffer } };

/** Direct transfers begin and end at multiples of this, in memory and in the file. */
export const directBlockBytes = 4096;
export const alignedBufferBytes: number = 8 * 1024 * 1024;

const buffersCount = 7;
const arenaBytes = buffersCount * alignedBufferBytes;

/** A few reusable buffers for direct I/O. Their pages cost no memory until they are used. */
class AlignedMemory {
  #arena: Buffer | undefined;
  readonly #free: Buffer[] = [];

  /** Undefined while all are in use. */
  take(): Buffer | undefined {
    if (this.#arena === undefined) {
      this.#arena = webAssemblyArena();
      for (let end = this.#arena.length; end > 0; end -= alignedBufferBytes) this.#free.push(this.#arena.subarray(end - alignedBufferBytes, end));
    }
    return this.#free.pop();
  }

  give(buffer: Buffer): void {
    this.#free.push(buffer);
  }

  isAligned({ buffer, byteOffset }: Uint8Array): boolean {
    return buffer === this.#arena?.buffer && byteOffset % directBlockBytes === 0;
  }
}

export const alignedMemory: AlignedMemory = new AlignedMemory();

/** The only memory that JavaScript is certain to get aligned. Empty without WebAssembly, or if the process cannot reserve the address space. */
function webAssemblyArena(): Buffer {
  if (typeof WebAssembly === 'undefined') return Buffer.alloc(0);
  const pages = arenaBytes / 65_536;
  try {
    return Buffer.from(new WebAssembly.Memory({ initial: pages, maximum: pages }).buffer);
  } catch (error) {
    if (error instanceof RangeError) return Buffer.alloc(0);
    throw error;
  }
}
