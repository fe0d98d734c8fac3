import { type FileHandle, open, statfs } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { reservedDescriptors } from './descriptors.ts';

const stepBytesMin = 1024 * 1024;
const pauseMs = 10;
/** Reads that were in flight at the removal have ended by then. */
const graceMs = 2000;
/** Steps grow with the queue, so that freeing keeps up with any write rate. */
const queueSteps = 2000;
const filesMax = 200;

/**
 * Frees the space of removed files a little at a time. Freeing a gigabyte at once stalls other writes to the disk for
 * hundreds of milliseconds. The operating system frees the rest when the process exits.
 */
export class PacedRemoval {
  #last: Promise<void> = Promise.resolve();
  #filesCount = 0;
  #queuedBytes = 0;

  /** Calls `unlink` with the file held open. Small files, and all files on a nearly full disk, are freed at once. */
  async remove(path: string, unlink: () => Promise<void>): Promise<void> {
    const space = await statfs(path).catch(() => undefined);
    const hasRoom = space !== undefined && space.bavail > space.blocks * 0.15 && space.bavail * space.frsize > 2 ** 32;
    const file =
      hasRoom && this.#filesCount < Math.min(filesMax, reservedDescriptors() / 4) ? await open(path, 'r+').catch(() => undefined) : undefined;
    try {
      await unlink();
    } finally {
      const { nlink = 1, size = 0 } = (await file?.stat().catch(() => undefined)) ?? {};
      // A file that still has a name, such as a hard link in a backup, must keep its contents.
      if (file !== undefined && nlink === 0 && size > 4 * stepBytesMin) this.#enqueue(file, size);
      else await file?.close().catch(() => {});
    }
  }

  #enqueue(file: FileHandle, bytes: number): void {
    this.#filesCount++;
    this.#queuedBytes += bytes;
    this.#last = Promise.all([this.#last, sleep(graceMs, undefined, { ref: false })]).then(async () => {
      // Closing frees whatever an error has left.
      await this.#shrink(file, bytes).catch(() => {});
      await file.close().catch(() => {});
      this.#filesCount--;
      this.#queuedBytes -= bytes;
    });
  }

  async #shrink(file: FileHandle, bytes: number): Promise<void> {
    for (let left = bytes; left > 0; await sleep(pauseMs, undefined, { ref: false })) {
      left = Math.max(0, left - Math.ceil(this.#queuedBytes / queueSteps / stepBytesMin) * stepBytesMin);
      await file.truncate(left);
    }
  }
}
