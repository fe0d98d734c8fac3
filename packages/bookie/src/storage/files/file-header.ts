import { crc32c } from '@daybook/runtime';
import { bookieErrors } from '../../errors.ts';
import { readId, writeId } from './batch-bytes.ts';

/** Entry logs, indexes and ledger maps start alike: magic u32, version u32, file id i64, zeros, and a CRC32C of the bytes before it. */
export const headerBytes = 64;
const checksumOffset = 60;

export function headerCodec(magic: number, version: number) {
  return {
    encode(fileId: number): Buffer {
      const out = Buffer.alloc(headerBytes);
      out.writeUInt32BE(magic, 0);
      out.writeUInt32BE(version, 4);
      writeId(out, fileId, 8);
      out.writeUInt32BE(crc32c(out.subarray(0, checksumOffset)), checksumOffset);
      return out;
    },
    /** The file's id, or undefined if the header is incomplete or damaged. */
    decode(bytes: Buffer, path: string): number | undefined {
      if (bytes.length < headerBytes || bytes.readUInt32BE(0) !== magic) return undefined;
      if (crc32c(bytes.subarray(0, checksumOffset)) !== bytes.readUInt32BE(checksumOffset)) return undefined;
      if (bytes.readUInt32BE(4) !== version) throw bookieErrors.FORMAT_VERSION(path, bytes.readUInt32BE(4), version);
      return readId(bytes, 8);
    },
  };
}
