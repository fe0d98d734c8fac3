/** Writes a number from 0 to 2^53-1 and returns where it ends; the caller made room. */
export function writeVarint(target: Uint8Array, offset: number, value: number): number {
  let rest = value;
  let position = offset;
  while (rest > 0x7fff_ffff) {
    target[position++] = (rest & 0x7f) | 0x80;
    rest = Math.floor(rest / 128);
  }
  while (rest > 0x7f) {
    target[position++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  target[position++] = rest;
  return position;
}

/** How many bytes {@link writeVarint} writes. */
export function varintBytes(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  if (value < 0x1000_0000) return 4;
  let bytes = 5;
  for (let rest = Math.floor(value / 0x8_0000_0000); rest > 0; rest = Math.floor(rest / 128)) bytes++;
  return bytes;
}

/** As {@link writeVarint}, for any number of 64 bits: negative ones take ten bytes. */
export function writeVarint64(target: Uint8Array, offset: number, value: number | bigint): number {
  // Sequence ids are big integers, and nearly always small ones: arithmetic with those takes twice as long.
  const number = typeof value === 'number' ? value : Number(value);
  if (number >= 0 && number <= Number.MAX_SAFE_INTEGER) return writeVarint(target, offset, number);
  let rest = BigInt.asUintN(64, BigInt(value));
  let end = offset;
  while (rest > 0x7fn) {
    target[end++] = Number(rest & 0x7fn) | 0x80;
    rest >>= 7n;
  }
  target[end++] = Number(rest);
  return end;
}
