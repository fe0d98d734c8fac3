import { encodeMessage, joinBatch } from '@daybook/proto';
import t from 'tap';
import { keyRefusal } from './publish-keys.ts';

const base = { producerName: 'p', sequenceId: 0n, publishTimeMs: 0, properties: [], replicateTo: [], encryptionKeys: [] };
const own = { partitionKey: 'ann' };
const other = { partitionKey: 'bob' };

function codeOf(outer: object, inner?: object[]) {
  const payload = inner ? joinBatch(inner.map((one) => ({ metadata: { properties: [], ...one }, payload: Buffer.from('x') }))) : Buffer.from('x');
  const metadata = { ...base, ...(inner && { messagesInBatch: inner.length }), ...outer };
  return keyRefusal([{ text: 'ann', isPrefix: false }], encodeMessage({ metadata, payload }))?.code;
}

t.test('entries that a binary client has made itself → no other key gets past', async (t) => {
  t.same([codeOf(own), codeOf(own, [own, own]), codeOf({}, [own])], [undefined, undefined, undefined]);
  const refused = [
    codeOf({}),
    codeOf(own, [own, other]),
    codeOf(own, [own, {}]),
    codeOf(other, [own]),
    codeOf({ ...own, isPartitionKeyBase64: true }),
    codeOf({ ...own, orderingKey: Buffer.from('bob') }),
    codeOf(own, [{ ...own, isNullPartitionKey: true }]),
  ];
  t.same(refused, Array(refused.length).fill('AUTH_KEY_FORBIDDEN'));
  t.equal(codeOf({ ...own, encryptionKeys: [{ key: 'k', value: Buffer.from('k'), metadata: [] }] }, [own]), 'TOPIC_MESSAGE_INVALID');
  t.equal(codeOf({ ...own, messagesInBatch: 2 }, [own]), 'TOPIC_MESSAGE_INVALID');
});
