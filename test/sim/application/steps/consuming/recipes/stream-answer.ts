import type { Client, ClientError } from '@daybook/client';
import { defineCheck } from '../../../checks.js';
import type { Device } from '../../../machines/device.js';
import { type Topic, Topics } from '../../../model/topics.js';
import type { StepKind, Tenant } from '../../../program.js';
import type { World } from '../../../world.js';
import { eventually, keepRunning, mayHaveLost, trySend } from './services.js';

const whole = defineCheck('answer-whole', 'recipes.md', 'Readers then get all parts, whenever they come, and their loops end.');
const complete = defineCheck(
  'answer-complete',
  'recipes.md',
  'A send to a terminated topic fails with `REFUSED` and status 412, which tells that job that the answer is complete.',
);

const variants = ['succeeds', 'throws', 'dies', 'throws at the end'] as const;
const parts = ['one', 'two', 'three', 'four'];

interface Answer {
  readonly tenant: Tenant;
  /** What the first attempt does. */
  readonly variant: (typeof variants)[number];
  readonly name: string;
  readonly pauseMs: number;
}

class Bot {
  attemptsCount: number = 0;
  isTerminating: boolean = false;
  isDone: boolean = false;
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
    try {
      for (const [index, part] of parts.entries()) {
        // Only a key keeps the parts in order on several partitions.
        await client.producer(name).send(part, { idempotencyKey: `${index}`, ...(shape !== 'plain' && { key: 'ann' }) });
        if (index === 1 && variant === 'dies') device.kill();
        if (index === 1 && variant === 'throws') throw new Error('the model is overloaded');
        await device.clock.sleep(this.#args.pauseMs);
      }
      this.isTerminating = true;
      await client.admin.post(`${path}/terminate${shape === 'plain' ? '' : '/partitions'}`);
    } catch (error) {
      const { code, status, message } = error as ClientError;
      this.#world.note(`${device.name} has thrown: ${message}`);
      if (code !== 'REFUSED' || status !== 412) throw error;
      this.#world.check(complete, this.isTerminating, () => `a part of an unfinished answer got 412: ${message}`);
    }
    if (variant === 'throws at the end') throw new Error('the log is full');
    this.isDone = true;
  }
}

export const streamAnswer: StepKind<Answer> = {
  name: 'stream-answer',
  role: 'feature',
  variants,
  weight: 0.5,
  draw: ({ tenant, pick, name, earlier }) =>
    earlier(streamAnswer).length < 2 ? { tenant, variant: pick(variants), name: name('answer'), pauseMs: pick([0, 100, 1000]) } : undefined,
  async run(world, args) {
    const { tenant, name } = args;
    const begunMs = world.nowMs;
    const [questions, topic] = await Promise.all([world.part(Topics).add(tenant, `${name}-questions`), world.part(Topics).add(tenant, name)]);
    if (!(await trySend(world, questions, 'why?'))) return;
    const bot = new Bot(world, args, topic);
    const texts: string[] = [];
    const read = async (client: Client): Promise<void> => {
      const got: string[] = [];
      for await (const part of client.reader(topic.name, { startAfter: 'earliest' })) got.push(part.text);
      texts.push(String(topic.hasGrown ? got.sort((a, b) => parts.indexOf(a) - parts.indexOf(b)) : got));
    };
    const serve = (client: Client, device: Device): Promise<void> =>
      client.consumer(questions.name, 'bot', { type: 'Shared', start: 'earliest' }).run(() => bot.answer(client, device), { onError: () => {} });
    const stops = [keepRunning(world, tenant, `${name}Bot`, serve), keepRunning(world, tenant, `tabOf${name}`, read)];
    const mayBeLost = (): boolean => mayHaveLost(world, tenant, begunMs);
    await eventually(world, () => bot.isDone || mayBeLost());
    stops.push(keepRunning(world, tenant, `tabAfter${name}`, read));
    await eventually(world, () => texts.length === 2 || mayBeLost() || !bot.isDone);
    world.check(complete, bot.isDone || mayBeLost(), () => `the job of ${name} has not ended after ${bot.attemptsCount} attempts`);
    const isWhole = texts.length === 2 && texts.every((text) => text === String(parts));
    world.check(whole, isWhole || mayBeLost() || !bot.isDone, () => `of two readers of ${name}, these have ended: ${JSON.stringify(texts)}`);
    await Promise.all(stops.map((stop) => stop()));
  },
  print: ({ tenant, variant, name, pauseMs }) =>
    `// A job streams four parts to ${tenant}/shop/${name}, ${pauseMs} ms apart, and terminates it. Its first attempt ${variant}. Two pages read it.`,
};
