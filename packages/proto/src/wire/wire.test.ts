import * as fc from 'fast-check';
import protobuf from 'protobufjs';
import t from 'tap';
import { Malformed } from '../errors.ts';
import { readInt64, writeInt64 } from './int64.ts';
import { textOf, WireReader } from './reader.ts';
import { varintBytes, writeVarint, writeVarint64 } from './varint.ts';

const uint64 = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
const numberField = (value: number | bigint): Uint8Array => {
  const bytes = new Uint8Array(11);
  bytes[0] = 0x08;
  return bytes.subarray(0, writeVarint64(bytes, 1, value));
};
const reading = (bytes: Uint8Array): WireReader => {
  const reader = new WireReader(bytes);
  reader.next();
  return reader;
};

t.test('wire: any 64-bit number -> the same, as bigint and where it fits as number', async () => {
  await fc.assert(fc.property(uint64, (value) => reading(numberField(value)).uint64() === value));
  await fc.assert(fc.property(int64, (value) => reading(numberField(value)).int64() === value));
  await fc.assert(fc.property(fc.maxSafeInteger(), (value) => reading(numberField(value)).int() === value));
  await fc.assert(fc.property(fc.maxSafeNat(), (value) => reading(numberField(value)).uint() === value));
  await fc.assert(fc.property(fc.integer(), (value) => reading(numberField(value)).int32() === value));
});

t.test('wire: a number -> varintBytes is what writeVarint takes', async () => {
  await fc.assert(
    fc.property(
      fc.oneof(
        fc.maxSafeNat(),
        fc.constantFrom(...Array.from({ length: 53 }, (_, bit) => 2 ** bit), ...Array.from({ length: 53 }, (_, bit) => 2 ** bit - 1)),
      ),
      (value) => {
        return writeVarint(new Uint8Array(10), 0, value) === varintBytes(value);
      },
    ),
    { numRuns: 500 },
  );
});

t.test('wire: numbers beyond 2^53 -> refused, or saturated where asked', async (t) => {
  const big = numberField(2n ** 53n);
  t.throws(() => reading(big).uint(), Malformed);
  t.throws(() => reading(big).int(), Malformed);
  t.throws(() => reading(numberField(-(2n ** 53n))).int(), Malformed);
  t.equal(reading(big).uintSaturated(), Number.MAX_SAFE_INTEGER);
});

t.test('wire: broken fields -> Malformed', async (t) => {
  const cases: Record<string, string> = {
    'a number cut off': '08',
    'a number of eleven bytes': '08ffffffffffffffffffff01',
    'a number of 65 bits': '08ffffffffffffffffff02',
    'field number 0': '0001',
    'a group': '0b',
    'wire type 7': '0f',
    'a length beyond the end': '0a05616263',
    'a length beyond 2^32': '0affffffffff7f',
    'a fixed64 cut off': '09' + '00000000000000',
    'a fixed32 cut off': '0d000000',
  };
  for (const [name, text] of Object.entries(cases)) {
    t.throws(
      () => {
        const reader = new WireReader(Buffer.from(text, 'hex'));
        while (reader.next()) reader.skip();
      },
      Malformed,
      name,
    );
  }
  t.throws(() => reading(Buffer.from('0a00', 'hex')).uint(), Malformed, 'bytes where a number should be');
  t.throws(() => reading(Buffer.from('0801', 'hex')).bytes(), Malformed, 'a number where bytes should be');
});

t.test('wire: every kind of field that protobufjs writes -> read the same', async (t) => {
  const type = protobuf
    .parse(
      'syntax = "proto2"; message M { required int64 a = 1; optional string b = 2; repeated bytes c = 3; optional M d = 4; optional bool e = 5; repeated uint64 f = 300 [packed=true]; }',
    )
    .root.lookupType('M');
  const written = type.encode(type.fromObject({ a: -5, b: 'ü', c: [Buffer.from([1])], d: { a: 7 }, e: true, f: [1, 300, 70000] })).finish();
  const reader = new WireReader(written);
  const read: unknown[] = [];
  const next = (): number => (reader.next() ? reader.field : 0);
  t.equal(next(), 1);
  read.push(reader.int());
  t.equal(next(), 2);
  read.push(reader.string());
  t.equal(next(), 3);
  read.push(Buffer.from(reader.bytes()));
  t.equal(next(), 4);
  const inner = reader.message();
  inner.next();
  read.push(inner.int());
  t.equal(next(), 5);
  read.push(reader.bool());
  t.equal(next(), 300);
  reader.repeated((one) => read.push(one.uint()));
  t.equal(next(), 0);
  t.same(read, [-5, 'ü', Buffer.from([1]), 7, true, 1, 300, 70000]);
});

t.test('wire: skip -> the whole field, tag included', async (t) => {
  const bytes = Buffer.from('0801' + '1203616263' + '190000000000000000' + '2501020304' + '3005', 'hex');
  const reader = new WireReader(bytes);
  const parts: Uint8Array[] = [];
  while (reader.next()) parts.push(reader.skip());
  t.equal(parts.length, 5);
  t.same(Buffer.concat(parts), bytes);
});

t.test('text: any text, short or long -> the same; a byte order mark stays; broken UTF-8 -> U+FFFD', async (t) => {
  await fc.assert(
    fc.property(fc.string({ maxLength: 120, unit: 'grapheme' }), (text) => {
      const bytes = Buffer.from(text);
      return textOf(bytes, 0, bytes.length) === text;
    }),
  );
  t.equal(textOf(Buffer.from('\ufeffa'), 0, 4), '\ufeffa');
  t.equal(textOf(Buffer.from([0x61, 0xff]), 0, 2), 'a\ufffd');
});

t.test('int64: any safe integer -> as Buffer writes it; beyond -> not a safe integer', async (t) => {
  await fc.assert(
    fc.property(fc.maxSafeInteger(), (value) => {
      const bytes = Buffer.alloc(8);
      writeInt64(bytes, 0, value);
      return bytes.readBigInt64BE() === BigInt(value) && readInt64(bytes, 0) === value;
    }),
  );
  for (const value of [2n ** 53n, 2n ** 63n - 1n, -(2n ** 63n), -(2n ** 53n)]) {
    const bytes = Buffer.alloc(8);
    bytes.writeBigInt64BE(value);
    t.notOk(Number.isSafeInteger(readInt64(bytes, 0)), String(value));
  }
});

t.test('an expected text is returned only if the bytes spell it', async (t) => {
  const read = (bytes, expected) => {
    const reader = new WireReader(Uint8Array.of(10, bytes.length, ...bytes));
    reader.next();
    return reader.string(expected);
  };
  for (const expected of ['', 'a', 'ab', 'ac', 'abc']) t.equal(read([97, 98], expected), 'ab');
  t.equal(read([0xc3, 0xa9], '\u00c3\u00a9'), '\u00e9');
});
