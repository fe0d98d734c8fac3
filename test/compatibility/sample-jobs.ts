import { randomBytes, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client, type ConsumerMessage } from '@daybook/client';
import { issueUserToken } from '@daybook/client/tokens';
import type { Test } from 'tap';
import { until } from '../cluster/processes.ts';
import { currentRoot, daybookOf, scratchFolder } from './releases.ts';

/* The formats of feature level 7, in a tenant of their own: the states of jobs, stored runs of keys, and waiting and withheld messages. */

/** User tokens need authentication. A client without a token stays a superuser. */
export const userTokenSettings: readonly string[] = [
  'authenticationEnabled=true',
  `tokenSecretKey=data:;base64,${randomBytes(32).toString('base64')}`,
  'anonymousUserRole=admin',
  'superUserRoles=admin',
];

/** It has no retention policy, because no message waits under one. */
const namespace = 'work/main';
const queue = `${namespace}/queue`;
const longQueue = `${namespace}/long-queue`;
const keyedTopic = `${namespace}/keyed`;
const waitingTopic = `${namespace}/waiting`;
const withheldTopic = `${namespace}/withheld`;
const dayMs = 24 * 60 * 60_000;
/** So many keys do not fit into a snapshot, and go to the log `keys`. */
const keys = Array.from({ length: 600 }, (_, index) => `key-${index}`);
const quiet = { timeoutMs: 500 };

interface Job {
  readonly key: string;
  readonly state: string;
  readonly failures: number;
  readonly reason?: string;
  readonly publishTime: string;
  readonly time?: string;
}

/** What a release listed of its own jobs. */
export interface JobContents {
  readonly jobs: readonly Job[];
  /** The one job of the other queue, whose timeout was extended by a day. */
  readonly extended: Job;
}

/** Without their payloads, which the listings of older releases lack. */
async function jobsOf(client: Client, topic: string): Promise<Job[]> {
  const { jobs } = (await client.admin.get(`persistent/${topic}/subscription/workers/jobs`)) as { jobs: (Job & { text?: string; size?: number })[] };
  return jobs.map(({ text, size, ...job }) => job);
}

async function cursorsOf(client: Client, topic: string): Promise<string[]> {
  return Object.keys(((await client.admin.get(`persistent/${topic}/internalStats`)) as { cursors: object }).cursors);
}

/** Receives `count` messages without acknowledging them, and any that follow at once. */
async function textsOf(client: Client, topic: string, subscription: string, count: number): Promise<string[]> {
  const consumer = client.consumer(topic, subscription, { type: 'Shared' });
  const texts: string[] = [];
  for (;;) {
    const message = await consumer.receive(texts.length < count ? { timeoutMs: 30_000 } : quiet);
    if (message === undefined) break;
    texts.push(message.text);
  }
  await consumer.close();
  return texts;
}

/** Returns a function that runs a task as one user, under a token with the given filter. */
async function userAt(url: string): Promise<<T>(filter: string, task: (client: Client) => Promise<T>) => Promise<T>> {
  const file = join(scratchFolder(), 'issuer.json');
  await daybookOf(currentRoot, 'tokens', 'issuer', 'add', 'work', randomUUID(), '--output', file, '--url', url);
  return async (filter, task) => {
    const permissions = ['waiting', 'withheld'].map((local) => ({
      topic: `${namespace}/${local}`,
      actions: ['consume' as const],
      subscriptions: ['{role}'],
      filter,
    }));
    // The broker's clock may be shifted.
    const token = await issueUserToken(readFileSync(file, 'utf8'), { user: 'ann', permissions, expiresInSeconds: 10 * 365 * 24 * 60 * 60 });
    const client = new Client({ url, token });
    return task(client).finally(() => client.close());
  };
}

/** Acknowledges one message as the user, and waits until that is stored. */
async function consumeOne(client: Client, topic: string): Promise<void> {
  const consumer = client.consumer(topic, 'ann');
  const message = await consumer.receive({ timeoutMs: 30_000 });
  if (message === undefined) throw new Error(`the user gets no message from ${topic}`);
  message.ack();
  await consumer.close();
}

/** Each job's key says how it ends. All are in one batch, except for the last one. */
async function writeQueue(client: Client): Promise<void> {
  await client.admin.put(`persistent/${queue}/subscription/workers`);
  const producer = client.producer(queue);
  const send = (key: string): Promise<string> => producer.send(key, { key });
  const [cancelled = ''] = await Promise.all(['cancelled', 'failed twice', 'finished', 'untouched'].map(send));
  const cancelledRetry = await send('cancelled after a failure');
  await client.cancel(queue, 'workers', cancelled);
  const worker = client.consumer(queue, 'workers', { type: 'Shared' });
  // The job that fails twice comes twice.
  for (let count = 0; count < 5; count++) {
    const job = (await worker.receive({ timeoutMs: 30_000 })) as ConsumerMessage;
    const isRepeated = job.key === 'failed twice' && job.redeliveryCount === 0;
    if (job.key === 'finished') job.ack();
    else if (job.key !== 'untouched') job.nack({ delayMs: isRepeated ? 0 : 36_500 * dayMs, reason: `failure ${job.redeliveryCount + 1}` });
  }
  await worker.close();
  await client.cancel(queue, 'workers', cancelledRetry);
}

async function sendKeys(client: Client): Promise<{ id: string; isDuplicate: boolean }[]> {
  const producer = client.producer(keyedTopic);
  return Promise.all(keys.map((idempotencyKey) => producer.sendOnce(idempotencyKey, { idempotencyKey })));
}

async function writeRetained(client: Client, url: string): Promise<void> {
  const asUser = await userAt(url);
  for (const topic of [waitingTopic, withheldTopic]) {
    for (const text of ['blue-1', 'red-1', 'green-1', 'blue-2']) await client.producer(topic).send(text, { key: text.slice(0, -2) });
  }
  await asUser("key = 'red'", (user) => consumeOne(user, waitingTopic));
  await asUser("key IN ('red', 'blue')", (user) => consumeOne(user, withheldTopic));
  await asUser("key = 'red'", (user) => consumeOne(user, withheldTopic));
  const hasCursor = async (topic: string, prefix: string): Promise<boolean> =>
    (await cursorsOf(client, topic)).some((name) => name.startsWith(prefix));
  await until('the cursors exist', 30_000, async () => (await hasCursor(waitingTopic, '__waiting')) && hasCursor(withheldTopic, '__withheld-'));
}

export async function writeJobs(client: Client, url: string): Promise<void> {
  await client.admin.put('tenants/work', { allowedClusters: ['standalone'] });
  await client.admin.put(`namespaces/${namespace}`);
  await writeQueue(client);
  await client.admin.put(`persistent/${keyedTopic}/subscription/audit`);
  await sendKeys(client);
  await writeRetained(client, url);
}

/** Runs `during` while a worker holds a job whose timeout it has extended, and then abandons that job. */
export async function withExtendedJob(url: string, during: () => Promise<void>): Promise<void> {
  const client = new Client(url);
  try {
    const worker = await client.consumer(longQueue, 'workers', { type: 'Shared', ackTimeoutMs: 30_000 });
    await client.producer(longQueue).send('extended', { key: 'extended' });
    const job = (await worker.receive({ timeoutMs: 30_000 })) as ConsumerMessage;
    await job.extend(dayMs);
    await during();
  } finally {
    await client.close({ timeoutMs: 1 }).catch(() => {});
  }
}

export async function readJobs(client: Client): Promise<JobContents> {
  const [extended] = await jobsOf(client, longQueue);
  return { jobs: await jobsOf(client, queue), extended: extended as Job };
}

/** For a data folder and a backup. */
export async function checkJobs(t: Test, client: Client, url: string, { jobs }: JobContents): Promise<void> {
  const listed = await jobsOf(client, queue);
  t.strictSame(listed, jobs, 'the jobs have their ids and retry times');
  t.strictSame(
    listed.map(({ key, state, failures, reason }) => [key, state, failures, reason]),
    [
      ['failed twice', 'retrying', 2, 'failure 2'],
      ['untouched', 'waiting', 0, undefined],
    ],
  );
  t.strictSame(await textsOf(client, queue, 'workers', 1), ['untouched'], 'no retrying, finished or cancelled job is delivered');

  t.strictSame(await textsOf(client, waitingTopic, 'first', 3), ['blue-1', 'green-1', 'blue-2'], 'a first subscription gets what has waited');
  const asUser = await userAt(url);
  const under = (filter: string, count: number): Promise<string[]> => asUser(filter, (user) => textsOf(user, withheldTopic, 'ann', count));
  t.strictSame(await under("key = 'red'", 0), [], 'the narrow token gets nothing');
  t.strictSame(await under("key IN ('red', 'blue')", 1), ['blue-2'], 'a wider token gets what was withheld, and nothing that was acknowledged');
}

/** For a data folder. A backup holds no idempotency keys. */
export async function checkStoredKeys(t: Test, client: Client): Promise<void> {
  const reader = client.reader(keyedTopic, { startAfter: 'earliest' });
  const originals: { id: string | undefined; isDuplicate: true }[] = [];
  while (originals.length < keys.length) originals.push({ id: (await reader.receive({ timeoutMs: 30_000 }))?.id, isDuplicate: true });
  await reader.close();
  t.strictSame(await sendKeys(client), originals, 'each repeated key returns the id of its original');
}

/** The broker's clock must be within the extension. */
export async function checkExtension(t: Test, client: Client, { extended }: JobContents): Promise<void> {
  t.match(extended, { state: 'running', time: String });
  t.strictSame(await jobsOf(client, longQueue), [extended], 'the extension ends at the same time');
  t.strictSame(await textsOf(client, longQueue, 'workers', 0), [], 'no other worker gets the job');
}

/** For a broker whose clock is after the extension, and for a backup, which holds no extensions. */
export async function checkEndedExtension(t: Test, client: Client): Promise<void> {
  t.strictSame(await textsOf(client, longQueue, 'workers', 1), ['extended'], 'another worker gets the extended job');
}
