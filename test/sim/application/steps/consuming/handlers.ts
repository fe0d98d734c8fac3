import type { Client, ConsumerMessage } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { Device } from '../../machines/device.ts';
import { checkSignal, checkSilence } from '../../model/consuming/signals.ts';
import type { Attempt, Subscription } from '../../model/consuming/subscription.ts';
import { checkExtension } from '../../model/consuming/timing.ts';

/* What handlers do with a job. Each of them succeeds in the end, unless the job becomes a dead letter first. */

const wholeInput = defineCheck('job-cut-short', 'client.md', '`close` waits for running handlers');

export interface Job {
  readonly client: Client;
  readonly subscription: Subscription;
  readonly device: Device;
  readonly message: ConsumerMessage;
  readonly attempt: Attempt;
  /** 1 for the first attempt. */
  readonly number: number;
}

type Outcome = Attempt['outcome'];

async function work({ device, number }: Job, durationMs: number): Promise<Outcome> {
  if (number === 1) await device.clock.sleep(durationMs);
  return 'done';
}

/** Works until its signal fires, and then returns without an error. */
async function heed({ subscription, device, message: { signal }, attempt, number }: Job, durationMs: number): Promise<Outcome> {
  if (number > 1) return 'done';
  attempt.signal = signal;
  await new Promise<void>((resolve) => {
    device.clock.after(signal.aborted ? 0 : durationMs, resolve);
    signal.addEventListener('abort', () => resolve());
  });
  if (!device.isAlive) return 'died';
  if (signal.aborted) checkSignal(subscription, attempt, signal.reason);
  else checkSilence(subscription, attempt);
  return signal.aborted ? 'stopped' : 'done';
}

/** No timer fires and no socket is read meanwhile. */
async function block({ device, number, attempt, subscription: { world, upsets } }: Job, durationMs: number): Promise<Outcome> {
  if (number > 1 || device.clock.state !== 'running') return 'done';
  upsets.push({ member: attempt.member, fromMs: world.nowMs, untilMs: world.nowMs + durationMs });
  device.clock.pause();
  await world.clock.sleep(durationMs);
  await world.standstill;
  if (!device.isAlive) return 'died';
  device.wake();
  return 'done';
}

function fail({ attempt, number }: Job, timesCount: number, outcome: Outcome = 'failed'): Outcome {
  if (number > timesCount) return 'done';
  attempt.reason = `failure ${number} ${'of the bank '.repeat(number === 2 ? 100 : 1)}`.trim();
  return outcome;
}

/** Works in rounds, and asks for more time before each. */
async function extend(job: Job, roundsMs: readonly number[], spareMs: number = 2000): Promise<Outcome> {
  const { subscription, device, message, attempt, number } = job;
  for (const roundMs of number > 2 ? [] : roundsMs) {
    const calledMs = subscription.world.nowMs;
    const code = await message.extend(roundMs + spareMs).catch((error) => error.code);
    if (code === undefined || code === 'REFUSED') checkExtension(subscription, attempt, calledMs, code === 'REFUSED');
    if (code !== undefined) return fail(job, number);
    // An attempt that was overdue once stays so.
    if (calledMs < attempt.leaseEndMs - 500) attempt.leaseEndMs = Math.max(attempt.leaseEndMs, calledMs + roundMs + spareMs);
    attempt.extendedMs = calledMs;
    attempt.extendedUntilMs = calledMs + roundMs + spareMs;
    await device.clock.sleep(roundMs);
  }
  return 'done';
}

/** Reads a quiet topic with the worker's own client, and ends that loop after three seconds. */
async function read(job: Job): Promise<Outcome> {
  const { subscription, client, device, attempt, number } = job;
  if (number > 1) return 'done';
  let isWhole = false;
  try {
    const reader = client.reader(`${attempt.topic.tenant}/shop/catalog`);
    device.clock.after(3000, () => {
      isWhole = true;
      void reader.close();
    });
    for await (const _ of reader);
  } catch {
    return fail(job, 1);
  }
  subscription.check(
    wholeInput,
    isWhole || job.message.signal.aborted,
    () => `the reader in the handler of ${attempt.sent.name} has ended early, and without an error`,
  );
  return 'done';
}

function die({ device, number }: Job, timesCount: number): Outcome {
  if (number > timesCount) return 'done';
  device.kill();
  return 'died';
}

const all = {
  quick: () => 'done',
  slow: (job) => work(job, 700),
  long: (job) => work(job, 8000),
  'very-long': (job) => work(job, 50_000),
  heeds: (job) => heed(job, 4000),
  'heeds-long': (job) => heed(job, 25_000),
  blocks: (job) => block(job, 3000),
  'blocks-long': (job) => block(job, 70_000),
  throws: (job) => fail(job, 1),
  'keeps-throwing': (job) => fail(job, 4),
  'throws-late': async (job) => (await work(job, 3000)) && fail(job, 1),
  'fetch-fails': (job) => {
    const outcome = fail(job, 4);
    if (outcome === 'failed') Object.assign(job.attempt, { reason: 'fetch failed', cause: 'connect ECONNREFUSED' });
    return outcome;
  },
  reads: read,
  final: (job) => fail(job, 1, 'final'),
  postpones: (job) => fail({ ...job, attempt: Object.assign(job.attempt, { delayMs: 6000 }) }, 1),
  forgets: (job) => (job.number === 1 ? 'open' : 'done'),
  extends: (job) => extend(job, [6000, 6000]),
  'extends-often': (job) => extend(job, Array(20).fill(300)),
  'extends-long': (job) => extend(job, [40_000]),
  'extends-and-blocks': async (job) => ((await extend(job, [0], 90_000)) === 'done' ? block(job, 70_000) : fail(job, job.number)),
  'extends-late': async (job) => (await work(job, 8000)) && extend(job, [1000]),
  dies: (job) => die(job, 1),
  'keeps-dying': (job) => die(job, 4),
} satisfies Record<string, (job: Job) => Outcome | Promise<Outcome>>;

export type Habit = keyof typeof all;

export const habits: Readonly<Record<Habit, (job: Job) => Outcome | Promise<Outcome>>> = all;
