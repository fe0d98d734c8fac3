import {
  bytesOfBase64,
  type Compression,
  compressionNumbers,
  type EncryptionKey,
  encodeMessage,
  type KeyValue,
  type MessageMetadata,
} from '@daybook/proto';
import type { PublishRequest } from './entry-codec.ts';

/*
 * Clients encrypt, and clients decrypt. The broker keeps what they say about it with the message: the keys, themselves encrypted, of a producer, and the parameter
 * of each message.
 */

/** `{"name":{"keyValue":"<base64>","metadata":{"...":"..."}}}` in base64; undefined when it is anything else. */
export function readEncryptionKeys(text: string): EncryptionKey[] | undefined {
  const json = bytesOfBase64(text);
  if (json === undefined) return undefined;
  let keys: unknown;
  try {
    keys = JSON.parse(Buffer.from(json).toString('utf8'));
  } catch {
    return undefined;
  }
  if (typeof keys !== 'object' || keys === null || Array.isArray(keys)) return undefined;
  const read = Object.entries(keys).map(([key, given]) => readKey(key, given));
  return read.length > 0 && read.every((key) => key !== undefined) ? read : undefined;
}

function readKey(key: string, given: unknown): EncryptionKey | undefined {
  const { keyValue, metadata = {} } = (given ?? {}) as { keyValue?: unknown; metadata?: unknown };
  const value = typeof keyValue === 'string' ? bytesOfBase64(keyValue) : undefined;
  const entries: [string, unknown][] = Object.entries(metadata ?? {});
  if (value === undefined || !entries.every(([, text]) => typeof text === 'string')) return undefined;
  return { key, value, metadata: entries.map(([name, text]) => ({ key: name, value: text as string })) };
}

/** Why a message of a producer with keys cannot be stored, in Pulsar's words. */
export function encryptionFault({ encryption }: PublishRequest): string | undefined {
  const { parameter, compression, uncompressedBytes } = encryption;
  if (parameter !== undefined && bytesOfBase64(parameter) === undefined) return 'Invalid Base64 encryptionParam error=it is not base64';
  if ((compression === undefined) !== (uncompressedBytes === undefined)) {
    return 'the params compressionType and uncompressedMessageSize should both empty or both non-empty';
  }
  if (compression !== undefined && !Object.hasOwn(compressionNumbers, compression)) return `there is no compressionType ${compression.slice(0, 60)}`;
  return undefined;
}

/** The entry of a message that {@link encryptionFault} has nothing against. */
export function encryptedEntry(message: PublishRequest, encryptionKeys: EncryptionKey[]): Buffer {
  const { parameter, compression, uncompressedBytes } = message.encryption;
  const metadata: MessageMetadata = {
    producerName: message.producerName,
    sequenceId: message.sequenceId,
    publishTimeMs: message.publishTimeMs,
    properties: Object.entries(message.properties ?? {}).map(([key, value]): KeyValue => ({ key, value })),
    replicateTo: [...(message.replicateTo ?? [])],
    encryptionKeys,
    compactedBatchIndexes: [],
    uncompressedBytes: uncompressedBytes ?? message.payload.length,
  };
  if (message.partitionKey !== undefined) Object.assign(metadata, { partitionKey: message.partitionKey, isPartitionKeyBase64: false });
  if (message.eventTimeMs !== undefined) metadata.eventTimeMs = message.eventTimeMs;
  if (message.deliverAtMs !== undefined) metadata.deliverAtMs = message.deliverAtMs;
  if (message.schemaVersion !== undefined) metadata.schemaVersion = message.schemaVersion;
  if (parameter !== undefined) metadata.encryptionParameter = bytesOfBase64(parameter) as Uint8Array;
  if (compression !== undefined) metadata.compression = compression as Compression;
  return encodeMessage({ metadata, payload: message.payload });
}

/** What a consumer needs to decrypt a message, as Pulsar says it; undefined when there is nothing to decrypt. */
export function encryptionContext(metadata: MessageMetadata): object | undefined {
  const { encryptionKeys, encryptionParameter, encryptionAlgorithm, compression, uncompressedBytes, messagesInBatch } = metadata;
  if (encryptionKeys.length === 0) return undefined;
  const keys = encryptionKeys.map(({ key, value, metadata: own }) => [
    key,
    { keyValue: Buffer.from(value).toString('base64'), metadata: Object.fromEntries(own.map((one) => [one.key, one.value])) },
  ]);
  return {
    keys: Object.fromEntries(keys),
    param: encryptionParameter && Buffer.from(encryptionParameter).toString('base64'),
    algorithm: encryptionAlgorithm,
    compressionType: compression ?? 'NONE',
    uncompressedMessageSize: uncompressedBytes,
    batchSize: messagesInBatch,
  };
}
