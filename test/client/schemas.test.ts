import { frontEndUnderTest, tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import { Client, recordSchema } from '@daybook/client';
import t from 'tap';
import { z } from 'zod';

const fields = [
  { name: 'id', type: 'long' },
  { name: 'to', type: ['null', 'string'] },
  { name: 'state', type: { type: 'enum', name: 'State', symbols: ['new', 'paid'] }, default: 'new' },
  { name: 'items', type: { type: 'array', items: { type: 'record', name: 'Item', fields: [{ name: 'price', type: 'double' }] } } },
] as const;
const order = recordSchema({ type: 'record', name: 'Order', fields });
interface Order {
  id: number;
  to?: string | null;
  state?: 'new' | 'paid';
  items: { price: number }[];
}

t.test('a record → its values have a type, and its versions are kept with the topic and travel with the messages', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const client = new Client(`http://${base}`);
  t.teardown(() => client.close({ timeoutMs: 100 }));
  const producer = client.producer('orders', { schema: order });
  const consumer = client.consumer('orders', 's', { start: 'earliest', schema: order });
  const first: Order = { id: 7, to: 'ann', items: [{ price: 2.5 }] };
  await Promise.all([producer.send(first), producer.send({ id: 8, items: [], state: 'paid' })]);
  const message = await consumer.receive();
  const value: Order | undefined = message?.value;
  t.same([value, message?.schemaVersion], [first, 0]);
  t.equal(message?.value, value, 'it is parsed once');
  t.match(await client.admin.get('schemas/public/default/orders/schema'), { type: 'JSON', version: 0, data: /"name":"Order"/ });

  // What the compiler refuses is refused without it, too.
  const wrong: [Promise<string>, RegExp][] = [
    // @ts-expect-error
    [producer.send({ id: 'x', items: [] }), /id is not a valid long: "x"/],
    // @ts-expect-error
    [producer.send({ id: 1 }), /items is not an array/],
    // @ts-expect-error
    [producer.send({ id: 1, items: [{ price: null }] }), /price is not a valid double: null/],
    // @ts-expect-error
    [producer.send({ id: 1, items: [], state: 'old' }), /state is not one of new, paid/],
    [producer.send({ id: 1.5, items: [] }), /id is not a valid long/],
  ];
  for (const [sending, text] of wrong) await t.rejects(sending, { code: 'BAD_ARGUMENT', message: text });

  const later = recordSchema({ type: 'record', name: 'Order', fields: [...fields, { name: 'note', type: 'string', default: '' }] });
  await client.producer('orders', { schema: later }).sendAll([{ id: 9, items: [], note: 'x' }]);
  const other = recordSchema({ type: 'record', name: 'Order', fields: [{ name: 'id', type: 'string' }] });
  await t.rejects(client.producer('orders', { schema: other }).send({ id: 'x' }), {
    code: 'REFUSED',
    status: 409,
    message: /schema Order was refused/,
  });
  await client.producer('orders').send('{"id":"x"}');
  await consumer.receive();
  t.match(await consumer.receive(), { schemaVersion: 1, value: { id: 9, note: 'x' } });
  const last = await consumer.receive();
  t.equal(last?.schemaVersion, undefined);
  t.throws(() => last?.value, { code: 'BAD_VALUE', message: /is not valid for the schema: id is not a valid long/ });
});

t.test('a schema of zod → values have its type, and are checked on both sides', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const client = new Client(`http://${base}`);
  t.teardown(() => client.close({ timeoutMs: 100 }));
  const schema = z.object({ at: z.coerce.date(), price: z.number().positive() });
  const producer = client.producer('prices', { schema });
  const at = new Date();
  await producer.send({ at, price: 3 }, { key: 'apple' });
  await t.rejects(producer.send({ at, price: -3 }), { code: 'BAD_ARGUMENT', message: /price/ });
  const view = client.tableView('prices', { schema });
  await view.ready();
  const price: { at: Date; price: number } | undefined = view.get('apple');
  t.strictSame(price, { at, price: 3 });
  const changes = view.changes();
  await producer.send(null, { key: 'apple' });
  t.same(await changes.next(), { done: false, value: { key: 'apple', value: undefined } });
  const reader = client.reader('prices', { startAfter: 'earliest', schema });
  const time: number = (await reader.receive()).value.at.getTime();
  // @ts-expect-error: only a receive with a timeoutMs may return undefined.
  void (async () => (await reader.receive({ timeoutMs: 1 })).value);
  t.equal(time, at.getTime());
});

t.test('a producer that may not add schemas → sends where its schema is there', async (t) => {
  const { base } = await frontEndUnderTest(t, { config: withTokens });
  const clientOf = async (role: string) => new Client({ url: `http://${base}`, token: await tokenOf(role) });
  const root = await clientOf('root');
  const service = await clientOf('service');
  t.teardown(() => Promise.all([root.close({ timeoutMs: 100 }), service.close({ timeoutMs: 100 })]));
  await root.admin.post('namespaces/public/default/permissions/service', ['produce']);
  const send = () => service.producer('orders', { schema: order }).send({ id: 1, items: [] });
  await t.rejects(send(), { code: 'REFUSED', status: 403, message: /only a tenant's admin/ });
  await root.producer('orders', { schema: order }).ready();
  t.ok(await send());
});

t.test('longs of 64 bits → exact in payloads, values and defaults', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const client = new Client(`http://${base}`);
  t.teardown(() => client.close({ timeoutMs: 100 }));
  const schema = recordSchema({ type: 'record', name: 'Tick', fields: [{ name: 'id', type: 'long', default: 2n ** 63n - 1n }] }, { longs: 'bigint' });
  await client.producer('ticks', { schema }).send({ id: -9007199254740993n });
  const message = await client.consumer('ticks', 's', { start: 'earliest', schema }).receive();
  t.strictSame([message?.text, message?.value], ['{"id":-9007199254740993}', { id: -9007199254740993n }]);
  t.match(await (await fetch(`http://${base}/admin/v2/schemas/public/default/ticks/schema`)).text(), ':9223372036854775807}');
});
