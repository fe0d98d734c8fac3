import type { DirectoryStatus } from './disk-monitor.ts';
import { roomBytes } from './disk-usage.ts';

/** An entry is charged twice: for its record and index in an entry log, and for its commit until the journal reports that. */
const chargeFactor = 2;

/**
 * Keeps room on the disks for the entries that wait for a flush. Only a flush releases the journal, so a journal that had taken that
 * room would keep its disk full for good. Pure: it counts down from the free space of the last check.
 */
export class FlushRoom {
  #leftBytes = Number.POSITIVE_INFINITY;
  /** The last check found nothing waiting for a flush, and nothing has been taken since. */
  #isSettled = true;

  /** An estimate of the space that no accepted entry needs. */
  get leftBytes(): number {
    return this.#leftBytes;
  }

  /** After each check of the disks. */
  noteDisks(directories: readonly DirectoryStatus[], unflushedBytes: number): void {
    const working = directories.filter(({ isLedgers, level }) => isLedgers && level !== 'failed');
    this.#leftBytes = Math.max(...working.map(roomBytes)) - chargeFactor * unflushedBytes;
    this.#isSettled = unflushedBytes === 0;
  }

  noteCommit(bytes: number): void {
    this.#leftBytes -= bytes;
  }

  /** False: the batch has to wait for a flush and a check. One that would gain nothing by that is taken, and the thresholds decide. */
  take(bytes: number): boolean {
    if (chargeFactor * bytes > this.#leftBytes && !this.#isSettled) return false;
    this.#leftBytes -= chargeFactor * bytes;
    this.#isSettled = false;
    return true;
  }
}
