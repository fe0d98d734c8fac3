import { entryPayloadBytesMax } from '../entry.ts';
import { decoding, Malformed, protoErrors } from '../errors.ts';
import { MessageFormat } from '../message-format.ts';
import { readUint32, writeUint32 } from '../wire/int64.ts';
import { WireReader } from '../wire/reader.ts';
import { type KeyValue, readKeyValue } from './metadata.ts';
import type { StoredMessage } from './payload.ts';

/** What one message of a batch has of its own; see message.proto. */
export interface SingleMessageMetadata {
  properties: KeyValue[];
  partitionKey?: string;
  isCompactedOut?: boolean;
  eventTimeMs?: number;
  isPartitionKeyBase64?: boolean;
  orderingKey?: Uint8Array;
  sequenceId?: bigint;
  isNullValue?: boolean;
  isNullPartitionKey?: boolean;
}

/** The size of the metadata, and in that the size of the payload. */
const messageBytesMin = 6;
/** No uncompressed entry has more. */
export const batchMessagesMax = Math.floor(entryPayloadBytesMax / messageBytesMin);
/** The 32,768 properties that a broker accepts in a message, and its other fields. */
const fieldsMax = 33_000;

export interface BatchedMessage {
  readonly metadata: SingleMessageMetadata;
  /** A view into the batch. */
  readonly payload: Buffer;
}

/**
 * The messages of a batch's payload (uncompressed): each is a u32 with the size of its metadata, the metadata, and `payload_size` bytes.
 * Throws `PROTO_MESSAGE_MALFORMED` unless the payload holds exactly `count` messages.
 */
export function splitBatch(payload: Buffer, count: number): BatchedMessage[] {
  return decoding(protoErrors.MESSAGE_MALFORMED, () => {
    const messages: BatchedMessage[] = [];
    let offset = 0;
    while (offset < payload.length) {
      if (messages.length >= count) throw new Malformed(`its batch holds more than ${count} messages`);
      offset = readMessage(payload, offset, messages);
    }
    if (messages.length !== count) throw new Malformed(`its batch holds ${messages.length} messages, not ${count}`);
    return messages;
  });
}

/** The messages of an entry that holds a batch; undefined when it holds none, or one that cannot be read. */
export function batchIn({ metadata, payload }: Pick<StoredMessage, 'metadata' | 'payload'>): BatchedMessage[] | undefined {
  if (metadata.messagesInBatch === undefined) return undefined;
  try {
    return splitBatch(payload, metadata.messagesInBatch);
  } catch (error) {
    if (protoErrors.MESSAGE_MALFORMED.is(error)) return undefined;
    throw error;
  }
}

/** A batch whose messages are decoded on demand. Beside its payload it takes 4 bytes for each. */
export class IndexedBatch {
  readonly #payload: Buffer;
  readonly #offsets: Uint32Array;

  constructor(payload: Buffer, offsets: Uint32Array) {
    this.#payload = payload;
    this.#offsets = offsets;
  }

  get length(): number {
    return this.#offsets.length;
  }

  at(index: number): BatchedMessage | undefined {
    const offset = this.#offsets[index];
    const found: BatchedMessage[] = [];
    if (offset !== undefined) readMessage(this.#payload, offset, found);
    return found[0];
  }

  /** One message as it is encoded in the batch. */
  bytesAt(index: number): Buffer {
    return this.#payload.subarray(this.#offsets[index], this.#offsets[index + 1]);
  }
}

/** Like {@link batchIn} for large batches, in short steps. */
export function* indexBatch({ metadata, payload }: Pick<StoredMessage, 'metadata' | 'payload'>): Generator<void, IndexedBatch | undefined> {
  const count = metadata.messagesInBatch ?? -1;
  if (count < 0 || count * messageBytesMin > payload.length) return undefined;
  const offsets = new Uint32Array(count);
  let offset = 0;
  try {
    for (let index = 0, stepBytes = 0; index < count; index++) {
      offsets[index] = offset;
      const end = readMessage(payload, offset, undefined);
      stepBytes += 32 + readUint32(payload, offset);
      offset = end;
      if (stepBytes < 64 * 1024) continue;
      stepBytes = 0;
      yield;
    }
  } catch (error) {
    if (error instanceof Malformed) return undefined;
    throw error;
  }
  return offset === payload.length ? new IndexedBatch(payload, offsets) : undefined;
}

function readMessage(payload: Buffer, offset: number, into: BatchedMessage[] | undefined): number {
  const metadataStart = offset + 4;
  const metadataEnd = metadataStart <= payload.length ? metadataStart + readUint32(payload, offset) : Number.POSITIVE_INFINITY;
  if (metadataEnd > payload.length) throw new Malformed('its batch is truncated');
  if (metadataEnd - metadataStart > entryPayloadBytesMax) throw new Malformed('a message of its batch has too much metadata');
  const { metadata, payloadBytes } = readSingle(new WireReader(payload, metadataStart, metadataEnd));
  const end = metadataEnd + payloadBytes;
  if (payloadBytes < 0 || end > payload.length) throw new Malformed('its batch is truncated');
  into?.push({ metadata, payload: payload.subarray(metadataEnd, end) });
  return end;
}

function readSingle(reader: WireReader): { metadata: SingleMessageMetadata; payloadBytes: number } {
  const metadata: SingleMessageMetadata = { properties: [] };
  let payloadBytes: number | undefined;
  for (let fieldsCount = 0; reader.next(); fieldsCount++) {
    if (fieldsCount > fieldsMax) throw new Malformed('a message of its batch has too many properties');
    switch (reader.field) {
      case 1:
        metadata.properties.push(readKeyValue(reader.message()));
        break;
      case 2:
        metadata.partitionKey = reader.string();
        break;
      case 3:
        payloadBytes = reader.int32();
        break;
      case 4:
        metadata.isCompactedOut = reader.bool();
        break;
      case 5:
        metadata.eventTimeMs = reader.intSaturated();
        break;
      case 6:
        metadata.isPartitionKeyBase64 = reader.bool();
        break;
      case 7:
        metadata.orderingKey = reader.bytes();
        break;
      case 8:
        metadata.sequenceId = reader.uint64();
        break;
      case 9:
        metadata.isNullValue = reader.bool();
        break;
      case 10:
        metadata.isNullPartitionKey = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  if (payloadBytes === undefined) throw new Malformed('a message of its batch has no size');
  return { metadata, payloadBytes };
}

const format = new MessageFormat<SingleMessageMetadata & { payloadBytes: number }>('message', 'SingleMessageMetadata');

/** The payload of a batch: the reverse of {@link splitBatch}. */
export function joinBatch(messages: readonly { metadata: SingleMessageMetadata; payload: Uint8Array }[]): Buffer {
  const parts: Uint8Array[] = [];
  for (const { metadata, payload } of messages) {
    const head = format.encode({ ...metadata, payloadBytes: payload.length });
    const size = new Uint8Array(4);
    writeUint32(size, 0, head.length);
    parts.push(size, head, payload);
  }
  return Buffer.concat(parts);
}
