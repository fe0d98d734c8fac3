import { crc32c } from '@daybook/runtime';
import { crc32cFrom } from '@daybook/runtime/internal';
import { decoding, Malformed, protoErrors } from '../errors.ts';
import { MessageFormat } from '../message-format.ts';
import { readUint32, writeUint32 } from '../wire/int64.ts';
import { WireReader } from '../wire/reader.ts';
import { writeVarint64 } from '../wire/varint.ts';
import { type MessageMetadata, readMessageMetadata } from './metadata.ts';

/**
 * A message as it is stored: the payload of an entry. The bytes are Pulsar's, from the magic of its SEND frame to the end, and pass through unchanged.
 *
 * | size | field |
 * |---|---|
 * | 2 + 4 + n | optional: 0x0e02, size, BrokerEntryMetadata (message.proto) |
 * | 2 + 4 | optional when read, always written: 0x0e01, CRC-32C of everything after it |
 * | 4 | size of the metadata |
 * | n | MessageMetadata (message.proto) |
 * | rest | payload: the body as sent (maybe compressed, encrypted), or a batch (batch.ts) |
 */
export interface StoredMessage {
  readonly brokerEntry: BrokerEntryMetadata | undefined;
  readonly metadata: MessageMetadata;
  /** A view into the entry's payload. */
  readonly payload: Buffer;
}

export interface BrokerEntryMetadata {
  readonly brokerTimestampMs: number | undefined;
  readonly index: bigint | undefined;
}

export const brokerEntryMagic = 0x0e02;
export const checksumMagic = 0x0e01;

/** Throws `PROTO_MESSAGE_MALFORMED`. The checksum is not looked at: it was when the message came in, and the entry's digest covers it since. */
export function decodeMessage(entryPayload: Buffer): StoredMessage {
  return decoding(protoErrors.MESSAGE_MALFORMED, () => {
    const brokerEntryEnd = endOfBrokerEntry(entryPayload);
    const metadataStart = startOfMetadata(entryPayload, brokerEntryEnd);
    const metadataEnd = endOfMetadata(entryPayload, metadataStart);
    return {
      brokerEntry: brokerEntryEnd === 0 ? undefined : readBrokerEntry(entryPayload, brokerEntryEnd),
      metadata: readMessageMetadata(entryPayload, metadataStart, metadataEnd),
      payload: entryPayload.subarray(metadataEnd),
    };
  });
}

/** The metadata of {@link decodeMessage} alone. */
export function decodeMetadata(entryPayload: Uint8Array, expectedProducer?: string): MessageMetadata {
  return decoding(protoErrors.MESSAGE_MALFORMED, metadataIn, entryPayload, expectedProducer);
}

function metadataIn(entryPayload: Uint8Array, expectedProducer: string | undefined): MessageMetadata {
  const start = startOfMetadata(entryPayload, endOfBrokerEntry(entryPayload));
  return readMessageMetadata(entryPayload, start, endOfMetadata(entryPayload, start), expectedProducer);
}

function startOfMetadata(bytes: Uint8Array, brokerEntryEnd: number): number {
  return brokerEntryEnd + (hasChecksum(bytes, brokerEntryEnd) ? 10 : 4);
}

function endOfMetadata(bytes: Uint8Array, start: number): number {
  const end = start > bytes.length ? start : start + readUint32(bytes, start - 4);
  if (end > bytes.length) throw new Malformed('it is truncated');
  return end;
}

/** For messages that come in from outside. Without a checksum there is nothing to check. Throws `PROTO_MESSAGE_CHECKSUM_MISMATCH`, `PROTO_MESSAGE_MALFORMED`. */
export function verifyMessageChecksum(entryPayload: Buffer): void {
  const offset = decoding(protoErrors.MESSAGE_MALFORMED, endOfBrokerEntry, entryPayload);
  if (!hasChecksum(entryPayload, offset)) return;
  if (readUint32(entryPayload, offset + 2) !== crc32cFrom(entryPayload, offset + 6)) throw protoErrors.MESSAGE_CHECKSUM_MISMATCH();
}

/** Where the bytes begin that the checksum of a message without broker entry metadata covers. Undefined if it has none. */
export function checksummedFrom(entry: Uint8Array): number | undefined {
  return hasChecksum(entry, 0) ? 6 : undefined;
}

/** The checksum that a message without broker entry metadata carries, or else one of its bytes. */
export function messageChecksum(entry: Uint8Array): number {
  return hasChecksum(entry, 0) ? readUint32(entry, 2) : crc32c(entry);
}

/** What of a stored message goes to clients that do not know broker entry metadata. */
export function withoutBrokerEntry(entryPayload: Buffer): Buffer {
  return entryPayload.subarray(decoding(protoErrors.MESSAGE_MALFORMED, endOfBrokerEntry, entryPayload));
}

function hasMagic(bytes: Uint8Array, offset: number, magic: number): boolean {
  return bytes.length >= offset + 6 && bytes[offset] === magic >> 8 && bytes[offset + 1] === (magic & 0xff);
}

function hasChecksum(bytes: Uint8Array, offset: number): boolean {
  return hasMagic(bytes, offset, checksumMagic);
}

export function hasBrokerEntry(bytes: Uint8Array): boolean {
  return hasMagic(bytes, 0, brokerEntryMagic);
}

function endOfBrokerEntry(bytes: Uint8Array): number {
  if (!hasBrokerEntry(bytes)) return 0;
  const end = 6 + readUint32(bytes, 2);
  if (end > bytes.length) throw new Malformed('its broker entry metadata is truncated');
  return end;
}

function readBrokerEntry(bytes: Uint8Array, end: number): BrokerEntryMetadata {
  const reader = new WireReader(bytes, 6, end);
  let brokerTimestampMs: number | undefined;
  let index: bigint | undefined;
  while (reader.next()) {
    if (reader.field === 1) brokerTimestampMs = reader.uintSaturated();
    else if (reader.field === 2) index = reader.uint64();
    else reader.skip();
  }
  return { brokerTimestampMs, index };
}

const metadataFormat = new MessageFormat<MessageMetadata>('message', 'MessageMetadata');
const brokerEntryFormat = new MessageFormat<BrokerEntryMetadata>('message', 'BrokerEntryMetadata');

/** Any message with its checksum. For a producer's own messages MessageEncoder is faster. */
export function encodeMessage(message: { metadata: MessageMetadata; payload: Uint8Array; brokerEntry?: BrokerEntryMetadata | undefined }): Buffer {
  const metadata = metadataFormat.encode(message.metadata);
  const brokerEntry = message.brokerEntry === undefined ? undefined : encodeBrokerEntry(message.brokerEntry);
  const start = brokerEntry?.length ?? 0;
  const out = Buffer.allocUnsafe(start + 10 + metadata.length + message.payload.length);
  if (brokerEntry !== undefined) out.set(brokerEntry);
  out.set(metadata, start + 10);
  out.set(message.payload, start + 10 + metadata.length);
  finishMessage(out, start, metadata.length);
  return out;
}

/** A copy of a message from one of our encoders, as part of a transaction. */
export function inTransaction(entry: Buffer, [mostBits, leastBits]: readonly [number, number]): Buffer {
  return withFields(entry, varints(22 * 8, leastBits, 23 * 8, mostBits));
}

/** The same with an idempotency key, whose digest is ASCII. */
export function withIdempotencyDigest(entry: Buffer, digest: string): Buffer {
  return withFields(entry, Buffer.concat([varints(1001 * 8 + 2, digest.length), Buffer.from(digest, 'latin1')]));
}

/** The same with `needsDeduplication`. */
export function needingDeduplication(entry: Buffer): Buffer {
  return withFields(entry, varints(1002 * 8, 1));
}

function varints(...values: number[]): Buffer {
  const bytes = Buffer.allocUnsafe(10 * values.length);
  let end = 0;
  for (const value of values) end = writeVarint64(bytes, end, value);
  return bytes.subarray(0, end);
}

/** Protobuf allows appending fields to the metadata. */
function withFields(entry: Buffer, fields: Buffer): Buffer {
  const metadataBytes = readUint32(entry, 6);
  const out = Buffer.concat([entry.subarray(0, 10 + metadataBytes), fields, entry.subarray(10 + metadataBytes)]);
  finishMessage(out, 0, metadataBytes + fields.length);
  return out;
}

/** Writes magic, checksum and size in front of what is already in place from `start` + 10 on. */
export function finishMessage(target: Buffer, start: number, metadataBytes: number): void {
  target[start] = checksumMagic >> 8;
  target[start + 1] = checksumMagic & 0xff;
  writeUint32(target, start + 6, metadataBytes);
  writeUint32(target, start + 2, crc32cFrom(target, start + 6));
}

function encodeBrokerEntry(metadata: BrokerEntryMetadata): Buffer {
  const body = brokerEntryFormat.encode(metadata);
  const head = Buffer.alloc(6);
  head.writeUInt16BE(brokerEntryMagic, 0);
  head.writeUInt32BE(body.length, 2);
  return Buffer.concat([head, body]);
}
