import { constants, inflateSync } from 'node:zlib';
import type { BatchedMessage, Compression, StoredMessage } from '@daybook/proto';
import { batchIn } from '@daybook/proto';
import { decompressBlock } from 'lz4js';
import { uncompress as unsnappy } from 'snappyjs';
import { unzstd } from './zstd.js';

/** The broker decompresses or reassembles no payload beyond this size. */
export const plainBytesMax = 64 * 1024 * 1024;

/** No codec produces more than `size` bytes. */
const codecs: Readonly<Record<Exclude<Compression, 'NONE'>, (payload: Buffer, size: number) => Uint8Array | undefined>> = {
  LZ4: (payload, size) => {
    const plain = Buffer.alloc(size);
    return decompressBlock(payload, plain, 0, payload.length, 0) === size ? plain : undefined;
  },
  // Java's streams have no end mark.
  ZLIB: (payload, size) => inflateSync(payload, { finishFlush: constants.Z_SYNC_FLUSH, maxOutputLength: size }),
  ZSTD: unzstd,
  SNAPPY: unsnappy,
};

/** The message without compression. Encrypted messages and single chunks stay as they are. Undefined if it is corrupt or too large. */
export function decompressed(message: StoredMessage): StoredMessage | undefined {
  const { compression = 'NONE', uncompressedBytes: size = 0, encryptionKeys, chunkId } = message.metadata;
  if (compression === 'NONE' || encryptionKeys.length > 0 || chunkId !== undefined) return message;
  if (size > plainBytesMax) return undefined;
  try {
    const plain = size === 0 ? Buffer.alloc(0) : codecs[compression](message.payload, size);
    if (plain?.length !== size) return undefined;
    return { ...message, metadata: { ...message.metadata, compression: 'NONE' }, payload: Buffer.from(plain.buffer, plain.byteOffset, size) };
  } catch {
    return undefined;
  }
}

/** The messages of a batch; undefined for a single message, and for a batch that is encrypted or corrupt. */
export function readableBatch(message: StoredMessage): BatchedMessage[] | undefined {
  if (message.metadata.messagesInBatch === undefined || message.metadata.encryptionKeys.length > 0) return undefined;
  const plain = decompressed(message);
  return plain && batchIn(plain);
}
