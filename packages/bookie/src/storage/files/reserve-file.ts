import { createCipheriv, hash } from 'node:crypto';
import { type Disk, diskErrors } from '@daybook/runtime';
import { syncOrFail } from './sync-or-fail.ts';

export const reserveFileName = 'reserve';
const chunkBytes = 1 << 20;
const sampleBytes = 16;

/**
 * Space that is kept back in a directory: a file of noise, which a file system can neither compress nor share. Given away when the disk is full, so that fences,
 * checkpoints and garbage collection find room even when others filled the disk to its last byte; written again when there is space.
 */
export class ReserveFile {
  readonly #disk: Disk;
  readonly #directory: string;
  #bytes: number | undefined;
  #isZeros = false;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  /** Releases before 0.8.0 wrote zeros, which may take no space. {@link fill} replaces them. Known after {@link bytes}. */
  get isZeros(): boolean {
    return this.#isZeros;
  }

  /** Bytes that are kept back now. */
  async bytes(): Promise<number> {
    if (this.#bytes !== undefined) return this.#bytes;
    const bytes = (await this.#disk.fileBytes(this.#path)) ?? 0;
    this.#isZeros = bytes >= sampleBytes && (await this.#hasZerosAt(bytes - sampleBytes));
    this.#bytes = bytes;
    return bytes;
  }

  /** Fills the file up. False when the disk is too full for it; then what was added is given back. */
  async fill(bytes: number): Promise<boolean> {
    const before = await this.bytes();
    const from = this.#isZeros ? 0 : before;
    const end = Math.max(before, bytes);
    if (from >= end) return true;
    const file = await this.#disk.open(this.#path);
    try {
      const noise = createCipheriv('aes-256-ctr', hash('sha256', `${from} ${this.#path}`, 'buffer'), Buffer.alloc(16));
      const zeros = Buffer.alloc(Math.min(chunkBytes, end - from));
      for (let at = from; at < end; at += zeros.length) await file.writeAt(at, noise.update(zeros.subarray(0, end - at)));
      await syncOrFail(() => file.sync());
      this.#bytes = end;
      this.#isZeros = false;
      return true;
    } catch (error) {
      this.#bytes = undefined;
      if (!diskErrors.FULL.is(error)) throw error;
    } finally {
      await file.close();
    }
    await this.shrinkTo(from);
    return false;
  }

  /** Gives away all but so many bytes. */
  async shrinkTo(bytes: number): Promise<void> {
    if (bytes > 0 && (await this.bytes()) <= bytes) return;
    this.#bytes = undefined;
    // A copy-on-write file system may need space to truncate a file.
    if (bytes === 0 || this.#isZeros || !(await this.#truncate(bytes))) await this.#disk.remove(this.#path);
  }

  async #truncate(bytes: number): Promise<boolean> {
    const file = await this.#disk.open(this.#path);
    try {
      await file.truncate(bytes);
      return true;
    } catch (error) {
      if (!diskErrors.FULL.is(error)) throw error;
      return false;
    } finally {
      await file.close();
    }
  }

  async #hasZerosAt(offset: number): Promise<boolean> {
    const file = await this.#disk.open(this.#path, { mode: 'read' });
    try {
      const sample = Buffer.alloc(sampleBytes);
      await file.readAt(offset, sample);
      return sample.every((byte) => byte === 0);
    } finally {
      await file.close();
    }
  }

  get #path(): string {
    return `${this.#directory}/${reserveFileName}`;
  }
}
