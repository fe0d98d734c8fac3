import { type Client, type ConsumerMessage, FinalError, type Message } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { numbers, take, topics, twoBrokers } from './two-brokers.js';

const quiet = { onError() {} };
const failuresOf = (letters: readonly Message[]) =>
  Object.fromEntries(letters.map(({ text, properties }) => [text, [properties.FAILURE_REASON, properties.FAILED_MESSAGE_ID]]));
const pending = (client: Client, count: number) =>
  until(async () => ((await client.admin.get(`${topics}/t-s-DLQ/redrive`).catch(() => ({}))) as { pending?: number }).pending === count);

const shapes = [
  ['plain', 'Shared', `${topics}/t`, undefined],
  ['partitioned', 'Key_Shared', `${topics}/t/partitions`, 2],
  ['scalable', 'Failover', 'scalable/public/default/t', undefined],
] as const;

for (const [shape, type, path, body] of shapes) {
  t.test(`${shape} topic of another broker, ${type} → each dead letter has its last reason and the id that its handler saw`, async (t) => {
    const { client, admin, second, moveTo, read } = await twoBrokers(t);
    await admin.put(path, body);
    await moveTo(second);
    const consumer = client.consumer('t', 's', { type, start: 'earliest', retryDelayMs: 1, deadLetters: { maxRetries: 2 } });
    await consumer.ready();
    await client.producer('t').sendAll(['good', 'final', 'flaky', 'long', 'plain'], { key: 'k' });
    await client.producer('t', { isBatching: false }).send('alone');
    const ids: Record<string, string> = {};
    const calls: string[] = [];
    void consumer.run((message) => {
      const { text, id, redeliveryCount } = message;
      ids[text] = id;
      calls.push(text);
      if (text === 'final' || text === 'alone') throw new FinalError(`no such ${text}`);
      if (text === 'flaky') throw new Error(`attempt ${redeliveryCount}`);
      if (text === 'long') message.nack({ reason: `${'x'.repeat(998)}${'😀'.repeat(100_000)}`, isFinal: true });
      if (text === 'plain') message.nack();
    }, quiet);
    await pending(client, 5);
    t.same(failuresOf(await read(5, 't-s-DLQ')), {
      final: ['no such final', ids.final],
      alone: ['no such alone', ids.alone],
      flaky: ['attempt 2', ids.flaky],
      long: [`${'x'.repeat(998)}…`, ids.long],
      plain: ['the consumer gave no reason', ids.plain],
    });
    t.same(calls.sort(), ['alone', 'final', 'flaky', 'flaky', 'flaky', 'good', 'long', 'plain', 'plain', 'plain']);
    await consumer.close();
    await admin.post(`${topics}/t-s-DLQ/redrive`);
    const again = await take(5, client.consumer('t', 's'));
    t.same(new Set(again.flatMap(({ properties }) => Object.keys(properties))), new Set(['REDRIVEN_FROM']));
  });
}

t.test('FinalError in a transaction → a dead letter with its reason; without deadLetters → retried, and isFinal is refused', async (t) => {
  const { client, read } = await twoBrokers(t);
  await client.producer('t').send('job');
  const consumer = client.consumer('t', 's', { start: 'earliest', deadLetters: { maxRetries: 5 } });
  const work = (message: ConsumerMessage) =>
    client.transaction((transaction) => {
      transaction.ack(message);
      throw new FinalError('overdrawn');
    });
  void consumer.run(work, quiet);
  await pending(client, 1);
  t.match(failuresOf(await read(1, 't-s-DLQ')), { job: ['overdrawn'] });

  const counts: number[] = [];
  void client.consumer('t', 'other', { start: 'earliest', retryDelayMs: 1 }).run((message) => {
    if (counts.push(message.redeliveryCount) > 1) return;
    t.throws(() => message.nack({ isFinal: true }), { code: 'BAD_ARGUMENT' });
    throw new FinalError('overdrawn');
  }, quiet);
  await until(() => counts.length === 2);
  t.same(counts, [0, 1]);
});

t.test('extend through another broker → only the rest of the batch times out; a bad or late extension fails alone', async (t) => {
  const { client, second, moveTo } = await twoBrokers(t);
  await moveTo(second);
  await client.producer('t').sendAll(numbers(2));
  const consumer = client.consumer('t', 's', { type: 'Shared', start: 'earliest', ackTimeoutMs: 1000 });
  const long = (await consumer.receive()) as ConsumerMessage;
  await long.extend(60_000);
  for (const ms of [0, 1e12, Number.NaN]) await t.rejects(long.extend(ms), { code: 'REFUSED', message: /from 1 to 86400000 ms/ });
  t.match(await consumer.receive(), { text: '1', redeliveryCount: 0 });
  t.match(await consumer.receive(), { text: '1', redeliveryCount: 1 });
  await long.extend(1);
  long.nack({ delayMs: 60_000 });
  await t.rejects(long.extend(1000), { code: 'REFUSED', message: /no longer holds/ });
});
