import { promisify } from 'node:util';
import { deflate } from 'node:zlib';
import { type BatchedMessage, encodeMessage, joinBatch, type StoredMessage } from '@daybook/proto';
import { codecOf } from '../codecs/decompress.ts';
import type { Work } from '../contract/work.ts';
import { eachMessage, readUnpacked } from './unpack.ts';

const uncompressedBytesMax = 256 * 1024;

/** An entry with these encoded messages. Clients copy the key and properties of a batch's first message to its entry, so those are replaced too. */
export async function rebuiltBatch({ metadata }: StoredMessage, { metadata: first }: BatchedMessage, parts: readonly Buffer[]): Promise<Buffer> {
  const plain = Buffer.concat(parts);
  const { partitionKey, isPartitionKeyBase64, isNullPartitionKey, orderingKey, eventTimeMs, ...shared } = metadata;
  const keys = {
    ...(partitionKey !== undefined && first.partitionKey !== undefined && { partitionKey: first.partitionKey }),
    ...(partitionKey !== undefined && first.isPartitionKeyBase64 && { isPartitionKeyBase64: true }),
    ...(orderingKey !== undefined && first.orderingKey !== undefined && { orderingKey: first.orderingKey }),
  };
  const isCompressed = codecOf(metadata) !== undefined && plain.length > uncompressedBytesMax;
  return encodeMessage({
    metadata: {
      ...shared,
      ...keys,
      messagesInBatch: parts.length,
      properties: [],
      compression: isCompressed ? 'ZLIB' : 'NONE',
      uncompressedBytes: plain.length,
    },
    payload: isCompressed ? await promisify(deflate)(plain) : plain,
  });
}

/** An entry with only the messages at these ascending indexes. Undefined if the batch is unreadable. */
export async function batchOfOnly(work: Work, stored: StoredMessage, indexes: readonly number[]): Promise<Buffer | undefined> {
  const parts: Buffer[] = [];
  const first = await readUnpacked(work, stored, function* (unpacked) {
    if (unpacked?.batch === undefined) return undefined;
    yield* eachMessage(unpacked.batch, (message, index) => void (index === indexes[parts.length] && parts.push(joinBatch([message]))));
    return unpacked.batch.at(indexes[0] ?? 0);
  });
  return first && rebuiltBatch(stored, first, parts);
}
