import { close, constants, open, read, write } from 'node:fs';
import { promisify } from 'node:util';
import { alignedBufferBytes, alignedMemory, directBlockBytes } from './aligned-memory.ts';

const readAt = promisify(read);
const writeAt = promisify(write);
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
      const length = Math.min(alignedBufferBytes, roundDown(skipped + target.length + directBlockBytes - 1));
      const { bytesRead } = await readAt(handle, buffer, 0, length, position - skipped);
      const wanted = buffer.subarray(skipped, Math.min(bytesRead, skipped + target.length));
      target.set(wanted);
      return wanted.length;
    });
  }

  /** Writes only whole blocks. `position` is at the start of one. */
  write(position: number, source: Uint8Array): Promise<number> {
    return this.#transfer(async (handle, buffer) => {
      const length = Math.min(alignedBufferBytes, roundDown(source.length));
      const isAligned = alignedMemory.isAligned(source);
      if (!isAligned) buffer.set(source.subarray(0, length));
      return (await writeAt(handle, isAligned ? source : buffer, 0, length, position)).bytesWritten;
    });
  }

  async close(): Promise<void> {
    const handle = await this.#handle;
    if (handle !== undefined) await promisify(close)(handle);
  }

  async #transfer(move: (handle: number, buffer: Buffer) => Promise<number>): Promise<number> {
    const handle = await this.#handle;
    const buffer = handle === undefined || this.#isRefused ? undefined : alignedMemory.take();
    if (handle === undefined || buffer === undefined) return 0;
    try {
      return await move(handle, buffer);
    } catch (error) {
      // The file system needs another alignment.
      if ((error as NodeJS.ErrnoException).code !== 'EINVAL') throw error;
      this.#isRefused = true;
      return 0;
    } finally {
      alignedMemory.give(buffer);
    }
  }
}
