import { Malformed } from '../errors.ts';
import { schema } from '../generated/schema.ts';
import { WireReader } from '../wire/reader.ts';

export type Compression = 'NONE' | 'LZ4' | 'ZLIB' | 'ZSTD' | 'SNAPPY';

export const compressionNumbers: Readonly<Record<Compression, number>> = schema.message.MessageMetadata.nested.Compression.values;

export interface KeyValue {
  readonly key: string;
  readonly value: string;
}

export interface EncryptionKey {
  readonly key: string;
  readonly value: Uint8Array;
  readonly metadata: readonly KeyValue[];
}

/**
 * What is stored with every message: Pulsar's MessageMetadata. Fields that are not set are undefined; `properties` and the other lists are then empty.
 * Times beyond 2^53 are read as 2^53-1. Bytes are views into what was decoded.
 */
export interface MessageMetadata {
  producerName: string;
  sequenceId: bigint;
  publishTimeMs: number;
  properties: KeyValue[];
  replicatedFrom?: string;
  partitionKey?: string;
  replicateTo: string[];
  compression?: Compression;
  uncompressedBytes?: number;
  /** Set: the payload is a batch (message/batch.ts), also with 1. */
  messagesInBatch?: number;
  eventTimeMs?: number;
  encryptionKeys: EncryptionKey[];
  encryptionAlgorithm?: string;
  encryptionParameter?: Uint8Array;
  schemaVersion?: Uint8Array;
  isPartitionKeyBase64?: boolean;
  orderingKey?: Uint8Array;
  deliverAtMs?: number;
  markerType?: number;
  transactionLeastBits?: bigint;
  transactionMostBits?: bigint;
  highestSequenceId?: bigint;
  isNullValue?: boolean;
  uuid?: string;
  chunksCount?: number;
  totalChunkBytes?: number;
  chunkId?: number;
  isNullPartitionKey?: boolean;
  compactedBatchIndexes: number[];
  schemaId?: Uint8Array;
  /** The lowest bucket hash of a batch for a scalable topic. */
  entryHashMin?: number;
  /** Stands for the message's idempotency key and its owner. */
  idempotencyDigest?: string;
  /** The program has chosen the sequence id, and relies on deduplication. */
  needsDeduplication?: boolean;
  /** Of a redriven message. Every other subscription and reader skips it. */
  onlyForSubscription?: string;
  /** Of a redriven message: the id that its job was sent with, in the cluster that has redriven it. */
  jobId?: string;
}

/** Reads a MessageMetadata of message.proto. */
export function readMessageMetadata(bytes: Uint8Array, from: number, to: number, expectedProducer = ''): MessageMetadata {
  const reader = new WireReader(bytes, from, to);
  const metadata: MessageMetadata = {
    producerName: expectedProducer,
    sequenceId: 0n,
    publishTimeMs: 0,
    properties: [],
    replicateTo: [],
    encryptionKeys: [],
    compactedBatchIndexes: [],
  };
  let required = 0;
  while (reader.next()) {
    if (reader.field <= 3) required |= 1 << reader.field;
    if (reader.field <= 12) readCommonField(metadata, reader);
    else readRareField(metadata, reader);
  }
  if (required !== 0b1110) throw new Malformed('its metadata lacks producer, sequence id or publish time');
  return metadata;
}

function readCommonField(metadata: MessageMetadata, reader: WireReader): void {
  switch (reader.field) {
    case 1:
      metadata.producerName = reader.string(metadata.producerName);
      break;
    case 2:
      metadata.sequenceId = reader.uint64();
      break;
    case 3:
      metadata.publishTimeMs = reader.uintSaturated();
      break;
    case 4:
      metadata.properties.push(readKeyValue(reader.message()));
      break;
    case 5:
      metadata.replicatedFrom = reader.string();
      break;
    case 6:
      metadata.partitionKey = reader.string();
      break;
    case 7:
      metadata.replicateTo.push(reader.string());
      break;
    case 8:
      metadata.compression = compressionOf(reader.int32());
      break;
    case 9:
      metadata.uncompressedBytes = reader.uintSaturated();
      break;
    case 11:
      metadata.messagesInBatch = reader.int32();
      break;
    case 12:
      metadata.eventTimeMs = reader.intSaturated();
      break;
    default:
      reader.skip();
  }
}

function readRareField(metadata: MessageMetadata, reader: WireReader): void {
  switch (reader.field) {
    case 13:
      metadata.encryptionKeys.push(readEncryptionKey(reader.message()));
      break;
    case 14:
      metadata.encryptionAlgorithm = reader.string();
      break;
    case 15:
      metadata.encryptionParameter = reader.bytes();
      break;
    case 16:
      metadata.schemaVersion = reader.bytes();
      break;
    case 17:
      metadata.isPartitionKeyBase64 = reader.bool();
      break;
    case 18:
      metadata.orderingKey = reader.bytes();
      break;
    case 19:
      metadata.deliverAtMs = saturated(reader.int64());
      break;
    case 20:
      metadata.markerType = reader.int32();
      break;
    case 22:
      metadata.transactionLeastBits = reader.uint64();
      break;
    case 23:
      metadata.transactionMostBits = reader.uint64();
      break;
    case 24:
      metadata.highestSequenceId = reader.uint64();
      break;
    case 25:
      metadata.isNullValue = reader.bool();
      break;
    default:
      readChunkField(metadata, reader);
  }
}

function readChunkField(metadata: MessageMetadata, reader: WireReader): void {
  switch (reader.field) {
    case 26:
      metadata.uuid = reader.string();
      break;
    case 27:
      metadata.chunksCount = reader.int32();
      break;
    case 28:
      metadata.totalChunkBytes = reader.int32();
      break;
    case 29:
      metadata.chunkId = reader.int32();
      break;
    case 30:
      metadata.isNullPartitionKey = reader.bool();
      break;
    case 31:
      reader.repeated((one) => metadata.compactedBatchIndexes.push(one.int32()));
      break;
    case 32:
      metadata.schemaId = reader.bytes();
      break;
    case 33:
      metadata.entryHashMin = reader.int32();
      break;
    case 1001:
      metadata.idempotencyDigest = reader.string();
      break;
    case 1002:
      metadata.needsDeduplication = reader.bool();
      break;
    case 1003:
      metadata.onlyForSubscription = reader.string();
      break;
    case 1004:
      metadata.jobId = reader.string();
      break;
    default:
      reader.skip();
  }
}

function saturated(value: bigint): number {
  const number = Number(value);
  return Math.min(Math.max(number, -Number.MAX_SAFE_INTEGER), Number.MAX_SAFE_INTEGER);
}

function compressionOf(number: number): Compression {
  for (const name of Object.keys(compressionNumbers) as Compression[]) if (compressionNumbers[name] === number) return name;
  throw new Malformed(`compression ${number} is unknown`);
}

export function readKeyValue(reader: WireReader): KeyValue {
  let key = '';
  let value = '';
  while (reader.next()) {
    if (reader.field === 1) key = reader.string();
    else if (reader.field === 2) value = reader.string();
    else reader.skip();
  }
  return { key, value };
}

function readEncryptionKey(reader: WireReader): EncryptionKey {
  let key = '';
  let value = new Uint8Array(0);
  const metadata: KeyValue[] = [];
  while (reader.next()) {
    if (reader.field === 1) key = reader.string();
    else if (reader.field === 2) value = reader.bytes() as Uint8Array<ArrayBuffer>;
    else if (reader.field === 3) metadata.push(readKeyValue(reader.message()));
    else reader.skip();
  }
  return { key, value, metadata };
}
