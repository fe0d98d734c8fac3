import { constants, inflateSync } from 'node:zlib';
import type { Compression, MessageMetadata, StoredMessage } from '@daybook/proto';
import { type IndexedBatch, indexBatch } from '@daybook/proto/internal';
import { atOnce } from '@daybook/runtime/internal';
import type { ZSTDDecoder } from 'zstddec';
import { decodeLz4, decodeSnappy } from './block-codecs.ts';

/** The broker decompresses or reassembles no payload beyond this size. */
export const plainBytesMax = 64 * 1024 * 1024;

export type Codec = Exclude<Compression, 'NONE'>;

let zstd: ZSTDDecoder | undefined;
let zstdLoading: Promise<void> | undefined;

/** Each stops decoding as soon as the output exceeds `size`, and then throws or returns another length. */
const codecs: Readonly<Record<Codec, (payload: Buffer, size: number) => Uint8Array | undefined>> = {
  LZ4: decodeLz4,
  SNAPPY: decodeSnappy,
  // Java's streams have no end mark. One chunk for all of the output saves a copy.
  ZLIB: (payload, size) =>
    inflateSync(payload, { finishFlush: constants.Z_SYNC_FLUSH, maxOutputLength: size || 1, chunkSize: size + constants.Z_MIN_CHUNK }),
  // The library takes 0 for "any size", and returns no bytes after an error.
  ZSTD: (payload, size) => (size > 0 ? zstd?.decode(payload, size) : isEmptyZstdFrame(payload) ? new Uint8Array(0) : undefined),
};

/** A header of 6 bytes, a last block without content and at most a checksum (RFC 8878). */
function isEmptyZstdFrame(payload: Buffer): boolean {
  return payload.length <= 13 && payload.readUIntLE(6, 3) === 1;
}

export function isLoaded(codec: Codec): boolean {
  return codec !== 'ZSTD' || zstd !== undefined;
}

export async function loadCodec(codec: Codec): Promise<void> {
  if (isLoaded(codec)) return;
  zstdLoading ??= import('zstddec').then(async ({ ZSTDDecoder }) => {
    const decoder = new ZSTDDecoder();
    await decoder.init();
    zstd = decoder;
  });
  await zstdLoading;
}

/** Undefined unless the broker can decompress the payload: encrypted messages and single chunks stay as they are. */
export function codecOf({ compression = 'NONE', encryptionKeys, chunkId }: MessageMetadata): Codec | undefined {
  return compression === 'NONE' || encryptionKeys.length > 0 || chunkId !== undefined ? undefined : compression;
}

export function isPlainBatch({ metadata }: StoredMessage): boolean {
  return metadata.messagesInBatch !== undefined && metadata.encryptionKeys.length === 0;
}

/** Undefined if the payload is corrupt, too large or not of the declared size. The codec must be loaded. */
export function decompress(codec: Codec, payload: Buffer, size: number): Buffer | undefined {
  if (size > plainBytesMax) return undefined;
  try {
    const plain = payload.length === 0 ? payload : codecs[codec](payload, size);
    return plain?.length === size ? Buffer.from(plain.buffer, plain.byteOffset, size) : undefined;
  } catch {
    return undefined;
  }
}

export function withPlainPayload(message: StoredMessage, payload: Buffer): StoredMessage {
  return { ...message, metadata: { ...message.metadata, compression: 'NONE' }, payload };
}

/** The message without compression; undefined as for {@link decompress}. It blocks the thread, so brokers use `unpack`. */
export async function decompressed(message: StoredMessage): Promise<StoredMessage | undefined> {
  const codec = codecOf(message.metadata);
  if (codec === undefined) return message;
  await loadCodec(codec);
  const plain = decompress(codec, message.payload, message.metadata.uncompressedBytes ?? 0);
  return plain && withPlainPayload(message, plain);
}

/** Undefined for a single message, and for a batch that is encrypted or corrupt. It blocks the thread, like {@link decompressed}. */
export async function readableBatch(message: StoredMessage): Promise<IndexedBatch | undefined> {
  const plain = isPlainBatch(message) ? await decompressed(message) : undefined;
  return plain && atOnce(indexBatch(plain));
}
