import { type Disk, type DiskFile, diskErrors } from '@daybook/runtime';

/**
 * The position of the embedded store's last durable record, in a file beside the log. A log that was cut short looks
 * like one that a crash has torn; this file tells them apart. It is written after each record and never synced, so it
 * may lag behind the log but is never ahead. It holds the position twice, which detects a torn write.
 */
export class PositionFile {
  /** As found when opening; 0 if unknown. */
  readonly found: number;
  readonly #file: DiskFile;

  private constructor(file: DiskFile, found: number) {
    this.#file = file;
    this.found = found;
  }

  static async open(disk: Disk, directory: string): Promise<PositionFile> {
    const file = await disk.open(`${directory}/position`);
    const bytes = Buffer.alloc(16);
    await file.readAt(0, bytes);
    const position = bytes.readBigInt64BE(0);
    return new PositionFile(file, position === ~bytes.readBigInt64BE(8) ? Number(position) : 0);
  }

  async write(position: number): Promise<void> {
    const bytes = Buffer.alloc(16);
    bytes.writeBigInt64BE(BigInt(position), 0);
    bytes.writeBigInt64BE(~BigInt(position), 8);
    try {
      await this.#file.writeAt(0, bytes);
    } catch (error) {
      if (!diskErrors.FULL.is(error)) throw error;
    }
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}
