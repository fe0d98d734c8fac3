import { writeVarint, writeVarint64 } from '../wire/varint.ts';
import { type Compression, compressionNumbers } from './metadata.ts';
import { finishMessage } from './payload.ts';
import { propertiesBytesMax, textBytesMax, writeProperty, writeSchemaVersion, writeText } from './text-fields.ts';

/** What a producer says about one message. Everything but the first three may be left out. */
export interface OutgoingMessage {
  /** As a u64: -5n is 2^64-5. */
  readonly sequenceId: number | bigint;
  readonly publishTimeMs: number;
  readonly payload: Uint8Array;
  readonly properties?: Readonly<Record<string, string>> | undefined;
  /** Text; see also `isKeyBase64`. */
  readonly key?: string | undefined;
  readonly isKeyBase64?: boolean | undefined;
  readonly eventTimeMs?: number | undefined;
  readonly deliverAtMs?: number | undefined;
  readonly replicateTo?: readonly string[] | undefined;
  readonly schemaVersion?: Uint8Array | undefined;
  /** Then `payload` is compressed and this says how many bytes it had before. */
  readonly compression?: Compression | undefined;
  readonly uncompressedBytes?: number | undefined;
}

/** Magic, checksum and size of the metadata. */
const headBytes = 10;
/** Sequence id and publish time. */
const requiredBytesMax = 22;
/** Compression, uncompressed size, event time, deliver-at time. */
const numbersBytesMax = 40;
/** Up to here a buffer that is too small grows by its size at least. */
const growthBytesMax = 256 * 1024;

/** Where the encoders of all producers write what is copied at once. */
let shared = Buffer.allocUnsafe(0);

/** Encodes the messages of one producer into entry payloads (payload.ts), byte for byte as Pulsar's WebSocket producer does. The payload is copied once. */
export class MessageEncoder {
  readonly #producerName: string;

  constructor(producerName: string) {
    this.#producerName = producerName;
  }

  /** A buffer of its own. */
  encode(message: OutgoingMessage): Buffer {
    return this.#write(Buffer.allocUnsafe(this.#bytesMax(message)), message);
  }

  /** A view that is overwritten by the next call to any encoder: for whoever copies it at once, as `TopicProducer.publish` does. Nothing is allocated but the view. */
  encodeShared(message: OutgoingMessage): Buffer {
    const bytesMax = this.#bytesMax(message);
    if (bytesMax > shared.length) shared = Buffer.allocUnsafe(Math.max(bytesMax, Math.min(2 * shared.length, growthBytesMax)));
    return this.#write(shared, message);
  }

  #bytesMax(message: OutgoingMessage): number {
    return headBytes + 8 + 3 * this.#producerName.length + requiredBytesMax + optionalBytesMax(message) + message.payload.length;
  }

  #write(target: Buffer, message: OutgoingMessage): Buffer {
    let end = writeText(target, headBytes, 0x0a, this.#producerName);
    target[end++] = 0x10;
    end = writeVarint64(target, end, message.sequenceId);
    target[end++] = 0x18;
    end = writeVarint64(target, end, message.publishTimeMs);
    end = writeOptional(target, end, message);
    target.set(message.payload, end);
    const out = target.subarray(0, end + message.payload.length);
    finishMessage(out, 0, end - headBytes);
    return out;
  }
}

/** An upper bound of what {@link writeOptional} writes. */
function optionalBytesMax(message: OutgoingMessage): number {
  let bytes = numbersBytesMax + propertiesBytesMax(message.properties);
  if (message.key !== undefined) bytes += textBytesMax(message.key);
  if (message.replicateTo !== undefined) for (const cluster of message.replicateTo) bytes += textBytesMax(cluster);
  if (message.schemaVersion !== undefined) bytes += 8 + message.schemaVersion.length;
  return bytes;
}

function writeUncompressedSize(target: Buffer, offset: number, bytes: number): number {
  target[offset] = 0x48;
  return writeVarint(target, offset + 1, bytes);
}

function writeOptional(target: Buffer, offset: number, message: OutgoingMessage): number {
  let end = offset;
  for (const key in message.properties) end = writeProperty(target, end, 0x22, key, message.properties[key] as string);
  if (message.key !== undefined) end = writeText(target, end, 0x32, message.key);
  if (message.replicateTo !== undefined) for (const cluster of message.replicateTo) end = writeText(target, end, 0x3a, cluster);
  if (message.compression !== undefined && message.compression !== 'NONE') {
    target[end++] = 0x40;
    target[end++] = compressionNumbers[message.compression];
  }
  end = writeUncompressedSize(target, end, message.uncompressedBytes ?? message.payload.length);
  if (message.eventTimeMs !== undefined) {
    target[end++] = 0x60;
    end = writeVarint64(target, end, message.eventTimeMs);
  }
  if (message.schemaVersion !== undefined) end = writeSchemaVersion(target, end, message.schemaVersion);
  if (message.key !== undefined) {
    target[end++] = 0x88;
    target[end++] = 0x01;
    target[end++] = message.isKeyBase64 === true ? 1 : 0;
  }
  if (message.deliverAtMs !== undefined) {
    target[end++] = 0x98;
    target[end++] = 0x01;
    end = writeVarint64(target, end, message.deliverAtMs);
  }
  return end;
}
