import type { ConsumerMessage } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { StepKind } from '../../program.ts';
import { type Stage, sceneKind } from './scenes.ts';

const storedFilter = defineCheck(
  'consumer-stored-filter',
  'reference/filters.md',
  "A consumer without a filter gets the stored one, and `''` removes it.",
);
const otherFilter = defineCheck(
  'consumer-other-filter',
  'reference/filters.md',
  'Another filter gets 409 while consumers are connected, and 412 if it would reject a message of the backlog.',
);
const refuses = defineCheck('consumer-bad-argument', 'client.md', 'invalid argument, option name or option value');
const upToADay = defineCheck('job-extend-limit', 'jobs.md', '`extend` takes up to a day');
const waits = defineCheck(
  'consumer-receive-waits',
  'reference/client.md',
  '`receive` waits without a limit, or returns `undefined` after its `timeoutMs`.',
);
const first = defineCheck(
  'consumer-first',
  'client.md',
  "A topic's first one gets the waiting messages, and later ones start at the end, unless you set `start`.",
);
const waitsAgain = defineCheck(
  'consumer-backlog-waits',
  'retention.md',
  'Passes over its backlog. If it was the last one, the backlog waits for the next.',
);
const lettersKept = defineCheck('letters-consumed', 'jobs.md', 'Dead letters are kept until a consumer acknowledges them or you redrive them.');
const pattern = defineCheck(
  'consumer-pattern',
  'reference/websocket-api.md',
  "With `maxRedeliverCount`, a pattern never matches the consumer's own dead-letter topic",
);

async function send({ client, topic }: Stage, ...colors: string[]): Promise<void> {
  for (const color of colors) await client.producer(topic.name).send(color, { key: 'ann', properties: { color } });
}

async function filters(stage: Stage): Promise<void> {
  const only = (color: string): { type: 'Shared'; filter: string } => ({ type: 'Shared', filter: `properties.color = '${color}'` });
  const red = stage.consumer(only('red'));
  await red.ready();
  await stage.expect(otherFilter, 'another filter beside a consumer', () => stage.consumer(only('blue')).ready(), '409');
  await red.close();
  await send(stage, 'red', 'blue');
  await stage.expect(otherFilter, 'a filter that rejects the backlog', () => stage.consumer(only('blue')).ready(), '412');
  const plain = stage.consumer();
  await stage.expect(storedFilter, 'a consumer without a filter', () => stage.drain(plain), 'red');
  await plain.close();
  const all = stage.consumer({ filter: '' });
  await all.ready();
  await send(stage, 'green');
  await stage.expect(storedFilter, 'a consumer with an empty filter', () => stage.drain(all), 'green');
}

async function badArguments(stage: Stage): Promise<void> {
  await send(stage, 'red');
  const consumer = stage.consumer({ type: 'Shared', ackTimeoutMs: 30_000 });
  const message = (await consumer.receive()) as ConsumerMessage;
  const calls = {
    'ackUpToHere on a Shared subscription': () => message.ackUpToHere(),
    'a final nack without deadLetters': () => message.nack({ isFinal: true }),

    'a timeout below a second': () => stage.consumer({ ackTimeoutMs: 999 }).ready(),
    'a seek to an invalid date': () => consumer.seek(new Date(Number.NaN)),
    'a concurrency of 0': () => consumer.run(() => {}, { concurrency: 0 }),
  };
  for (const [what, call] of Object.entries(calls)) await stage.expect(refuses, what, call, 'BAD_ARGUMENT');
  await stage.expect(upToADay, 'an extension of two days', () => message.extend(2 * 86_400_000), '400');
  await stage.expect(upToADay, 'an extension of a day', () => message.extend(86_400_000), 'undefined');
  message.nack({ delayMs: 0 });
  await stage.expect(refuses, 'the consumer afterwards', () => stage.drain(consumer), 'red');
}

async function longWait(stage: Stage): Promise<void> {
  const receiving = stage.consumer().receive();
  await stage.world.clock.sleep(35_000);
  await send(stage, 'red');
  await stage.expect(waits, 'a receive that had waited for 35 s', async () => (await receiving)?.text, 'red');
}

async function starts(stage: Stage): Promise<void> {
  const { client, topic } = stage;
  await send(stage, 'red', 'blue');
  const one = client.consumer(topic.name, 'one');
  await stage.expect(first, 'the first subscription', () => stage.drain(one, (message) => message.text === 'red' && message.ack()), 'red,blue');
  await one.unsubscribe();
  await stage.expect(waitsAgain, 'the subscription after the last one', () => stage.drain(client.consumer(topic.name, 'two')), 'blue');
  await stage.expect(first, 'a later subscription', () => stage.drain(client.consumer(topic.name, 'three')), '');
}

async function consumedLetters(stage: Stage): Promise<void> {
  const { client, topic } = stage;
  const letters = `${topic.name}-billing-DLQ`;
  const pending = async (): Promise<number> => ((await client.admin.get(`persistent/${letters}/redrive`)) as { pending: number }).pending;
  await send(stage, 'red', 'blue');
  const options = { type: 'Shared', start: 'earliest', deadLetters: { maxRetries: 1, topic: letters } } as const;
  const consumer = client.consumer({ pattern: `persistent://${topic.name}.*` }, 'billing', options);
  await stage.expect(pattern, 'a pattern', () => stage.drain(consumer, (message) => message.nack({ isFinal: true })), 'red,blue');
  await stage.expect(lettersKept, 'the pending count', pending, '2');
  const clerk = client.consumer(letters, 'clerk', { start: 'earliest' });
  await stage.drain(clerk, (message) => message.text === 'red' && message.ack());
  await clerk.close();
  await stage.expect(lettersKept, 'the pending count after one acknowledgement', pending, '1');
  await client.admin.post(`persistent/${letters}/redrive`);
  await stage.expect(lettersKept, 'a redrive after one acknowledgement', () => stage.drain(consumer), 'blue');
  await stage.expect(lettersKept, 'the pending count after a redrive', pending, '0');
}

export const consumerRules: StepKind = sceneKind('consumer-rules', 1, {
  'filters change': filters,
  'arguments are wrong': badArguments,
  'a receive waits': longWait,
  'subscriptions start': starts,
  'dead letters are consumed': consumedLetters,
});
