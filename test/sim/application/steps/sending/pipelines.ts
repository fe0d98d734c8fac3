import type { ProducerOptions } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { aftermathMs, type Call } from '../../model/sending/sends.ts';
import { storedIn } from '../../model/sending/stored.ts';
import { type Topic, Topics } from '../../model/topics.ts';
import type { Draft, StepKind } from '../../program.ts';
import type { World } from '../../world.ts';
import { drawSender, keys, optionsOf, type Sender, Senders } from './senders.ts';

/* Small programs that need topics of their own, because they change what every other producer of the topic may do. */

const soleIsSole = defineCheck(
  'producer-not-sole',
  'reference/client.md',
  'A producer with an exclusive `accessMode` is the only one that its topic accepts.',
);
const schemaValidates = defineCheck('schema-ignored', 'client.md', 'The option `schema` validates each value and types `message.value`.');

interface Pipeline extends Sender {
  readonly topic: string;
  readonly variant: string;
  readonly pauseMs: number;
}

type Run = (world: World, topic: Topic, args: Pipeline) => Promise<void>;

function pipeline(name: string, variants: readonly string[], text: string, run: Run): StepKind<Pipeline> {
  const draw = (draft: Draft): Pipeline | undefined =>
    draft.earlier(kind).length < 2
      ? { ...drawSender(draft), topic: draft.name('topic'), variant: draft.pick(variants), pauseMs: draft.pick([0, 20, 300, 2000]) }
      : undefined;
  const kind: StepKind<Pipeline> = {
    name,
    role: 'feature',
    variants,
    draw,
    run(world, args) {
      const topics = world.part(Topics);
      return topics.whileSending(async () => run(world, await topics.add(args.tenant, args.topic), args));
    },
    print: ({ device, tenant, topic, variant, pauseMs }) =>
      `// On ${tenant}/shop/${topic}, ${device} ${text} (${variant}), with pauses of ${pauseMs} ms.`,
  };
  return kind;
}

/** Sends with a producer of a new process, which then ends. */
async function session(world: World, topic: Topic, name: string, options: ProducerOptions, begin: (producer: string) => Call[]): Promise<Call[]> {
  const device = world.device(name);
  const client = device.client({ token: world.serviceToken(topic.tenant) });
  const producer = client.producer(topic.name, options);
  const calls = begin(`session ${topic.sent.length}`);
  await Promise.all(calls.map((call) => world.part(Senders).follow(device, call, producer.send(call.text, optionsOf(call)), ['REFUSED'])));
  await world.whileAlive(device, client.close());
  return calls;
}

const resume = pipeline('resume-import', ['keyed', 'without keys'], 'imports a file, and starts again further back', async (world, topic, args) => {
  await world.persist(() => world.admin.post(`${topic.path}/deduplicationEnabled`, true));
  const line = (sequenceId: number): object => ({ sequenceId, ...(args.variant === 'keyed' && { key: keys[sequenceId % keys.length] }) });
  for (const from of [1, 3, 1]) {
    const begin = (producer: string): Call[] =>
      Array.from({ length: 6 }, (_, index) => world.part(Senders).begin(topic, producer, line(from + index)));
    const calls = await session(world, topic, args.device, { name: 'importer' }, begin);
    // After a gap, a program has to start at the gap.
    if (calls.some(({ rejection }) => rejection !== undefined)) return;
    await world.clock.sleep(args.pauseMs);
  }
});

const modes = ['Shared', 'Exclusive', 'WaitForExclusive', 'ExclusiveWithFencing'] as const;

const sole = pipeline('sole-producer', modes, 'is the sole producer, and a second one comes', async (world, topic, { variant, pauseMs }) => {
  const begunMs = world.nowMs;
  const first = world.operator.producer(topic.name, { accessMode: 'Exclusive' });
  const second = (): Promise<boolean> => {
    const producer = world.operator.producer(topic.name, { accessMode: variant as (typeof modes)[number] });
    return succeeds(producer.send('second', { key: 'ann' })).finally(() => producer.close());
  };
  if (!(await succeeds(first.send('first', { key: 'ann' })))) return first.close();
  const secondSucceeds = second();
  await (variant === 'WaitForExclusive' ? world.clock.sleep(pauseMs) : secondSucceeds);
  const isFirstAlive = await succeeds(first.send('again', { key: 'ann' }));
  await first.close();
  const outcome = `${await secondSucceeds} ${isFirstAlive}`;
  const texts = (await storedIn(world, topic)).map(({ text }) => text).join();
  world.check(soleIsSole, !texts.includes('second,again'), () => `a producer (${variant}) has sent between two messages of the sole one`);
  const expected = { WaitForExclusive: 'true true', ExclusiveWithFencing: 'true false' }[variant] ?? 'false true';
  const isRight = outcome === expected || !world.isCalm(begunMs - aftermathMs);
  world.check(soleIsSole, isRight, () => `whether the second (${variant}) and the first producer could send: ${outcome}`);
});

const typed = pipeline('typed-send', ['number', 'bigint'], 'sends a valid and an invalid record', async (world, topic, { variant }) => {
  const { library } = world.device('operator');
  const definition = { type: 'record', name: 'Payment', fields: [{ name: 'id', type: 'long' }] } as const;
  const producer = world.operator.producer<unknown>(topic.name, { schema: library.recordSchema(definition) });
  const id = variant === 'bigint' ? 2n ** 53n + 1n : 7;
  const [isValidSent, isInvalidSent] = await Promise.all([{ id }, { id: '7' }].map((value) => succeeds(producer.send(value))));
  await producer.close();
  const texts = (await storedIn(world, topic)).map(({ text }) => text).join();
  const isRight = !isInvalidSent && (texts === `{"id":${id}}` || (texts === '' && !isValidSent));
  world.check(schemaValidates, isRight, () => `the id ${id} and an invalid one are stored as ${texts}`);
});

function succeeds(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => true,
    () => false,
  );
}

export const pipelineKinds: readonly StepKind[] = [resume, sole, typed];
