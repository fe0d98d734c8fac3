import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from '../shared/testing/front-end-under-test.ts';

t.test('REST: peek → the message as it was published, and it stays', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const topic = '/admin/v2/persistent/public/default/t';
  t.equal((await rest(base, 'PUT', topic)).status, 204);
  t.equal((await rest(base, 'PUT', `${topic}/subscription/s`)).status, 204);
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  for (const text of ['one', 'two', 'three']) producer.send({ payload: Buffer.from(text).toString('base64'), key: 'k', properties: { ü: '1' } });
  await producer.take(3);
  t.equal((await rest(base, 'POST', `${topic}/subscription/s/skip/1`)).status, 204);
  const first = await rest(base, 'GET', `${topic}/subscription/s/position/1`);
  t.match(first, { status: 200, text: 'two' });
  const id = String(first.headers.get('x-pulsar-message-id'));
  t.match(id, /^\d+:1$/);
  t.equal(first.headers.get('x-pulsar-partition-key'), 'k');
  t.same(JSON.parse(String(first.headers.get('x-pulsar-property'))), { ü: '1' });
  t.match(await rest(base, 'GET', `${topic}/subscription/s/position/2`), { text: 'three' });
  t.match(await rest(base, 'GET', `${topic}/subscription/s/position/3`), { status: 404, json: { reason: 'Message not found' } });
  t.equal((await rest(base, 'GET', `${topic}/subscription/none/position/1`)).status, 404);
  t.equal((await rest(base, 'GET', `${topic}/subscription/s/position/x`)).status, 404);
  const [ledger] = id.split(':');
  t.match(await rest(base, 'GET', `${topic}/ledger/${ledger}/entry/0`), { status: 200, text: 'one' });
  t.equal((await rest(base, 'GET', `${topic}/ledger/${ledger}/entry/99`)).status, 404);
});
