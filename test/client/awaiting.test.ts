import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { AdminClient, Client, Consumer, Producer, Reader } from '@daybook/client';
import { freePort } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';

async function connect(t: Test): Promise<Client> {
  const { base } = await frontEndUnderTest(t);
  const client = new Client({ url: `http://${base}` });
  t.teardown(() => client.close());
  return client;
}

t.test('awaiting a consumer, reader or producer → attached, so the next message is not missed', async (t) => {
  const client = await connect(t);
  const pending = client.producer('orders', { name: 'shop' });
  const producer = await pending;
  const consumer = await client.consumer('orders', 'billing');
  const reader = await client.reader('orders', { prefetchCount: 1 });
  const id = await pending.then((same) => same.send('first'));
  t.equal((await consumer.receive())?.id, id);
  t.equal((await reader.receive())?.id, id);
  t.ok(producer instanceof Producer && consumer instanceof Consumer && reader instanceof Reader && client.admin instanceof AdminClient);
  t.equal(await pending.catch(() => undefined).finally(() => undefined), producer);
  await t.rejects(client.consumer('orders', 'billing').then(), { code: 'REFUSED', status: 409 });
  await t.rejects(client.producer('orders', { name: 'shop' }).then(), { code: 'REFUSED', status: 409 });
  await producer.close();
  t.equal(await pending, producer, 'a later await does not depend on the connection');
});

t.test('awaiting without a broker → rejects and stops reconnecting', async (t) => {
  const producer = new Client({ url: `http://127.0.0.1:${await freePort()}`, connectTimeoutMs: 1 }).producer('orders');
  await t.rejects(producer.then(), { code: 'UNREACHABLE' });
  await t.rejects(producer.send('late'), { code: 'CLOSED' });
});
