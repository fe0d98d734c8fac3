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

t.test('handles → a state, events, and loops that leave them open', async (t) => {
  const client = await connect(t);
  await client.producer('prices').send({ euro: 3 }, { key: 'apple' });
  const table = await client.tableView('prices');
  t.same([table.state, table.get('apple')], ['connected', { euro: 3 }]);
  const changed = new Promise((resolve) => table.on('change', resolve));
  await client.producer('prices').send({ euro: 4 }, { key: 'apple' });
  t.same(await changed, { key: 'apple', value: { euro: 4 } });

  const reader = client.reader('prices', { startAfter: 'earliest' });
  const states: string[] = [];
  reader.on('state', (state) => states.push(state));
  for await (const _ of reader.messages()) break;
  t.same((await reader.receive())?.value, { euro: 4 });
  await client.admin.delete('persistent/public/default/prices?force=true');
  await t.rejects(reader.receive(), { code: 'CLOSED' });
  await reader.close();
  t.same([states, reader.error?.code], [['connected', 'failed'], 'CLOSED']);
  t.throws(() => reader.on('gaps' as never, () => {}), { code: 'BAD_ARGUMENT' });
});

t.test('a gap while the program awaits its reader → the first listener is told', async (t) => {
  const client = await connect(t);
  await client.producer('orders').send('first');
  const startAfter = await client.producer('other').send('elsewhere');
  const reader = await client.reader('orders', { startAfter });
  t.equal((await reader.receive({ timeoutMs: 10_000 }))?.text, 'first');
  let gapsCount = 0;
  reader.on('gap', () => gapsCount++);
  await client.producer('orders').send('second');
  t.equal(gapsCount, 1);
});

t.test('receive() without a timeoutMs → a message or CLOSED, and never undefined', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const client = new Client(`http://${base}`);
  t.teardown(() => client.close());
  const handles = await Promise.all([client.consumer('t', 's'), client.reader('t'), client.inbox('t')]);
  await client.producer('t').send('one');
  for (const handle of handles) {
    const message = await handle.receive({ signal: new AbortController().signal });
    const none = await handle.receive({ timeoutMs: 1 });
    const waiting = Promise.all([handle.receive().catch(({ code }) => code), handle.receive({ timeoutMs: Number.POSITIVE_INFINITY })]);
    await handle.close();
    t.same([message.text, none, await waiting], ['one', undefined, ['CLOSED', undefined]]);
  }
});
