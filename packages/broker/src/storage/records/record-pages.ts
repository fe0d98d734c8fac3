/*
 * A record is a line of ASCII: `KEY TIME VALUE`, with the time of storing in base 36. A key is a hash in base64url, and may have several
 * records. A run is a Bloom filter of its keys, followed by pages of lines. The hash of a key chooses its page. Persisted.
 */

const pageBytes = 8 * 1024;
/** About one lookup in 1,700 reads a page in vain. */
const bitsPerRecord = 16;
const probesCount = 8;

const digits = new Uint8Array(128);
for (const [value, letter] of [...'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'].entries()) digits[letter.charCodeAt(0)] = value;

export interface StoredRecord {
  readonly key: string;
  readonly storedAtMs: number;
  readonly value: string;
}

export interface HashedKey {
  readonly key: string;
  readonly start: number;
  readonly step: number;
}

export function lineOf({ key, storedAtMs, value }: StoredRecord): string {
  return `${key} ${Math.ceil(storedAtMs).toString(36)} ${value}\n`;
}

export function* recordsIn(lines: string): Generator<StoredRecord> {
  for (let start = 0; start < lines.length; start = lines.indexOf('\n', start) + 1) yield recordAt(lines, start);
}

/** The records of one key among these lines. */
export function* recordsOf(key: string, lines: string): Generator<StoredRecord> {
  for (let start = lines.indexOf(key); start >= 0; start = lines.indexOf(key, start + 1))
    if ((start === 0 || lines[start - 1] === '\n') && lines[start + key.length] === ' ') yield recordAt(lines, start);
}

function recordAt(lines: string, start: number): StoredRecord {
  const keyEnd = lines.indexOf(' ', start);
  const timeEnd = lines.indexOf(' ', keyEnd + 1);
  return {
    key: lines.slice(start, keyEnd),
    storedAtMs: Number.parseInt(lines.slice(keyEnd + 1, timeEnd), 36),
    value: lines.slice(timeEnd + 1, lines.indexOf('\n', timeEnd)),
  };
}

/** A key is a hash already, so its last characters serve as two independent ones. */
export function hashed(key: string): HashedKey {
  return { key, start: bitsBefore(key, key.length), step: bitsBefore(key, key.length - 5) };
}

function bitsBefore(key: string, end: number): number {
  let bits = 0;
  for (let at = end - 5; at < end; at++) bits = (bits << 6) | (digits[key.charCodeAt(at)] ?? 0);
  return bits;
}

export function pageOf({ step }: HashedKey, pagesCount: number): number {
  return step % pagesCount;
}

export function mayContain(filter: Uint8Array, key: HashedKey): boolean {
  for (let probe = 0; probe < probesCount; probe++) {
    const bit = bitOf(filter, key, probe);
    if (((filter[bit >> 3] as number) & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}

function bitOf(filter: Uint8Array, { start, step }: HashedKey, probe: number): number {
  return ((start + probe * step) >>> 0) % (8 * filter.length);
}

/** Collects the records of a run. */
export class RunBuilder {
  bytes = 0;
  newestMs = 0;
  readonly #keys: string[] = [];
  readonly #lines: string[] = [];

  add(record: StoredRecord): void {
    const line = lineOf(record);
    this.#keys.push(record.key);
    this.#lines.push(line);
    this.bytes += line.length;
    this.newestMs = Math.max(this.newestMs, record.storedAtMs);
  }

  /** The filter and the pages, as a job for `inSlices`. */
  *entries(): Generator<void, Buffer[]> {
    const filter = Buffer.alloc((this.#keys.length * bitsPerRecord) / 8 + 8);
    const pages = Array.from({ length: Math.ceil(this.bytes / pageBytes) }, (): string[] => []);
    for (const [index, text] of this.#keys.entries()) {
      const key = hashed(text);
      for (let probe = 0; probe < probesCount; probe++) {
        const bit = bitOf(filter, key, probe);
        filter[bit >> 3] = (filter[bit >> 3] as number) | (1 << (bit & 7));
      }
      pages[pageOf(key, pages.length)]?.push(this.#lines[index] as string);
      if (index % 1000 === 999) yield;
    }
    return [filter, ...pages.map((lines) => Buffer.from(lines.join(''), 'latin1'))];
  }
}
