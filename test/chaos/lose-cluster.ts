import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { Client } from '@daybook/client';
import { Cluster } from '../cluster/cluster.ts';
import { LocalCluster } from '../cluster/local-cluster.ts';
import { daybookIn, isHealthy, pause } from '../cluster/processes.ts';

const topic = 'persistent/public/default/orders';
const keysCount = 7;

export async function daybook(...words: string[]): Promise<string> {
  const [node, program] = daybookIn();
  return (await promisify(execFile)(node, [program, ...words], { timeout: 120_000 })).stdout.trim();
}

export async function withStandalone(use: (url: string, client: Client) => Promise<void>): Promise<void> {
  const cluster = new Cluster();
  const server = await cluster.addStandalone({ settings: { brokerServicePort: 0 }, isReady: ({ url }) => isHealthy(url) });
  const client = new Client(server.url);
  try {
    await server.start();
    await use(server.url, client);
  } finally {
    await client.close({ timeoutMs: 100 }).finally(() => cluster.end());
  }
}

async function withCluster<T>(log: (line: string) => void, use: (url: string, client: Client) => Promise<T>): Promise<T> {
  const cluster = new LocalCluster({ log });
  try {
    await cluster.start();
    const urls = cluster.brokers.map(({ url }) => url);
    const client = new Client(urls);
    return await use(urls.join(), client).finally(() => client.close({ timeoutMs: 100 }));
  } finally {
    await cluster.end();
  }
}

/** Messages are numbered from 0. */
interface History {
  /** So many had their receipt when the last backup began. */
  readonly confirmedCount: number;
  /** Acknowledged by then, on both `paused` and `busy`. Only `busy` went on, and never acknowledged a multiple of 5. */
  readonly consumed: ReadonlySet<number>;
}

async function backUpUnderLoad(client: Client, backUp: () => Promise<void>): Promise<History> {
  await client.admin.put(`${topic}/partitions`, 3);
  for (const name of ['idle', 'paused', 'busy']) await client.admin.put(`${topic}/subscription/${name}`);
  const producer = client.producer('orders');
  let sentCount = 0;
  let isRunning = true;
  const producing = (async () => {
    for (; isRunning; await pause(10)) {
      const numbers = Array.from({ length: 20 }, (_, index) => sentCount + index);
      await Promise.all(numbers.map((number) => producer.send(String(number), { key: `k${number % keysCount}` })));
      sentCount += numbers.length;
    }
  })();
  await backUp();
  const consumed = new Set(Array.from({ length: 600 }, (_, index) => index).filter((number) => number < 100 || number % 5 !== 0));
  const consume = async (name: string, isWanted: (number: number) => boolean, isDone: () => boolean): Promise<void> => {
    const consumer = await client.consumer('orders', name, { prefetchCount: 10_000 });
    for (const endMs = Date.now() + 120_000; !isDone(); assert.ok(Date.now() < endMs)) {
      const message = await consumer.receive({ timeoutMs: 100 });
      if (message !== undefined && isWanted(Number(message.text))) message.ack();
    }
    await consumer.close();
  };
  for (const name of ['paused', 'busy']) {
    const left = new Set(consumed);
    await consume(
      name,
      (number) => left.delete(number),
      () => left.size === 0,
    );
  }
  const consuming = consume(
    'busy',
    (number) => number % 5 !== 0,
    () => !isRunning,
  );
  const confirmedCount = sentCount;
  await backUp();
  assert.ok(sentCount > confirmedCount, 'publishing continued during the backup');
  isRunning = false;
  await Promise.all([producing, consuming]);
  return { confirmedCount, consumed };
}

/** Reads each subscription's backlog without acknowledging it. */
async function check(client: Client, { confirmedCount, consumed }: History): Promise<void> {
  const backlog = async (name: string): Promise<number[]> => {
    const numbers: number[] = [];
    for (const partition of [0, 1, 2]) {
      const consumer = await client.consumer(`orders-partition-${partition}`, name, { prefetchCount: 10_000 });
      for (let text = ''; text !== 'end';) {
        ({ text } = (await consumer.receive({ timeoutMs: 30_000 })) ?? assert.fail(`${name} stalls`));
        if (text !== 'end') numbers.push(Number(text));
      }
      await consumer.close();
    }
    return numbers;
  };
  for (const partition of [0, 1, 2]) await client.producer(`orders-partition-${partition}`).send('end');
  const all = await backlog('idle');
  const next = Array.from({ length: keysCount }, (_, key) => key);
  for (const number of all) {
    assert.equal(number, next[number % keysCount], 'each key is in order, without gaps or duplicates');
    next[number % keysCount] = number + keysCount;
  }
  assert.ok(Math.min(...next) >= confirmedCount, 'every confirmed message is restored');
  const unconsumed = all.filter((number) => !consumed.has(number));
  assert.deepEqual(await backlog('paused'), unconsumed);
  const isCertain = (number: number): boolean => number % 5 === 0 || consumed.has(number);
  assert.deepEqual((await backlog('busy')).filter(isCertain), unconsumed.filter(isCertain));
}

/** Backs up a cluster under load and destroys it. Restores it into a standalone and, with `isRoundTrip`, from there into a new cluster. */
export async function loseCluster(location: readonly string[], { log = (_line: string): void => {}, isRoundTrip = false }): Promise<void> {
  let lastId = '';
  const run = async (command: string, url: string, ...words: string[]): Promise<void> => {
    const output = await daybook(command, ...location, '--url', url, ...words);
    lastId = /^Backup (\S+)/.exec(output)?.[1] ?? assert.fail(output);
    log(output);
  };
  // A cluster's end kills every member and removes its data.
  const history = await withCluster(log, async (url, client) => {
    const found = await backUpUnderLoad(client, () => run('backup', url));
    await client.close();
    return found;
  });
  log(`${history.confirmedCount} messages were confirmed before the backup`);
  await withStandalone(async (url, client) => {
    await run('restore', url);
    if (isRoundTrip) await run('backup', url);
    await check(client, history);
  });
  if (!isRoundTrip) return;
  await withCluster(log, async (url, client) => {
    await run('restore', url, '--id', lastId);
    await check(client, history);
  });
}
