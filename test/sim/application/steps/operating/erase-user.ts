import type { SendOptions } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { erasureParts, tracesOf } from '../../model/erasure.ts';
import type { StepKind } from '../../program.ts';
import { noRetention, type Sandbox, task } from './sandbox.ts';

const isConfirmed = defineCheck('erasure-unconfirmed', 'retention.md', 'It takes a few seconds plus the time to rewrite the affected entry logs');
const noTrace = defineCheck(
  'erased-in-file',
  'retention.md',
  'The command exits with 0 only when every broker, every bookie and the offload store have confirmed.',
);

const secrets = {
  payload: 'payload-of-alice',
  key: 'routing-key-of-alice',
  property: 'property-of-alice',
  idempotencyKey: 'idempotency-key-of-alice',
  reason: 'failure-reason-of-alice',
} as const;

async function sendSecrets({ producer }: Sandbox, options: SendOptions = {}): Promise<string> {
  const { payload, key, property, idempotencyKey } = secrets;
  return (await producer.sendOnce(payload, { key, properties: { user: property }, idempotencyKey, ...options })).id;
}

/** Her job fails, and then waits for a retry in an hour, or becomes a dead letter. */
async function failJob(sandbox: Sandbox, givesUp: boolean = false): Promise<string> {
  const { world, client, name } = sandbox;
  const retries = givesUp ? { deadLetters: { maxRetries: 1, topic: `${name}-letters` } } : { retryDelayMs: 3_600_000, retryDelayMaxMs: 3_600_000 };
  const worker = client.consumer(name, 'workers', { type: 'Key_Shared', start: 'earliest', ...retries });
  await worker.ready();
  const id = await sendSecrets(sandbox);
  let hasFailed = false;
  const fail = (): never => {
    hasFailed = true;
    throw new Error(secrets.reason);
  };
  const running = worker.run(fail, { onError() {} });
  await world.until(() => hasFailed, 30_000);
  await world.clock.sleep(5000);
  await worker.close();
  await running;
  return id;
}

/** Each stores her data, and returns what deletes it. */
const recipes: Readonly<Record<string, (sandbox: Sandbox) => Promise<() => Promise<unknown>>>> = {
  async 'a cancelled job'(sandbox) {
    const id = await failJob(sandbox);
    return () => sandbox.client.cancel(sandbox.name, 'workers', id);
  },
  async 'a cancelled delayed job'(sandbox) {
    await sandbox.world.admin.put(`${sandbox.path}/subscription/workers`, 'earliest');
    const id = await sendSecrets(sandbox, { deliverAfterMs: 86_400_000 });
    return () => sandbox.client.cancel(sandbox.name, 'workers', id);
  },
  async 'a dead letter'(sandbox) {
    await failJob(sandbox, true);
    return () => sandbox.world.admin.delete(`${sandbox.path}-letters/truncate`);
  },
  async 'a truncated topic'(sandbox) {
    await failJob(sandbox);
    return () => sandbox.world.admin.delete(`${sandbox.path}/truncate`);
  },
  async 'a deleted topic'(sandbox) {
    await failJob(sandbox);
    await sandbox.world.admin.put(`${sandbox.path}/compaction`);
    return () => sandbox.deleteTopic();
  },
  async 'a deleted key'(sandbox) {
    await sandbox.world.admin.post(`${sandbox.path}/compactionThreshold`, 10_000_000);
    // A tombstone keeps its key.
    await sendSecrets(sandbox, { key: 'user17' });
    await sandbox.send();
    await sandbox.world.admin.put(`${sandbox.path}/compaction`);
    return () => sandbox.producer.send('', { key: 'user17' });
  },
};

export const eraseUser: StepKind = task({
  name: 'erase-user',
  variants: Object.keys(recipes),
  share: 0.04,
  apart: { storages: ['standalone', 'standalone', 'bookies'] },
  text: "erases a user's data, and searches all files and objects for it",
  async perform(sandbox, variant) {
    const { world } = sandbox;
    await world.admin.post(`${sandbox.namespacePath}/retention`, noRetention);
    const remove = await (recipes[variant] as (typeof recipes)[string])(sandbox);
    if ((await tracesOf(world, [secrets.payload])).length === 0) throw new Error('the search does not find a stored payload');
    await sandbox.change();
    await sandbox.change();
    await remove();
    if (variant !== 'a deleted topic') await sandbox.change();
    await world.admin.post('bookies/erasure', undefined);
    const open = (await erasureParts(world)).filter(({ state }) => state !== 'confirmed');
    if (!world.check(isConfirmed, open.length === 0, () => `after ${variant}, these have not confirmed: ${JSON.stringify(open)}`)) return;
    const traces = await tracesOf(world, Object.values(secrets));
    world.check(noTrace, traces.length === 0, () => `the confirmed erasure of ${variant} has left ${traces.join(', ')}`);
  },
});
