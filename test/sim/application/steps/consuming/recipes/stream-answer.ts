import type { Client, ClientError, Producer } from '@daybook/client';
import { defineCheck } from '../../../checks.js';
import type { Device } from '../../../machines/device.js';
import { aftermathMs } from '../../../model/consuming/subscription.js';
import { type Topic, Topics } from '../../../model/topics.js';
import type { StepKind, Tenant } from '../../../program.js';
import type { World } from '../../../world.js';
import { eventually, keepRunning, mayHaveLost, trySend } from './services.js';

const whole = defineCheck('answer-whole', 'jobs.md', 'Readers then get all parts, whenever they come, and their loops end.');
const complete = defineCheck(
  'answer-complete',
  'jobs.md',
  'A send to a terminated topic fails with `REFUSED` and status 412, which tells that job that the answer is complete.',
);

const variants = ['succeeds', 'throws', 'dies', 'throws at the end', 'is stopped'] as const;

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
  /** The job keeps one producer for all parts. */
  readonly isKept: boolean;
}

class Bot {
  attemptsCount: number = 0;
  isTerminating: boolean = false;
  isDone: boolean = false;
  lastError: string = '';
  /** The parts of each attempt. */
  readonly answers: string[][] = [];
  readonly #world: World;
  readonly #args: Answer;
  readonly #topic: Topic;

  constructor(world: World, args: Answer, topic: Topic) {
    this.#world = world;
    this.#args = args;
    this.#topic = topic;
  }

  async answer(client: Client, device: Device): Promise<void> {
    const { name, path, shape } = this.#topic;
    const variant = ++this.attemptsCount === 1 ? this.#args.variant : 'succeeds';
    const parts = wordings[this.#args.wording](this.attemptsCount).slice(0, this.#args.variant === 'is stopped' ? 2 : 4);
    const terminate = `${path}/terminate${shape === 'plain' ? '' : '/partitions'}`;
    const kept = this.#args.isKept ? client.producer(name) : undefined;
    this.answers.push(parts);
    try {
      for (const [index, part] of parts.entries()) {
        // Only a key keeps the parts in order on several partitions.
        await (kept ?? client.producer(name)).send(part, { idempotencyKey: `${index}`, ...(shape !== 'plain' && { key: 'ann' }) });
        if (index === 1 && variant === 'dies') device.kill();
        if (index === 1 && variant === 'throws') throw new Error('the model is overloaded');
        await device.clock.sleep(this.#args.pauseMs);
      }
      this.isTerminating = true;
      await client.admin.post(terminate);
      if (variant === 'is stopped') await this.#sendTooLate(kept ?? client.producer(name));
    } catch (error) {
      const { code, status, message } = error as ClientError;
      this.lastError = `${code}: ${message}`;
      if (code !== 'REFUSED' || status !== 412) throw error;
      this.#world.check(complete, this.isTerminating, () => `a part of an unfinished answer got 412: ${message}`);
    }
    if (variant === 'throws at the end') throw new Error('the log is full');
    this.isDone = true;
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
          wording: pick(['the same', 'the same', 'the same', 'different', 'cut inside an emoji'] as const),
          isKept: pick([true, false]),
        }
      : undefined,
  async run(world, args) {
    const { tenant, name } = args;
    const begunMs = world.nowMs;
    const [questions, topic] = await Promise.all([world.part(Topics).add(tenant, `${name}-questions`), world.part(Topics).add(tenant, name)]);
    if (!(await trySend(world, questions, 'why?'))) return;
    const bot = new Bot(world, args, topic);
    const texts: string[][] = [];
    const read = async (client: Client): Promise<void> => {
      const got: string[] = [];
      for await (const part of client.reader(topic.name, { startAfter: 'earliest' })) got.push(part.text);
      texts.push(got);
    };
    const serve = (client: Client, device: Device): Promise<void> =>
      client.consumer(questions.name, 'bot', { type: 'Shared', start: 'earliest' }).run(() => bot.answer(client, device), { onError: () => {} });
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
  print: ({ tenant, variant, name, pauseMs, wording, isKept }) =>
    `// A job streams four parts to ${tenant}/shop/${name}, ${pauseMs} ms apart, and terminates it. Its first attempt ${variant}. ` +
    `Each is worded ${wording}${isKept ? ', and keeps its producer' : ''}. Two pages read it.`,
};
