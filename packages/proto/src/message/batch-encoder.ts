import { writeUint32 } from '../wire/int64.ts';
import { writeVarint, writeVarint64 } from '../wire/varint.ts';
import type { OutgoingMessage } from './encoder.ts';
import { finishMessage } from './payload.ts';
import { propertiesBytesMax, textBytesMax, writeProperty, writeSchemaVersion, writeText } from './text-fields.ts';

/** Magic, checksum and size of the metadata. */
const headBytes = 10;
/** All numbers of the batch's metadata, or of one message with its size in front. */
const numbersBytesMax = 64;

/** Where the batches of all producers are written: they are copied at once. */
let shared = Buffer.allocUnsafe(0);

/** An upper bound of the bytes that a message adds to a batch. */
export function batchedBytesMax({ properties, key, payload }: OutgoingMessage): number {
  return numbersBytesMax + propertiesBytesMax(properties) + (key === undefined ? 0 : textBytesMax(key)) + payload.length;
}

/**
 * An entry with all of these messages, at least one, byte for byte as Pulsar's producers write a batch: with the publish time, the key and the schema of the first one. Nothing is kept
 * of `deliverAtMs`, `replicateTo` and compression, which a batch has for all its messages. The view is overwritten by the next call.
 */
export function encodeSharedBatch(producerName: string, messages: readonly OutgoingMessage[]): Buffer {
  const first = messages[0] as OutgoingMessage;
  const last = messages.at(-1) as OutgoingMessage;
  let bytesMax = 0;
  for (const message of messages) bytesMax += batchedBytesMax(message);
  return encodeEntry({ producerName, first, count: messages.length, highestSequenceId: last.sequenceId }, bytesMax, (target, start) => {
    let end = start;
    for (const message of messages) end = writeMessage(target, end, message);
    return end;
  });
}

/** Messages with consecutive sequence ids and no metadata of their own. */
interface PlainBatch extends Pick<OutgoingMessage, 'publishTimeMs' | 'schemaVersion'> {
  readonly firstSequenceId: number;
  readonly sizes: readonly number[];
  /** One after another. */
  readonly payloads: Uint8Array;
}

/** The sum of {@link batchedBytesMax} over its messages. */
export function plainBatchBytesMax({ sizes, payloads }: Pick<PlainBatch, 'sizes' | 'payloads'>): number {
  return sizes.length * numbersBytesMax + payloads.length;
}

/** The same entry as {@link encodeSharedBatch} writes, without allocating per message. */
export function encodeSharedPlainBatch(producerName: string, batch: PlainBatch): Buffer {
  const { firstSequenceId, sizes, payloads, publishTimeMs, schemaVersion } = batch;
  const first = { sequenceId: firstSequenceId, publishTimeMs, schemaVersion };
  const bytesMax = plainBatchBytesMax(batch);
  return encodeEntry(
    { producerName, first, count: sizes.length, highestSequenceId: firstSequenceId + sizes.length - 1 },
    bytesMax,
    (target, start) => {
      // Copying within one buffer needs no views, so the payloads start at its end and move forward.
      let from = start + bytesMax - payloads.length;
      target.set(payloads, from);
      let end = start;
      for (let index = 0; index < sizes.length; index++) {
        const size = sizes[index] as number;
        target[end + 4] = 0x18;
        let at = writeVarint(target, end + 5, size);
        target[at] = 0x40;
        at = writeVarint(target, at + 1, firstSequenceId + index);
        writeUint32(target, end, at - end - 4);
        target.copyWithin(at, from, from + size);
        from += size;
        end = at + size;
      }
      return end;
    },
  );
}

function encodeEntry(own: OwnMetadata, messagesBytesMax: number, writeMessages: (target: Buffer, start: number) => number): Buffer {
  const { producerName, first } = own;
  // How long the batch's own metadata are is known when they are written, so they are written behind the messages first.
  const ownBytesMax =
    numbersBytesMax + textBytesMax(producerName) + (first.key === undefined ? 0 : textBytesMax(first.key)) + (first.schemaVersion?.length ?? 0);
  const start = headBytes + ownBytesMax;
  const bytesMax = start + messagesBytesMax + ownBytesMax;
  if (bytesMax > shared.length) shared = Buffer.allocUnsafe(bytesMax);
  const end = writeMessages(shared, start);
  const ownBytes = writeOwn(shared, end, own) - end;
  shared.copyWithin(start - ownBytes, end, end + ownBytes);
  const entry = shared.subarray(start - ownBytes - headBytes, end);
  finishMessage(entry, 0, ownBytes);
  return entry;
}

interface OwnMetadata {
  readonly producerName: string;
  readonly first: Omit<OutgoingMessage, 'payload'>;
  readonly count: number;
  readonly highestSequenceId: number | bigint;
}

function writeOwn(target: Buffer, offset: number, { producerName, first, count, highestSequenceId }: OwnMetadata): number {
  let end = writeText(target, offset, 0x0a, producerName);
  target[end++] = 0x10;
  end = writeVarint64(target, end, first.sequenceId);
  target[end++] = 0x18;
  end = writeVarint64(target, end, first.publishTimeMs);
  if (first.key !== undefined) end = writeText(target, end, 0x32, first.key);
  target[end++] = 0x58;
  end = writeVarint(target, end, count);
  if (first.schemaVersion !== undefined) end = writeSchemaVersion(target, end, first.schemaVersion);
  if (first.key !== undefined) {
    target[end++] = 0x88;
    target[end++] = 0x01;
    target[end++] = first.isKeyBase64 === true ? 1 : 0;
  }
  target[end++] = 0xc0;
  target[end++] = 0x01;
  return writeVarint64(target, end, highestSequenceId);
}

function writeMessage(target: Buffer, offset: number, message: OutgoingMessage): number {
  const { properties, key, payload, eventTimeMs } = message;
  const start = offset + 4;
  let end = start;
  for (const name in properties) end = writeProperty(target, end, 0x0a, name, properties[name] as string);
  if (key !== undefined) end = writeText(target, end, 0x12, key);
  target[end++] = 0x18;
  end = writeVarint(target, end, payload.length);
  if (eventTimeMs !== undefined) {
    target[end++] = 0x28;
    end = writeVarint64(target, end, eventTimeMs);
  }
  if (key !== undefined) {
    target[end++] = 0x30;
    target[end++] = message.isKeyBase64 === true ? 1 : 0;
  }
  target[end++] = 0x40;
  end = writeVarint64(target, end, message.sequenceId);
  writeUint32(target, offset, end - start);
  target.set(payload, end);
  return end + payload.length;
}
