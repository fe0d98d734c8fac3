import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { take, textsOf } from './two-brokers.ts';

const topic = 'topic://geo/shop/orders';
const path = 'scalable/geo/shop/orders';

/** Two clusters that replicate the namespace `geo/shop` to each other. */
async function regions(t) {
  const names = ['east', 'west'];
  const servers = [];
  for (const clusterName of names) servers.push(await frontEndUnderTest(t, { binary: { port: 0 }, config: { clusterName } }));
  const records = servers.map(({ base, frontEnd }) => ({ serviceUrl: `http://${base}`, ...frontEnd.binary.urls }));
  const [east, west] = records.map(({ serviceUrl }) => new Client(serviceUrl));
  for (const [at, { admin }] of [east, west].entries()) {
    await admin.put(`clusters/${names[1 - at]}`, records[1 - at]);
    await admin.put('tenants/geo', { allowedClusters: names });
    await admin.put('namespaces/geo/shop');
    await admin.post('namespaces/geo/shop/retention', { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
    await admin.post('namespaces/geo/shop/deduplication', true);
    await admin.post('namespaces/geo/shop/replication', names);
  }
  t.teardown(() => Promise.all([east, west].map((client) => client.close({ timeoutMs: 100 }))));
  return { east, west, records };
}

/** Publishes `KEY NUMBER`, counting for each key. */
function numbering(client, prefix) {
  const producer = client.producer(topic);
  const keys = Array.from({ length: 16 }, (_, index) => `${prefix}${index}`);
  const state = {
    count: 0,
    async round() {
      await Promise.all(keys.map((key) => producer.send(`${key} ${state.count / keys.length}`, { key })));
      state.count += keys.length;
    },
  };
  return state;
}

async function expectAllInOrder(t, client, count) {
  const texts = textsOf(await take(count, client.reader(topic, { startAfter: 'earliest' })));
  const next = new Map();
  const misplaced = texts.filter((text) => {
    const [key, number] = text.split(' ');
    const expected = next.get(key) ?? 0;
    next.set(key, Number(number) + 1);
    return Number(number) !== expected;
  });
  t.same([texts.length, misplaced], [count, []]);
}

t.test('both clusters publish, split and merge by themselves → each has every message once, with each key in order', async (t) => {
  const { east, west } = await regions(t);
  await east.admin.put(path);
  const writers = [numbering(east, 'e'), numbering(west, 'w')];
  let isChanging = true;
  const writing = writers.map(async (writer) => {
    while (isChanging) await writer.round();
  });
  const change = async ({ admin }, writer, changes) => {
    for (const one of changes) {
      const before = writer.count;
      await until(() => writer.count > before + 200);
      await admin.post(`${path}/${one}`);
    }
  };
  await Promise.all([
    change(east, writers[0], ['split/0', 'split/1', 'merge/4/2', 'merge/3/5']),
    change(west, writers[1], ['split/0', 'merge/1/2', 'split/3', 'split/5']),
  ]);
  isChanging = false;
  await Promise.all(writing);
  for (const client of [east, west]) await expectAllInOrder(t, client, writers[0].count + writers[1].count);
});

t.test('a topic splits while the remote is unreachable → the remote topic is created, and gets parents before children', async (t) => {
  const { east, west, records } = await regions(t);
  await east.admin.post('clusters/west', { serviceUrl: records[1].serviceUrl, brokerServiceUrl: 'pulsar://127.0.0.1:1' });
  await east.admin.put(`${path}?numInitialSegments=2`);
  const writer = numbering(east, 'e');
  for (const change of ['split/0', 'merge/3/1', 'split/4']) {
    for (let round = 0; round < 20; round++) await writer.round();
    await east.admin.post(`${path}/${change}`);
  }
  await writer.round();
  await east.admin.put('persistent/geo/shop/orders/unload');
  await east.admin.post('clusters/west', records[1]);
  await expectAllInOrder(t, west, writer.count);
});

t.test('what cannot be replicated is refused, or reported with its cause', async (t) => {
  const { east, west } = await regions(t);
  await west.admin.put('persistent/geo/shop/orders');
  await east.producer(topic).send('m');
  const explain = async () => JSON.stringify(await east.admin.get('persistent/geo/shop/orders/explain'));
  await until(async () => /is missing or not scalable/.test(await explain()), 'the cause');
  await t.rejects(east.admin.put('persistent/geo/shop/orders/subscription/s?replicated=true'), /Replicating a subscription is not possible/);
  await east.admin.put('persistent/geo/shop/divided/partitions', 2);
  await t.rejects(east.admin.post('scalable/geo/shop/divided/migrate'), /conversion during geo-replication/);
});
