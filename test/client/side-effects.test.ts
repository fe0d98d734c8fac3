import { once } from 'node:events';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { WebSocket } from 'ws';
import { namespace, numbers, take, textsOf, topics, twoBrokers } from './two-brokers.ts';
import { statusOf } from './users.ts';

const subscription = `${topics}/t/subscription/s`;
const eu = "properties.region = 'eu'";
const misspelt = "properties.regoin = 'eu'";

/** The topic `t` with the subscription `s`, at another broker than the client's. */
async function subscribed(test: Test, shape: string) {
  const { second, client, admin, moveTo } = await twoBrokers(test);
  await moveTo(second);
  await admin.post(`${namespace}/retention`, { retentionTimeInMinutes: 60, retentionSizeInMB: 100 });
  if (shape === 'partitioned') await admin.put(`${topics}/t/partitions`, 3);
  if (shape === 'scalable') await admin.put('scalable/public/default/t?numInitialSegments=2');
  await admin.put(subscription);
  const publish = async (texts: string[]): Promise<void> => {
    const producer = await client.producer('t');
    for (const text of texts) await producer.send(text, { key: 'one', properties: { region: 'eu' } });
    await producer.close();
  };
  const backlog = async (): Promise<number> => ((await admin.get(`${topics}/t/unconsumed`)) as { count: number }).count;
  return { client, admin, publish, backlog };
}

async function consume(client: Client, count: number, isAcknowledged: (text: string) => boolean, filter?: string): Promise<string[]> {
  const consumer = await client.consumer('t', 's', { type: 'Shared', ...(filter !== undefined && { filter }) });
  const messages = await take(count, consumer);
  for (const message of messages) if (isAcknowledged(message.text)) message.ack();
  await consumer.close();
  return textsOf(messages).sort();
}

for (const shape of ['plain', 'partitioned', 'scalable']) {
  t.test(`a replay on a ${shape} topic → later messages come again, and earlier ones stay as they were`, async (t) => {
    const { client, admin, publish, backlog } = await subscribed(t, shape);
    await publish(['0', '1', '2']);
    const timeMs = Date.now() + 1;
    await until(() => Date.now() > timeMs);
    await publish(['3', '4']);
    await consume(client, 5, (text) => text !== '0' && text !== '2');
    await until(async () => (await backlog()) === 2);
    await admin.post(`${subscription}/replay?timestamp=${timeMs}`);
    await admin.post(`${subscription}/replay?timestamp=${timeMs + 3_600_000}`);
    t.equal(await backlog(), 4);
    t.same(await consume(client, 4, () => true), ['0', '2', '3', '4']);
    await until(async () => (await backlog()) === 0);
    await admin.post(`${subscription}/replay?timestamp=0`);
    t.equal(await backlog(), 5);
  });

  t.test(`batches in a ${shape} topic without subscriptions → a deletion counts their messages`, async (t) => {
    const { client, admin, backlog } = await subscribed(t, shape);
    await admin.delete(subscription);
    const producer = await client.producer('t');
    await Promise.all(numbers(200).map((text) => producer.send(text, { key: 'one' })));
    t.equal(await backlog(), 200);
  });

  t.test(`a filter that rejects the backlog of a ${shape} topic → refused on all partitions, unless it asks to discard`, async (t) => {
    const { client, admin, publish, backlog } = await subscribed(t, shape);
    await publish(numbers(3));
    await t.rejects(client.consumer('t', 's', { filter: misspelt }).ready(), { status: 412, message: /at least 3 unconsumed/ });
    t.equal(await statusOf(admin.put(`${subscription}/properties`, { 'daybook.filter': misspelt })), 412);
    t.same(await admin.get(`${subscription}/properties`), {});
    t.same(await consume(client, 3, () => false, eu), numbers(3));
    await admin.put(`${subscription}/properties?discard=true`, { 'daybook.filter': misspelt });
    await until(async () => (await backlog()) === 0);
  });

  t.test(`a filter that never matched on a ${shape} topic → its successor gets the messages, once`, async (t) => {
    const { client, admin, publish, backlog } = await subscribed(t, shape);
    await (await client.consumer('t', 's', { filter: misspelt })).close();
    await publish(numbers(3));
    await until(async () => (await backlog()) === 0);
    await admin.put(`${namespace}/unload`);
    t.same(await consume(client, 3, () => true, eu), numbers(3));
    await until(async () => (await backlog()) === 0);
    await admin.put(`${subscription}/properties`, {});
    t.equal(await backlog(), 0);
  });

  t.test(`a conditional or misspelt deletion of a ${shape} topic → the backlog stays`, async (t) => {
    const { client, admin, publish, backlog } = await subscribed(t, shape);
    const topic = { plain: `${topics}/t`, partitioned: `${topics}/t/partitions`, scalable: 'scalable/public/default/t' }[shape];
    await publish(numbers(2));
    for (const path of [topic, subscription]) {
      t.equal(await statusOf(admin.delete(`${path}?ifConsumed=true&force=true`)), 412);
      for (const query of ['ifconsumed=true', 'ifConsumed=1', 'incarnationId=1']) t.equal(await statusOf(admin.delete(`${path}?${query}`)), 400);
      t.equal(await statusOf(admin.call('DELETE', `/admin/v2/${path}`, { ifConsumed: true })), 400);
    }
    t.equal(await statusOf(admin.post(`${subscription}/skip_all?count=1`)), 400);
    for (const body of [{}, undefined]) t.equal(await statusOf(admin.post(`${topics}/t/retention`, body)), 400);
    t.equal(await statusOf(admin.call('POST', `/admin/v2/${namespace}/clearBacklog/`)), 400);
    if (shape === 'partitioned') t.equal(await statusOf(admin.delete(`${topics}/t-partition-1?force=true`)), 409);
    t.same(await consume(client, 2, () => true), numbers(2));
    await until(async () => (await backlog()) === 0);
    await admin.delete(`${topic}?ifConsumed=true&force=true`);
    t.same(await admin.get(topics), []);
  });

  t.test(`a new subscription with an invalid filter on a ${shape} topic → nothing is created`, async (t) => {
    const { admin } = await subscribed(t, shape);
    t.equal(await statusOf(admin.put(`${topics}/t/subscription/other`, { properties: { 'daybook.filter': 'key =' } })), 400);
    t.same(await admin.get(`${topics}/t/subscriptions`), ['s']);
  });
}

t.test('an id of another topic, or no id → refused by every request that moves a subscription', async (t) => {
  const { client, admin, publish, backlog } = await subscribed(t, 'plain');
  await publish(numbers(3));
  const id = await client.producer('other').send('foreign');
  const foreign = await admin.get(`${topics}/other/lastMessageId`);
  const own = await admin.get(`${topics}/t/lastMessageId`);
  for (const position of [foreign, { ...own, entryId: 99 }]) {
    const text = `${position.ledgerId}:${position.entryId}`;
    for (const below of ['resetcursor', 'expireMessages']) t.equal(await statusOf(admin.post(`${subscription}/${below}`, position)), 409);
    for (const below of [`skip/${text}`, `replay?messageId=${text}`]) t.equal(await statusOf(admin.post(`${subscription}/${below}`)), 409);
    t.equal(await statusOf(admin.put(`${topics}/t/subscription/new`, position)), 409);
  }
  for (const body of [{}, null, { ...own, exclude: true }]) t.equal(await statusOf(admin.post(`${subscription}/resetcursor`, body)), 400);
  const consumer = await client.consumer('t', 's');
  await t.rejects(consumer.seek({ id }), /does not belong/);
  await admin.post(`${subscription}/replay?messageId=${own.ledgerId}:${own.entryId}`);
  t.equal(await backlog(), 3);
  await admin.post(`${subscription}/resetcursor`, { ...own, entryId: 3 });
  t.equal(await backlog(), 0, 'the entry after the last one is valid');
});

t.test('a schema is deleted with force → its number is used again only if no message can name it', async (t) => {
  const { admin, publish } = await subscribed(t, 'partitioned');
  const path = 'schemas/public/default/t/schema';
  const replaced = async (type: string): Promise<number> => {
    await admin.delete(`${path}?force=true`);
    await admin.post(path, { type });
    return (await admin.get(path)).version;
  };
  await admin.post(path, { type: 'INT32' });
  t.equal(await replaced('STRING'), 0);
  await publish(['0']);
  t.equal(await replaced('INT64'), 2);
  t.equal(await statusOf(admin.get(`${path}/0`)), 404);
});

t.test("a reader starts at another topic's id → refused, or told of a gap and started at the oldest message", async (t) => {
  const { client, first, second, moveTo } = await twoBrokers(t);
  await moveTo(second);
  const own = await client.producer('t').send('a');
  await client.producer('t').send('b');
  const foreign = await client.producer('other').send('c');
  const events: string[] = [];
  const told = new Client({ url: `http://${first.base}`, onConnection: ({ kind }) => events.push(kind) });
  try {
    t.same(textsOf(await take(1, told.reader('t', { startAfter: own }))), ['b']);
    t.notOk(events.includes('gap'));
    t.same(textsOf(await take(2, told.reader('t', { startAfter: foreign }))), ['a', 'b']);
    t.ok(events.includes('gap'));
  } finally {
    await told.close();
  }
  const socket = new WebSocket(`ws://${first.base}/ws/v2/reader/${topics}/t?messageId=${encodeURIComponent(foreign)}`);
  const [, response] = await once(socket, 'unexpected-response');
  response.destroy();
  t.equal(response.statusCode, 409);
});
