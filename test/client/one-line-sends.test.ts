import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { numbers, textsOf, topics, twoBrokers } from './two-brokers.ts';

t.test('client.producer(topic).send() in a loop → one producer, in order, and none once it is idle', async (t) => {
  const { client, admin, read } = await twoBrokers(t);
  const countOf = async (topic: string) => ((await admin.get(`${topics}/${topic}/stats`)) as { publishers: unknown[] }).publishers.length;
  for (const text of numbers(20)) await client.producer('replies').send(text);
  await Promise.all(numbers(20).map((text) => client.producer('replies').send(text)));
  t.equal(await countOf('replies'), 1);
  t.same(textsOf(await read(40, 'replies')), [...numbers(20), ...numbers(20)]);

  const closed = client.producer('replies');
  const rested = client.producer('replies');
  const sent = [closed.send('a'), rested.send('b')];
  await closed.close();
  await Promise.all(sent);
  await t.rejects(closed.send('c'), { code: 'CLOSED' });

  const kept = client.producer('kept');
  const awaited = client.producer('awaited');
  await kept.send('once');
  await kept.send('again');
  await (await awaited).send('once');
  const last = client.producer('replies');
  await last.send('last');
  await until(async () => (await countOf('replies')) === 0);
  t.same([await countOf('kept'), await countOf('awaited')], [1, 1]);
  await rested.send('awake');
  t.equal(textsOf(await read(44, 'replies')).at(-1), 'awake');
  await client.close();
  await t.rejects(last.send('too late'), { code: 'CLOSED' });
});

t.test('producers that are awaited before they send → one connection, until the last one closes', async (t) => {
  const { client, admin } = await twoBrokers(t);
  const count = async () => ((await admin.get(`${topics}/t/stats`)) as { publishers: unknown[] }).publishers.length;
  const producers = [];
  for (const text of numbers(5)) {
    producers.push(await client.producer('t'));
    await producers.at(-1).send(text);
  }
  const [last, ...others] = producers;
  await Promise.all(others.map((producer) => producer.close()));
  t.same([await count(), last.state, others[0].state], [1, 'connected', 'closed']);
  const id = await last.send('once', { idempotencyKey: 'k' });
  t.same(await last.sendOnce('again', { idempotencyKey: 'k' }), { id, isDuplicate: true });
  await last.close();
  await until(async () => (await count()) === 0);
});

t.test('a one-line send right after the topic was moved or recreated → as with a new producer', async (t) => {
  const { client, admin, read, moveTo, first, second } = await twoBrokers(t);
  for (const round of numbers(6)) {
    await client.producer('t').send('before');
    await moveTo(Number(round) % 2 === 0 ? second : first);
    await client.transaction((tx) => tx.send(client.producer('t'), 'moved'));
    await admin.delete(`${topics}/t?force=true`);
    await admin.put(`${topics}/t`);
    await client.producer('t').send(round);
    t.same(textsOf(await read(1, 't')), [round]);
  }
});

t.test('one-line sends around a sendAll, a transaction or a typed send → the same producer', async (t) => {
  const { client } = await twoBrokers(t);
  const nameOfSend = async (): Promise<string> => {
    const producer = client.producer('t');
    await producer.send('one');
    return producer.name;
  };
  const first = await nameOfSend();
  await client.producer('t').sendAll(['two']);
  await client.transaction((tx) => tx.send(client.producer('t'), 'three'));
  await client.producer('t', { schema: { parse: (value) => value } }).send(4);
  t.equal(await nameOfSend(), first);
});
