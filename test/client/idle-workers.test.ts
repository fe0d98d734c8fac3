import { setTimeout as sleep } from 'node:timers/promises';
import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import { freePort, until } from '@daybook/runtime/testing';
import t from 'tap';
import { createTopic, shapes } from './shapes.ts';
import { numbers, twoBrokers } from './two-brokers.ts';

for (const [index, shape] of shapes.entries())
  t.test(`a paused worker on a ${shape} topic → the other one gets its prefetched and the new jobs, as first attempts`, async (t) => {
    const { admin, client } = await twoBrokers(t);
    await createTopic(admin, 't', shape);
    const options = { type: 'Shared', deadLetters: { maxRetries: 1 } };
    const paused = await client.consumer('t', 's', { ...options, prefetchCount: [1000, 0, 3][index] });
    const jobs = numbers(40);
    await client.producer('t').sendAll(jobs.slice(0, 10));
    const running = await paused.receive();
    paused.pause();
    const other = await client.consumer('t', 's', options);
    const done = [];
    void other.run(({ text, redeliveryCount }) => done.push(redeliveryCount === 0 ? text : 'retried'));
    await client.producer('t').sendAll(jobs.slice(10));
    await until(() => done.length >= 39);
    running.ack();
    t.same([...done, running.text].sort(), jobs.map(String).sort());
    await other.close();
    paused.resume();
    await client.producer('t').send('later');
    t.equal((await paused.receive()).text, 'later');
  });

for (const call of ['run', 'ready'])
  t.test(`${call} has failed without a broker → that consumer connects only at its next call`, async (t) => {
    const port = await freePort();
    const client = new Client({ url: `http://127.0.0.1:${port}`, connectTimeoutMs: 1 });
    t.teardown(() => client.close());
    const first = client.consumer('t', 's');
    await t.rejects(call === 'run' ? first.run(() => {}) : first.ready(), { code: 'UNREACHABLE' });
    await frontEndUnderTest(t, { port });
    await sleep(300);
    const second = await client.consumer('t', 's');
    await client.producer('t').send('job');
    t.equal((await second.receive()).text, 'job');
    await second.close();
    t.equal((await first.receive()).text, 'job');
  });

t.test('a plain object is thrown → the reason is its JSON; an option beyond its limit → the refusal names both', async (t) => {
  const { client, read } = await twoBrokers(t);
  const worker = await client.consumer('t', 's', { retryDelayMs: 0, deadLetters: { maxRetries: 1 } });
  void worker.run(() => Promise.reject({ status: 502 }), { onError: () => {} });
  await client.producer('t').send('job');
  t.equal((await read(1, 't-s-DLQ'))[0].properties.FAILURE_REASON, '{"status":502}');
  await t.rejects(client.consumer('t', 'other', { ackTimeoutMs: 2 ** 31 }).ready(), /ackTimeoutMs of consumer must be at most 2147483647/);
});
