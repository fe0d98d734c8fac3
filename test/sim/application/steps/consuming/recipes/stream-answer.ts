import type { Client, ClientError, Message, Producer } from '@daybook/client';
import { defineCheck } from '../../../checks.ts';
import type { Device } from '../../../machines/device.ts';
import { signToken } from '../../../machines/tokens.ts';
import { aftermathMs } from '../../../model/consuming/subscription.ts';
import { type Topic, Topics } from '../../../model/topics.ts';
import type { StepKind, Tenant } from '../../../program.ts';
import type { World } from '../../../world.ts';
import { eventually, keepRunning, mayHaveLost, trySend } from './services.ts';

const whole = defineCheck('answer-whole', 'jobs.md', 'Readers then get all parts, whenever they come, and their loops end.');
const complete = defineCheck(
  'answer-complete',
  'jobs.md',
  'A send to a terminated topic fails with `REFUSED` and status 412, which tells that job that the answer is complete.',
);

/** It may only produce. */
const botRole = 'bot';

/** The namespace creates no partitioned topics by itself, and only an admin may end a topic that was created by name. */
function tokenFor(world: World, tenant: Tenant): string {
  return world.program.shapes[tenant] === 'partitioned' ? world.serviceToken(tenant) : signToken({ sub: botRole });
}

/** The bot creates the topic with an attempt that gets no further than its start. */
async function addAnswerTopic(world: World, { tenant, name }: Answer): Promise<Topic> {
  const shape = world.program.shapes[tenant];
  const begin = async (): Promise<void> => {
    const client = world.device('operator').client({ token: tokenFor(world, tenant) });
    const producer = client.producer(`${shape === 'scalable' ? 'topic' : 'persistent'}://${tenant}/shop/${name}`, {
      accessMode: 'ExclusiveWithFencing',
    });
    await producer.send('', { key: 'ann', properties: { start: 'true' } }).finally(() => client.close());
  };
  if (shape !== 'partitioned') {
    await world.persist(() => world.admin.post(`namespaces/${tenant}/shop/permissions/${botRole}`, ['produce']));
    await world.persist(begin, (error) => (error as ClientError).code !== 'REFUSED');
  }
  return world.part(Topics).add(tenant, name);
}

const variants = ['succeeds', 'throws', 'dies', 'throws at the end', 'is stopped', 'is overtaken', 'is overtaken at the end'] as const;

/** The four parts of an attempt. */
const wordings = {
  'the same': () => ['1 Yes', '2 do', '3 it', '4 now'],
  different: (attempt) => [1, 2, 3, 4].map((number) => `${number} of attempt ${attempt}`),
  'cut inside an emoji': () => ['1 Done \ud83c', '\udf89 2', '3 and', '4 sent'],
} satisfies Record<string, (attempt: number) => string[]>;

interface Answer {
  readonly tenant: Tenant;
  /** What the first attempt does. */
  readonly variant: (typeof variants)[number];
  readonly name: string;
  readonly pauseMs: number;
  readonly wording: keyof typeof wordings;
}

class Bot {
  attemptsCount: number = 0;
  isTerminating: boolean = false;
  isDone: boolean = false;
  lastError: string = '';
  /** The parts of each attempt that has sent them all. */
  readonly answers: string[][] = [];
  readonly #world: World;
  readonly #args: Answer;
  readonly #topic: Topic;

  constructor(world: World, args: Answer, topic: Topic) {
    this.#world = world;
    this.#args = args;
    this.#topic = topic;
  }

  async answer(device: Device): Promise<void> {
    const variant = ++this.attemptsCount === 1 ? this.#args.variant : 'succeeds';
    const words = wordings[this.#args.wording](this.attemptsCount).slice(0, this.#args.variant === 'is stopped' ? 2 : 4);
    const parts: string[] = [];
    const client = device.client({ token: tokenFor(this.#world, this.#args.tenant) });
    const answer = client.producer(this.#topic.name, { accessMode: 'ExclusiveWithFencing' });
    try {
      await answer.send('', { key: 'ann', properties: { start: 'true' } });
      for (const [index, word] of words.entries()) {
        await this.#send(answer, word, parts);
        if (index === 1 && variant === 'dies') device.kill();
        if (index === 1 && variant === 'throws') throw new Error('the model is overloaded');
        if (index === 1 && variant === 'is overtaken') void this.answer(device).catch(() => {});
        await device.clock.sleep(this.#args.pauseMs);
      }
      this.answers.push(parts);
      this.isTerminating = true;
      if (variant === 'is overtaken at the end') void this.answer(device).catch(() => {});
      await answer.terminate();
      if (variant === 'is stopped') await this.#sendTooLate(answer);
    } catch (error) {
      const { code, status, message } = error as ClientError;
      this.lastError = `${code}: ${message}`;
      if (code !== 'REFUSED' || status !== 412) throw error;
      this.#world.check(complete, this.isTerminating, () => `a part of an unfinished answer got 412: ${message}`);
    } finally {
      await client.close();
    }
    if (variant === 'throws at the end') throw new Error('the log is full');
    this.isDone = true;
  }

  /** A part that is not well-formed must be refused. The bot then repairs it. */
  async #send(answer: Pick<Producer, 'send'>, word: string, parts: string[]): Promise<void> {
    await answer.send(word, { key: 'ann' }).then(
      () => parts.push(word),
      (error: ClientError) => (word.isWellFormed() ? Promise.reject(error) : this.#send(answer, word.toWellFormed(), parts)),
    );
  }

  async #sendTooLate(producer: Pick<Producer, 'send'>): Promise<void> {
    const calledMs = this.#world.nowMs;
    const got = await producer.send('too late').then(
      () => 'a receipt',
      ({ code, status }: ClientError) => `${code} ${status}`,
    );
    const isRight = got === 'REFUSED 412' || (got !== 'a receipt' && !this.#world.isCalm(calledMs - aftermathMs));
    this.#world.check(complete, isRight, () => `a part after the termination got ${got}`);
  }
}

/** Added partitions change the order in which the parts are read, so their times tell the attempts apart. */
function partsOfLastAttempt(all: readonly Message[]): string[] {
  const byTime = all.toSorted((a, b) => Number(a.publishTime) - Number(b.publishTime));
  const startMs = Number(byTime.findLast(({ properties }) => properties.start)?.publishTime);
  return byTime.filter(({ properties, publishTime }) => !properties.start && Number(publishTime) >= startMs).map(({ text }) => text);
}

export const streamAnswer: StepKind<Answer> = {
  name: 'stream-answer',
  role: 'feature',
  variants,
  weight: 0.5,
  draw: ({ tenant, pick, name, earlier }) =>
    earlier(streamAnswer).length < 2
      ? {
          tenant,
          variant: pick(variants),
          name: name('answer'),
          pauseMs: pick([0, 100, 1000]),
          wording: pick(['the same', 'different', 'different', 'cut inside an emoji'] as const),
        }
      : undefined,
  async run(world, args) {
    const { tenant, name } = args;
    const begunMs = world.nowMs;
    const [questions, topic] = await Promise.all([world.part(Topics).add(tenant, `${name}-questions`), addAnswerTopic(world, args)]);
    if (!(await trySend(world, questions, 'why?'))) return;
    const bot = new Bot(world, args, topic);
    const texts: string[][] = [];
    const read = async (client: Client): Promise<void> => {
      let got: string[] = [];
      const all: Message[] = [];
      for await (const part of client.reader(topic.name, { startAfter: 'earliest' })) {
        got = part.properties.start ? [] : [...got, part.text];
        all.push(part);
      }
      texts.push(topic.hasGrown ? partsOfLastAttempt(all) : got);
    };
    const serve = (client: Client, device: Device): Promise<void> =>
      client.consumer(questions.name, 'bot', { type: 'Shared', start: 'earliest' }).run(() => bot.answer(device), { onError: () => {} });
    const stops = [keepRunning(world, tenant, `${name}Bot`, serve), keepRunning(world, tenant, `tabOf${name}`, read)];
    const mayBeLost = (): boolean => mayHaveLost(world, tenant, begunMs);
    await eventually(world, () => bot.isDone || mayBeLost());
    stops.push(keepRunning(world, tenant, `tabAfter${name}`, read));
    await eventually(world, () => texts.length === 2 || mayBeLost() || !bot.isDone);
    world.check(complete, bot.isDone || mayBeLost(), () => `the job of ${name} has not ended after ${bot.attemptsCount} attempts: ${bot.lastError}`);
    const joined = (parts: string[]): string => (topic.hasGrown ? parts.toSorted() : parts).join('');
    const isWhole = texts.length === 2 && texts.every((got) => bot.answers.some((parts) => joined(parts) === joined(got)));
    world.check(
      whole,
      isWhole || mayBeLost() || !bot.isDone,
      () => `${name} is worded ${args.wording}. Of two readers, these have ended: ${JSON.stringify(texts)}`,
    );
    await Promise.all(stops.map((stop) => stop()));
  },
  print: ({ tenant, variant, name, pauseMs, wording }) =>
    `// A job streams four parts to ${tenant}/shop/${name}, ${pauseMs} ms apart, and terminates it. Its first attempt ${variant}. ` +
    `Each is worded ${wording}. Two pages read it.`,
};
