import { tokenOf } from '@daybook/broker/front-end/testing';
import type { Client, Producer } from '@daybook/client';
import t, { type Test } from 'tap';
import { createTopic, keepEverything, shapes } from './shapes.ts';
import { namespace, topics } from './two-brokers.ts';
import { securedBrokers, statusOf, userToken } from './users.ts';

async function withRoles(t: Test) {
  const brokers = await securedBrokers(t);
  await keepEverything(brokers.admin);
  for (const role of ['bot', 'other']) await brokers.admin.post(`${namespace}/permissions/${role}`, ['produce']);
  return { ...brokers, bot: brokers.clientOf(await tokenOf('bot')), other: brokers.clientOf(await tokenOf('other')) };
}

/** Lets a reader create the topic in this shape, as a page does that opens before its answer begins. */
async function prepare(root: Client, topic: string, shape: string): Promise<void> {
  if (shape === 'partitioned')
    await root.admin.post(`${namespace}/autoTopicCreation`, { allowAutoTopicCreation: true, topicType: shape, defaultNumPartitions: 3 });
  const reader = await root.reader(shape === 'scalable' ? `topic://public/default/${topic}` : topic);
  await reader.close();
}

async function attempt(client: Client, topic: string, ...parts: string[]): Promise<Producer> {
  const producer = await client.producer(topic, { accessMode: 'ExclusiveWithFencing' });
  await producer.send('', { key: 'answer', properties: { start: 'true' } });
  for (const part of parts) await producer.send(part, { key: 'answer' });
  return producer;
}

async function answerIn(client: Client, topic: string): Promise<string> {
  let text = '';
  for await (const part of client.reader(topic, { startAfter: 'earliest' })) text = part.properties.start ? '' : text + part.text;
  return text;
}

for (const shape of shapes) {
  t.test(`${shape}: a retry → fences its predecessor, and ends the answer without an admin`, async (t) => {
    const { root, admin, bot } = await withRoles(t);
    await prepare(root, 't', shape);
    const live = answerIn(root, 't');
    const first = await attempt(bot, 't', 'Yes,', ' do');
    const second = await attempt(bot, 't', 'No,');
    await t.rejects(first.send(' it', { key: 'answer' }));
    await t.rejects(first.terminate());
    await t.rejects(bot.admin.put(`${topics}/t/terminate/exclusive?topicEpochs=0x1`), { status: 409 }, 'a request that was under way');
    await admin.put(`${namespace}/unload`);
    if (shape === 'scalable') await admin.post('scalable/public/default/t/split/0');
    const pending = second.send(' never', { key: 'answer' });
    await second.terminate();
    await pending;
    await second.terminate();
    t.same([await live, await answerIn(root, 't')], ['No, never', 'No, never']);
    await t.rejects(second.send('late'), { code: 'REFUSED', status: 412 });
    await t.rejects(attempt(bot, 't'), { code: 'REFUSED', status: 412 });
  });

  t.test(`${shape}: a retry begins during the termination → readers get one whole attempt`, async (t) => {
    const { root, bot } = await withRoles(t);
    for (let turnsCount = 0; turnsCount < 40; turnsCount += 4) {
      const topic = `t${turnsCount}`;
      await prepare(root, topic, shape);
      const first = await attempt(bot, topic, 'a', 'b');
      const ended = statusOf(first.terminate());
      for (let turn = 0; turn < turnsCount; turn++) await new Promise(setImmediate);
      const retried = await statusOf(attempt(bot, topic, 'c', 'd').then((second) => second.terminate()));
      t.same([await answerIn(root, topic), retried], (await ended) === 200 ? ['ab', 412] : ['cd', 200]);
    }
  });

  t.test(`${shape}: a topic that others use or have set up → only an admin's producer terminates it`, async (t) => {
    const { root, admin, bot, other } = await withRoles(t);
    const send = async (client: Client, topic: string) => {
      const producer = client.producer(topic);
      await producer.send('x');
      await producer.close();
    };
    const configure =
      (part: string, value: object, method = 'post') =>
      async (topic: string) => {
        await (await attempt(bot, topic)).close();
        await admin[method](`${topics}/${topic}/${part}`, value);
      };
    const uses: Record<string, (topic: string) => Promise<unknown>> = {
      earlier: (topic) => send(other, topic),
      exclusive: (topic) => attempt(other, topic),
      between: async (topic) => (await attempt(bot, topic)).close().then(() => send(other, topic)),
      truncated: (topic) => send(other, topic).then(() => admin.delete(`${topics}/${topic}/truncate`)),
      subscribed: (topic) => admin.put(`${topics}/${topic}/subscription/s`),
      'letters-DLQ': async () => {},
      retaining: configure('retention', { retentionTimeInMinutes: -1, retentionSizeInMB: -1 }),
      described: configure('properties', { owner: 'finance' }, 'put'),
      granted: configure('permissions/other', ['consume']),
      named: (topic) => createTopic(admin, topic, shape),
      opened: async (topic) => (await other.producer(topic)).close(),
      taken: async (topic) => (await other.producer(topic, { accessMode: 'Exclusive' })).close(),
    };
    for (const [topic, use] of Object.entries(uses)) {
      if (topic !== 'named') await prepare(root, topic, shape);
      await use(topic);
      await admin.put(`${namespace}/unload`);
      const producer = await attempt(bot, topic);
      await t.rejects(producer.terminate(), { code: 'REFUSED', status: 403 }, topic);
      await producer.send('still open');
      await (await attempt(root, topic)).terminate();
    }
  });
}

t.test('a shared producer, a user, one partition or no epoch → nothing is terminated', async (t) => {
  const { admin, bot, clientOf } = await withRoles(t);
  await createTopic(admin, 't', 'partitioned');
  await t.rejects(bot.producer('t').terminate(), { code: 'BAD_ARGUMENT' });
  const producer = await attempt(bot, 't');
  const user = clientOf(await userToken('bot', [{ topic: 'public/default/t', actions: ['produce'] }]));
  const end = (client: Client, topic: string, query: string) => statusOf(client.admin.put(`${topics}/${topic}/terminate/exclusive${query}`));
  t.equal(await end(user, 't', '?topicEpochs=0x3'), 403);
  t.equal(await end(bot, 't-partition-1', '?topicEpochs=0x1'), 405);
  for (const query of ['', '?topicEpochs=new', '?topicEpochs=-1x3']) t.equal(await end(bot, 't', query), 400);
  await producer.send('still open');
});

t.test('an answer without parts, on a socket of its own → is terminated, and refuses later producers', async (t) => {
  const { root, clientOf } = await withRoles(t);
  const bot = clientOf(await tokenOf('bot'), { isMultiplexed: false });
  await bot.producer('t', { accessMode: 'Exclusive' }).terminate();
  t.equal(await answerIn(root, 't'), '');
  await t.rejects(attempt(bot, 't'), { code: 'REFUSED', status: 412 });
});
