import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import t from 'tap';
import { decodePulsarFrame, encodePulsarFrame } from './frame.ts';
import { ReceiptEncoder } from './receipts.ts';

const long = fc.oneof(fc.bigInt(0n, 300n), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n));
const id = fc.oneof(fc.integer({ min: -1, max: 300 }), fc.maxSafeNat());
const send = fc.record(
  { producerId: long, sequenceId: long, numMessages: fc.integer(), highestSequenceId: long, txnidMostBits: long, isChunk: fc.boolean() },
  { requiredKeys: ['producerId', 'sequenceId'] },
);

t.test('receipts have the bytes of the general encoder', async () => {
  const encoder = new ReceiptEncoder();
  const take = () => Buffer.from(encoder.bytes.subarray(0, encoder.take()));
  await fc.assert(
    fc.property(fc.array(fc.tuple(send, id, id), { minLength: 1, maxLength: 200, size: 'max' }), (receipts) => {
      const expected = receipts.map(([command, ledgerId, entryId]) =>
        encodePulsarFrame('SEND_RECEIPT', { highestSequenceId: 0n, ...command, messageId: { ledgerId, entryId } }),
      );
      for (const receipt of receipts) encoder.add(...receipt);
      const together = take();
      encoder.add(...receipts.at(-1));
      assert.deepEqual([together, take(), take()], [Buffer.concat(expected), expected.at(-1), Buffer.alloc(0)]);
    }),
  );
});

t.test('a SEND is decoded alike on the fast and the general path, also when damaged', async () => {
  const outcome = (frame) => {
    try {
      return decodePulsarFrame(frame);
    } catch (error) {
      return error.message;
    }
  };
  await fc.assert(
    fc.property(send, fc.nat(), fc.nat(255), (command, place, byte) => {
      const frame = encodePulsarFrame('SEND', command);
      assert.deepEqual(decodePulsarFrame(frame).command, { ...command });
      frame[12 + (place % (frame.length - 12))] = byte;
      const typeLast = Buffer.concat([frame.subarray(0, 8), frame.subarray(10), frame.subarray(8, 10)]);
      assert.deepEqual(outcome(frame), outcome(typeLast));
    }),
    { numRuns: 2000 },
  );
});
