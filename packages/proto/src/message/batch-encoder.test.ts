import * as fc from 'fast-check';
import t from 'tap';
import { fixture, hex } from '../testing/fixtures.ts';
import { splitBatch } from './batch.ts';
import { batchedBytesMax, encodeSharedBatch } from './batch-encoder.ts';
import type { OutgoingMessage } from './encoder.ts';
import { decodeMessage, verifyMessageChecksum } from './payload.ts';

/** What the encoder was given, as it comes out of the entry. */
function messagesOf(entry: Buffer): OutgoingMessage[] {
  const { metadata, payload } = decodeMessage(entry);
  return splitBatch(payload, metadata.messagesInBatch as number).map(({ metadata: own, payload: body }) => ({
    sequenceId: own.sequenceId as bigint,
    publishTimeMs: metadata.publishTimeMs,
    payload: body,
    ...(own.properties.length === 0 ? {} : { properties: Object.fromEntries(own.properties.map(({ key, value }) => [key, value])) }),
    ...(own.partitionKey === undefined ? {} : { key: own.partitionKey }),
    ...(own.eventTimeMs === undefined ? {} : { eventTimeMs: own.eventTimeMs }),
  }));
}

t.test("batch encoder: what a producer said -> the bytes of Pulsar's WebSocket service", async (t) => {
  const { samples } = fixture<{ samples: { name: string; entry: string }[] }>('messages.json');
  const { entry } = samples.find(({ name }) => name === 'ws-batch-3') as { entry: string };
  const { producerName } = decodeMessage(hex(entry)).metadata;
  t.equal(encodeSharedBatch(producerName, messagesOf(hex(entry))).toString('hex'), entry);
});

t.test('batch encoder: any messages -> all of them again, no longer than foretold', async () => {
  const message = fc.record(
    {
      payload: fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes)),
      key: fc.string({ unit: 'grapheme', maxLength: 100 }),
      eventTimeMs: fc.nat(),
      properties: fc.dictionary(fc.string({ minLength: 1 }), fc.string({ maxLength: 200 }), { minKeys: 1, noNullPrototype: true }),
    },
    { requiredKeys: ['payload'] },
  );
  await fc.assert(
    fc.property(fc.array(message, { minLength: 1, maxLength: 20 }), fc.nat({ max: 2 ** 40 }), (list, first) => {
      const messages = list.map((one, index) => ({ ...one, publishTimeMs: 1_700_000_000_000, sequenceId: BigInt(first + index) }));
      const entry = encodeSharedBatch('p', messages);
      verifyMessageChecksum(entry);
      t.same(messagesOf(entry), messages);
      const { metadata, payload } = decodeMessage(entry);
      t.equal(metadata.sequenceId, BigInt(first));
      t.equal(metadata.highestSequenceId, BigInt(first + list.length - 1));
      return payload.length <= messages.reduce((sum, one) => sum + batchedBytesMax(one), 0);
    }),
    { numRuns: 200 },
  );
});
