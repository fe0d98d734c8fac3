import { deflateSync } from 'node:zlib';
import { decodeMessage, encodeMessage, joinBatch } from '@daybook/proto';
import { readableBatch } from './decompress.ts';

export const emptiedMessage = joinBatch([{ metadata: { properties: [], isCompactedOut: true }, payload: new Uint8Array(0) }]);

/**
 * An entry whose batch has these messages emptied and marked, as Pulsar's compaction does it. Every message keeps its index,
 * and a client that ignores ack sets sees no superseded value. Undefined if the batch is unreadable or stays above `bytesMax`.
 */
export async function withoutMessages(entry: Buffer, indexes: readonly number[], bytesMax: number): Promise<Buffer | undefined> {
  const stored = decodeMessage(entry);
  const batch = await readableBatch(stored);
  if (batch === undefined) return undefined;
  const isDropped = new Uint8Array(batch.length);
  for (const index of indexes) isDropped[index] = 1;
  const partAt = (index: number): Buffer => (isDropped[index] ? emptiedMessage : batch.bytesAt(index));
  const bytes = isDropped.reduce((sum, _, index) => sum + partAt(index).length, 0);
  if (bytes > bytesMax) return undefined;
  const plain = Buffer.allocUnsafe(bytes);
  for (let index = 0, at = 0; index < batch.length; index++) at += partAt(index).copy(plain, at);
  // The broker has no encoder for the other codecs.
  const compression = (stored.metadata.compression ?? 'NONE') === 'NONE' ? 'NONE' : 'ZLIB';
  return encodeMessage({
    metadata: { ...stored.metadata, compression, uncompressedBytes: bytes },
    payload: compression === 'NONE' ? plain : deflateSync(plain),
  });
}
