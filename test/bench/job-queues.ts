// One job queue on Daybook and on BullMQ, each with its own JavaScript client.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { Client } from '@daybook/client';
import { freePort } from '@daybook/runtime/testing';
import { root } from '../root.ts';
import { isListening, type Service, startGroup } from './processes.ts';
import { condaFolder } from './servers.ts';

export const peerVersions = { bullmq: '6.9.14', ioredis: '6.2.0', redis: '8.8.0' } as const;

const retriesMax = 3;
const retryDelayMs = 10;
const timeoutMs = 600_000;

export interface Job {
  readonly id: number;
  readonly addedMs: number;
  readonly text: string;
}

export interface Working {
  readonly concurrency: number;
  /** Daybook only. */
  readonly concurrencyPerKey?: number;
}

export interface JobQueue {
  /** Resolves once the job is synced. Only Daybook takes a key. */
  add(job: Job, options?: { readonly delayMs?: number; readonly key?: string }): Promise<unknown>;
  /** Resolves once the worker is connected. A handler fails its job by throwing. */
  work(options: Working, handle: (job: Job) => unknown): Promise<void>;
  close(): Promise<unknown>;
}

export type OpenQueue = (service: Service, name: string) => Promise<JobQueue>;

/** The worker is the one of the recipe for work queues: no batches, no prefetch, and an acknowledgement timeout. */
export const daybookQueue: OpenQueue = async ({ httpUrl: url }, name) => {
  const adding = new Client({ url, timeoutMs });
  const working = new Client({ url, timeoutMs });
  const producer = await adding.producer(name, { isBatching: false });
  return {
    add: (job, { delayMs, key } = {}) => producer.send(job, { ...(delayMs && { deliverAfterMs: delayMs }), ...(key && { key }) }),
    async work({ concurrency, ...fairness }, handle) {
      const retries = { ackTimeoutMs: 30_000, retryDelayMs, deadLetters: { maxRetries: retriesMax } };
      const consumer = await working.consumer(name, 'workers', { type: 'Shared', start: 'earliest', prefetchCount: 0, ...retries, ...fairness });
      void consumer.run(async (message) => void (await handle(message.json() as Job)), { concurrency, onError() {} });
    },
    close: () => Promise.all([working.close(), adding.close()]),
  };
};

interface BullHandle {
  waitUntilReady(): Promise<unknown>;
  close(): Promise<void>;
}

/** The part of BullMQ's API that is used here. */
interface BullMq {
  Queue: new (name: string, options: object) => BullHandle & { add(name: string, job: Job, options: object): Promise<unknown> };
  Worker: new (name: string, handle: (job: { data: Job }) => Promise<void>, options: object) => BullHandle;
}

/** Installs the library unless it is in the cache. */
function bullMq(): BullMq {
  const { bullmq, ioredis } = peerVersions;
  const cache = join(root, `node_modules/.cache/bullmq-${bullmq}`);
  const words = ['install', '--prefix', cache, '--no-audit', '--no-fund', `bullmq@${bullmq}`, `ioredis@${ioredis}`];
  if (!existsSync(join(cache, 'node_modules/bullmq'))) execFileSync('npm', words, { stdio: ['ignore', 2, 2], timeout: 300_000 });
  return createRequire(`${cache}/`)('bullmq');
}

export const bullQueue: OpenQueue = async ({ serviceUrl }, name) => {
  const { Queue, Worker } = bullMq();
  const { hostname: host, port } = new URL(serviceUrl);
  const connection = { host, port: Number(port) };
  const queue = new Queue(name, { connection });
  const policy = { attempts: retriesMax + 1, backoff: retryDelayMs, removeOnComplete: true };
  let worker: BullHandle | undefined;
  await queue.waitUntilReady();
  return {
    add: (job, { delayMs = 0 } = {}) => queue.add('job', job, { ...policy, delay: delayMs }),
    async work({ concurrency }, handle) {
      worker = new Worker(name, async ({ data }) => void (await handle(data)), { connection, concurrency });
      await worker.waitUntilReady();
    },
    close: () => Promise.all([worker?.close(), queue.close()]),
  };
};

/** `REDIS_SERVER`, or conda-forge's build. It syncs every change before it responds. */
export function startRedis(): Promise<Service> {
  const program = process.env.REDIS_SERVER ?? join(condaFolder('redis-server', peerVersions.redis), 'redis-server');
  return startGroup('BullMQ', async (cluster) => {
    const port = await freePort();
    const settings = { bind: '127.0.0.1', port, dir: cluster.folder, save: '', appendonly: 'yes', appendfsync: 'always' };
    const words = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)]);
    await cluster.add({ role: 'other', name: 'Redis', command: [program, ...words], isReady: () => isListening(port) }).start();
    return { httpUrl: '', serviceUrl: `redis://127.0.0.1:${port}` };
  });
}
