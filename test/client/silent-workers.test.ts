import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';
import { numbers, topics, twoBrokers } from './two-brokers.ts';

const quiet = { onError: () => {} };

async function setUp(t) {
  const cluster = await twoBrokers(t);
  const proxy = await TcpProxy.start(() => cluster.first.frontEnd.port);
  const remote = new Client(`http://127.0.0.1:${proxy.port}`);
  t.teardown(async () => {
    await remote.close({ timeoutMs: 100 });
    await proxy.close();
  });
  const counts = async () => (await cluster.admin.get(`${topics}/t/subscription/s/jobs`)).counts;
  return { ...cluster, proxy, remote, counts };
}

t.jobs = 3;

t.test('a worker loses its network → its signal has fired when another worker begins the job', async (t) => {
  const { client, remote, proxy } = await setUp(t);
  await client.producer('t').send('job');
  let signal: AbortSignal | undefined;
  const handler = (job) => {
    signal = job.signal;
    return sleep(60_000, undefined, { signal });
  };
  void remote.consumer('t', 's', { type: 'Shared' }).run(handler, quiet);
  await until(() => signal !== undefined);
  const next = await client.consumer('t', 's', { type: 'Shared' });
  await proxy.close();
  await next.receive();
  t.match(signal?.reason, { code: 'REFUSED', message: /could not be reached in time/ });
});

t.test('a worker without a timeout extends its job, and loses its network → nobody gets the job until the extension ends', async (t) => {
  const { client, remote, proxy, counts } = await setUp(t);
  await client.producer('t').send('job');
  const job = await remote.consumer('t', 's', { type: 'Shared' }).receive();
  const { signal } = job;
  const endMs = Date.now() + 3000;
  await job.extend(3000);
  await proxy.close();
  const next = client.consumer('t', 's', { type: 'Shared' }).receive();
  await sleep(1500);
  t.match([signal.aborted, await counts()], [false, { running: 1 }]);
  await next;
  t.same([Date.now() >= endMs, signal.aborted], [true, true]);
});

t.test('the subscription is reset → an extension holds for a worker that is out of reach, and ends for one that has heard of it', async (t) => {
  const { client, admin, remote, proxy } = await setUp(t);
  await client.producer('t').sendAll(['absent', 'present']);
  const options = { type: 'Shared', prefetchCount: 0 };
  const present = () => client.consumer('t', 's', options);
  await (await remote.consumer('t', 's', options).receive()).extend(60_000);
  await (await present().receive()).extend(60_000);
  await proxy.close();
  await admin.post(`${topics}/t/subscription/s/resetcursor/0`);
  const next = present();
  t.same([(await next.receive()).text, await next.receive({ timeoutMs: 1000 })], ['present', undefined]);
});

t.test('a busy worker has prefetched a batch → those jobs are waiting, and go to a worker that connects later', async (t) => {
  const { client, remote, counts } = await setUp(t);
  const producer = client.producer('t');
  const ids = await Promise.all(numbers(20).map((text) => producer.send(text)));
  const busy = remote.consumer('t', 's', { type: 'Shared', prefetchCount: 100, deadLetters: { maxRetries: 1 } });
  void busy.run(({ signal }) => sleep(60_000, undefined, { signal }), quiet);
  await until(async () => (await counts().catch(() => ({}))).running === 1);
  t.equal(await client.cancel('t', 's', ids[19]), 'waiting');
  t.match(await counts(), { running: 1, waiting: 18 });
  const retries = [];
  void client.consumer('t', 's', { type: 'Shared' }).run(({ redeliveryCount }) => retries.push(redeliveryCount));
  await until(() => retries.length === 18);
  t.same(new Set(retries), new Set([0]));
  t.same(await remote.close({ timeoutMs: 10 }), { abandonedIds: [ids[0]] });
});

t.test('a shared consumer only polls, with long pauses → it keeps what it has fetched for the next call', async (t) => {
  const { client } = await setUp(t);
  const consumer = await client.consumer('t', 's', { type: 'Shared' });
  t.equal(await consumer.receive({ timeoutMs: 0 }), undefined);
  await client.producer('t').sendAll(['one', 'two']);
  await sleep(2500);
  t.same([(await consumer.receive({ timeoutMs: 0 }))?.text, (await consumer.receive({ timeoutMs: 0 }))?.text], ['one', 'two']);
});

for (const [what, path, isStopped] of [
  ['expire', 'expireMessages/1', false],
  ['are skipped', 'skip_all', true],
])
  t.test(`jobs ${what} → a worker drops those that it has prefetched`, async (t) => {
    const { client, admin, counts } = await setUp(t);
    await client.producer('t').sendAll(numbers(5));
    const consumer = client.consumer('t', 's');
    const { signal } = await consumer.receive();
    await until(async () => (await counts()).running === 1);
    await sleep(1100);
    await admin.post(`${topics}/t/subscription/s/${path}`);
    await client.producer('t').send('later');
    await until(async () => (await admin.get(`${topics}/t/stats`)).subscriptions.s.unackedMessages === 1);
    await sleep(200);
    t.same([(await consumer.receive()).text, signal.aborted], ['later', isStopped]);
  });
