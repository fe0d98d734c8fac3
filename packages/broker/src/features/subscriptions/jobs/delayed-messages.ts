import { type EntryId, entryId, type LedgerId, ledgerId, type Position } from '@daybook/proto';
import { writeVarint } from '@daybook/proto/internal';

/** Due times are rounded up to this: never early, late by less. */
export const delayTickMs = 100;

/** A record has at most three numbers of eight bytes. */
const recordBytesMax = 24;
const chunkBytesMin = 64;
const chunkBytesMax = 64 * 1024;
/** Each level has buckets this many times as long as the level below. */
const levelFactor = 256;
const levelsCount = 5;

interface Chunk {
  readonly bytes: Uint8Array;
  end: number;
}

/** Positions with a due tick each, first in, first out, in a few bytes: what differs from the one before is written. */
class TimedPositions {
  #chunks: Chunk[] = [];
  #readOffset = 0;
  #written = { ledgerId: 0, entryId: 0, tick: 0 };
  #read = { ledgerId: 0, entryId: 0, tick: 0 };
  bytesCount = 0;

  push(ledger: number, entry: number, tick: number): void {
    let chunk = this.#chunks.at(-1);
    if (chunk === undefined || chunk.end + recordBytesMax > chunk.bytes.length) {
      chunk = { bytes: new Uint8Array(Math.min(chunkBytesMax, Math.max(chunkBytesMin, 2 * (chunk?.bytes.length ?? 0)))), end: 0 };
      this.#chunks.push(chunk);
      this.bytesCount += chunk.bytes.length;
    }
    const { bytes } = chunk;
    const before = this.#written;
    const isNewLedger = ledger !== before.ledgerId;
    let end = writeVarint(bytes, chunk.end, 2 * zigzag(isNewLedger ? entry : entry - before.entryId) + (isNewLedger ? 1 : 0));
    if (isNewLedger) end = writeVarint(bytes, end, ledger);
    chunk.end = writeVarint(bytes, end, zigzag(tick - before.tick));
    this.#written = { ledgerId: ledger, entryId: entry, tick };
  }

  shift(): { ledgerId: number; entryId: number; tick: number } | undefined {
    const chunk = this.#chunks[0];
    if (chunk === undefined || this.#readOffset === chunk.end) return undefined;
    const { bytes } = chunk;
    const before = this.#read;
    const head = readNumber(bytes, this.#readOffset);
    let { end } = head;
    const isNewLedger = head.value % 2 === 1;
    const entry = unzigzag(Math.floor(head.value / 2)) + (isNewLedger ? 0 : before.entryId);
    let ledger = before.ledgerId;
    if (isNewLedger) ({ value: ledger, end } = readNumber(bytes, end));
    const tick = readNumber(bytes, end);
    this.#read = { ledgerId: ledger, entryId: entry, tick: before.tick + unzigzag(tick.value) };
    this.#readOffset = tick.end;
    if (tick.end === chunk.end && this.#chunks.length > 1) {
      this.#chunks.shift();
      this.#readOffset = 0;
      this.bytesCount -= bytes.length;
    }
    return this.#read;
  }
}

/**
 * Messages that wait for their time, by position: a few bytes each, so that there may be many millions. Buckets of time, the later the longer; one that
 * begins is spread over shorter ones. Acknowledged ones stay until then. Pure: times are arguments, of the wall clock.
 */
export class DelayedMessages {
  /** By number of the bucket, for each level. */
  #levels: Map<number, TimedPositions>[] = [];
  #count = 0;
  #bytesCount = 0;
  #nextTick: number | undefined;

  get count(): number {
    return this.#count;
  }

  get bytesCount(): number {
    return this.#bytesCount;
  }

  /** When to {@link take} the next time: nothing is due before. */
  get nextDueMs(): number | undefined {
    return this.#nextTick === undefined ? undefined : this.#nextTick * delayTickMs;
  }

  add(position: Position, dueMs: number, nowMs: number): void {
    this.#count++;
    this.#put(position.ledgerId, position.entryId, Math.ceil(dueMs / delayTickMs), nowMs);
  }

  /** Takes out what is due, `countMax` at most; looks at no more than that in one go. When {@link nextDueMs} is still over afterwards there may be more. */
  take(nowMs: number, countMax: number): Position[] {
    const nowTick = Math.floor(nowMs / delayTickMs);
    const due: Position[] = [];
    for (let seen = 0; seen < countMax;) {
      const first = this.#firstBucket();
      if (first === undefined || first.startTick > nowTick) break;
      const { level, number, positions } = first;
      const bytesBefore = positions.bytesCount;
      let record = positions.shift();
      for (; record !== undefined; record = positions.shift()) {
        seen++;
        if (record.tick <= nowTick) due.push({ ledgerId: ledgerId(record.ledgerId) as LedgerId, entryId: entryId(record.entryId) as EntryId });
        else this.#put(record.ledgerId, record.entryId, record.tick, nowMs);
        if (seen >= countMax) break;
      }
      this.#bytesCount += positions.bytesCount - bytesBefore;
      if (record !== undefined) break;
      this.#levels[level]!.delete(number);
      this.#bytesCount -= positions.bytesCount;
    }
    this.#count -= due.length;
    this.#nextTick = this.#firstBucket()?.startTick;
    return due;
  }

  remove(isMeant: (position: Position) => boolean, nowMs: number): void {
    const buckets = this.#levels.flatMap((level) => [...level.values()]);
    this.clear();
    for (const positions of buckets) {
      for (let record = positions.shift(); record !== undefined; record = positions.shift()) {
        const position: Position = { ledgerId: ledgerId(record.ledgerId), entryId: entryId(record.entryId) };
        if (!isMeant(position)) this.add(position, record.tick * delayTickMs, nowMs);
      }
    }
  }

  clear(): void {
    this.#levels = [];
    this.#count = 0;
    this.#bytesCount = 0;
    this.#nextTick = undefined;
  }

  #put(ledger: number, entry: number, tick: number, nowMs: number): void {
    const distance = tick - Math.floor(nowMs / delayTickMs);
    let level = 0;
    let width = 1;
    while (level < levelsCount - 1 && distance >= width * levelFactor) {
      level++;
      width *= levelFactor;
    }
    const number = Math.floor(tick / width);
    while (this.#levels.length <= level) this.#levels.push(new Map());
    const buckets = this.#levels[level]!;
    const positions = buckets.getOrInsertComputed(number, () => new TimedPositions());
    const bytesBefore = positions.bytesCount;
    positions.push(ledger, entry, tick);
    this.#bytesCount += positions.bytesCount - bytesBefore;
    const startTick = number * width;
    if (this.#nextTick === undefined || startTick < this.#nextTick) this.#nextTick = startTick;
  }

  /** Buckets are few: at most some hundred on each level. */
  #firstBucket(): { level: number; number: number; startTick: number; positions: TimedPositions } | undefined {
    let first: { level: number; number: number; startTick: number; positions: TimedPositions } | undefined;
    let width = 1;
    for (const [level, buckets] of this.#levels.entries()) {
      for (const [number, positions] of buckets) {
        const startTick = number * width;
        if (first === undefined || startTick < first.startTick) first = { level, number, startTick, positions };
      }
      width *= levelFactor;
    }
    return first;
  }
}

function zigzag(value: number): number {
  return value >= 0 ? 2 * value : -2 * value - 1;
}

function unzigzag(value: number): number {
  return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
}

function readNumber(source: Uint8Array, offset: number): { value: number; end: number } {
  let value = 0;
  let factor = 1;
  let end = offset;
  for (;;) {
    const byte = source[end++]!;
    value += (byte & 0x7f) * factor;
    if (byte < 0x80) return { value, end };
    factor *= 0x80;
  }
}
