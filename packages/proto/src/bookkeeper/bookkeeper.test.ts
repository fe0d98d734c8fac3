import { deepStrictEqual } from 'node:assert';
import * as fc from 'fast-check';
import t from 'tap';
import { protoErrors } from '../errors.ts';
import type { EntryId } from '../ids.ts';
import { bookkeeper } from '../index.ts';

const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex');
const long = (value: number) => BigInt.asUintN(64, BigInt(value)).toString(16).padStart(16, '0');
const key = 'ab'.repeat(20);
const entry = long(7) + long(3);
const masterKey = hex(key);
const body = hex(entry);
const ids = { ledgerId: 7, entryId: 3 };
const header = (operation: number) => ({ version: 3, operation, txnId: 300 });
const message = { authPluginName: 'a', payload: hex('01') };

const cases = [
  [
    'Request',
    `0a07 0803 1002 18ac02 aa06 2f 0807 1003 1a14${key} 2210${entry} a00601`,
    { header: header(2), addRequest: { ...ids, masterKey, body, flag: 1 } },
  ],
  ['Request', '0a07 0803 1001 18ac02 a206 0d 0807 10ffffffffffffffffff01', { header: header(1), readRequest: { ledgerId: 7, entryId: -1 } }],
  ['Request', '0a07 0803 1009 18ac02 d206 00', { header: header(9), startTLSRequest: {} }],
  ['Response', '0a07 0803 1002 18ac02 10f803 aa06 07 08f803 1007 1803', { header: header(2), status: 504, addResponse: { status: 504, ...ids } }],
  ['V2Request', `0201 0006 ${key} ${entry}`, { kind: 'add', version: 2, flags: 6, masterKey, body }],
  ['V2Request', `0202 0001 ${entry} ${key}`, { kind: 'read', version: 2, flags: 1, ...ids, masterKey }],
  [
    'V2Request',
    `0207 0000 ${entry} ${long(9)} 00000002 ${long(99)}`,
    { kind: 'batchRead', version: 2, flags: 0, ...ids, requestId: 9, maxCount: 2, maxSize: 99 },
  ],
  ['V2Request', '0203 0000 0a0161 120101', { kind: 'auth', version: 2, flags: 0, message }],
  ['V2Response', `0201 0000 00000068 ${entry}`, { kind: 'add', status: 504, ...ids }],
  ['V2Response', `0202 0000 00000002 ${entry}`, { kind: 'read', status: 403, ...ids }],
  ['V2Response', `0207 0000 00000000 ${entry} ${long(9)} 00000010 ${entry}`, { kind: 'batchRead', status: 0, ...ids, requestId: 9, entries: [body] }],
] as const;
const framed = (text: string) => Buffer.concat([hex(long(hex(text).length).slice(8)), hex(text)]);

t.test('known frames → encoded byte for byte, and decoded', async (t) => {
  for (const [type, text, value] of cases) {
    t.same(bookkeeper[`encode${type}`](value as never), framed(text));
    t.hasStrict(bookkeeper[`decode${type}`](framed(text)), value);
    t.equal(bookkeeper.isV2Frame(framed(text)), type.startsWith('V2'));
  }
});

t.test('every truncation and bit flip → decoded or PROTO_FRAME_MALFORMED', async (t) => {
  const errors: unknown[] = [];
  for (const [type, text] of cases) {
    const frame = framed(text);
    for (let bit = 0; bit < 8 * frame.length; bit++) {
      const flipped = Buffer.from(frame);
      flipped[bit >> 3] ^= 1 << (bit & 7);
      for (const damaged of [flipped, frame.subarray(0, bit >> 3)]) {
        try {
          bookkeeper[`decode${type}`](damaged);
        } catch (error) {
          errors.push(error);
        }
      }
    }
  }
  t.ok(errors.length > 1000);
  t.same(
    errors.filter((error) => !protoErrors.FRAME_MALFORMED.is(error)),
    [],
  );
});

t.test('splitter: any chunk size → the same frames; oversized frame → rejected by its size alone', async (t) => {
  const frames = cases.map(([, text]) => framed(text));
  const stream = Buffer.concat(frames);
  for (const size of [1, 2, 3, 5, 31, 64, stream.length]) {
    const splitter = new bookkeeper.FrameSplitter();
    const found: Buffer[] = [];
    for (let at = 0; at < stream.length; at += size) {
      splitter.push(stream.subarray(at, at + size));
      for (let frame = splitter.next(); frame !== undefined; frame = splitter.next()) found.push(frame);
    }
    t.same(found, frames);
    splitter.push(hex('7fffffff'));
    t.throws(() => splitter.next(), { code: 'PROTO_FRAME_MALFORMED' });
  }
});

t.test('list of entries: any runs → read back; a stripe → one group; endless group → rejected', async (t) => {
  const runsOf = (steps: [number, number][]) => {
    let last = -2;
    return steps.map(([gap, more]) => {
      const first = last + 2 + gap;
      last = first + more;
      return { first: first as EntryId, last: last as EntryId };
    });
  };
  for (const runs of (await fc.sample(fc.array(fc.tuple(fc.nat(1), fc.constantFrom(0, 1, 2 ** 33))), { seed: 1, numRuns: 50 })).map(runsOf)) {
    t.same(bookkeeper.decodeAvailability(bookkeeper.encodeAvailability(runs)), runs);
  }
  const stripe = bookkeeper.encodeAvailability(runsOf(Array(1000).fill([0, 1])));
  t.same(stripe.subarray(64), hex(`${long(0)} ${long(2997)} 00000002 00000003`));
  stripe.writeBigInt64BE(1n << 50n, 72);
  t.throws(() => bookkeeper.decodeAvailability(stripe), { code: 'PROTO_FRAME_MALFORMED' });
});

t.test('fast path for adds → agrees with the general codec on every changed byte and truncation', async (t) => {
  const decoder = new bookkeeper.PlainAddDecoder();
  const whole = bookkeeper.encodeRequest({ header: header(2), addRequest: { ledgerId: 2 ** 40, entryId: 3, masterKey, body } });
  t.ok(decoder.decode(whole));
  for (let at = 4; at < whole.length; at++) {
    const changed = Array.from({ length: 256 }, (_, value) => Buffer.from(whole).fill(value, at, at + 1));
    for (const frame of [...changed, whole.subarray(0, at)]) {
      const add = decoder.decode(frame);
      if (add === undefined) continue;
      const addRequest = { ledgerId: add.ledgerId, entryId: add.entryId, masterKey: Buffer.from(add.masterKey), body: add.body };
      deepStrictEqual(bookkeeper.decodeRequest(frame), { header: { ...header(2), txnId: add.txnId }, addRequest });
    }
  }
  for (const id of [0, 300, 2 ** 53 - 1, -1]) {
    const addResponse = { status: 504, ledgerId: id, entryId: id - 1 };
    const v3 = bookkeeper.encodeResponse({ header: { ...header(2), txnId: id }, status: 504, addResponse });
    const adds = [id, undefined, id].map((txnId) => ({ ...addResponse, txnId }));
    t.same(bookkeeper.encodeAddResponses(adds, 504), Buffer.concat([v3, bookkeeper.encodeV2Response({ kind: 'add', ...addResponse }), v3]));
    t.same(bookkeeper.encodeAddResponses(adds.slice(2), 504), v3);
  }
});
