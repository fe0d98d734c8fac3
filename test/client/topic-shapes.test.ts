import { setTimeout } from 'node:timers/promises';
import { TestClient } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import { encodeMessage, parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { TwoBrokers } from './jumping-cluster.ts';
import { numbers, take, textsOf } from './two-brokers.ts';

/* What the simulator's world `application` does not reach. */

const scalable = 'scalable/public/default/orders';
const plain = 'persistent/public/default/orders';
const minuteMs = 60_000;
const noLists = { properties: [], encryptionKeys: [], replicateTo: [] };

async function start(t) {
  const cluster = await TwoBrokers.start();
  const client = new Client(cluster.urls[0]);
  t.teardown(async () => {
    await client.close({ timeoutMs: 100 });
    await cluster.close();
  });
  const { admin } = client;
  const backlog = async () => (await admin.get(`${plain}/partitioned-stats`)).subscriptions.s?.backlogMessages;
  const compact = async (...ids) => {
    for (const id of ids) {
      await admin.put(`${plain}-partition-${id}/compaction`);
      await until(async () => (await admin.get(`${plain}-partition-${id}/compaction`)).status === 'SUCCESS');
    }
  };
  /** The messages that a compacted reader gets, as `KEY=VALUE`. */
  const compacted = async (count) => {
    const reader = client.reader('orders', { startAfter: 'earliest', isCompacted: true });
    return (await take(count, reader)).map(({ key, text }) => `${key}=${text}`).sort();
  };
  /** Lets minutes pass until the condition holds, and returns how many. */
  const minutesUntil = async (isDone, minutesMax) => {
    for (let minutes = 1; minutes <= minutesMax; minutes++) {
      cluster.clock.jump(minuteMs);
      for (let turn = 0; turn < 30; turn++, await setTimeout(10)) if (await isDone()) return minutes;
    }
    return undefined;
  };
  return { cluster, client, admin, backlog, compact, compacted, minutesUntil };
}

t.test('a pattern and a list of plain, partitioned and scalable topics → each message once, also from a topic that comes later', async (t) => {
  const { client, admin } = await start(t);
  await admin.put('persistent/public/default/order-parts/partitions', 2);
  const names = ['order-plain', 'order-parts', 'topic://public/default/order-segments'];
  const list = await client.consumer(names, 'list');
  const pattern = await client.consumer({ pattern: 'persistent://public/default/order-.*' }, 'pattern');
  await admin.post('scalable/public/default/order-segments/split/0');
  for (const name of [...names, 'topic://public/default/order-late']) await client.producer(name).send(name, { key: 'k' });
  const topicsOf = (messages) => messages.map(({ topic }) => topic.split('/').at(-1)).sort();
  const listed = await take(3, list);
  t.same(topicsOf(listed), ['order-parts', 'order-plain', 'order-segments']);
  t.same(topicsOf(await take(4, pattern)), ['order-late', 'order-parts', 'order-plain', 'order-segments']);

  await list.seek(listed.find(({ topic }) => topic.endsWith('segments')));
  t.same(topicsOf(await take(1, list)), ['order-segments']);
  await admin.delete('scalable/public/default/order-late?force=true');
  await client.producer('order-plain').send('after');
  t.same(textsOf(await take(1, pattern)), ['after'], 'a pattern outlives one of its topics');
  await list.unsubscribe();
  t.same(await admin.get('persistent/public/default/order-segments/subscriptions'), ['pattern']);
});

t.test('a cumulative acknowledgement in a text frame covers what all partitions sent before, unless it is for its partition only', async (t) => {
  const { cluster, client, admin, backlog } = await start(t);
  await admin.put(`${plain}/partitions`, 3);
  const socket = await TestClient.open(cluster.brokers[0].base, `consumer/${plain}/s`);
  t.teardown(() => socket.socket.terminate());
  const ids = [];
  for (const number of numbers(9)) {
    await client.producer(`orders-partition-${number % 3}`).send(number);
    ids.push((await socket.take(1))[0].messageId);
  }
  socket.send({ type: 'acknowledgeCumulative', messageId: ids[4], isPartitionOnly: true });
  await until(async () => (await backlog()) === 7);
  socket.send({ type: 'acknowledgeCumulative', messageId: ids[6] });
  await until(async () => (await backlog()) === 2);
  t.pass();
});

t.test('a cumulative acknowledgement in binary frames covers no other partition by default', async (t) => {
  const { cluster, client, admin, backlog } = await start(t);
  await admin.put(`${plain}/partitions`, 2);
  await admin.put(`${plain}/subscription/s`);
  await client.producer('orders-partition-1').send('seen');
  const consumer = client.consumer('orders', 's');
  const seen = await consumer.receive();
  await client.producer('orders-partition-0').send('unseen');
  await consumer.close();
  await admin.post(`${plain}-partition-1/subscription/s/skip_all`);
  const socket = await TestClient.open(cluster.brokers[0].base, `consumer/${plain}/s?binary=true`);
  t.teardown(() => socket.socket.terminate());
  await socket.takeBinary();
  await admin.post(`${plain}-partition-1/subscription/s/resetcursor/0`);
  await socket.takeBinary();
  socket.send({ type: 'acknowledgeCumulative', messageId: seen.id });
  await until(async () => (await backlog()) < 2);
  t.equal(await backlog(), 1);
});

t.test('a seek brings back a segment that the consumer has left → cumulative acknowledgements do not skip its replay', async (t) => {
  const { cluster, client, admin, backlog } = await start(t);
  await admin.put(`${scalable}?numInitialSegments=2`);
  await admin.post(`${plain}/retention`, { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
  const socket = await TestClient.open(cluster.brokers[0].base, `consumer/${plain}/s?receiverQueueSize=1`);
  t.teardown(() => socket.socket.terminate());
  const consume = async (count) => {
    for (let left = count; left > 0; left--) socket.send({ type: 'acknowledgeCumulative', messageId: (await socket.take(1))[0].messageId });
    await until(async () => (await backlog()) === 0);
  };
  const producer = client.producer('orders');
  for (const key of numbers(20)) await producer.send(key, { key });
  await admin.post(`${scalable}/split/0`);
  await consume(20);
  // A longer jump would time out the calls in flight between the brokers, which closes this socket.
  await until(async () => {
    cluster.clock.jump(250);
    return (await admin.get(`${plain}-partition-0/stats`)).subscriptions.s.consumers.length === 0;
  });
  await admin.post(`${plain}/subscription/s/resetcursor/0`);
  await t.resolves(consume(20));
});

t.test('a producer that waits for exclusive access gets it on many segments', async (t) => {
  const { client, admin } = await start(t);
  await admin.put(`${scalable}?numInitialSegments=8`);
  await t.resolves(client.producer('orders', { accessMode: 'WaitForExclusive' }).send('m', { timeoutMs: 10_000 }));
});

t.test("an open transaction's tombstone in a parent does not make the child's tombstone unnecessary", async (t) => {
  const { client, admin, compact, compacted } = await start(t);
  await admin.put(scalable);
  await admin.put(`${scalable}/subscriptions/s`);
  const producer = client.producer('orders');
  await producer.send('1', { key: 'k' });
  const work = client.transaction(async (transaction) => {
    await transaction.send(producer, '', { key: 'k' });
    await admin.post(`${scalable}/split/0`);
    await producer.send('', { key: 'k' });
    await compact(1, 2);
    throw new Error('aborted');
  });
  await t.rejects(work, /aborted/);
  t.same(await compacted(2), ['k=', 'k=1']);
});

t.test('a seek on a NonDurable subscription of a scalable topic is refused, and the consumer goes on', async (t) => {
  const { client, admin } = await start(t);
  await admin.put(scalable);
  const consumer = await client.consumer('orders', 's', { isDurable: false });
  await t.rejects(consumer.seek('earliest'), /Seeking a NonDurable subscription is not possible/);
  await consumer.ready();
  await client.producer('orders').send('m');
  t.same(textsOf(await take(1, consumer)), ['m']);
});

t.test('exclusive producers on a scalable topic: access survives splits and merges, passes to one that waits, and can be taken', async (t) => {
  const { client, admin } = await start(t);
  await admin.put(`${scalable}?numInitialSegments=2`);
  await admin.put(`${scalable}/subscriptions/s`);
  const first = await client.producer('orders', { accessMode: 'Exclusive' });
  const second = client.producer('orders', { accessMode: 'WaitForExclusive' });
  const waiting = second.send('second', { key: 'k' });
  for (const change of ['split/0', 'split/1', 'merge/2/3']) {
    await admin.post(`${scalable}/${change}`);
    await t.rejects(client.producer('orders').send('shared'), /exclusive/);
    await first.send(change, { key: 'k' });
  }
  await first.close();
  await waiting;
  await admin.post(`${scalable}/split/5`);
  await client.producer('orders', { accessMode: 'ExclusiveWithFencing' }).send('third', { key: 'k' });
  await t.rejects(second.send('fenced', { key: 'k' }), /exclusive|epoch/i);
  t.same(textsOf(await take(5, client.consumer('orders', 's'))), ['split/0', 'split/1', 'merge/2/3', 'second', 'third']);
});

t.test('a terminated scalable topic refuses messages and changes, and its consumers reach its end', async (t) => {
  const { cluster, client, admin, minutesUntil } = await start(t);
  await admin.put(scalable);
  await admin.put(`${scalable}/subscriptions/s`);
  const producer = client.producer('orders');
  await producer.send('before', { key: 'k' });
  await admin.post(`${scalable}/split/0`);
  await producer.send('after', { key: 'k' });
  t.same(Object.keys(await admin.post(`${plain}/terminate/partitions`)), ['0', '1', '2']);
  await t.rejects(client.producer('orders').send('late'), /terminated/i);
  await t.rejects(admin.call('POST', `/topics/${plain}`, { messages: [{ payload: 'late' }] }), /terminated/i);
  await t.rejects(admin.post(`${scalable}/split/1`), /terminated/);
  t.equal(await minutesUntil(async () => (await admin.get(scalable)).epoch > 1, 2), undefined, 'the controller replaces no segment');
  const socket = await TestClient.open(cluster.brokers[0].base, `consumer/${plain}/s`);
  t.teardown(() => socket.socket.terminate());
  await socket.take(2);
  await until(async () => {
    socket.send({ type: 'isEndOfTopic' });
    return (await socket.take(1))[0].endOfTopic;
  });
});

t.test('a terminated partitioned topic cannot be converted', async (t) => {
  const { admin } = await start(t);
  await admin.put(`${plain}/partitions`, 2);
  await admin.post(`${plain}/terminate/partitions`);
  await t.rejects(admin.post(`${scalable}/migrate`), /is terminated/);
});

t.test('a tombstone stays only while an ancestor has its key', async (t) => {
  const { client, admin, compact, compacted } = await start(t);
  await admin.put(scalable);
  await admin.put(`${scalable}/subscriptions/s`);
  const producer = client.producer('orders');
  await producer.send('1', { key: 'old' });
  await admin.post(`${scalable}/split/0`);
  for (const [key, value] of [
    ['old', ''],
    ['new', '2'],
    ['new', ''],
  ])
    await producer.send(value, { key });
  await compact(0, 1, 2);
  t.same(await compacted(2), ['old=', 'old=1']);
  await admin.delete(`${plain}-partition-0/truncate`);
  await compact(1, 2);
  t.same(await compacted(0), []);
});

t.test('keys that are deleted after partitions were added stay deleted, and only moved keys keep a tombstone', async (t) => {
  const { client, admin, compact, compacted } = await start(t);
  await admin.put(`${plain}/partitions`, 2);
  await admin.put(`${plain}/subscription/s`);
  // Their hashes are 96 and 98, so only the second one moves.
  const keys = ['`', 'b'];
  for (const key of keys) await client.producer('orders').send('1', { key });
  await admin.post(`${plain}/partitions`, 3);
  await setTimeout(5);
  for (const key of keys) await client.producer('orders').send('', { key });
  await compact(0, 1, 2);
  t.same(await compacted(2), ['b=', 'b=1']);
  const table = client.tableView('orders');
  await table.ready();
  t.equal(table.size, 0);
});

t.test("a key stays deleted after partitions were added, although its producer's clock was ahead", async (t) => {
  const { cluster, client, admin, compact, compacted } = await start(t);
  await admin.put(`${plain}/partitions`, 2);
  await admin.put(`${plain}/subscription/s`);
  const name = parseTopicName('orders-partition-0');
  const [owner] = cluster.brokers.flatMap(({ broker }) => broker.topics.loadedAs(name) ?? []);
  const metadata = { producerName: 'p', sequenceId: 0n, publishTimeMs: Date.now() + minuteMs, partitionKey: 'b', ...noLists };
  const producer = await owner.addProducer({ caller: { role: undefined, address: '' } }, { published() {}, publishFailed() {}, ended() {} });
  producer.publish(encodeMessage({ metadata, payload: Buffer.from('1') }), metadata);
  await until(() => owner.lastPosition.entryId === 0);
  await admin.post(`${plain}/partitions`, 3);
  await setTimeout(5);
  await client.producer('orders').send('', { key: 'b' });
  await compact(0, 1, 2);
  t.same(await compacted(2), ['b=', 'b=1']);
});

t.test('a consumer connects between the check and the step of an expiry → its subscription stays', async (t) => {
  const { cluster, client, admin, backlog } = await start(t);
  await admin.put(`${plain}/partitions`, 1);
  await admin.put(`${plain}/subscription/s`);
  await client.producer('orders').send('1');
  const partition = cluster.brokers[0].broker.cluster.at({ name: parseTopicName('orders-partition-0') }, {});
  const action = { kind: 'unsubscribe', subscription: 's', isForced: false };
  const mark = await partition.call('topic', 'check', { action });
  await client.consumer('orders', 's').ready();
  const { partitionedTopics } = cluster.brokers[0].broker;
  t.ok(await partitionedTopics.beginOperation(parseTopicName('orders'), await partitionedTopics.find(parseTopicName('orders')), 'expiry', false));
  await partition.call('topic', 'apply', { action: { ...action, isExpiry: true }, step: { operationId: 'expiry', mark } });
  t.equal(await backlog(), 1);
});

t.test('after a conversion, only the partition of a resent message can call it a duplicate', async (t) => {
  const { client, admin } = await start(t);
  await admin.put(`${plain}/partitions`, 2);
  await admin.put(`${plain}/subscription/s`);
  const send = async (...messages) => {
    const producer = client.producer('orders', { name: 'p' });
    for (const [sequenceId, key] of messages) await producer.send(key, { key, sequenceId });
    await producer.close();
  };
  await send([2, 'b']);
  await admin.post(`${scalable}/migrate`);
  await send([1, 'a'], [2, 'b']);
  t.same(textsOf(await take(2, client.consumer('orders', 's'))).sort(), ['a', 'b']);
});

t.test('a subscription that is in use on one partition expires on none', async (t) => {
  const { client, admin, backlog, minutesUntil } = await start(t);
  await admin.post('namespaces/public/default/subscriptionExpirationTime', 1);
  await admin.put(`${plain}/partitions`, 2);
  await admin.put(`${plain}/subscription/s`);
  await client.producer('orders-partition-1').send('kept');
  const consumer = await client.consumer('orders-partition-0', 's');
  t.equal(await minutesUntil(async () => (await backlog()) !== 1, 4), undefined);
  await consumer.close();
  t.ok(await minutesUntil(async () => (await backlog()) === undefined, 4));
});

const retention = (retentionTimeInMinutes, retentionSizeInMB = -1) => ({ retention: { retentionTimeInMinutes, retentionSizeInMB } });
for (const [what, policies, { hasSubscription = false, minutesMin = 0, isKept = false, isLoaded = false }] of [
  ['a retention of 0 and 0', retention(0, 0), {}],
  ['the default retention', {}, { isKept: true }],
  ['a retention time', retention(3), { minutesMin: 3 }],
  ['a retention time, while it is loaded', retention(3), { minutesMin: 3, isLoaded: true }],
  ['a TTL', { ...retention(0, 0), messageTTL: 150 }, { hasSubscription: true, minutesMin: 3 }],
  ['an eviction quota', { backlogQuota: { limitSize: 1, policy: 'consumer_backlog_eviction' }, ...retention(0, 0) }, { hasSubscription: true }],
  ['unlimited retention', retention(-1), { isKept: true }],
  ['a backlog', retention(1), { hasSubscription: true, isKept: true }],
]) {
  t.test(`a topic without clients that has ${what} → its space is ${isKept ? 'kept' : 'freed in time'}`, async (t) => {
    const { cluster, client, admin, minutesUntil } = await start(t);
    await admin.put(`${scalable}?numInitialSegments=2`);
    if (hasSubscription) await admin.put(`${scalable}/subscriptions/s`);
    const producer = client.producer('orders');
    await Promise.all(numbers(20).map((key) => producer.send(key, { key })));
    await producer.close();
    if (!isLoaded) await admin.put(`${plain}/unload`);
    for (const [policy, value] of Object.entries(policies)) await admin.post(`namespaces/public/default/${policy}`, value);
    const topics = cluster.brokers.map(({ broker }) => broker.topics);
    // Statistics would load the topic.
    const storedBytes = () =>
      topics.flatMap((one) => [
        ...one.idleBacklogs.all().map(({ name, space }) => !one.isLoaded(name) && space?.bytes),
        ...one.loaded().map(({ log }) => log.totalBytes),
      ]);
    await until(() => storedBytes().filter(Boolean).length === 2);
    const isFreed = async () => !storedBytes().some(Boolean) && !(await setTimeout(100).then(() => storedBytes().some(Boolean)));
    const minutes = await minutesUntil(isFreed, minutesMin + 3);
    t.ok(isKept ? minutes === undefined : minutes >= minutesMin, `after ${minutes} minutes`);
    t.equal((await admin.get(`${plain}/partitioned-stats`)).storageSize > 0, isKept);
  });
}

t.test('TTL does not cost a compacted subscription the keys of a segment that it has not reached yet', async (t) => {
  const { cluster, client, admin, compact, minutesUntil } = await start(t);
  await admin.put(`${scalable}?numInitialSegments=1`);
  await admin.post(`${plain}/retention`, { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
  await admin.post(`${plain}/messageTTL?messageTTL=1`);
  const producer = client.producer('orders');
  for (const key of ['a', 'b']) await producer.send('old', { key });
  await admin.post(`${scalable}/split/0`);
  await producer.send('new', { key: 'a' });
  await compact(0, 1, 2);
  const path = `consumer/${plain}/s?readCompacted=true&subscriptionInitialPosition=Earliest&receiverQueueSize=1`;
  const socket = await TestClient.open(cluster.brokers[0].base, path);
  t.teardown(() => socket.socket.terminate());
  await minutesUntil(() => false, 2);
  const received = [];
  while (received.length < 3) {
    const [{ key, payload, messageId }] = await socket.take(1);
    received.push(`${key}=${atob(payload)}`);
    socket.send({ messageId });
  }
  t.same(received, ['a=old', 'b=old', 'a=new']);
});

for (const type of ['Exclusive', 'Shared'])
  t.test(`${type}: a seek also drops the prefetched messages of a segment that has expired and was left`, async (t) => {
    const { cluster, client, admin, backlog, minutesUntil } = await start(t);
    await admin.put(scalable);
    await admin.post(`${plain}/retention`, { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
    await client.producer('orders').send('expired', { key: 'a' });
    await admin.post(`${scalable}/split/0`);
    cluster.clock.jump(60 * minuteMs);
    const betweenMs = cluster.clock.wallMs();
    await client.producer('orders').send('young', { key: 'a' });
    const consumer = await client.consumer('orders', 's', { type, start: 'earliest' });
    const deliveredCount = async () => (await admin.get(`${plain}/partitioned-stats`)).subscriptions.s.msgOutCounter;
    await until(async () => (await deliveredCount()) === 2);
    await admin.post(`${plain}/messageTTL`, 30 * 60);
    await until(async () => (await backlog()) === 1);
    const hasLeft = async () => (await admin.get(`${plain}-partition-0/stats`)).subscriptions.s.consumers.length === 0;
    t.ok(await minutesUntil(hasLeft, 3));
    await admin.post(`${plain}/subscription/s/resetcursor/${betweenMs}`);
    await until(async () => (await deliveredCount()) >= 3);
    await setTimeout(200);
    t.same(textsOf(await take(1, consumer)), ['young']);
  });

t.test('one partition moves → its prefetched messages reach the application once, and the others are kept', async (t) => {
  const { client, admin } = await start(t);
  await admin.put(`${plain}/partitions`, 2);
  const consumer = await client.consumer('orders', 's');
  for (const number of numbers(6)) await client.producer(`orders-partition-${number % 2}`).send(number);
  await admin.put(`${plain}-partition-1/unload`);
  await until(async () => (await admin.get(`${plain}-partition-1/stats`)).msgOutCounter === 3);
  await setTimeout(200);
  t.same(textsOf(await take(6, consumer)).sort(), numbers(6).map(String));
  t.equal(await consumer.receive({ timeoutMs: 200 }), undefined);
});
