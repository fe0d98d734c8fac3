import { Client } from '@daybook/client';
import { parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';
import { numbers, take, textsOf, topics, twoBrokers } from './two-brokers.ts';

/* Where a new subscription starts, and what a reader is told about deleted messages. The other broker owns the topics. */

const scalable = 'scalable/public/default/t';
const shapes = {
  plain: { create: (admin) => admin.put(`${topics}/t`), grow: async () => {} },
  partitioned: { create: (admin) => admin.put(`${topics}/t/partitions`, 2), grow: (admin) => admin.post(`${topics}/t/partitions`, 4) },
  scalable: { create: (admin) => admin.put(`${scalable}?numInitialSegments=1`), grow: (admin) => admin.post(`${scalable}/split/0`) },
};

async function setUp(t, shape) {
  const cluster = await twoBrokers(t);
  const { client, admin } = cluster;
  await shape.create(admin);
  await cluster.moveTo(cluster.second);
  const producer = client.producer('t');
  const send = (texts) => Promise.all(texts.map((text) => producer.send(text, { key: text })));
  const proxy = await TcpProxy.start(() => Number(cluster.first.base.split(':')[1]));
  t.teardown(() => proxy.close());
  const events = [];
  const proxied = new Client({ url: `http://127.0.0.1:${proxy.port}`, onConnection: ({ kind }) => events.push(kind) });
  t.teardown(() => proxied.close({ timeoutMs: 100 }));
  const offline = async (work) => {
    events.length = 0;
    proxy.set('reset');
    await until(() => events.includes('lost'));
    await work();
    proxy.set('none');
  };
  return { ...cluster, send, proxied, events, offline, truncate: () => admin.delete(`${topics}/t/truncate`) };
}

const sorted = async (count, from) => textsOf(await take(count, from)).sort();

for (const [name, shape] of Object.entries(shapes)) {
  const creations = {
    'a consumer': () => {},
    REST: (admin) => admin.put(`${topics}/t/subscription/first`),
    ...(name === 'scalable' && { 'the scalable API': (admin) => admin.put(`${scalable}/subscriptions/first`) }),
  };
  for (const [how, create] of Object.entries(creations)) {
    t.test(`${name}: the first subscription, created by ${how} → gets the earlier messages; later ones start at the end`, async (t) => {
      const { client, admin, send } = await setUp(t, shape);
      await send(numbers(4));
      await shape.grow(admin);
      await send(['4', '5']);
      await client.reader('t').ready();
      await create(admin);
      t.same(await sorted(6, client.consumer('t', 'first')), numbers(6));
      const second = client.consumer('t', 'second');
      await second.ready();
      await send(['6']);
      t.same(await sorted(1, second), ['6']);
    });
  }

  t.test(`${name}: a first subscription that names the end → starts there`, async (t) => {
    const { client, send } = await setUp(t, shape);
    await send(numbers(4));
    const consumer = client.consumer('t', 's', { start: 'latest' });
    await consumer.ready();
    await send(['4']);
    t.same(await sorted(1, consumer), ['4']);
  });

  for (const startAfter of ['earliest', 'latest']) {
    t.test(`${name}: a reader from ${startAfter} is offline → a gap event only if it has missed messages`, async (t) => {
      const { admin, send, proxied, events, offline, truncate } = await setUp(t, shape);
      await send(['before']);
      await truncate();
      const reader = proxied.reader('t', { startAfter });
      await reader.ready();
      t.same(events, ['connected']);
      await offline(() => send(['a']).then(truncate));
      await until(() => events.includes('gap'), 'a gap before the first message');
      await send(numbers(8));
      t.same(await sorted(8, reader), numbers(8));
      await offline(() => truncate().then(() => send(['b'])));
      t.same(await sorted(1, reader), ['b']);
      t.notOk(events.includes('gap'), 'it had read all that was deleted');
      await offline(async () => {
        await shape.grow(admin);
        await send(numbers(8));
        await truncate();
        await send(['c']);
      });
      t.same(await sorted(1, reader), ['c']);
      t.ok(events.includes('gap'));
    });
  }

  t.test(`${name}: a filtered reader is told its position → a gap event only for its own messages`, async (t) => {
    const { admin, second, send, proxied, events, offline, truncate } = await setUp(t, shape);
    const own = () => second.broker.topics.loaded().filter(({ name }) => name.local.startsWith('t') && name.tenant === 'public');
    const reader = proxied.reader('t', { filter: "key = 'mine'", prefetchCount: 2 });
    /** The notices precede the answer to a later request on the same sockets. */
    const tell = async () => {
      await until(() => own().every((topic) => Object.values(topic.stats().subscriptions).every(({ msgBacklog }) => msgBacklog === 0)));
      for (const { subscriptions } of own()) subscriptions.readers.advanced(true);
      await proxied.reader('t').ready();
    };
    await reader.ready();
    await send(['mine']);
    t.same(await sorted(1, reader), ['mine']);
    await send(numbers(8));
    await tell();
    // The unload makes the broker forget what the deleted messages were.
    await offline(() =>
      truncate()
        .then(() => admin.put('namespaces/public/default/unload'))
        .then(() => send(['mine'])),
    );
    t.same(await sorted(1, reader), ['mine']);
    t.notOk(events.includes('gap'));
    await offline(() =>
      send(['mine'])
        .then(truncate)
        .then(() => send(['mine'])),
    );
    t.same(await sorted(1, reader), ['mine']);
    t.ok(events.includes('gap'));
  });

  t.test(`${name}: messages are deleted ahead of a connected reader → a gap event, also if no message follows`, async (t) => {
    const { client, proxied, events, truncate } = await setUp(t, shape);
    const reader = proxied.reader('t', { prefetchCount: 2 });
    await reader.ready();
    await client.producer('t', { isBatching: false }).sendAll(numbers(50), { key: 'k' });
    await truncate();
    t.ok((await take(1, reader)).length < 50);
    await until(() => events.includes('gap'));
  });
}

t.test('a position notice arrives while the application has not taken a message → that message comes after a reconnect', async (t) => {
  const { admin, second, client, moveTo, send, proxied, offline } = await setUp(t, shapes.plain);
  await admin.put(`${topics}/t/subscription/keep`);
  const reader = proxied.reader('t', { filter: "key = 'mine'" });
  await reader.ready();
  const topic = () => second.broker.topics.loadedAs(parseTopicName('t'));
  const readers = () => topic()?.subscriptions.readers.list() ?? [];
  await send(['mine']);
  await until(() => readers()[0].unackedCount === 1);
  // The new subscription starts after the message, so its mark passes it.
  await admin.put(`${topics}/t/unload`);
  await moveTo(second);
  const last = await client.producer('t').send('other');
  await until(() => readers().length === 1 && topic().stats().subscriptions[readers()[0].name].msgBacklog === 0);
  topic().subscriptions.readers.advanced(true);
  await proxied.reader('t', { startAfter: last }).ready();
  await offline(async () => {});
  t.same(await sorted(1, reader), ['mine']);
});

// The position names the topic's incarnation, so the topic is recognized without any segment that the reader knows.
for (const count of [2, 1]) {
  t.test(`one of ${count} segments is pruned before an offline reader has finished it → a gap event`, async (t) => {
    const { admin, second, send, proxied, events, offline, truncate } = await setUp(t, {
      create: (admin) => admin.put(`${scalable}?numInitialSegments=${count}`),
    });
    const reader = proxied.reader('t');
    await reader.ready();
    await offline(async () => {
      await send(['missed']);
      await shapes.scalable.grow(admin);
      await truncate();
      const name = parseTopicName('t');
      const { incarnation } = await second.broker.partitionedTopics.find(name);
      const withoutRoot = (layout) => ({
        ...layout,
        prunedIds: [0],
        segments: layout.segments.slice(1).map((child) => ({ ...child, parentIds: [] })),
      });
      await second.broker.partitionedTopics.changeLayout({ name, incarnation }, withoutRoot);
      await send(['after']);
    });
    t.same(await sorted(1, reader), ['after']);
    t.same([events.includes('gap'), events.includes('reset')], [true, false]);
  });
}
