import { close, constants, open, read, write } from 'node:fs';
import { promisify } from 'node:util';

declare const WebAssembly: { Memory: new (limits: { initial: number; maximum: number }) => { buffer: ArrayBuffer } };

/** Direct transfers begin and end at multiples of this, in memory and in the file. */
export const directBlockBytes = 4096;

const bufferBytes = 4 * 1024 * 1024;
const buffersMax = 4;
const freeBuffers: Buffer[] = [];
let buffersCount = 0;

const alignedMemories = new WeakSet<ArrayBufferLike>();

/**
 * Memory that a direct write needs no copy of. WebAssembly memory is the only kind that JavaScript gets aligned to pages.
 * Undefined if the process cannot reserve the address space for it.
 */
export function alignedBuffer(bytes: number): Buffer | undefined {
  const pages = Math.ceil(bytes / 65_536);
  try {
    const { buffer } = new WebAssembly.Memory({ initial: pages, maximum: pages });
    alignedMemories.add(buffer);
    return Buffer.from(buffer, 0, bytes);
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Undefined while all buffers are in use. */
function takeBuffer(): Buffer | undefined {
  if (freeBuffers.length > 0 || buffersCount === buffersMax) return freeBuffers.pop();
  buffersCount++;
  return alignedBuffer(bufferBytes);
}

const roundDown = (bytes: number): number => bytes - (bytes % directBlockBytes);

/**
 * A second, `O_DIRECT` descriptor of an open file. Each transfer returns how many bytes it moved, and the caller moves the
 * rest through the page cache. That is everything if the system does not support direct I/O.
 */
export class DirectFile {
  readonly #handle: Promise<number | undefined>;
  #isRefused = false;

  constructor(handle: number, flags: number) {
    // The file is reopened through its descriptor, because the path may name another file by now.
    this.#handle =
      process.platform === 'linux'
        ? promisify(open)(`/proc/self/fd/${handle}`, flags | constants.O_DIRECT).catch(() => undefined)
        : Promise.resolve(undefined);
  }

  read(position: number, target: Uint8Array): Promise<number> {
    return this.#transfer(async (handle, buffer) => {
      const skipped = position % directBlockBytes;
      const length = Math.min(bufferBytes, roundDown(skipped + target.length + directBlockBytes - 1));
      const { bytesRead } = await promisify(read)(handle, buffer, 0, length, position - skipped);
      const wanted = buffer.subarray(skipped, Math.min(bytesRead, skipped + target.length));
      target.set(wanted);
      return wanted.length;
    });
  }

  /** Writes only whole blocks. `position` is at the start of one. */
  write(position: number, source: Uint8Array): Promise<number> {
    return this.#transfer(async (handle, buffer) => {
      const length = Math.min(bufferBytes, roundDown(source.length));
      const isAligned = alignedMemories.has(source.buffer) && source.byteOffset % directBlockBytes === 0;
      if (!isAligned) buffer.set(source.subarray(0, length));
      return (await promisify(write)(handle, isAligned ? source : buffer, 0, length, position)).bytesWritten;
    });
  }

  async close(): Promise<void> {
    const handle = await this.#handle;
    if (handle !== undefined) await promisify(close)(handle);
  }

  async #transfer(move: (handle: number, buffer: Buffer) => Promise<number>): Promise<number> {
    const handle = await this.#handle;
    const buffer = handle === undefined || this.#isRefused ? undefined : takeBuffer();
    if (handle === undefined || buffer === undefined) return 0;
    try {
      return await move(handle, buffer);
    } catch (error) {
      // The file system needs another alignment.
      if ((error as NodeJS.ErrnoException).code !== 'EINVAL') throw error;
      this.#isRefused = true;
      return 0;
    } finally {
      freeBuffers.push(buffer);
    }
  }
}
