import { crc32c } from '@daybook/runtime';

/** Table `n` (of 256 words) tells what a byte does to the register when `n` more bytes follow it. */
const tables = makeTables();

function makeTables(): Uint32Array {
  const out = new Uint32Array(4 * 256);
  for (let byte = 0; byte < 256; byte++) out[byte] = ~crc32c(Uint8Array.of(byte), 0xffff_ffff);
  for (let index = 256; index < out.length; index++) {
    const before = out[index - 256] as number;
    out[index] = (out[before & 0xff] as number) ^ (before >>> 8);
  }
  return out;
}

/** `crc32c(bytes.subarray(from, to), seed)` for a few dozen bytes, where plain code is faster than a call into WebAssembly. */
export function headerCrc32c(bytes: Uint8Array, from: number, to: number, seed = 0): number {
  let state = ~seed;
  let i = from;
  for (; i + 4 <= to; i += 4) {
    state ^= (bytes[i] as number) | ((bytes[i + 1] as number) << 8) | ((bytes[i + 2] as number) << 16) | ((bytes[i + 3] as number) << 24);
    state =
      (tables[768 + (state & 0xff)] as number) ^
      (tables[512 + ((state >>> 8) & 0xff)] as number) ^
      (tables[256 + ((state >>> 16) & 0xff)] as number) ^
      (tables[state >>> 24] as number);
  }
  for (; i < to; i++) state = (tables[(state ^ (bytes[i] as number)) & 0xff] as number) ^ (state >>> 8);
  return ~state >>> 0;
}
