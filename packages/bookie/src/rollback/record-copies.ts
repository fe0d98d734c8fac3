import type { BookieId } from '@daybook/proto';
import { crc32c, type Disk } from '@daybook/runtime';
import type { LedgerDirectories } from '../storage/files/ledger-directories.ts';
import { readWholeFile, replaceFile } from '../storage/files/replace-file.ts';
import { syncOrFail } from '../storage/files/sync-or-fail.ts';

/** How far the metadata had come when this bookie last confirmed it. */
export interface Progress {
  /** Of the bookie's progress key; -1 without one. */
  readonly version: number;
  readonly nextLedgerId: number;
  /** The bookies that have a cookie. A line omits them if they are unchanged. */
  readonly members?: readonly BookieId[] | undefined;
}

/** Ledger records in base64, by ledger id. An empty one stands for a collected ledger. */
export type Copies = Map<number, string>;

interface Line extends Progress {
  readonly records: readonly (readonly [number, string])[];
}

const fileName = 'METADATA';
const recordsPerLineMax = 1_000;
const slackBytes = 1024 * 1024;

/**
 * What a bookie remembers of the metadata: its {@link Progress}, and copies of ledger records, whose labels name the
 * topics. Each ledger directory has the same append-only file. A line is a CRC-32C in hex, a space and a JSON
 * {@link Line}; damaged lines are skipped. One call at a time.
 */
export class RecordCopies {
  readonly #disk: Disk;
  readonly #directories: LedgerDirectories;
  #bytes = 0;
  #compactedBytes = 0;
  #appendedMembers: string | undefined;

  constructor(disk: Disk, directories: LedgerDirectories) {
    this.#disk = disk;
    this.#directories = directories;
  }

  get needsCompaction(): boolean {
    return this.#bytes > 2 * this.#compactedBytes + slackBytes;
  }

  async read(): Promise<{ progress: Progress | undefined; copies: Copies }> {
    const copies: Copies = new Map();
    let progress: Progress | undefined;
    await this.#directories.each(async (directory) => {
      const bytes = (await readWholeFile(this.#disk, `${directory}/${fileName}`)) ?? Buffer.alloc(0);
      this.#bytes = Math.max(this.#bytes, bytes.length);
      let members: Progress['members'];
      for (const { version, nextLedgerId, records, members: changed } of linesOf(bytes)) {
        members = changed ?? members;
        for (const [ledgerId, record] of records) copies.set(ledgerId, record);
        if (progress === undefined || (nextLedgerId - progress.nextLedgerId || version - progress.version) > 0)
          progress = { version, nextLedgerId, members };
      }
    });
    return { progress, copies };
  }

  /** Durable when it resolves. */
  async append(progress: Progress, copies: Copies): Promise<void> {
    const members = progress.members?.join();
    const bytes = encode(members === this.#appendedMembers ? { ...progress, members: undefined } : progress, copies);
    await this.#directories.each(async (directory) => {
      const file = await this.#disk.open(`${directory}/${fileName}`);
      try {
        const end = await file.bytes();
        await file.writeAt(end, bytes);
        await syncOrFail(() => file.sync());
        if (end === 0) await syncOrFail(() => this.#disk.syncDirectory(directory));
      } finally {
        await file.close();
      }
    });
    this.#bytes += bytes.length;
    this.#appendedMembers = members;
  }

  async replace(progress: Progress, copies: Copies): Promise<void> {
    const bytes = encode(progress, copies);
    // A disk without room for the new file is not tried again at once.
    this.#compactedBytes = this.#bytes;
    await this.#directories.each((directory) => replaceFile(this.#disk, directory, fileName, bytes));
    this.#bytes = this.#compactedBytes = bytes.length;
  }
}

/** Each line starts with the line break, which ends a torn predecessor. */
function encode(progress: Progress, copies: Copies): Buffer {
  const all = [...copies];
  const lines: Buffer[] = [];
  do {
    const json = Buffer.from(JSON.stringify({ ...progress, records: all.splice(0, recordsPerLineMax) } satisfies Line));
    lines.push(Buffer.from(`\n${checksumOf(json)} `), json);
  } while (all.length > 0);
  return Buffer.concat(lines);
}

function* linesOf(bytes: Buffer): Generator<Line> {
  for (let start = 0; start < bytes.length;) {
    const lineBreak = bytes.indexOf('\n', start);
    const line = bytes.subarray(start, lineBreak < 0 ? bytes.length : lineBreak);
    const json = line.subarray(9);
    if (json.length > 0 && line.toString('latin1', 0, 8) === checksumOf(json)) yield JSON.parse(json.toString()) as Line;
    start += line.length + 1;
  }
}

function checksumOf(json: Buffer): string {
  return (crc32c(json) >>> 0).toString(16).padStart(8, '0');
}
