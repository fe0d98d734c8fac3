import type { Client, Reader } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { createTopic, keepEverything, shapes, terminate } from './shapes.ts';
import { numbers, topics, twoBrokers } from './two-brokers.ts';

async function readAll(reader: Reader): Promise<string[]> {
  const texts: string[] = [];
  for await (const { text } of reader) texts.push(text);
  return texts;
}

const fromStart = (client: Client, topic: string, options = {}) => readAll(client.reader(topic, { startAfter: 'earliest', ...options }));

for (const shape of shapes)
  for (const place of ['first', 'second'] as const)
    t.test(`a ${shape} topic on the ${place} broker is terminated → loops end after the last message, and producers are refused`, async (t) => {
      const { client, admin, moveTo, ...brokers } = await twoBrokers(t);
      await moveTo(brokers[place]);
      await keepEverything(admin);
      await createTopic(admin, 't', shape);
      const live = readAll(await client.reader('t', { prefetchCount: 4 }));
      const producer = client.producer('t');
      const sent = numbers(60);
      await Promise.all(sent.slice(0, 30).map((text) => producer.send(text, { key: 'a' })));
      // A sealed segment is terminated too, which must end nothing.
      if (shape === 'scalable') await admin.post('scalable/public/default/t/split/0');
      await Promise.all(sent.slice(30).map((text) => producer.send(text, { key: 'a' })));
      await terminate(admin, 't', shape);
      t.same(await live, sent);
      t.same(await fromStart(client, 't'), sent);
      t.same(await fromStart(client, 't', { filter: "key = 'b'" }), []);
      const late = client.reader('t');
      t.same(await readAll(late), []);
      await late.ready();
      const refusal = await client
        .producer('t', { name: 'late' })
        .send('more', { timeoutMs: 5000 })
        .catch((error) => error);
      t.match(refusal, { code: 'REFUSED', status: 412, message: /was terminated/ });
      await t.rejects(producer.send('more'), { code: 'REFUSED', status: 412 }, 'a connected producer');
    });

t.test('a partitioned topic becomes scalable → its readers go on', async (t) => {
  const { client, admin } = await twoBrokers(t);
  await createTopic(admin, 't', 'partitioned');
  const live = readAll(await client.reader('t'));
  await admin.post('scalable/public/default/t/migrate');
  await client.producer('t').send('after');
  await terminate(admin, 't', 'scalable');
  t.same(await live, ['after']);
});

t.test('a transaction is open at the termination → the loop ends after its outcome', async (t) => {
  const { client, admin } = await twoBrokers(t);
  const live = readAll(await client.reader('t'));
  const producer = client.producer('t');
  await client.transaction(async (transaction) => {
    await transaction.send(producer, 'committed');
    await terminate(admin, 't', 'plain');
  });
  t.same(await live, ['committed']);
});

t.test('a loop is left → its reader is closed', async (t) => {
  const { client, admin } = await twoBrokers(t);
  const reader = await client.reader('t');
  await client.producer('t').send('one');
  for await (const _ of reader) break;
  const subscriptionsOf = async () => Object.keys(((await admin.get(`${topics}/t/stats`)) as { subscriptions: object }).subscriptions);
  await until(async () => (await subscriptionsOf()).length === 0);
  await t.rejects(reader.receive(), { code: 'CLOSED' });
});
