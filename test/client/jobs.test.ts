import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';
import { createTopic, shapes } from './shapes.ts';
import { numbers, topics, twoBrokers } from './two-brokers.ts';

/** The other broker owns the topic `t`. `move` gives it to the broker that does not have it. */
async function setUp(t, shape = 'plain') {
  const cluster = await twoBrokers(t);
  await createTopic(cluster.admin, 't', shape);
  let owner = cluster.first;
  const move = () => {
    owner = owner === cluster.first ? cluster.second : cluster.first;
    return cluster.moveTo(owner);
  };
  await move();
  const other = (options = {}) => {
    const client = new Client({ url: `http://${cluster.second.base}`, ...options });
    t.teardown(() => client.close({ timeoutMs: 100 }));
    return client;
  };
  return { ...cluster, move, other };
}

const quiet = { onError: () => {} };
const aborted = ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve));

for (const [index, type] of ['Shared', 'Key_Shared', 'Exclusive', 'Failover'].entries()) {
  const shape = shapes[index % shapes.length];
  t.test(`${type} on a ${shape} topic: a failure in a batch, a move and a new worker → its delay, count and reason hold`, async (t) => {
    const { client, move, other, read } = await setUp(t, shape);
    const options = { type, start: 'earliest', deadLetters: { maxRetries: 1 } };
    await client.producer('t').sendAll(['fails', 'later'], { key: 'k' });
    const first = client.consumer('t', 's', options);
    (await first.receive()).nack({ delayMs: 1500, reason: 'first' });
    const dueMs = Date.now() + 1500;
    await first.close();
    await move();
    const seen = [];
    const handler = ({ text, redeliveryCount }) => {
      seen.push(`${text} ${redeliveryCount}`);
      if (text !== 'fails') return;
      t.ok(Date.now() >= dueMs - 5, 'not early');
      throw new Error('fetch failed', { cause: new AggregateError([new Error('connect ECONNREFUSED')]) });
    };
    void other().consumer('t', 's', options).run(handler, quiet);
    t.equal((await read(1, 't-s-DLQ'))[0].properties.FAILURE_REASON, 'fetch failed: connect ECONNREFUSED');
    await until(() => seen.length === 2);
    t.same(seen, type === 'Shared' ? ['later 0', 'fails 1'] : ['fails 1', 'later 0']);
  });
}

t.test('a failing key with more messages than a lane keeps → other keys pass, and its own follow in order', async (t) => {
  const { client, move } = await setUp(t);
  await client.producer('t', { isBatching: false }).sendAll(numbers(300), { key: 'down' });
  await client.producer('t').send('other', { key: 'up' });
  const done = [];
  const handler = ({ text, key }) => {
    if (key === 'down' && done.length === 0) throw new Error('503');
    done.push(text);
  };
  void client.consumer('t', 's', { retryDelayMs: 200, prefetchCount: 10 }).run(handler, quiet);
  await until(() => done.length > 100);
  await move();
  await until(() => done.length >= 301);
  t.same(done, ['other', ...numbers(300)]);
});

for (const isRestarted of [false, true]) {
  t.test(
    `a key fails in a segment that splits${isRestarted ? ', and its worker is replaced' : ''} → only that key waits in the children`,
    async (t) => {
      const { client, admin } = await setUp(t, 'scalable');
      const producer = client.producer('t', { isBatching: false });
      await producer.sendAll(['a', 'b'], { key: 'down' });
      const done = [];
      let failuresCount = 0;
      const handler = ({ text }) => {
        if (text === 'a' && !done.includes('other')) throw new Error(`failure ${++failuresCount}`);
        done.push(text);
      };
      const options = { start: 'earliest', retryDelayMs: 300, retryDelayMaxMs: 300, prefetchCount: 5 };
      const first = client.consumer('t', 's', options);
      void first.run(handler, quiet);
      await until(() => failuresCount > 0);
      if (isRestarted) await first.close();
      await admin.post('scalable/public/default/t/split/0');
      await producer.sendAll(numbers(100), { key: 'down' });
      for (const key of numbers(8)) await producer.send('-', { key });
      await producer.send('other', { key: 'up' });
      if (isRestarted) void client.consumer('t', 's', options).run(handler, quiet);
      await until(() => done.length === 111);
      t.same(
        done.filter((text) => text !== '-'),
        ['other', 'a', 'b', ...numbers(100)],
      );
    },
  );
}

for (const [shape, isBatching] of [
  ['plain', false],
  ['partitioned', true],
]) {
  t.test(
    `concurrencyPerKey on a ${shape} topic, batching ${isBatching} → two workers keep the limit through a move, and every job runs once`,
    async (t) => {
      const { client, move, other } = await setUp(t, shape);
      for (const key of ['big', 'small']) await client.producer('t', { isBatching }).sendAll(numbers(key === 'big' ? 200 : 5), { key });
      const running = { big: 0, small: 0 };
      const done = [];
      let runningMax = 0;
      const handler = async ({ key, text }) => {
        runningMax = Math.max(runningMax, ++running[key]);
        await sleep(5);
        running[key]--;
        done.push(`${key} ${text}`);
      };
      for (const one of [client, other()])
        void one.consumer('t', 's', { type: 'Shared', start: 'earliest', concurrencyPerKey: 2 }).run(handler, { concurrency: 3 });
      await until(() => done.length > 50);
      await move();
      await until(() => done.length >= 205);
      t.same([runningMax, done.length, new Set(done).size], [2, 205, 205]);
      t.ok(done.indexOf('small 4') < 100, 'the small key does not wait for the big one');
    },
  );
}

t.test('isPrioritized, with topics on another broker → the later topic waits until the earlier one is empty', async (t) => {
  const { client } = await setUp(t, 'partitioned');
  for (const topic of ['low', 't']) await client.producer(topic, { isBatching: false }).sendAll(Array(8).fill(topic));
  const done = [];
  void client.consumer(['t', 'low'], 's', { type: 'Shared', start: 'earliest', isPrioritized: true }).run(({ text }) => done.push(text));
  await until(() => done.length === 16);
  t.same(done, [...Array(8).fill('t'), ...Array(8).fill('low')]);
});

t.test('a job that times out or is cancelled → its signal fires, and its return acknowledges nothing', async (t) => {
  const { client } = await setUp(t);
  const id = await client.producer('t').send('job');
  const counts = [];
  const reasons = [];
  void client.consumer('t', 's', { type: 'Shared', ackTimeoutMs: 1000 }).run(async (job) => {
    counts.push(job.redeliveryCount);
    await aborted(job);
    reasons.push(job.signal.reason.message);
    await t.rejects(job.extend(1000), { code: 'REFUSED' });
  });
  await until(() => counts.length === 2);
  t.equal(await client.cancel('t', 's', id), 'running');
  await until(() => reasons.length === 2);
  t.same(counts, [0, 1]);
  t.match(reasons, [/timeout has passed/, /cancelled/]);
});

for (const type of ['Shared', 'Exclusive']) {
  t.test(`${type}: a handler hangs and ignores its signal → the next attempt and the key's next job run beside it`, async (t) => {
    const { client } = await setUp(t);
    t.capture(console, 'error');
    await client.producer('t').sendAll(['hangs', 'next'], { key: 'k' });
    const done = [];
    const handler = ({ text, redeliveryCount }) =>
      text === 'hangs' && redeliveryCount === 0 ? new Promise(() => {}) : done.push(`${text} ${redeliveryCount}`);
    void client.consumer('t', 's', { type, ackTimeoutMs: 1000, deadLetters: { maxRetries: 1 } }).run(handler, { concurrency: 2 });
    await until(() => done.length === 2);
    t.same(done.sort(), ['hangs 1', 'next 0']);
  });
}

t.test('a worker is cut off → its signal fires at the timeout', async (t) => {
  const { client, first } = await setUp(t);
  const proxy = await TcpProxy.start(() => first.frontEnd.port);
  const worker = new Client(`http://127.0.0.1:${proxy.port}`);
  t.teardown(() => worker.close({ timeoutMs: 100 }));
  await client.producer('t').send('job');
  const job = await worker.consumer('t', 's', { ackTimeoutMs: 1000 }).receive();
  await proxy.close();
  await until(() => job.signal.aborted);
  t.match(job.signal.reason.message, /timeout has passed/);
});

for (const before of ['Exclusive', 'Shared', 'Key_Shared'])
  for (const type of ['Exclusive', 'Key_Shared'].filter((other) => other !== before))
    t.test(`a ${before} worker is cut off, and a ${type} one connects → its job comes before the later ones of that key`, async (t) => {
      const { client, first, admin } = await setUp(t);
      const proxy = await TcpProxy.start(() => first.frontEnd.port);
      const worker = new Client(`http://127.0.0.1:${proxy.port}`);
      t.teardown(() => worker.close({ timeoutMs: 100 }));
      await client.producer('t').send('held', { key: 'k' });
      await worker.consumer('t', 's', { type: before, ackTimeoutMs: 60_000 }).receive();
      await proxy.close();
      await until(async () => (await admin.get(`${topics}/t/stats`)).subscriptions.s.consumers.length === 0);
      await client.producer('t').send('later', { key: 'k' });
      const next = client.consumer('t', 's', { type });
      t.same([(await next.receive()).text, (await next.receive()).text], ['held', 'later']);
    });

t.test('close while the topic moves → the last acknowledgement holds', async (t) => {
  const { client, admin, move } = await setUp(t, 'partitioned');
  for (const text of numbers(5)) {
    await client.producer('t').send(text);
    const consumer = client.consumer('t', 's', { type: 'Shared' });
    const job = await consumer.receive();
    t.equal(job.text, text);
    const moved = move();
    await sleep(3 * Number(text));
    job.ack();
    await consumer.close();
    await moved;
  }
  t.equal((await admin.get(`${topics}/t/partitioned-stats`)).subscriptions.s.msgBacklog, 0);
});

t.test('batched and delayed jobs → they take turns with other keys, and yield to an earlier topic', async (t) => {
  const { client } = await setUp(t);
  const deliverAt = new Date(Date.now() + 500);
  await client.producer('t').sendAll(Array(200).fill('a'), { key: 'a', deliverAt });
  await client.producer('t').send('b', { key: 'b', deliverAt });
  const keys = [];
  void client.consumer('t', 's', { type: 'Shared', concurrencyPerKey: 2 }).run(({ key }) => keys.push(key), { concurrency: 2 });
  await until(() => keys.length === 201);
  t.ok(keys.indexOf('b') < 10, `b is number ${keys.indexOf('b')}`);

  await client.producer('bulk').sendAll(Array(200).fill('bulk'));
  const texts = [];
  void client.consumer(['urgent', 'bulk'], 's', { type: 'Shared', start: 'earliest', isPrioritized: true }).run(async ({ text }) => {
    if (texts.push(text) === 1) await client.producer('urgent').send('urgent');
  });
  await until(() => texts.length === 201);
  t.ok(texts.indexOf('urgent') < 5, `the urgent job is number ${texts.indexOf('urgent')}`);
});

t.test('close gives up on a handler → it says so, and the job stays without a failure', async (t) => {
  const { client, admin, other } = await setUp(t);
  t.capture(console, 'error');
  const events = [];
  const worker = other({ onConnection: ({ kind }) => events.push(kind) });
  await client.producer('t').send('job');
  let isBegun = false;
  const running = worker.consumer('t', 's').run((job) => {
    isBegun = true;
    return aborted(job);
  });
  await until(() => isBegun);
  await worker.close({ timeoutMs: 50 });
  await running;
  t.ok(events.includes('abandoned'));
  t.equal((await admin.get(`${topics}/t/stats`)).subscriptions.s.msgBacklog, 1);
  t.match(await client.consumer('t', 's').receive(), { text: 'job', redeliveryCount: 0 });
});

t.test('close during a handler that waits for a reply → the handler gets it, and takes no further job', async (t) => {
  const { client, other } = await setUp(t);
  const worker = other();
  await client.producer('t').sendAll(['first', 'second']);
  const replies = await worker.consumer('replies', 's');
  const seen = [];
  void worker.consumer('t', 's').run(async ({ text }) => {
    seen.push(text);
    for await (const reply of replies) return seen.push(reply.text);
  });
  await until(() => seen.length === 1);
  const closed = worker.close();
  await client.producer('replies').send('reply');
  await closed;
  t.same(seen, ['first', 'reply']);
  t.equal((await client.consumer('t', 's').receive()).text, 'second');
});

t.test('job options that cannot apply → refused', async (t) => {
  const client = new Client('http://127.0.0.1:1');
  t.throws(() => client.consumer('t', 's', { concurrencyPerKey: 1 }), { code: 'BAD_ARGUMENT', message: /Shared/ });
  t.throws(() => client.consumer('t', 's', { type: 'Shared', concurrencyPerKey: 0 }), { code: 'BAD_ARGUMENT' });
  t.throws(() => client.consumer('t', 's', { isPrioritized: true }), { code: 'BAD_ARGUMENT', message: /list of topics/ });
});

t.test('a scalable topic under its name topic:// → a limit per key is accepted, and a failure keeps its reason and delay', async (t) => {
  const client = (await setUp(t, 'scalable')).other();
  const consumer = client.consumer('topic://public/default/t', 's', { type: 'Shared', start: 'earliest', concurrencyPerKey: 1 });
  await client.producer('t').send('a');
  (await consumer.receive({ timeoutMs: 20_000 })).nack({ delayMs: 60_000, reason: 'busy' });
  t.equal(await consumer.receive({ timeoutMs: 1500 }), undefined);
  const { jobs } = await client.admin.get('persistent/public/default/t/subscription/s/jobs');
  t.match(jobs, [{ state: 'retrying', reason: 'busy' }]);
});
