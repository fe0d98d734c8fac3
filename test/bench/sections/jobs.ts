// A job queue on Daybook and on BullMQ: docs/benchmarks.md#jobs.
import { forEachOf } from '@daybook/runtime';
import { pause } from '../../cluster/processes.ts';
import { bullQueue, daybookQueue, type Job, type JobQueue, type OpenQueue, peerVersions, startRedis, type Working } from '../job-queues.ts';
import { untilQuiet } from '../machine.ts';
import type { Service } from '../processes.ts';
import { figure, median, progress, quantile, type Report, type Run, turnsText } from '../section.ts';

/** With the other fields, a job has about 200 bytes. */
const text = 'x'.repeat(150);
const waitMaxMs = 300_000;
/** Covers the writes that a server defers. */
const settleMs = 500;
const hourMs = 3_600_000;

type Figures = Record<string, number>;

interface Turn {
  readonly queue: JobQueue;
  readonly service: Service;
  /** Applies `--scale`. */
  scaled(count: number): number;
}

interface Workload {
  /** BullMQ has groups only in its paid edition. */
  readonly isDaybookOnly?: boolean;
  measure(turn: Turn): Promise<Figures>;
}

function jobOf(id: number): Job {
  return { id, addedMs: performance.now(), text };
}

function addAll(queue: JobQueue, count: number, atOnce = 100, optionsOf?: (id: number) => Parameters<JobQueue['add']>[1]): Promise<void> {
  return forEachOf(Array(count).keys(), atOnce, async (id) => void (await queue.add(jobOf(id), optionsOf?.(id))));
}

/** Starts a worker. `done` resolves once `handle` has returned true for so many jobs. */
async function startWorker(
  queue: JobQueue,
  working: Working,
  count: number,
  handle: (job: Job) => boolean | Promise<boolean> = () => true,
): Promise<{ done: Promise<void> }> {
  const finished = new Set<number>();
  let finish = (): void => {};
  const done = new Promise<void>((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`only ${finished.size} of ${count} jobs have run`)), waitMaxMs);
    finish = () => resolve(clearTimeout(timer));
  });
  await queue.work(working, async (job) => {
    if ((await handle(job)) && finished.add(job.id).size === count) finish();
  });
  return { done };
}

async function runAll(...worker: Parameters<typeof startWorker>): Promise<void> {
  await (await startWorker(...worker)).done;
}

async function timed({ service }: Turn, count: number, work: () => Promise<void>): Promise<Figures> {
  await pause(settleMs);
  const cpuMs = service.cpuMs();
  const startMs = performance.now();
  await work();
  const elapsedMs = performance.now() - startMs;
  await pause(settleMs);
  return { 'Elapsed µs per job': (elapsedMs * 1000) / count, 'Server µs per job': ((service.cpuMs() - cpuMs) * 1000) / count };
}

function adding(jobsCount: number, atOnce: number): Workload {
  return { measure: (turn) => timed(turn, turn.scaled(jobsCount), () => addAll(turn.queue, turn.scaled(jobsCount), atOnce)) };
}

function running(jobsCount: number, concurrency: number): Workload {
  return {
    async measure(turn) {
      const count = turn.scaled(jobsCount);
      await addAll(turn.queue, count);
      return timed(turn, count, () => runAll(turn.queue, { concurrency }, count));
    },
  };
}

async function failingOnce(turn: Turn): Promise<Figures> {
  const count = turn.scaled(5000);
  const failed = new Set<number>();
  const failFirst = ({ id }: Job): boolean => {
    if (failed.has(id)) return true;
    failed.add(id);
    throw new Error('the first attempt fails');
  };
  await addAll(turn.queue, count);
  return timed(turn, count, () => runAll(turn.queue, { concurrency: 100 }, count, failFirst));
}

async function besideDelayed({ queue, scaled }: Turn): Promise<Figures> {
  const count = scaled(600);
  const waitsMs: number[] = [];
  await addAll(queue, scaled(20_000), 100, () => ({ delayMs: hourMs }));
  const { done } = await startWorker(queue, { concurrency: 10 }, count, ({ addedMs }) => waitsMs.push(performance.now() - addedMs) > 0);
  await pause(3 * settleMs);
  const added: Promise<unknown>[] = [];
  while (added.length < count) {
    added.push(queue.add(jobOf(added.length)));
    await pause(4);
  }
  await Promise.all([done, ...added]);
  return { 'From adding to starting: p99, ms': quantile(Float64Array.from(waitsMs).sort(), 0.99) };
}

/** The keys take turns in the backlog. Ten of them can keep the whole worker busy. */
function fairlyRunning(keysCount: number): Workload {
  return {
    isDaybookOnly: true,
    async measure(turn) {
      const count = turn.scaled(20_000);
      await addAll(turn.queue, count, 100, (id) => ({ key: `key${id % keysCount}` }));
      return timed(turn, count, () => runAll(turn.queue, { concurrency: 100, concurrencyPerKey: 10 }, count));
    },
  };
}

/** The busy key's jobs take 10 ms and may fill half of the worker, so its backlog outlasts the measurement. */
async function behindOneKey({ queue, scaled }: Turn): Promise<Figures> {
  const count = scaled(100_000);
  let waitMs = 0;
  await addAll(queue, count, 1000, () => ({ key: 'busy' }));
  const { done } = await startWorker(queue, { concurrency: 10, concurrencyPerKey: 5 }, 1, async ({ id, addedMs }) => {
    if (id === count) waitMs = performance.now() - addedMs;
    else await pause(10);
    return id === count;
  });
  await Promise.all([done, queue.add(jobOf(count), { key: 'other' })]);
  return { "Until another key's first job starts, ms": waitMs };
}

const workloads: Record<string, Workload> = {
  'Add, 100 at a time': adding(20_000, 100),
  'Run, 100 at a time': running(20_000, 100),
  'Add, one at a time': adding(2000, 1),
  'Run, one at a time': running(2000, 1),
  'Fail once, then succeed': { measure: failingOnce },
  'Beside 20,000 delayed jobs': { measure: besideDelayed },
  'Fairness, 10 keys': fairlyRunning(10),
  'Fairness, 10,000 keys': fairlyRunning(10_000),
  "Fairness, behind one key's 100,000 jobs": { isDaybookOnly: true, measure: behindOneKey },
};

let queuesCount = 0;

/** The systems take alternating turns, after one each that warms them up. Returns the turns of each system. */
async function turnsOf(run: Run, systems: readonly (readonly [Service, OpenQueue])[], { measure }: Workload): Promise<Figures[][]> {
  const results: Figures[][] = systems.map(() => []);
  for (let turn = 0; turn <= run.turns; turn++) {
    for (const [index, [service, open]] of systems.entries()) {
      const queue = await open(service, `jobs-${queuesCount++}`);
      if (turn > 0) await untilQuiet();
      const figures = await measure({ queue, service, scaled: (count) => Math.ceil(count * run.scale) });
      await queue.close();
      if (turn > 0) results[index]?.push(figures);
    }
  }
  return results;
}

export async function jobs(run: Run): Promise<Report> {
  const [daybook] = await run.servers('daybook');
  const redis = await startRedis();
  const systems = [
    [daybook as Service, daybookQueue],
    [redis, bullQueue],
  ] as const;
  const table = [['Workload', 'Figure', 'Daybook', 'BullMQ', 'Daybook ÷ BullMQ']];
  try {
    for (const [name, workload] of Object.entries(workloads)) {
      if (!run.rows.test(name)) continue;
      const columns = await turnsOf(run, workload.isDaybookOnly ? systems.slice(0, 1) : systems, workload);
      for (const [at, title] of Object.keys(columns[0]?.[0] ?? {}).entries()) {
        const [ours = 0, theirs] = columns.map((turns) => median(turns.map((figures) => figures[title] as number)));
        const peer = theirs === undefined ? ['', ''] : [figure(theirs), theirs > 0 ? (ours / theirs).toFixed(2) : ''];
        table.push(progress([at === 0 ? name : '', title, figure(ours), ...peer]));
      }
    }
  } finally {
    await redis.stop();
  }
  const scale = run.scale === 1 ? '' : `, scale ${run.scale}`;
  return { caption: `${turnsText(run)} after a warm-up, BullMQ ${peerVersions.bullmq}${scale}`, table };
}
