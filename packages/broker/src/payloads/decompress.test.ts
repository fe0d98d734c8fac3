import { deflateSync } from 'node:zlib';
import t from 'tap';
import { decompressed, plainBytesMax } from './decompress.js';

const plain = 'a'.repeat(20);
const payloads = {
  ZLIB: deflateSync(plain),
  LZ4: Buffer.from('1a610100506161616161', 'hex'),
  SNAPPY: Buffer.from('1400614a0100', 'hex'),
  ZSTD: Buffer.from('28b52ffd2014a3000061', 'hex'),
};

for (const [compression, payload] of Object.entries(payloads)) {
  t.test(`${compression} → the payload, or nothing if it is corrupt or has another size than stated`, async (t) => {
    const read = (bytes, uncompressedBytes) =>
      decompressed({ metadata: { compression, uncompressedBytes, encryptionKeys: [] }, payload: bytes })?.payload.toString();
    t.equal(read(payload, 20), plain);
    for (const size of [19, 21, plainBytesMax + 1]) t.equal(read(payload, size), undefined, `${size}`);
    t.equal(read(payload.subarray(0, 4), 20), undefined);
    if (compression === 'ZSTD') t.equal(read(Buffer.concat([payload, payload]), 20), undefined, 'two frames');
  });
}
