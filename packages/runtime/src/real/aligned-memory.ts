declare const WebAssembly: { Memory: new (limits: { initial: number; maximum: number }) => { buffer: ArrayBuffer } };

/** Direct transfers begin and end at multiples of this, in memory and in the file. */
export const directBlockBytes = 4096;
export const alignedBufferBytes: number = 8 * 1024 * 1024;

const buffersCount = 7;
const arenaBytes = buffersCount * alignedBufferBytes;
const hugePageBytes = 2 * 1024 * 1024;
/** glibc maps a large allocation separately, behind a header of this size. */
const mallocHeaderBytes = 16;

/** A few reusable buffers for direct I/O. Their pages cost no memory until they are used. */
export class AlignedMemory {
  #usesHugePages: boolean;
  #arena: Buffer | undefined;
  #free: Buffer[] = [];

  /** A disk transfers a few huge pages faster than a thousand scattered ones. Only glibc's `malloc` can be told to use them. */
  constructor(usesHugePages: boolean) {
    this.#usesHugePages = usesHugePages;
  }

  /** Undefined while all are in use. */
  take(): Buffer | undefined {
    if (this.#arena === undefined) {
      this.#arena = this.#usesHugePages ? mallocArena() : webAssemblyArena();
      for (let end = this.#arena.length; end > 0; end -= alignedBufferBytes) this.#free.push(this.#arena.subarray(end - alignedBufferBytes, end));
    }
    return this.#free.pop();
  }

  give(buffer: Buffer): void {
    if (this.isAligned(buffer)) this.#free.push(buffer);
  }

  isAligned({ buffer, byteOffset }: Uint8Array): boolean {
    return buffer === this.#arena?.buffer && (byteOffset - this.#arena.byteOffset) % directBlockBytes === 0;
  }

  /** The system has refused a transfer with `buffer`. True if its alignment was only presumed: later buffers are certain. */
  blame(buffer: Uint8Array): boolean {
    if (!this.#usesHugePages) return !this.isAligned(buffer);
    this.#usesHugePages = false;
    this.#arena = undefined;
    this.#free = [];
    return true;
  }
}

/** The `daybook` command sets the variable. */
export const alignedMemory: AlignedMemory = new AlignedMemory(process.env.GLIBC_TUNABLES?.includes('glibc.malloc.hugetlb=1') === true);

/** The start is skipped, because the mapping may begin within a huge page. */
function mallocArena(): Buffer {
  const start = hugePageBytes - mallocHeaderBytes;
  return Buffer.allocUnsafeSlow(start + arenaBytes).subarray(start);
}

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
