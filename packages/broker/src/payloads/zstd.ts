import zlib from 'node:zlib';
import { decompress } from 'fzstd';

const magic = 0xfd2f_b528;
const repeatedByteBlock = 1;

/** Whether the payload is exactly one frame (RFC 8878) whose header, if it states a size, states this one. */
function isOneFrame(payload: Buffer, size: number): boolean {
  if (payload.readUInt32LE() !== magic) return false;
  const flags = payload.readUInt8(4);
  const singleSegment = (flags >> 5) & 1;
  const sizeBytes = flags >> 6 === 0 ? singleSegment : 1 << (flags >> 6);
  const dictionaryBytes = (1 << (flags & 3)) >> 1;
  let at = 6 - singleSegment + dictionaryBytes;
  if (sizeBytes > 0 && payload.readUIntLE(at, Math.min(sizeBytes, 6)) + (sizeBytes === 2 ? 256 : 0) !== size) return false;
  at += sizeBytes;
  for (let header = 0; (header & 1) === 0; ) {
    header = payload.readUIntLE(at, 3);
    at += 3 + (((header >> 1) & 3) === repeatedByteBlock ? 1 : header >> 3);
  }
  const checksumBytes = flags & 4;
  return at + checksumBytes === payload.length;
}

/** Node.js has a native decoder from version 22.15. */
const native = (zlib as { zstdDecompressSync?: (bytes: Buffer, options: { maxOutputLength: number }) => Buffer }).zstdDecompressSync;

/** Accepts one frame only, as Pulsar's clients write: fzstd would allocate `size` bytes for each. */
export function unzstd(payload: Buffer, size: number): Uint8Array | undefined {
  if (!isOneFrame(payload, size)) return undefined;
  return native?.(payload, { maxOutputLength: size }) ?? decompress(payload, new Uint8Array(size));
}
