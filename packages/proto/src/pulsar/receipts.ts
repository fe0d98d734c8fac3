import { WireWriter } from '../wire/fields.ts';
import { writeUint32 } from '../wire/int64.ts';
import { writeVarint64 } from '../wire/varint.ts';
import type { Command } from './commands.ts';

/** Five numbers of ten bytes, with their tags and all headers. Every nested length fits one byte. */
const frameBytesMax = 72;

/** Encodes consecutive SEND_RECEIPT frames into one buffer. The bytes equal those of `encodePulsarFrame`. */
export class ReceiptEncoder {
  readonly #out = new WireWriter();

  add({ producerId, sequenceId, highestSequenceId }: Command<'SEND'>, ledgerId: number, entryId: number): void {
    this.#out.reserve(frameBytesMax);
    const { bytes, end: start } = this.#out;
    const commandStart = openMessage(bytes, writeField(bytes, start + 8, 1, 7), 7);
    const idStart = openMessage(bytes, writeField(bytes, writeField(bytes, commandStart, 1, producerId), 2, sequenceId), 3);
    const idEnd = writeField(bytes, writeField(bytes, idStart, 1, ledgerId), 2, entryId);
    const end = writeField(bytes, idEnd, 4, highestSequenceId ?? 0);
    bytes[idStart - 1] = idEnd - idStart;
    bytes[commandStart - 1] = end - commandStart;
    writeUint32(bytes, start, end - start - 4);
    writeUint32(bytes, start + 4, end - start - 8);
    this.#out.end = end;
  }

  /** Holds the frames that {@link take} counts, until the next `add`. */
  get bytes(): Buffer {
    return this.#out.bytes;
  }

  /** The length of the frames since the last call. */
  take(): number {
    const { end } = this.#out;
    this.#out.end = 0;
    return end;
  }
}

function writeField(bytes: Buffer, at: number, field: number, value: number | bigint): number {
  bytes[at] = field * 8;
  return writeVarint64(bytes, at + 1, value);
}

/** Leaves one byte for the length. */
function openMessage(bytes: Buffer, at: number, field: number): number {
  bytes[at] = field * 8 + 2;
  return at + 2;
}
