import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client, type Consumer, type ConsumerMessage, type Message, type Reader } from '@daybook/client';
import t, { type Test } from 'tap';

async function started(t: Test) {
  const under = await frontEndUnderTest(t);
  const client = new Client(`http://${under.base}`);
  t.teardown(() => client.close({ timeoutMs: 100 }));
  return { ...under, client };
}

/** The next so many messages, and what comes right behind them. */
async function take(count: number, from: Consumer | Reader, each: (message: Message) => void = () => undefined): Promise<string[]> {
  const texts: string[] = [];
  for (;;) {
    const message = await from.receive({ timeoutMs: texts.length < count ? 20_000 : 100 });
    if (message === undefined) return texts;
    each(message);
    texts.push(message.text);
  }
}

const ack = (message: Message) => (message as ConsumerMessage).ack();

t.test('for await → each message until the consumer is closed; what was not acknowledged comes again to the next one', async (t) => {
  const { client } = await started(t);
  await client.producer('t').sendAll(['0', '1', '2', '3']);
  const consumer = client.consumer('t', 's', { start: 'earliest' });
  await consumer.ready();
  const late = client.consumer('t', 'late');
  await late.ready();
  const seen = [];
  for await (const message of consumer) {
    seen.push(message.text);
    if (message.text === '2') continue;
    message.ack();
    // In the middle of the work on it, as an application that is told to end.
    if (message.text === '3') await consumer.close();
  }
  t.same(seen, ['0', '1', '2', '3']);
  await t.rejects(consumer.receive(), { code: 'CLOSED' });
  t.same(await take(1, client.consumer('t', 's')), ['2']);
  t.equal(await late.receive({ timeoutMs: 50 }), undefined, 'a further subscription begins with the next message');
});

t.test('run → so many at once; a failure gives the message back, later to the dead letters; closing waits for the work', async (t) => {
  const { client } = await started(t);
  const producer = client.producer('jobs');
  const deadLetters = client.consumer('failed', 's', { start: 'earliest' });
  await deadLetters.ready();
  await producer.sendAll(['0', '1', '2', 'bad', '4', '5']);
  const failures: string[] = [];
  const tries = new Map<string, number>();
  let now = 0;
  let most = 0;
  let finished = 0;
  const options = { type: 'Shared', start: 'earliest', retryDelayMs: 1, deadLetters: { maxRetries: 2, topic: 'failed' } } as const;
  const consumer = client.consumer('jobs', 's', options);
  const running = consumer.run(
    async ({ text }) => {
      most = Math.max(most, ++now);
      tries.set(text, (tries.get(text) ?? 0) + 1);
      await new Promise((resolve) => setTimeout(resolve, 5));
      now--;
      if (text === 'bad') throw new Error('no good');
      await producer.send('6', { key: 'from a handler' });
      finished++;
    },
    { concurrency: 3, onError: (error, { text }) => failures.push(`${text}: ${(error as Error).message}`) },
  );
  const dead = await deadLetters.receive();
  t.equal(dead?.text, 'bad');
  t.same([tries.get('bad'), failures, most], [3, Array(3).fill('bad: no good'), 3]);
  await client.close();
  await running;
  t.equal(now, 0);
  t.ok(finished >= 5, 'what handlers sent on their last way was stored');
});

t.test('seek → begins there again: nothing from before it comes, and no old acknowledgement counts', async (t) => {
  const { client } = await started(t);
  const producer = client.producer('t');
  const ids = await Promise.all(['0', '1', '2', '3'].map((text) => producer.send(text)));
  const consumer = client.consumer('t', 's', { start: 'earliest' });
  const old: Message[] = [];
  t.same(await take(4, consumer, (message) => old.push(message)), ['0', '1', '2', '3']);
  await consumer.seek({ id: ids[1] as string });
  for (const message of old) ack(message);
  t.same(await take(3, consumer, ack), ['1', '2', '3']);
  await consumer.seek('earliest');
  t.same(await take(4, consumer), ['0', '1', '2', '3']);
  await consumer.seek(new Date(Date.now() + 60_000));
  await producer.send('4');
  await consumer.seek('latest');
  await producer.send('5');
  t.same(await take(1, consumer), ['5']);
  await t.rejects(consumer.seek({ id: 'nonsense' }), { code: 'REFUSED', message: /messageId/ });
  t.same(await take(1, consumer), ['5'], 'and it goes on');
  const second = client.consumer('t', 'shared', { type: 'Shared' });
  await second.ready();
  await t.rejects(client.consumer('t', 's').receive(), { code: 'REFUSED', status: 409 });
  const running = second.run(() => undefined);
  await second.unsubscribe();
  await running;
  t.same(await client.admin.get('persistent/public/default/t/subscriptions'), ['s']);
});

t.test('acknowledged up to here, given back, paused', async (t) => {
  const { client } = await started(t);
  const consumer = client.consumer('t', 's', { start: 'earliest', retryDelayMs: 60_000, type: 'Failover' });
  const shared = client.consumer('t', 'shared', { start: 'earliest', type: 'Shared' });
  await client.producer('t').sendAll(['0', '1', '2', '3']);
  const got: ConsumerMessage[] = [];
  await take(4, consumer, (message) => got.push(message as ConsumerMessage));
  got[1]?.ackUpToHere();
  got[2]?.nack({ delayMs: 0 });
  t.same(await take(1, consumer, ack), ['2'], 'only that message of the batch is redelivered');
  const message = await shared.receive();
  t.throws(() => message?.ackUpToHere(), { code: 'BAD_ARGUMENT', message: /Shared/ });
  consumer.pause();
  await client.producer('t').send('4');
  t.equal(await consumer.receive({ timeoutMs: 100 }), undefined);
  const waiting = consumer.receive({ timeoutMs: Number.POSITIVE_INFINITY });
  t.equal(await Promise.race([waiting, consumer.receive({ timeoutMs: 50 })]), undefined, 'no limit is none');
  consumer.resume();
  t.equal((await waiting)?.text, '4');
});

t.test('few messages at a time → others get the rest; each is fetched when somebody asks', async (t) => {
  const { client } = await started(t);
  const options = { type: 'Shared', start: 'earliest', prefetchCount: 0 } as const;
  const slow = client.consumer('t', 's', options);
  const quick = client.consumer('t', 's', options);
  await Promise.all([slow.ready(), quick.ready()]);
  await client.producer('t', { isBatching: false }).sendAll(Array.from({ length: 20 }, (_, i) => String(i)));
  const one = await slow.receive();
  const texts = await take(19, quick, ack);
  t.equal(texts.length + 1, 20);
  t.notOk(texts.includes(one?.text ?? ''));
});

t.test('a non-persistent topic, whose messages have one id for all → several are worked on at once', async (t) => {
  const { client } = await started(t);
  const topic = 'non-persistent://public/default/t';
  const consumer = client.consumer(topic, 's');
  await consumer.ready();
  const waiting: (() => void)[] = [];
  const running = consumer.run(() => new Promise<void>((resolve) => waiting.push(resolve)), { concurrency: 3 });
  for (const text of ['a', 'b', 'c']) await client.producer(topic).send(text);
  while (waiting.length < 3) await new Promise((resolve) => setTimeout(resolve, 5));
  for (const end of waiting) end();
  await client.close();
  await running;
  t.equal(waiting.length, 3);
});

t.test('several topics, by name and by pattern; delays', async (t) => {
  const { client } = await started(t);
  const both = client.consumer(['a', 'public/default/b'], 's');
  const pattern = client.consumer({ pattern: 'persistent://public/default/order-.*' }, 's', { type: 'Shared' });
  await Promise.all([both.ready(), pattern.ready()]);
  await Promise.all(['a', 'b', 'order-1', 'order-2'].map((topic) => client.producer(topic).send(topic)));
  const names: string[] = [];
  const note = (message: Message) => {
    names.push(message.topic);
    ack(message);
  };
  t.same((await take(2, both, note)).sort(), ['a', 'b']);
  t.same(names.sort(), ['persistent://public/default/a', 'persistent://public/default/b']);
  t.same((await take(2, pattern, ack)).sort(), ['order-1', 'order-2']);
  await both.seek('earliest');
  t.same((await take(2, both, ack)).sort(), ['a', 'b']);
  const sentMs = Date.now();
  await client.producer('order-1').send('later', { deliverAfterMs: 300 });
  t.same(await take(1, pattern), ['later']);
  t.ok(Date.now() - sentMs >= 300);
});
