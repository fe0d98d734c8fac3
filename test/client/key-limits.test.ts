import { setTimeout as sleep } from 'node:timers/promises';
import { Client, type ConsumerMessage, type ConsumerOptions } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { createTopic } from './shapes.ts';
import { numbers, topics, twoBrokers } from './two-brokers.ts';

const scalable = 'scalable/public/default/t';
const keys = ['ann', 'bob', 'cy', 'di', 'ed', 'flo'];
const limitOfOne: ConsumerOptions = { type: 'Shared', start: 'earliest', concurrencyPerKey: 1 };

/** The namespace `public/far` is on the second broker. `work` starts a worker on each broker, whose jobs run until `finish`. */
async function setUp(t: Test) {
  const cluster = await twoBrokers(t);
  const other = new Client(`http://${cluster.second.base}`);
  t.teardown(() => other.close({ timeoutMs: 100 }));
  await cluster.admin.put('namespaces/public/far', {});
  await cluster.moveTo(cluster.first);
  await cluster.moveTo(cluster.second, 'namespaces/public/far');
  const begun: string[] = [];
  const { promise, resolve: finish } = Promise.withResolvers<void>();
  t.teardown(finish);
  const hold = ({ text }: ConsumerMessage): unknown => begun.push(text) && promise;
  const work = async (topic: Parameters<Client['consumer']>[0], options = limitOfOne, handler = hold) => {
    const consumers = [cluster.client, other].map((one) => one.consumer(topic, 's', options));
    for (const consumer of consumers) void consumer.run(handler, { concurrency: 10 });
    await Promise.all(consumers.map((consumer) => consumer.ready()));
    return consumers;
  };
  const send = (topic: string, text: string) => Promise.all(keys.map((key) => cluster.client.producer(topic).send(text, { key })));
  return { ...cluster, begun, finish, work, send };
}

const changes = {
  'a split': [`${scalable}?numInitialSegments=1`, undefined, `${scalable}/split/0`],
  'a merge': [`${scalable}?numInitialSegments=2`, undefined, `${scalable}/merge/0/1`],
  'added partitions': [`${topics}/t/partitions`, 2, `${topics}/t/partitions`, 5],
  'a conversion': [`${topics}/t/partitions`, 2, `${scalable}/migrate?force=true`],
} as const;

for (const [name, [path, body, changePath, changeBody]] of Object.entries(changes)) {
  t.test(`${name} while each key runs a job → the next ones wait for those, and jobs without a key do not`, async (t) => {
    const { admin, client, begun, finish, work, send } = await setUp(t);
    await admin.put(path, body);
    await work('t');
    await send('t', 'first');
    await until(() => begun.length === keys.length);
    await admin.post(changePath, changeBody);
    await sleep(200);
    await send('t', 'second');
    await client.producer('t').send('free');
    await until(() => begun.includes('free'));
    await sleep(200);
    t.notOk(begun.includes('second'));
    finish();
    await until(() => begun.length === 2 * keys.length + 1);
  });
}

t.test('a list of topics on two brokers → the limit holds while the topic with the running jobs moves', async (t) => {
  const { first, moveTo, begun, finish, work, send } = await setUp(t);
  await work(['t', 'public/far/t']);
  await send('public/far/t', 'first');
  await until(() => begun.length === keys.length);
  await send('t', 'second');
  await moveTo(first, 'namespaces/public/far');
  await sleep(300);
  t.notOk(begun.includes('second'));
  finish();
  await until(() => begun.length === 2 * keys.length);
});

t.test('a topic appears for a pattern → it shares the limit', async (t) => {
  const { client, begun, finish, work, send } = await setUp(t);
  await send('job-a', 'first');
  await work({ pattern: 'persistent://public/default/job-.*' });
  await until(() => begun.length === keys.length);
  await send('job-b', 'second');
  await client.producer('job-b').send('free');
  await until(() => begun.includes('free'));
  await sleep(200);
  t.notOk(begun.includes('second'));
  finish();
  await until(() => begun.length === 2 * keys.length + 1);
});

for (const isPrioritized of [false, true]) {
  t.test(`one key in two topics, isPrioritized ${isPrioritized} → ${isPrioritized ? 'the urgent one goes first' : 'they take turns'}`, async (t) => {
    const { admin, client, work } = await setUp(t);
    await createTopic(admin, 't', 'partitioned');
    const names = ['public/far/t', 't'];
    for (const name of names) await client.producer(name).sendAll(Array(40).fill(name), { key: 'ann' });
    const done: string[] = [];
    let runningCount = 0;
    let mostCount = 0;
    await work(names, { ...limitOfOne, isPrioritized }, async ({ text }) => {
      mostCount = Math.max(mostCount, ++runningCount);
      await sleep(2);
      runningCount--;
      done.push(text);
    });
    await until(() => done.length === 80);
    const laterCount = done.slice(0, 40).filter((text) => text === 't').length;
    t.equal(mostCount, 1);
    t.ok(isPrioritized ? laterCount <= 5 : laterCount >= 10 && laterCount <= 30, `${laterCount} of the first 40 are from the later topic`);
  });
}

t.test('the workers of a list are replaced by workers of each topic → each topic has its own limit again', async (t) => {
  const { client, begun, work, send } = await setUp(t);
  let doneCount = 0;
  const consumers = await work(['a', 'b'], limitOfOne, () => doneCount++);
  for (const name of ['a', 'b']) await client.producer(name).sendAll(numbers(5), { key: 'ann' });
  await until(() => doneCount === 10);
  await Promise.all(consumers.map((consumer) => consumer.close()));
  for (const name of ['a', 'b']) await work(name);
  for (const name of ['a', 'b']) await send(name, name);
  await until(() => begun.length === 2 * keys.length);
  t.same(new Set(begun), new Set(['a', 'b']));
});
