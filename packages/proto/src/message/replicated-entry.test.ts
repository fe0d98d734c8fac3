import t from 'tap';
import { decodeMessage, encodeMessage, finishMessage, verifyMessageChecksum } from './payload.ts';
import { replicatedEntry, sourcePositionKey } from './replicated-entry.ts';

const plain = { producerName: 'p', sequenceId: 3n, publishTimeMs: 9, properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
const payload = Buffer.from('body');
const position = { ledgerId: 2 ** 52, entryId: 7 };
const place = { key: sourcePositionKey, value: `${2 ** 52}:7` };

function replicated(entry: Buffer, schemaVersion?: Uint8Array): Buffer {
  const result = Buffer.concat(replicatedEntry(entry, decodeMessage(entry), { cluster: 'a'.repeat(200), position, schemaVersion }));
  verifyMessageChecksum(result);
  return result;
}

t.test('replicated entry: with or without a checksum or broker metadata → origin and position are added', async (t) => {
  const entry = encodeMessage({ metadata: plain, payload });
  const expected = { brokerEntry: undefined, metadata: { ...plain, replicatedFrom: 'a'.repeat(200), properties: [place] }, payload };
  for (const form of [entry, entry.subarray(6), encodeMessage({ metadata: plain, payload, brokerEntry: { brokerTimestampMs: 1, index: 2n } })])
    t.same(decodeMessage(replicated(form)), expected);
});

t.test('replicated entry: the transaction and an old position go, the schema version is replaced, and unknown fields stay', async (t) => {
  const own = { key: 'k', value: 'v' };
  const outdated = {
    transactionMostBits: 1n,
    transactionLeastBits: 2n,
    schemaVersion: Buffer.alloc(8),
    properties: [{ ...place, value: '1:1' }, own],
  };
  const unknown = Buffer.from('e20303616263', 'hex');
  const head = Buffer.concat([encodeMessage({ metadata: { ...plain, ...outdated }, payload: Buffer.alloc(0) }), unknown]);
  const entry = Buffer.concat([head, payload]);
  finishMessage(entry, 0, head.length - 10);
  const schemaVersion = Buffer.alloc(8, 1);
  const result = replicated(entry, schemaVersion);
  t.same(decodeMessage(result).metadata, { ...plain, replicatedFrom: 'a'.repeat(200), schemaVersion, properties: [own, place] });
  t.ok(result.includes(unknown));
  t.equal(decodeMessage(replicated(entry)).metadata.schemaVersion, undefined);
});
