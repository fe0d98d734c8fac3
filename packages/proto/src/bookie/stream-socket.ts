import { bytesFieldsBytes } from '../wire/bytes-fields.ts';
import { writeVarint } from '../wire/varint.ts';
import { type AppendRequest, appendRequest, batchesTag, writeBatchesHead } from './append.ts';
import { entriesTag, type ReadPart, writeReadPartHead } from './read.ts';

/**
 * The append and read streams on plain sockets. The client sends a preface and a frame with its cluster proof, and the bookie
 * accepts with an empty frame. All further frames are the messages of the gRPC stream. A frame is a big-endian u32 size and so many bytes.
 */
export const streamPrefaces = { append: 'DBA1', read: 'DBR1' } as const;

/** Smaller values cost less to copy than to write separately. */
const separateBytesMin = 8 * 1024;
/** The size, and the fields before the repeated one. */
const headBytesMax = 24;

export function streamFrame(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(4 + message.length);
  frame.set(message, frame.writeUInt32BE(message.length));
  return frame;
}

/** Makes the opening as long as HTTP/2's preface. A proxy that waits for 24 bytes then refuses it, and the client falls back to gRPC. */
const placeholderProof = '-'.repeat(16);

export function streamOpening(stream: keyof typeof streamPrefaces, proof = placeholderProof): Buffer {
  return Buffer.concat([Buffer.from(streamPrefaces[stream]), streamFrame(Buffer.from(proof))]);
}

export function appendFrameParts(request: AppendRequest): Buffer[] {
  if (request.kind === 'hello') return [streamFrame(appendRequest.encode(request))];
  return frameParts(batchesTag, request.batches, (out, at) => writeBatchesHead(out, at, request));
}

export function readPartFrameParts(part: ReadPart): Buffer[] {
  return frameParts(entriesTag, part.entries, (out, at) => writeReadPartHead(out, at, part));
}

/** A frame whose message ends with a repeated field, for one vectored write. Large values are not copied. */
function frameParts(tag: number, values: readonly Buffer[], writeHead: (out: Buffer, at: number) => number): Buffer[] {
  const fieldsBytes = bytesFieldsBytes(values);
  const copiedBytes = values.reduce((sum, { length }) => sum - (length < separateBytesMin ? 0 : length), fieldsBytes);
  const out = Buffer.allocUnsafe(headBytesMax + copiedBytes);
  let end = writeHead(out, 4);
  out.writeUInt32BE(end - 4 + fieldsBytes);
  const parts: Buffer[] = [];
  let start = 0;
  for (const value of values) {
    out[end++] = tag;
    end = writeVarint(out, end, value.length);
    if (value.length < separateBytesMin) {
      out.set(value, end);
      end += value.length;
    } else {
      parts.push(out.subarray(start, end), value);
      start = end;
    }
  }
  if (end > start) parts.push(out.subarray(start, end));
  return parts;
}

export interface FrameReceiver {
  /** Memory for a frame of this size, or undefined to refuse it. */
  allocate(size: number): Buffer | undefined;
  /** False refuses it. */
  receive(frame: Buffer): boolean;
}

/** Copies the bytes of a connection into frames, without their sizes. It keeps no view of what it is given. */
export class FrameAssembler {
  readonly #receiver: FrameReceiver;
  readonly #size = Buffer.alloc(4);
  /** What is being filled. Undefined after a refusal. */
  #target: Buffer | undefined;
  #filled = 0;

  /** With `prefaceBytes`, the first so many bytes are received as a frame. */
  constructor(receiver: FrameReceiver, prefaceBytes?: number) {
    this.#receiver = receiver;
    this.#target = prefaceBytes === undefined ? this.#size : Buffer.alloc(prefaceBytes);
  }

  get hasPartialFrame(): boolean {
    return this.#target !== this.#size || this.#filled > 0;
  }

  /** False once the receiver has refused a frame. */
  push(bytes: Buffer): boolean {
    for (let at = 0, target = this.#target; target !== undefined; target = this.#target) {
      const count = bytes.copy(target, this.#filled, at);
      at += count;
      this.#filled += count;
      if (this.#filled < target.length) return true;
      this.#filled = 0;
      if (target === this.#size) this.#target = this.#receiver.allocate(target.readUInt32BE());
      else this.#target = this.#receiver.receive(target) ? this.#size : undefined;
    }
    return false;
  }
}
