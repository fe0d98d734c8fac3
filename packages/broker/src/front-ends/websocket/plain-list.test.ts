import { deepStrictEqual } from 'node:assert';
import { encodeSharedBatch, encodeSharedPlainBatch } from '@daybook/proto';
import * as fc from 'fast-check';
import t from 'tap';
import type { PublishRequest } from '../shared/entry-codec.ts';
import { readBinaryList } from './message-list.ts';
import { scanPlainList } from './plain-list.ts';

function frameOf(payloads: readonly Uint8Array[], sequenceId: number): Buffer {
  const list = Buffer.from(JSON.stringify(payloads.map(({ length: size }, index) => (index === 0 ? { size, sequenceId } : { size }))));
  const frame = Buffer.concat([Buffer.alloc(4), list, ...payloads]);
  frame.writeUInt32BE(list.length);
  return frame;
}

/** False if the scan leaves the frame to the general reader. Throws if the two would store different entries. */
function isScanned(frame: Buffer): boolean {
  const list = scanPlainList(frame);
  if (list === undefined) return false;
  const common = { publishTimeMs: 5, schemaVersion: Buffer.alloc(8, 1) };
  const read = readBinaryList(frame, 0) as PublishRequest[];
  const messages = read.map(({ payload }, index) => ({ ...common, payload, sequenceId: (read[0]?.ownSequenceId as bigint) + BigInt(index) }));
  deepStrictEqual(Buffer.from(encodeSharedPlainBatch('p', { ...list, ...common })), encodeSharedBatch('p', messages));
  return true;
}

t.test('a plain list, whole or damaged → the entry of the general reader, or no result', async (t) => {
  const payloads = fc.array(fc.uint8Array({ maxLength: 200, size: 'max' }), { minLength: 2 });
  const property = fc.property(
    payloads,
    fc.integer({ min: 0, max: 2 ** 52 }),
    fc.nat(90),
    fc.constantFrom(...'019-.,}]" '),
    (all, id, at, character) => {
      const frame = frameOf(all, id);
      const isRight = isScanned(frame) && !isScanned(frame.subarray(0, at % frame.length));
      frame.write(character, at % frame.length);
      isScanned(frame);
      return isRight;
    },
  );
  await t.resolves(fc.assert(property, { seed: 1, numRuns: 1000 }));
  const empty = (count: number): Buffer[] => Array(count).fill(Buffer.alloc(0));
  t.same(
    [1, 5000, 5001].map((count) => isScanned(frameOf(empty(count), 0))),
    [false, true, false],
  );
  t.notOk(isScanned(frameOf(empty(3), Number.MAX_SAFE_INTEGER)));
});
