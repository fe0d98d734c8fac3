import { crc32cModule, crc32cVectorModule } from './crc32c-module.ts';

/** The part of WebAssembly used here; TypeScript has it only in its browser library. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object;
  validate(bytes: Uint8Array): boolean;
  Instance: new (module: object) => { exports: object };
};

/** Castagnoli's polynomial, bit-reflected, as a signed integer. */
export const polynomial: number = 0x82f63b78 | 0;

const dataStart = 65_536;
const chunkBytes = 65_536;
/** Below this, going to WebAssembly costs more than it saves. */
const smallBytes = 16;

/** x^209 + x^144 + x^54 + x^39 + x^14 + 1 is a multiple of the CRC's polynomial. So is its 8th power, in which x stands for a byte. */
const degree = 209;
const bitFoldedBytesMin = 128;
const byteFoldedBytesMin = 448;
/** Between the tables and the zeros that precede the data. */
const restStart = 32_768;

type Fold = (shift: number, at: number, length: number) => void;

interface Exports {
  memory: { buffer: ArrayBuffer };
  crc: (state: number, at: number, length: number) => number;
  foldBits: Fold;
  fold: Fold;
  move: Fold;
}

const bytesOf = (base64: string): Uint8Array => Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
const compiled = instantiate();
const { memory, crc, foldBits, fold, move } = compiled ?? ({ memory: { buffer: new ArrayBuffer(dataStart + chunkBytes) } } as Exports);
/** Up to this length, plain code computes the checksum. */
const plainBytesMax = compiled === undefined ? Number.POSITIVE_INFINITY : smallBytes;
const tables = new Uint32Array(memory.buffer, 0, 16 * 256);
const data = new Uint8Array(memory.buffer, dataStart, chunkBytes);
const firstWord = new Int32Array(memory.buffer, dataStart, 1);
fillTables();

/** CRC-32C (Castagnoli) of `bytes`, as an unsigned integer. `seed` is the result for the bytes before them, so chunks can be chained. */
export function crc32c(bytes: Uint8Array, seed = 0): number {
  const length = bytes.length;
  let state = ~seed;
  if (length <= plainBytesMax) {
    for (let i = 0; i < length; i++) state = (tables[(state ^ (bytes[i] as number)) & 0xff] as number) ^ (state >>> 8);
    return ~state >>> 0;
  }
  if (length <= chunkBytes) {
    data.set(bytes);
    return ~crcOfData(state, length) >>> 0;
  }
  for (let at = 0; at < length; at += chunkBytes) {
    const chunk = bytes.subarray(at, at + chunkBytes);
    data.set(chunk);
    state = crcOfData(state, chunk.length);
  }
  return ~state >>> 0;
}

/** `crc32c(bytes.subarray(start))`. A short header is skipped without the cost of a view. */
export function crc32cFrom(bytes: Uint8Array, start: number): number {
  if (compiled === undefined || start > smallBytes || bytes.length < start + 4 || bytes.length > chunkBytes) return crc32c(bytes.subarray(start));
  data.set(bytes);
  // Zeros leave a zero register unchanged, and inverting the next four bytes equals starting with the usual register.
  for (let at = 0; at < start + 4; at++) data[at] = at < start ? 0 : ~(data[at] as number);
  return ~crcOfData(0, bytes.length) >>> 0;
}

/** Long data is first divided by the sparse polynomial, which takes only XORs. The remainder has the same CRC. */
function crcOfData(state: number, length: number): number {
  if (length < bitFoldedBytesMin) return crc(state, dataStart, length);
  firstWord[0] = (firstWord[0] as number) ^ state;
  return length < byteFoldedBytesMin ? crcOfShort(dataStart, length) : crcOfShort(restStart, divide(length));
}

/** Leaves only the last 32 to 39 bytes to the tables, which are seldom in the processor's cache. */
function crcOfShort(start: number, length: number): number {
  const quotientBytes = (length - 32) & ~7;
  foldBits(0, start, quotientBytes);
  return crc(0, start + quotientBytes, length - quotientBytes);
}

/** Leaves the remainder at `restStart` and returns its length. */
function divide(length: number): number {
  const end = dataStart + length;
  const quotientBytes = (length - degree) & ~31;
  const quotientEnd = dataStart + quotientBytes;
  fold(degree, dataStart - degree, quotientBytes);
  move(restStart - quotientEnd, quotientEnd, (end - quotientEnd + 15) & ~15);
  fold(restStart - (quotientEnd - degree), quotientEnd - degree, (degree + 31) & ~31);
  return end - quotientEnd;
}

/** The CRC-32C of several byte ranges one after the other, as if they were joined. */
export function crc32cParts(parts: readonly Uint8Array[], seed = 0): number {
  let state = seed;
  for (const part of parts) state = crc32c(part, state);
  return state;
}

/** Undefined under `--jitless`, and if the process cannot reserve the address space (`ulimit -v`). */
function instantiate(): Exports | undefined {
  if (typeof WebAssembly === 'undefined') return undefined;
  const vectorBytes = bytesOf(crc32cVectorModule);
  try {
    return new WebAssembly.Instance(new WebAssembly.Module(WebAssembly.validate(vectorBytes) ? vectorBytes : bytesOf(crc32cModule)))
      .exports as Exports;
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Table `n` tells what a byte does to the register when `n` more bytes follow it. */
function fillTables(): void {
  for (let byte = 0; byte < 256; byte++) {
    let state = byte;
    for (let bit = 0; bit < 8; bit++) state = state & 1 ? (state >>> 1) ^ polynomial : state >>> 1;
    tables[byte] = state;
  }
  for (let index = 256; index < tables.length; index++) {
    const before = tables[index - 256] as number;
    tables[index] = (tables[before & 0xff] as number) ^ (before >>> 8);
  }
}
