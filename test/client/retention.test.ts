import { setTimeout } from 'node:timers/promises';
import { Client } from '@daybook/client';
import { issueUserToken } from '@daybook/client/tokens';
import { until } from '@daybook/runtime/testing';
import { startDaybook } from 'daybook/testing';
import t from 'tap';
import { createTopic, shapes, terminate } from './shapes.ts';
import { namespace, numbers, take, textsOf, topics } from './two-brokers.ts';

/* What a topic keeps under default settings, on every shape, with a restart and a change of partitions in the middle. */

t.setTimeout(300_000);

const daybook = await startDaybook({ authentication: true });
t.teardown(() => daybook.close());
const root = new Client({ url: daybook.url, token: daybook.adminToken });
t.teardown(() => root.close({ timeoutMs: 100 }));
const { admin } = root;
const key = await daybook.issuerKey('public');

async function asUser(user, topic, filter, work) {
  const permissions = [{ topic, actions: ['consume'], subscriptions: ['{role}'], filter }];
  const client = new Client({ url: daybook.url, token: await issueUserToken(key, { user, permissions }) });
  return work(client).finally(() => client.close());
}

function changePartitions(topic, shape) {
  if (shape === 'partitioned') return admin.post(`${topics}/${topic}/partitions`, 5);
  return shape === 'plain' ? admin.put(`${topics}/${topic}/unload`) : admin.post(`scalable/public/default/${topic}/split/0`);
}

/** The messages of one call share a batch. Each text starts with its key. */
async function send(topic, ...texts) {
  const producer = root.producer(topic);
  await Promise.all(texts.map((text) => producer.send(text, { key: text.split('-')[0] })));
  await producer.close();
}

async function stored(topic) {
  const { messages } = await root.history(topic, { count: 100 });
  return textsOf(messages).sort();
}

/** Receives `count` messages, and acknowledges the chosen ones. */
async function consume(consumer, count, isChosen = (_text) => true) {
  const messages = await take(count, consumer);
  for (const message of messages) if (isChosen(message.text)) message.ack();
  return textsOf(messages).sort();
}

async function visit(client, topic, subscription, count, isChosen?) {
  const consumer = await client.consumer(topic, subscription);
  return consume(consumer, count, isChosen).finally(() => consumer.close());
}

/** Each one prepares a topic, and returns what checks it nine days later. */
const situations = {
  async 'one user reads her inbox → the others keep theirs'(topic, shape) {
    const inboxOf = (user, work) => asUser(user, topic, 'key = $role', async (client) => work(await client.inbox(topic)));
    await send(topic, 'bob-1', 'ann-1');
    await inboxOf('ann', (inbox) => inbox.markAllRead());
    await changePartitions(topic, shape);
    await send(topic, 'ann-2', 'bob-2');
    await inboxOf('ann', (inbox) => inbox.markAllRead());
    return async (t) => t.equal(await inboxOf('bob', (inbox) => inbox.unread()), 2);
  },

  async 'all users have read theirs, and one has left → everything goes'(topic, shape) {
    await send(topic, 'bob-1', 'ann-1');
    await asUser('ann', topic, 'key = $role', async (client) => {
      const consumer = await client.consumer(topic, 'ann');
      await consume(consumer, 1);
      await consumer.unsubscribe();
    });
    await changePartitions(topic, shape);
    await send(topic, 'bob-2');
    const texts = await asUser('bob', topic, 'key = $role', (client) => visit(client, topic, 'bob', 2));
    return async (t) => t.same([texts, await stored(topic)], [['bob-1', 'bob-2'], []]);
  },

  async 'the only subscription leaves → what it consumed goes'(topic, shape) {
    const consumer = await root.consumer(topic, 's');
    await send(topic, 'a', 'b');
    await changePartitions(topic, shape);
    await send(topic, 'c');
    await consume(consumer, 3);
    await consumer.unsubscribe();
    return async (t) => t.same(await stored(topic), []);
  },

  async 'the only subscription leaves a backlog → the next one gets exactly that'(topic, shape) {
    await send(topic, 'k-1', 'k-2', 'k-3');
    const consumer = await root.consumer(topic, 's', { type: 'Shared' });
    await consume(consumer, 3, (text) => text !== 'k-2');
    await consumer.unsubscribe();
    await changePartitions(topic, shape);
    await send(topic, 'k-4');
    return async (t) => t.same(await visit(root, topic, 'next', 2), ['k-2', 'k-4']);
  },

  async 'a token is narrower for a while → nothing is lost or repeated'(topic, shape) {
    const under = (groups, count, isChosen?) => asUser('ann', topic, `key IN (${groups})`, (client) => visit(client, topic, 'ann', count, isChosen));
    await send(topic, 'red-1', 'blue-1', 'blue-2', 'green-1', 'other-1');
    await under("'red', 'blue', 'green'", 4, (text) => text === 'blue-2');
    const seen = [await under("'red'", 1)];
    await changePartitions(topic, shape);
    await send(topic, 'red-2');
    seen.push(await under("'red'", 1));
    return async (t) => {
      seen.push(await under("'red', 'blue'", 1), await under("'red', 'blue', 'green'", 1), await under("'red', 'blue', 'green', 'other'", 1));
      t.same(seen, [['red-1'], ['red-2'], ['blue-1'], ['green-1'], ['other-1']]);
    };
  },

  async 'a first token is too narrow → a wider one gets what has waited'(topic, shape) {
    await send(topic, 'blue-1', 'red-1');
    const narrow = await asUser('ann', topic, "key = 'red'", (client) => visit(client, topic, 'ann', 1));
    await changePartitions(topic, shape);
    const wide = () => asUser('ann', topic, "key IN ('red', 'blue')", (client) => visit(client, topic, 'ann', 1));
    return async (t) => t.same([narrow, await wide()], [['red-1'], ['blue-1']]);
  },

  async 'the only user leaves a backlog → it waits for her return'(topic, shape) {
    await send(topic, 'ann-1', 'ann-2');
    await asUser('ann', topic, 'key = $role', async (client) => {
      const consumer = await client.consumer(topic, 'ann');
      await consume(consumer, 2, (text) => text === 'ann-1');
      await consumer.unsubscribe();
    });
    await changePartitions(topic, shape);
    return async (t) => t.same(await asUser('ann', topic, 'key = $role', (client) => visit(client, topic, 'ann', 1)), ['ann-2']);
  },

  async 'a withheld message outlives its TTL → a wider token does not get it'(topic) {
    const under = (filter) => asUser('ann', topic, filter, (client) => visit(client, topic, 'ann', 0));
    await admin.post(`${topics}/${topic}/messageTTL?messageTTL=259200`);
    await under("key IN ('red', 'blue')");
    await under("key = 'red'");
    await send(topic, 'blue-1');
    return async (t) => t.same([await stored(topic), await under("key IN ('red', 'blue')")], [['blue-1'], []]);
  },

  async 'waiting messages outlive their TTL → they are not delivered, and go'(topic) {
    await admin.post(`${topics}/${topic}/messageTTL?messageTTL=3600`);
    await send(topic, 'a', 'b');
    return async (t) => t.same([await stored(topic), await visit(root, topic, 's', 0)], [[], []]);
  },

  async 'a terminated topic is consumed → it goes with its messages'(topic, shape) {
    await send(topic, 'a');
    await changePartitions(topic, shape);
    await visit(root, topic, 's', 1);
    await terminate(admin, topic, shape);
    return async (t) => t.equal(await exists(topic), false);
  },

  async 'a terminated topic waits for its consumer → it stays'(topic, shape) {
    await send(topic, 'a');
    await terminate(admin, topic, shape);
    return async (t) => t.same(await stored(topic), ['a']);
  },

  async 'a topic is created by name, and never used → it stays'(topic) {
    return async (t) => t.equal(await exists(topic), true);
  },
};

async function exists(topic) {
  const lists = await Promise.all([topics, `${topics}/partitioned`, 'scalable/public/default'].map((path) => admin.get(path)));
  return lists.flat().some((name) => name.endsWith(`/${topic}`));
}

t.test('nine days after a restart', async (t) => {
  const checks = [];
  for (const [index, [title, prepare]] of Object.entries(situations).entries()) {
    const prepareOn = async (shape) => {
      const topic = `${shape}${index}`;
      await createTopic(admin, topic, shape);
      checks.push([`${shape}: ${title}`, await prepare(topic, shape)]);
    };
    await Promise.all(shapes.map(prepareOn));
  }
  await daybook.advance('2 seconds');
  await daybook.restart();
  await daybook.advance('9 days');
  for (const [title, check] of checks) await t.test(title, check);
});

for (const shape of shapes) {
  t.test(`${shape}: services start together → each gets all earlier messages or none`, async (t) => {
    const topic = `race-${shape}`;
    await createTopic(admin, topic, shape);
    await changePartitions(topic, shape);
    await send(topic, ...numbers(20));
    const start = async (name) => {
      await setTimeout(Number(name));
      await (Number(name) % 2 === 0 ? root.consumer(topic, name).ready() : admin.put(`${topics}/${topic}/subscription/${name}`));
    };
    await Promise.all(numbers(6).map(start));
    const { subscriptions } = await admin.get(`${topics}/${topic}/${shape === 'plain' ? 'stats' : 'partitioned-stats'}`);
    const backlogs = Object.values(subscriptions).map(({ msgBacklog }) => msgBacklog);
    t.same([Math.max(...backlogs), backlogs.filter((count) => count % 20 !== 0)], [20, []]);
  });

  t.test(`${shape}: a backlog quota → bounds what waits, until a consumer takes it`, async (t) => {
    const topic = `quota-${shape}`;
    await admin.post(`${namespace}/backlogQuota`, { limitSize: 10_000, policy: 'producer_exception' });
    await createTopic(admin, topic, shape);
    const isRefused = () =>
      root
        .producer(topic)
        .send('x'.repeat(4000), { key: 'k', timeoutMs: 500 })
        .then(
          () => false,
          () => true,
        );
    t.same([await isRefused(), await isRefused(), await isRefused(), await isRefused()], [false, false, false, true]);
    t.equal((await visit(root, topic, 's', 3)).length, 3);
    await until(async () => !(await isRefused()));
  });
}
