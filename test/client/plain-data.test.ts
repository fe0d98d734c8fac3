import { inspect } from 'node:util';
import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import t from 'tap';

/** As reactive state does, it wraps whatever has the tag Object or Array, at any depth. */
function reactive<T>(value: T): T {
  if (!/Object]|Array]/.test(Object.prototype.toString.call(value)) || ArrayBuffer.isView(value)) return value;
  return new Proxy(value as object, { get: (...access) => reactive(Reflect.get(...access)) }) as T;
}

const { base } = await frontEndUnderTest(t);
const client = new Client(`http://${base}`);
t.teardown(() => client.close());

t.test('a message → its copies, its JSON and its log have its data, and nothing else', async (t) => {
  const producer = client.producer('data');
  const eventTime = new Date('2026-05-04T03:02:01Z');
  const id = await producer.send({ total: 7 }, { key: 'ann', properties: { kind: 'order' }, eventTime });
  await producer.sendAll(['not JSON', Uint8Array.of(0xff, 0)]);
  const message = await client.consumer('data', 's', { start: 'earliest' }).receive();
  const { publishTime, payload } = message;
  t.ok(Math.abs(publishTime.getTime() - Date.now()) < 60_000);
  const shared = {
    id,
    topic: 'persistent://public/default/data',
    key: 'ann',
    properties: { kind: 'order' },
    redeliveryCount: 0,
    text: '{"total":7}',
  };
  const data = { ...shared, publishTime, eventTime, schemaVersion: undefined };
  t.strictSame({ ...message }, { ...data, payload });
  t.strictSame(Reflect.ownKeys(message).sort(), [...Object.keys(data), 'payload'].sort());
  t.strictSame(structuredClone(message), { ...data, payload: new Uint8Array(payload) });
  for (const one of [message, reactive(message)]) {
    t.strictSame(JSON.parse(JSON.stringify(one)), {
      ...shared,
      publishTime: publishTime.toJSON(),
      eventTime: eventTime.toJSON(),
      value: { total: 7 },
    });
    t.match(inspect(one), /key: 'ann'.*text: '{"total":7}'/s);
  }
  const [, text, bytes] = JSON.parse(JSON.stringify((await client.history('data')).messages));
  t.strictSame([text.text, 'value' in text, 'base64' in text, bytes.base64], ['not JSON', false, false, '/wA=']);
});

t.test('behind a proxy → the client, each handle, transactions and messages work', async (t) => {
  const proxied = reactive(client);
  const producer = reactive(proxied.producer('proxied'));
  const consumer = reactive(await reactive(proxied.consumer('proxied', 's', { type: 'Shared', start: 'earliest', ackTimeoutMs: 60_000 })));
  await producer.send({ n: 1 }, reactive({ key: 'one', properties: { a: 'b' } }));
  t.same([producer.state, consumer.state, consumer.error], ['connected', 'connected', undefined]);
  const first = reactive(await consumer.receive());
  t.same([first.key, first.value, first.json(), first.signal.aborted], ['one', { n: 1 }, { n: 1 }, false]);
  await first.extend(1_000);
  first.nack({ delayMs: 0 });
  const again = reactive(await consumer.receive());
  t.equal(again.redeliveryCount, 1);
  await proxied.transaction(async (tx) => {
    reactive(tx).ack(again);
    await reactive(tx).send(producer, { n: 2 }, { key: 'two' });
  });
  reactive(await consumer.receive()).ack();
  await consumer.close();
  t.match(await proxied.admin.get('persistent/public/default/proxied/stats'), { subscriptions: { s: { msgBacklog: 0 } } });

  const reader = reactive(proxied.reader('proxied', { last: 1 }));
  for await (const message of reader) if (t.equal(message.key, 'two')) break;
  t.equal(reader.state, 'closed');
  const table = reactive(proxied.tableView('proxied'));
  t.same((await reactive(table.changes()).next()).value, { key: 'one', value: { n: 1 } });
  t.same([table.size, [...table].length], [2, 2]);
  const presence = reactive(await proxied.presence('proxied'));
  await presence.set('here');
  t.equal(presence.count, 1);
  const inbox = reactive(await proxied.inbox('proxied'));
  await inbox.markAllRead();
  t.equal(await inbox.unread(), 0);
});

t.test('a leading U+FEFF → stays in the text, and does not disturb JSON', async (t) => {
  await client.producer('marked').send('\uFEFF{"a":1}');
  const message = await client.reader('marked', { startAfter: 'earliest' }).receive();
  t.same([message.text, message.json()], ['\uFEFF{"a":1}', { a: 1 }]);
});
