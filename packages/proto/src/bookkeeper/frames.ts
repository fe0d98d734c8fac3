import { entryOverheadBytesMax, entryPayloadBytesMax } from '../entry.ts';
import { protoErrors } from '../errors.ts';
import { readUint32 } from '../wire/int64.ts';

/** Every frame of Apache BookKeeper's protocol starts with the big-endian size of the rest. */
export const sizeBytes = 4;

/** The largest entry, plus room for the fields around it. */
export const frameBytesMax = entryPayloadBytesMax + entryOverheadBytesMax + 16 * 1024;

const nothing = Buffer.alloc(0);

/** A v2 body starts with its version number, which is not a valid protobuf tag. */
export function isV2Frame(frame: Uint8Array): boolean {
  return (frame[sizeBytes] as number) < 8;
}

/** Splits the bytes of a connection into frames: {@link push} each chunk, then call {@link next} until it runs out. */
export class FrameSplitter {
  /** The limit for the next frame. */
  bytesMax: number;
  readonly #chunks: Buffer[] = [];
  /** Offset of the first unread byte in the first chunk. */
  #offset = 0;
  #bufferedBytes = 0;

  constructor(bytesMax = frameBytesMax) {
    this.bytesMax = bytesMax;
  }

  get bufferedBytes(): number {
    return this.#bufferedBytes;
  }

  push(chunk: Buffer): void {
    if (chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#bufferedBytes += chunk.length;
  }

  /**
   * The next complete frame, including its size. It is a view, unless it spans chunks.
   * Throws `PROTO_FRAME_MALFORMED` for a frame above the limit; the connection is then unusable.
   */
  next(): Buffer | undefined {
    if (this.#bufferedBytes < sizeBytes) return undefined;
    const size = readUint32(this.#contiguous(sizeBytes), this.#offset);
    if (size > this.bytesMax) throw protoErrors.FRAME_MALFORMED('frame', `it has ${size} bytes, and the limit is ${this.bytesMax}`);
    const length = sizeBytes + size;
    if (this.#bufferedBytes < length) return undefined;
    const chunk = this.#contiguous(length);
    const frame = chunk.subarray(this.#offset, this.#offset + length);
    this.#offset += length;
    this.#bufferedBytes -= length;
    if (this.#offset === chunk.length) {
      this.#chunks.shift();
      this.#offset = 0;
    }
    return frame;
  }

  /** Makes the first chunk hold `length` unread bytes, and copies no more than those. */
  #contiguous(length: number): Buffer {
    const chunks = this.#chunks;
    const first = chunks[0] ?? nothing;
    if (first.length - this.#offset >= length) return first;
    const joined = Buffer.allocUnsafe(length);
    let filled = first.copy(joined, 0, this.#offset);
    let used = 1;
    while (filled < length) {
      const chunk = chunks[used] as Buffer;
      const copied = chunk.copy(joined, filled);
      filled += copied;
      if (copied === chunk.length) used++;
      else chunks[used] = chunk.subarray(copied);
    }
    chunks.splice(0, used, joined);
    this.#offset = 0;
    return joined;
  }
}
