import { randomUUID } from 'node:crypto';
import type { Client } from '@daybook/client';
import { ensureSubscription } from '../ensure-subscription.ts';

export interface Job {
  readonly id: string;
  readonly name: string;
}

/** What the page shows of a job. */
export interface JobState extends Job {
  readonly state: 'waiting' | 'running' | 'failed, will be tried again' | 'done' | 'given up';
  readonly tries: number;
  readonly error?: string;
}

/** Times a job is tried again before it is given up. */
const retriesMax = 3;
const jobsTopic = 'jobs';
const workersSubscription = 'workers';
const givenUpTopic = 'jobs-given-up';
/** Nobody keeps these: who looks on sees them, and without anybody they cost nothing. */
const statesTopic = 'non-persistent://public/default/job-states';

/** Puts jobs into the queue, from any process. */
export class JobQueue {
  readonly #jobs;
  readonly #states;
  readonly #client: Client;
  #hasSubscription = false;

  constructor(client: Client) {
    this.#client = client;
    // One by one, so that each goes to whichever worker has time.
    this.#jobs = client.producer(jobsTopic, { isBatching: false });
    this.#states = client.producer(statesTopic);
  }

  /** Resolves when the job is stored: it will be done, whatever happens to this process. */
  async add(name: string, id: string = randomUUID()): Promise<Job> {
    if (!this.#hasSubscription) await ensureSubscription(this.#client, jobsTopic, workersSubscription);
    this.#hasSubscription = true;
    const job = { id, name };
    await this.#states.send({ ...job, state: 'waiting', tries: 0 } satisfies JobState);
    await this.#jobs.send(job);
    return job;
  }
}

/**
 * Works on jobs, so many at once. Run as many workers as you like, on any machines: each job goes to one of them, and to another one when that dies. A job that fails is tried
 * again after 1, 2 and 4 seconds.
 */
export async function startWorker(client: Client, work: (job: Job) => Promise<void>, { concurrency = 4 } = {}): Promise<void> {
  const states = client.producer(statesTopic);
  const jobs = client.consumer(jobsTopic, workersSubscription, {
    type: 'Shared',
    start: 'earliest',
    prefetchCount: concurrency,
    deadLetters: { maxRetries: retriesMax, topic: givenUpTopic },
  });
  await jobs.run(
    async (message) => {
      const job = message.json<Job>();
      const tries = message.redeliveryCount + 1;
      await states.send({ ...job, state: 'running', tries } satisfies JobState);
      try {
        await work(job);
        await states.send({ ...job, state: 'done', tries } satisfies JobState);
      } catch (error) {
        const state = tries > retriesMax ? 'given up' : 'failed, will be tried again';
        await states.send({ ...job, state, tries, error: (error as Error).message } satisfies JobState);
        throw error;
      }
    },
    // The page tells.
    { concurrency, onError: () => {} },
  );
}

/** Calls with every change of a job from now on. */
export async function watchJobs(client: Client, changed: (job: JobState) => void): Promise<void> {
  const states = await client.reader(statesTopic);
  void (async () => {
    for await (const message of states.messages()) changed(message.json<JobState>());
  })();
}
