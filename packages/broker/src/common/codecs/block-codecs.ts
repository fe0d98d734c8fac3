/* Decoders for raw LZ4 and Snappy blocks. Unlike the JavaScript libraries, they check every length before they copy. */

/** Both formats alternate between literals and references to earlier output. Every method throws on corrupt input. */
class BlockDecoder {
  readonly #input: Buffer;
  readonly #output: Buffer;
  #readBytes = 0;
  #writtenBytes = 0;

  constructor(input: Buffer, size: number) {
    this.#input = input;
    this.#output = Buffer.allocUnsafe(size);
  }

  get hasInput(): boolean {
    return this.#readBytes < this.#input.length;
  }

  /** Only what has been written. */
  get output(): Buffer {
    return this.#output.subarray(0, this.#writtenBytes);
  }

  /** A little-endian number. */
  number(bytes: number): number {
    if (this.#readBytes + bytes > this.#input.length) throw new RangeError('the block is truncated');
    let value = 0;
    for (let i = 0; i < bytes; i++) value |= (this.#input[this.#readBytes++] as number) << (8 * i);
    return value >>> 0;
  }

  literal(length: number): void {
    if (this.#readBytes + length > this.#input.length) throw new RangeError('the block is truncated');
    this.#copy(this.#input, this.#readBytes, length);
    this.#readBytes += length;
  }

  repeat(distance: number, length: number): void {
    if (distance === 0 || distance > this.#writtenBytes) throw new RangeError('a reference points outside the block');
    const from = this.#writtenBytes - distance;
    // A reference may overlap its own output, so the part that can be copied doubles.
    for (let left = length, available = distance; left > 0; left -= available, available *= 2)
      this.#copy(this.#output, from, Math.min(left, available));
  }

  #copy(source: Buffer, from: number, length: number): void {
    const output = this.#output;
    const at = this.#writtenBytes;
    if (at + length > output.length) throw new RangeError('the block exceeds its declared size');
    if (length > 64) source.copy(output, at, from, from + length);
    else for (let i = 0; i < length; i++) output[at + i] = source[from + i] as number;
    this.#writtenBytes += length;
  }
}

/** https://github.com/lz4/lz4/blob/dev/doc/lz4_Block_format.md */
export function decodeLz4(payload: Buffer, size: number): Buffer {
  const block = new BlockDecoder(payload, size);
  const extended = (nibble: number): number => {
    let length = nibble;
    for (let more = nibble === 15 ? 255 : 0; more === 255; length += more) more = block.number(1);
    return length;
  };
  while (block.hasInput) {
    const token = block.number(1);
    block.literal(extended(token >> 4));
    if (block.hasInput) block.repeat(block.number(2), extended(token & 15) + 4);
  }
  return block.output;
}

/** https://github.com/google/snappy/blob/main/format_description.txt */
export function decodeSnappy(payload: Buffer, size: number): Buffer {
  const block = new BlockDecoder(payload, size);
  // The block starts with its size as a varint.
  while (block.number(1) >= 0x80);
  while (block.hasInput) {
    const tag = block.number(1);
    const kind = tag & 3;
    const rest = tag >> 2;
    if (kind === 0) block.literal((rest < 60 ? rest : block.number(rest - 59)) + 1);
    else if (kind === 1) block.repeat(((rest >> 3) << 8) + block.number(1), (rest & 7) + 4);
    else block.repeat(block.number(kind === 2 ? 2 : 4), rest + 1);
  }
  return block.output;
}
