import type { Client, Producer } from '@daybook/client';
import type { SimRandom } from '@daybook/runtime/sim';
import { defineCheck } from '../../checks.ts';
import { BackupTool } from '../../machines/backup-tool.ts';
import { copiedIn } from '../../machines/stored-state.ts';
import type { StepKind } from '../../program.ts';
import { split } from '../layouts.ts';
import { Sandbox, task } from './sandbox.ts';

const backupEnds = defineCheck('backup-fails', 'backup.md', '`daybook backup` copies a running standalone or cluster to a folder or an S3 bucket.');
const restoreEnds = defineCheck('restore-fails', 'backup.md', 'Consumers may stay connected.');
const messagesReturn = defineCheck(
  'restored-messages',
  'backup.md',
  'Every message confirmed before the backup began is included, once and in order',
);
const backlogsReturn = defineCheck('restored-backlog', 'backup.md', 'No unacknowledged message is skipped.');
const attemptsReturn = defineCheck('restored-attempts', 'backup.md', 'Failed jobs keep their counts and retry delays.');
const stateReturns = defineCheck(
  'restored-state',
  'backup.md',
  'A backup has all definitions, schemas, messages, idempotency keys and durable subscriptions',
);
const positionsHold = defineCheck('restored-position', 'backup.md', 'A reader continues at a `position` that it has stored');
const keysHold = defineCheck(
  'restored-keys',
  'backup.md',
  'An idempotency key holds for the rest of its window if its message is part of the backup.',
);
const transactionsAreWhole = defineCheck(
  'restored-transaction',
  'backup.md',
  'A transaction is included whole, with its messages and acknowledgements on all topics, or not at all.',
);

const scopes = ['everything into a new cluster', 'a deleted topic', 'a deleted namespace'] as const;
const transferKeys = ['key0', 'key1', 'key2', 'key3'];

/** Transactions that each go to several partitions and to a second topic. */
class Transfers {
  readonly #sandbox: Sandbox;
  readonly #credits: Producer;
  readonly #random: SimRandom;
  readonly #begun: Promise<unknown>[] = [];
  #turn: Promise<unknown> = Promise.resolve();

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox;
    this.#credits = sandbox.client.producer(`${sandbox.name}-credits`);
    this.#random = sandbox.world.queue.random.fork('transfers');
  }

  commit(): Promise<unknown> {
    const { client, producer } = this.#sandbox;
    const text = `transfer${this.#begun.length}`;
    const ended = client.transaction((tx) =>
      Promise.all([tx.send(this.#credits, text), ...transferKeys.map((key) => tx.send(producer, text, { key }))]),
    );
    this.#begun.push(ended);
    return ended;
  }

  /** Takes turns with other calls. It resolves after a commit or in the middle of one, because a backup may hold commits back. */
  interpose(): Promise<unknown> {
    const { clock, program } = this.#sandbox.world;
    const waitMs = this.#random.chance(0.5) ? 700 : this.#random.between(0, 10 + 6 * program.latencyMaxMs);
    this.#turn = this.#turn.then(() => Promise.race([this.commit(), clock.sleep(waitMs)]));
    return this.#turn;
  }

  async end(): Promise<void> {
    await Promise.all(this.#begun);
    await this.#credits.close();
  }
}

/** A service that opens its consumer again after any failure. The result stops it. */
function keepConsuming({ world, client, name }: Sandbox, received: Set<string>): () => Promise<void> {
  let isStopped = false;
  const running = (async (): Promise<void> => {
    while (!isStopped) {
      const consumer = client.consumer(name, 'billing', { type: 'Shared' });
      try {
        while (!isStopped) {
          const message = await consumer.receive({ timeoutMs: 1000 });
          if (message !== undefined) received.add(message.text);
          message?.ack();
        }
      } catch (error) {
        world.note(`the consumer has failed: ${error}`);
      }
      await consumer.close().catch(() => {});
      await world.clock.sleep(100);
    }
  })();
  return () => {
    isStopped = true;
    return running;
  };
}

/** Returns what a new reader gets, and its position afterwards. */
async function read(client: Client, name: string, startAfter: string): Promise<{ texts: string[]; position: string }> {
  const reader = client.reader(name, { startAfter });
  await reader.ready();
  const texts: string[] = [];
  for (let message = await reader.receive({ timeoutMs: 5000 }); message; message = await reader.receive({ timeoutMs: 5000 }))
    texts.push(message.text);
  const position = reader.position as string;
  await reader.close();
  return { texts, position };
}

/** One job fails and waits for its retry. The others are done. */
async function failOneJob(sandbox: Sandbox, texts: readonly string[]): Promise<void> {
  const worker = sandbox.client.consumer(sandbox.name, 'workers', { type: 'Shared', retryDelayMs: 86_400_000, retryDelayMaxMs: 86_400_000 });
  const [failed, ...done] = await sandbox.receive(backlogsReturn, worker, texts);
  for (const job of done) job.ack();
  failed?.nack();
  await sandbox.world.clock.sleep(2000);
  await worker.close();
}

async function retryingJobs({ world, path }: Sandbox): Promise<object[]> {
  const { jobs } = (await world.persist(() => world.admin.get(`${path}/subscription/workers/jobs?state=retrying`))) as { jobs: object[] };
  return jobs;
}

/** Returns the sandbox that is to be restored into. */
async function lose(source: Sandbox, scope: string): Promise<Sandbox> {
  const { world, tenant, shape } = source;
  await source.producer.close();
  if (scope === 'everything into a new cluster') return new Sandbox(await world.startAnother({}), tenant, shape, []);
  if (scope === 'a deleted topic') await source.deleteTopic();
  else await source.deleteByForce(source.namespacePath);
  return new Sandbox(world, tenant, shape, []);
}

async function succeeds(sandbox: Sandbox, check: typeof backupEnds, work: Promise<void>): Promise<boolean> {
  const error = await work.then(
    () => undefined,
    (cause: Error) => cause,
  );
  return sandbox.world.check(check, error === undefined, () => `with a ${sandbox.shape} topic, the command has failed: ${error?.message}`);
}

export const backUpAndRestore: StepKind = task({
  name: 'back-up-and-restore',
  variants: scopes,
  share: 0.04,
  isBusy: true,
  text: 'takes a backup while transactions commit, and restores it while a consumer is connected',
  async perform(source, scope) {
    const { world, client, name, path } = source;
    const tool = new BackupTool([0, 100, 500][world.program.seed % 3] as number);
    for (const subscription of ['billing', 'workers']) await world.admin.put(`${path}/subscription/${subscription}`, 'earliest');
    const earlier = [...(await source.send()), 'order'];
    const { id } = await source.producer.sendOnce('order', { key: 'key0', idempotencyKey: 'order-1' });
    await source.change();
    if (source.shape === 'scalable') await split(world, source, 0);
    earlier.push(...(await source.send()));
    await failOneJob(source, earlier);
    const { position } = await read(client, name, 'earliest');
    await source.change();
    const later = await source.send();
    await source.change();
    const jobs = await retryingJobs(source);
    if (jobs.length !== 1) throw new Error(`one job should wait for its retry: ${JSON.stringify(jobs)}`);

    const before = await copiedIn(world.storage, name);
    const transfers = new Transfers(source);
    await transfers.commit();
    const beforeRequest = async (url: string): Promise<unknown> => url.includes(source.tenant) && transfers.interpose();
    const isBackedUp = await succeeds(source, backupEnds, tool.backUp(world, beforeRequest));
    await transfers.end();
    if (!isBackedUp) return;

    const lasting = new Set(before).intersection(new Set(await copiedIn(world.storage, name)));
    const target = await lose(source, scope);
    const received = new Set<string>();
    const stopConsuming = keepConsuming(target, received);
    const namespace = `${source.tenant}/own`;
    const only = { 'a deleted topic': { namespace, topic: `persistent://${name}` }, 'a deleted namespace': { namespace } }[scope];
    if (await succeeds(target, restoreEnds, tool.restore(target.world, only))) {
      const missing = [...lasting.difference(new Set(await copiedIn(target.world.storage, name)))];
      world.check(stateReturns, missing.length === 0, () => `the restore has not brought back ${missing.join(', ')}`);
      await checkMessages(target, { earlier, later, position, hasCredits: scope !== 'a deleted topic' });
      await target.expect(attemptsReturn, 'the retrying jobs', () => retryingJobs(target), jobs);
      await target.expect(backlogsReturn, 'what billing lacks', async () => [...earlier, ...later].filter((text) => !received.has(text)), [], 60_000);
      const repeat = await target.producer.sendOnce('order', { key: 'key1', idempotencyKey: 'order-1' });
      world.check(keysHold, repeat.isDuplicate && repeat.id === id, () => `the repeat of ${id} has got ${JSON.stringify(repeat)}`);
    }
    await stopConsuming();
    await target.client.close();
    if (target.world !== world) target.world.kill();
  },
});

interface Stored {
  /** What was sent before and after `position`. */
  readonly earlier: readonly string[];
  readonly later: readonly string[];
  readonly position: string;
  readonly hasCredits: boolean;
}

async function checkMessages({ world, client, name, shape }: Sandbox, { earlier, later, position, hasCredits }: Stored): Promise<void> {
  const isTransfer = (text: string): boolean => text.startsWith('transfer');
  const plain = (texts: readonly string[]): string => `${texts.filter((text) => !isTransfer(text)).sort()}`;
  const { texts } = await read(client, name, 'earliest');
  const all = plain([...earlier, ...later]);
  world.check(messagesReturn, plain(texts) === all, () => `the restored ${shape} topic has [${plain(texts)}] instead of [${all}]`);
  const resumed = plain((await read(client, name, position)).texts);
  world.check(positionsHold, resumed === plain(later), () => `a stored position gives [${resumed}] instead of [${plain(later)}]`);
  const parts = [...texts.filter(isTransfer), ...(hasCredits ? (await read(client, `${name}-credits`, 'earliest')).texts : [])];
  const wholeCount = transferKeys.length + Number(hasCredits);
  world.check(transactionsAreWhole, parts.includes('transfer0'), () => 'the restored topics lack a transaction from before the backup');
  const torn = [...Map.groupBy(parts, (text) => text)].filter(([, found]) => found.length !== wholeCount);
  const described = torn.map(([text, found]) => `${found.length} of ${wholeCount} messages of ${text}`);
  world.check(transactionsAreWhole, torn.length === 0, () => `the restored topics have ${described.join(', ')}`);
}
