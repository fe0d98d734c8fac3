import { setTimeout } from 'node:timers/promises';
import { TestClient } from '@daybook/broker/front-end/testing';
import { Client, type ConnectionEvent, type Consumer } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { take, textsOf, twoBrokers } from './two-brokers.ts';

const topic = 'topic://public/default/orders';
const path = 'scalable/public/default/orders';
const changes = ['split/0', 'split/1', 'merge/4/2', 'split/5', 'merge/3/6', 'merge/8/7'];

/** The texts `KEY NUMBER` that do not follow their predecessor. */
function outOfOrder(texts: readonly string[]): string[] {
  const next = new Map<string, number>();
  return texts.filter((text) => {
    const [key = '', number] = text.split(' ');
    const expected = next.get(key) ?? 0;
    next.set(key, Number(number) + 1);
    return Number(number) !== expected;
  });
}

t.test('splits and merges under traffic on two brokers: keys stay in order, and no client reconnects', { timeout: 120_000 }, async (t) => {
  const { first, admin } = await twoBrokers(t);
  const lost: ConnectionEvent[] = [];
  const client = new Client({ url: `http://${first.base}`, onConnection: (event) => void (event.kind === 'lost' && lost.push(event)) });
  t.teardown(() => client.close({ timeoutMs: 100 }));
  await admin.post('namespaces/public/default/deduplication', true);
  const received = { keys: [] as string[], failover: [] as string[], shared: [] as string[] };
  const run = async (consumer: Consumer, texts: string[]) => {
    for await (const message of consumer) {
      texts.push(message.text);
      message.ack();
    }
  };
  for (const [name, type] of [
    ['keys', 'Key_Shared'],
    ['failover', 'Failover'],
    ['shared', 'Shared'],
  ] as const)
    for (let count = 0; count < 2; count++) run(client.consumer(topic, name, { type, start: 'earliest' }), received[name]).catch(() => {});
  const producer = client.producer(topic);
  await producer.send('first 0', { key: 'first' });
  await admin.put(`${path}/subscriptions/late`);
  let sentCount = 1;
  let isChanging = true;
  const overSocket = async () => {
    for (let number = 0; isChanging; number++, sentCount += 20)
      await Promise.all(Array.from({ length: 20 }, (_, key) => producer.send(`k${key} ${number}`, { key: `k${key}` })));
  };
  const overRest = async () => {
    for (let number = 0; isChanging; number++, sentCount += 5) {
      const messages = Array.from({ length: 5 }, (_, key) => ({ key: `r${key}`, payload: `r${key} ${number}` }));
      const body = JSON.stringify({ messages });
      const response = await fetch(`http://${first.base}/topics/topic/public/default/orders`, {
        method: 'POST',
        body,
        headers: { 'content-type': 'application/json' },
      });
      const { messagePublishResults } = (await response.json()) as { messagePublishResults: { errorCode: number }[] };
      if (messagePublishResults.some(({ errorCode }) => errorCode !== 0)) t.fail(JSON.stringify(messagePublishResults));
    }
  };
  const change = async () => {
    for (const one of changes) {
      await admin.post(`${path}/${one}`);
      const before = sentCount;
      await until(() => sentCount > before + 50, `publishing goes on after ${one}`);
    }
    isChanging = false;
  };
  await Promise.all([overSocket(), overRest(), change()]);
  await until(() => Object.values(received).every(({ length }) => length >= sentCount), 'every subscription has every message', 60_000);
  const late: string[] = [];
  run(client.consumer(topic, 'late', { type: 'Key_Shared' }), late).catch(() => {});
  await until(() => late.length >= sentCount, 'a consumer that starts late crosses the whole history', 60_000);
  for (const texts of [received.keys, received.failover, late]) t.same([texts.length, outOfOrder(texts)], [sentCount, []]);
  t.same([received.shared.length, new Set(received.shared).size, lost], [sentCount, sentCount, []]);
});

t.test('readers and table views cross the history in order, and what cannot apply is refused', async (t) => {
  const { client, admin, read } = await twoBrokers(t);
  await admin.put('topic/public/default/orders');
  await admin.put(`${path}/subscriptions/keep`);
  const producer = client.producer('orders');
  for (const [number, one] of [...changes, undefined].entries()) {
    await Promise.all(['a', 'b', 'c', 'd'].map((key) => producer.send(JSON.stringify(`${key} ${number}`), { key })));
    if (one !== undefined) await admin.post(`${path}/${one}`);
  }
  const texts = textsOf(await read(28, topic)).map((text) => JSON.parse(text) as string);
  t.same([texts.length, outOfOrder(texts)], [28, []]);
  const view = client.tableView<string>(topic);
  await view.ready();
  t.same(
    [...view.keys()].sort().map((key) => view.get(key)),
    ['a 6', 'b 6', 'c 6', 'd 6'],
  );
  const refusal = /not possible on the scalable topic/;
  await t.rejects(client.producer('orders-partition-9').send('x'), refusal);
  const consumer = client.consumer(topic, 'keep');
  await consumer.receive();
  await admin.delete(`${path}?force=true`);
  await t.rejects(take(1000, consumer), /deleted/);
});

t.test('a child that waits for its parent is not reported as a subscription without consumers', async (t) => {
  const { client, admin } = await twoBrokers(t);
  await admin.put(path);
  const consumer = client.consumer(topic, 's', { type: 'Key_Shared', start: 'earliest', prefetchCount: 0 });
  await admin.put(`${path}/subscriptions/s`);
  const producer = client.producer(topic);
  for (let count = 0; count < 3; count++) await producer.send('before', { key: 'k' });
  await consumer.receive();
  await admin.post(`${path}/split/0`);
  await producer.send('after', { key: 'k' });
  const kinds = async () => {
    const { problems } = (await admin.get('broker-stats/cluster/problems?minAgeSeconds=0')) as { problems: { kind: string }[] };
    return problems.map(({ kind }) => kind);
  };
  t.notOk((await kinds()).includes('no-consumers'));
  t.match(JSON.stringify(await admin.get('persistent/public/default/orders/subscription/s/explain')), /when they have received its parents/);
  await consumer.close();
  await until(async () => (await kinds()).includes('no-consumers'), 'it is reported once the consumer has left');
});

/** A topic on two brokers that keeps its messages. `send` takes `KEY=VALUE`. */
async function history(t) {
  const { first, admin } = await twoBrokers(t);
  const client = new Client({ url: `http://${first.base}` });
  t.teardown(() => client.close({ timeoutMs: 100 }));
  await admin.put(path);
  await admin.post('persistent/public/default/orders/retention', { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
  const producer = client.producer(topic);
  const send = async (...pairs) => {
    for (const [key, value] of pairs.map((pair) => pair.split('='))) await producer.send(value, { key });
  };
  const compact = async (id) => {
    const compaction = `persistent/public/default/orders-partition-${id}/compaction`;
    await admin.put(compaction);
    await until(async () => (await admin.get(compaction)).status === 'SUCCESS', 'the compaction');
  };
  return { base: first.base, client, admin, send, compact };
}

for (const type of ['Exclusive', 'Failover', 'Key_Shared']) {
  t.test(`a seek to before a split and a merge → a connected ${type} consumer gets the key in order again`, async (t) => {
    const { client, admin, send } = await history(t);
    const consumer = client.consumer(topic, 's', { type });
    await consumer.ready();
    const received = [];
    consumer.run(({ text }) => void received.push(text)).catch(() => {});
    await send('k=1', 'k=2');
    await admin.post(`${path}/split/0`);
    await send('k=3', 'k=4');
    await admin.post(`${path}/merge/1/2`);
    await send('k=5', 'k=6');
    for (let round = 0; round < 3; round++) {
      const isAcknowledged = async () => (await admin.get('persistent/public/default/orders/partitioned-stats')).subscriptions.s.msgBacklog === 0;
      await until(async () => received.length >= 6 && (await isAcknowledged()), 'all messages');
      t.equal(received.splice(0).join(''), '123456');
      await admin.post(`${path}/subscriptions/s/seek?timestamp=1`);
    }
  });
}

t.test('a key is deleted after a split, and every segment is compacted → a new table view lacks it', async (t) => {
  const { client, admin, send, compact } = await history(t);
  await send('erased=1', 'kept=1');
  await admin.post(`${path}/split/0`);
  await send('erased=');
  for (const id of [0, 1, 2, 1, 2]) await compact(id);
  const table = client.tableView(topic);
  await table.ready();
  t.same([...table.keys()], ['kept']);
});

t.test('only the compacted view has the keys of a parent → a subscription gets them first if it reads compacted, and else passes', async (t) => {
  const { base, admin, send, compact } = await history(t);
  await admin.post('persistent/public/default/orders/retention', { retentionTimeInMinutes: 0, retentionSizeInMB: 0 });
  await send('a=1', 'b=2', 'c=3', 'd=4');
  await compact(0);
  await admin.post(`${path}/split/0`);
  await admin.post('persistent/public/default/orders-partition-0/trim');
  await admin.post('persistent/public/default/orders/retention', { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
  await send('a=5');
  for (const [readCompacted, expected] of [
    [true, '12345'],
    [false, '5'],
  ]) {
    const query = `subscriptionInitialPosition=Earliest&readCompacted=${readCompacted}&receiverQueueSize=1`;
    const consumer = await TestClient.open(base, `consumer/topic/public/default/orders/${readCompacted}?${query}`);
    let received = '';
    while (!received.endsWith('5')) {
      const [{ payload, messageId }] = await consumer.take(1);
      received += Buffer.from(payload, 'base64').toString();
      await setTimeout(50);
      consumer.send({ messageId });
    }
    consumer.socket.terminate();
    t.equal(received, expected);
  }
});
