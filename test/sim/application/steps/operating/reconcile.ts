import { defineCheck } from '../../checks.ts';
import { signToken } from '../../machines/tokens.ts';
import { erasureParts } from '../../model/erasure.ts';
import type { StepKind } from '../../program.ts';
import { offload } from '../layouts.ts';
import { type Sandbox, statusOf, task } from './sandbox.ts';

const messagesReturn = defineCheck('reconciled-messages', 'failures.md', 'They return with their ids.');
const rightsStayRevoked = defineCheck('reconciled-right', 'failures.md', 'They are revoked again, from a copy on the bookies.');

const keysReturn = defineCheck('reconciled-keys', 'reference/deduplication.md', 'Keys last an hour');

const role = 'contractor';

interface Right {
  grant(sandbox: Sandbox): PromiseLike<unknown>;
  revoke(sandbox: Sandbox): PromiseLike<unknown>;
}

function permission(pathOf: (sandbox: Sandbox) => string): Right {
  return {
    grant: (sandbox) => sandbox.world.admin.post(`${pathOf(sandbox)}/permissions/${role}`, ['consume']),
    revoke: (sandbox) => sandbox.world.admin.delete(`${pathOf(sandbox)}/permissions/${role}`),
  };
}

async function setAdmins({ world: { admin }, tenant }: Sandbox, adminRoles: readonly string[]): Promise<void> {
  await admin.post(`tenants/${tenant}`, { adminRoles, allowedClusters: await admin.get('clusters') });
}

const rights: Readonly<Record<string, Right>> = {
  "a namespace's grant": permission(({ namespacePath }) => namespacePath),
  "a topic's grant": permission(({ path }) => path),
  "a tenant's admin": { grant: (sandbox) => setAdmins(sandbox, [role]), revoke: (sandbox) => setAdmins(sandbox, []) },
};

/** The bookies no longer have the messages afterwards. */
async function offloadAll(sandbox: Sandbox): Promise<void> {
  const { world } = sandbox;
  await offload(world, sandbox, 0);
  await world.clock.sleep(10_000);
  await world.admin.post('bookies/erasure', undefined);
  await erasureParts(world);
}

export const reconcile: StepKind = task({
  name: 'reconcile',
  variants: ['offloaded ledgers', ...Object.keys(rights)],
  share: 0.03,
  apart: { storages: ['standalone', 'bookies'] },
  text: 'puts an older copy of the metadata back, which lacks messages and a revocation, and reconciles it',
  async perform(sandbox, variant) {
    const { world, client, name, path } = sandbox;
    const right = rights[variant];
    const { admin } = world.device('operator').client({ token: signToken({ sub: role }) });
    const statusOfScan = (): Promise<number | undefined> => statusOf(world.persist(() => admin.post(`${path}/scan`, {})));
    await world.admin.put(`${path}/subscription/billing`, 'earliest');
    await right?.grant(sandbox);
    const texts = await sandbox.send();
    await sandbox.change();
    if (right !== undefined && (await statusOfScan()) !== 200) throw new Error(`${variant} does not let its role read`);
    await world.stop();
    const putBack = world.storage.copyMetadata();
    await world.start();

    texts.push(...(await sandbox.send()));
    await sandbox.change();
    await right?.revoke(sandbox);
    const { id } = await sandbox.producer.sendOnce('order', { key: 'key0', idempotencyKey: 'order-1' });
    texts.push('order');
    texts.push(...(await sandbox.send()));
    await sandbox.change();
    if (variant === 'offloaded ledgers') await offloadAll(sandbox);
    await sandbox.producer.close();
    // Bookies copy a new ledger's record within about 100 ms.
    await world.clock.sleep(1000);
    await world.stop();
    await putBack();
    await world.start();

    const consumer = client.consumer(name, 'billing', { type: 'Shared' });
    if ((await sandbox.receive(messagesReturn, consumer, texts)).length < texts.length) return;
    const repeat = await client.producer(name).sendOnce('order', { key: 'key1', idempotencyKey: 'order-1' });
    world.check(keysReturn, repeat.isDuplicate, () => `on a ${sandbox.shape} topic, the repeat of ${id} has got ${JSON.stringify(repeat)}`);
    const status = await statusOfScan();
    world.check(rightsStayRevoked, status === 401 || status === 403, () => `${variant} was revoked, and its role's read gets ${status}`);
  },
});
