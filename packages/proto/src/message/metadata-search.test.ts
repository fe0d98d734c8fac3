import t from 'tap';
import { joinBatch } from './batch.ts';
import { batchMentionsAny } from './metadata-search.ts';

const keys = [Buffer.from('sender')];
const messageOf = (key: string, payload: string) => ({ metadata: { properties: [{ key, value: '' }] }, payload: Buffer.from(payload) });

t.test('a key in a batch → found in any message, but not in a payload', async (t) => {
  const batch = joinBatch([messageOf('other', 'sender'), messageOf('sender', '')]);
  t.ok(batchMentionsAny(batch, keys));
  t.notOk(batchMentionsAny(joinBatch([messageOf('other', 'sender'), messageOf('sende', 'r')]), keys));
  t.ok(batchMentionsAny(batch.subarray(1), keys), 'a corrupt batch is searched whole');
  t.notOk(batchMentionsAny(Buffer.from('no batch'), keys));
});
