import { deflateSync } from 'node:zlib';
import t from 'tap';
import { decompressed, plainBytesMax } from './decompress.ts';

const plain = 'a'.repeat(20);
const payloads = {
  ZLIB: deflateSync(plain),
  LZ4: Buffer.from('1a610100506161616161', 'hex'),
  SNAPPY: Buffer.from('1400614a0100', 'hex'),
  ZSTD: Buffer.from('28b52ffd2014a3000061', 'hex'),
};

const empty = { ZLIB: deflateSync(''), LZ4: Buffer.from([0]), SNAPPY: Buffer.from([0]), ZSTD: Buffer.from('28b52ffd2000010000', 'hex') };

const read = async (compression, payload, uncompressedBytes) =>
  (await decompressed({ metadata: { compression, uncompressedBytes, encryptionKeys: [] }, payload }))?.payload.toString();

for (const [compression, payload] of Object.entries(payloads)) {
  t.test(`${compression} → the payload, or nothing if it is corrupt or has another size than stated`, async (t) => {
    t.equal(await read(compression, payload, 20), plain);
    for (const size of [0, 19, 21, plainBytesMax + 1]) t.equal(await read(compression, payload, size), undefined, `${size}`);
    t.equal(await read(compression, payload.subarray(0, 4), 20), undefined);
    t.equal(await read(compression, Buffer.concat([payload.subarray(0, 3), payload]), 20), undefined);
    t.equal(await read(compression, empty[compression], 0), '');
  });
}

t.test('a few bytes that would decode for minutes or forever → nothing', async (t) => {
  const lz4 = Buffer.concat([Buffer.from('1f610100', 'hex'), Buffer.alloc(4_000_000, 255), Buffer.from('00', 'hex')]);
  t.equal(await read('LZ4', lz4, 1000), undefined, 'a reference of 1 GB');
  t.equal(await read('SNAPPY', Buffer.from('14fcfaffffff00000000', 'hex'), 20), undefined, 'a literal whose length is -5 as a signed number');
  // Each block has 98,047 sequences that take no bits and copy 64 KiB.
  const block = (isLast) => `${isLast ? '5d' : '5c'}000000ffffff54000034000001`;
  t.equal(await read('ZSTD', Buffer.from(`28b52ffd00584000006161616161616161${block(false).repeat(100)}${block(true)}`, 'hex'), 1000), undefined);
});

t.test('references that overlap their output, and long literals → decoded', async (t) => {
  const literal = Buffer.from('0123456789'.repeat(30));
  const expected = `${literal}${'789'.repeat(100)}`;
  const lz4 = Buffer.concat([Buffer.from([0xff, 255, 30]), literal, Buffer.from([3, 0, 255, 26, 0])]);
  t.equal(await read('LZ4', lz4, 600), expected);
  const copies = [...[0xfe, 3, 0], ...[0xff, 3, 0, 0, 0], ...[0xfe, 3, 0], ...[0xfe, 3, 0], ...[0x82, 3, 0], ...[0x1d, 3]];
  t.equal(await read('SNAPPY', Buffer.concat([Buffer.from([0xd8, 4, 0xf4, 43, 1]), literal, Buffer.from(copies)]), 600), expected);
});
