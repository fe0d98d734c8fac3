import type { Consumer, SendOptions } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { StepKind } from '../../program.ts';
import { type Sandbox, task } from './sandbox.ts';

const consumingGoesOn = defineCheck('full-disk-consuming', 'failures.md', 'If no other can replace it, publishing waits and consuming continues.');
const consumingFrees = defineCheck('full-disk-stays', 'failures.md', 'Consume the backlog, shorten retention or add bookies.');
const ackCostsLittle = defineCheck(
  'ack-bytes',
  'reference/client.md',
  'What a consumer costs the broker does not grow with what it has acknowledged.',
);

const dayMs = 86_400_000;
/** More than a cursor's record in the metadata has room for. */
const holesCount = 1100;

/** Each message is an entry of its own, and all go to one partition. */
async function sendMany({ client, name }: Sandbox, count: number, optionsOf: (index: number) => SendOptions): Promise<string[]> {
  const producer = client.producer(name, { isBatching: false });
  const ids: string[] = [];
  while (ids.length < count) {
    const send = (_: unknown, index: number): Promise<string> => producer.send('job', { key: 'key0', ...optionsOf(ids.length + index) });
    ids.push(...(await Promise.all(Array.from({ length: Math.min(500, count - ids.length) }, send))));
  }
  await producer.close();
  return ids;
}

/** Sends large messages until one is not confirmed. A disk just below its threshold takes messages again after 30 s. */
async function fillDisks({ client }: Sandbox, topic: string): Promise<void> {
  const producer = client.producer(topic, { isBatching: false });
  const payload = 'x'.repeat(100_000);
  let isFull = false;
  for (let index = 0; !isFull; index++) {
    if (index === 1000) throw new Error('the disks do not fill');
    isFull = await producer.send(payload, { key: 'key0', timeoutMs: 45_000 }).then(
      () => false,
      () => true,
    );
  }
  await producer.close({ timeoutMs: 100 }).catch(() => {});
}

function workerOf({ client }: Sandbox, topic: string, onJob: () => void = () => {}): Consumer {
  const worker = client.consumer(topic, 'workers', { type: 'Shared' });
  worker.run(onJob, { concurrency: 100 }).catch(() => {});
  return worker;
}

function expectBacklog(sandbox: Sandbox, count: number): Promise<void> {
  return sandbox.expect(consumingGoesOn, 'the backlog', async () => (await sandbox.stats()).subscriptions.workers?.backlogMessages, count, 60_000);
}

async function expectRoom({ world, client, name, shape }: Sandbox, variant: string): Promise<void> {
  const producer = client.producer(`${name}-probe`);
  const error = await producer.send('probe', { timeoutMs: 200_000 }).then(
    () => undefined,
    (cause: Error) => cause,
  );
  world.check(consumingFrees, error === undefined, () => `with ${variant} on a ${shape} topic, all is consumed, but a send fails: ${error?.message}`);
  await producer.close({ timeoutMs: 100 }).catch(() => {});
}

async function consumeWithKeys(sandbox: Sandbox): Promise<void> {
  const { world, client, name } = sandbox;
  const producer = client.producer(name, { isBatching: false });
  for (let index = 0; index < 50; index++) await producer.send('x'.repeat(100_000), { key: 'key0', idempotencyKey: `large-${index}` });
  await producer.close();
  await world.clock.sleep(30_000);
  // These keys are too many for the metadata. Another program fills the disks before a snapshot has them.
  await sendMany(sandbox, 4000, (index) => ({ idempotencyKey: `small-${index}` }));
  // The bookies flush, and the program also takes the space that their journals give back.
  await world.clock.sleep(11_000);
  for (const untilMs = world.nowMs + 4000; world.nowMs < untilMs; await world.clock.sleep(200)) await world.storage.setSpace('full');
  workerOf(sandbox, sandbox.name);
  await expectBacklog(sandbox, 0);
}

async function consumeAmongHoles(sandbox: Sandbox, isBurst: boolean): Promise<void> {
  const { world, client, name, path } = sandbox;
  const [delayed] = await sendMany(sandbox, 2 * holesCount, (index) => (index % 2 === 0 ? { deliverAfterMs: dayMs } : {}));
  // Otherwise the bookies flush these jobs before the disks fill.
  if (!isBurst) await world.clock.sleep(15_000);
  await world.admin.put(`${path}-bulk/subscription/workers`, 'earliest');
  await fillDisks(sandbox, `${name}-bulk`);
  let jobsCount = 0;
  const worker = workerOf(sandbox, name, () => void jobsCount++);
  await expectBacklog(sandbox, holesCount);
  const answer = await client.cancel(name, 'workers', delayed as string).catch(String);
  world.check(consumingGoesOn, answer === 'waiting', () => `among ${holesCount} delayed jobs, a cancellation on a full disk gets ${answer}`);
  await world.admin.put(`${path}/unload`);
  await world.clock.sleep(20_000);
  world.check(consumingGoesOn, jobsCount === holesCount, () => `on a full disk, ${jobsCount - holesCount} finished jobs run again after an unload`);
  await worker.close();
  workerOf(sandbox, `${name}-bulk`);
}

export const consumeFullDisk: StepKind = task({
  name: 'consume-full-disk',
  variants: ['idempotency keys', 'many delayed jobs', 'a burst behind delayed jobs'],
  share: 0.008,
  apart: { storages: ['standalone', 'bookies'], diskBytes: 8 * 2 ** 20 },
  isBusy: true,
  text: 'lets messages fill small disks, and has them consumed',
  async perform(sandbox, variant) {
    await sandbox.world.admin.put(`${sandbox.path}/subscription/workers`, 'earliest');
    await sandbox.change();
    await (variant === 'idempotency keys' ? consumeWithKeys(sandbox) : consumeAmongHoles(sandbox, variant !== 'many delayed jobs'));
    await expectRoom(sandbox, variant);
  },
});

export const measureAcknowledgements: StepKind = task({
  name: 'measure-acknowledgements',
  variants: ['among delayed jobs'],
  share: 0.002,
  apart: { storages: ['memory'] },
  isBusy: true,
  text: 'counts the bytes that one more job stores, after few and after many',
  async perform(sandbox) {
    const { world, name, path } = sandbox;
    await world.admin.put(`${path}/subscription/workers`, 'earliest');
    workerOf(sandbox, name);
    const bytesPerJob = async (backlog: number): Promise<number> => {
      await expectBacklog(sandbox, backlog);
      await world.clock.sleep(5000);
      const stop = world.storage.countWork();
      for (let count = 0; count < 30; count++) await sandbox.producer.send('job', { key: 'key0' }).then(() => world.clock.sleep(1500));
      return Math.round(stop().bytesWritten / 30);
    };
    await sendMany(sandbox, 2 * holesCount, (index) => (index % 2 === 0 ? { deliverAfterMs: dayMs } : {}));
    const few = await bytesPerJob(holesCount);
    await sendMany(sandbox, 12_000, (index) => (index % 10 === 0 ? { deliverAfterMs: dayMs } : {}));
    const many = await bytesPerJob(holesCount + 1200);
    const text = `one more job stores ${few} bytes after 2,200 jobs, and ${many} after 14,200`;
    world.note(text);
    world.check(ackCostsLittle, many <= 2 * few, () => text);
  },
});
