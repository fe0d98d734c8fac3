import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { topics, twoBrokers } from './two-brokers.ts';

const options = { type: 'Shared', start: 'earliest', deadLetters: { maxRetries: 1 } };

/** Makes dead letters of so many jobs, and redrives them as soon as the list has them. */
async function killAndRedrive({ client, admin }, count, between = async () => {}) {
  const worker = client.consumer('t', 's', options);
  for (let done = 0; done < count; done++) (await worker.receive()).nack({ isFinal: true });
  await until(async () => (await admin.get(`${topics}/t/subscription/s/jobs`)).counts.dead === count);
  await worker.close();
  await between();
  await admin.post(`${topics}/t-s-DLQ/redrive`);
  await until(async () => (await admin.get(`${topics}/t-s-DLQ/redrive`)).moved === count);
}

t.test('a redrive after a split → each job goes to the segment of its key, whose limit holds', async (t) => {
  const cluster = await twoBrokers(t);
  const { client, admin } = cluster;
  const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
  const send = (text) => Promise.all(keys.map((key) => client.producer('t').send(text, { key })));
  await admin.put('scalable/public/default/t');
  await send('old');
  await killAndRedrive(cluster, keys.length, async () => {
    await admin.post('scalable/public/default/t/split/0');
    await send('new');
  });
  const worker = client.consumer('t', 's', { ...options, concurrencyPerKey: 1 });
  const running = [];
  for (const _ of keys) running.push((await worker.receive()).key);
  t.same([running.sort(), await worker.receive({ timeoutMs: 500 })], [keys, undefined]);
});

t.test('a replay of a job that was redriven twice → its messages run one after another', async (t) => {
  const cluster = await twoBrokers(t);
  const { client, admin } = cluster;
  const id = await client.producer('t').send('job');
  await killAndRedrive(cluster, 1);
  await killAndRedrive(cluster, 1);
  await admin.post(`${topics}/t/subscription/s/resetcursor/0`);
  const events = [];
  const handler = async (job) => {
    events.push(job.id);
    await sleep(100);
    events.push('end');
  };
  void client.consumer('t', 's', options).run(handler, { concurrency: 5 });
  await until(() => events.length === 6);
  t.same(events, [id, 'end', id, 'end', id, 'end']);
});
