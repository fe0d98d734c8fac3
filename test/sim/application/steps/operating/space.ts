import { defineCheck } from '../../checks.ts';
import type { StepKind } from '../../program.ts';
import { noRetention, task } from './sandbox.ts';

const owedStays = defineCheck('quota-takes-owed', 'retention.md', 'Waiting and owed messages never give way.');
const spaceIsFreed = defineCheck(
  'quota-frees-nothing',
  'retention.md',
  'or when a tenant has used 90% of its `maxStoredBytes`. Consumed and skipped messages then go at once.',
);

export const fillTenantQuota: StepKind = task({
  name: 'fill-tenant-quota',
  variants: ['with the default retention', 'without a retention'],
  text: "lowers a tenant's storage quota below what it stores",
  async perform(sandbox, variant) {
    const { world, client, name, path } = sandbox;
    if (variant === 'without a retention') await world.admin.post(`${sandbox.namespacePath}/retention`, noRetention);
    await world.admin.put(`${path}/subscription/billing`, 'earliest');
    const texts = await sandbox.send();
    await sandbox.change();
    texts.push(...(await sandbox.send()));
    await sandbox.change();
    await world.admin.put(`tenants/${sandbox.tenant}/quotas`, { maxStoredBytes: 1 });
    await world.clock.sleep(70_000);
    await sandbox.consume(owedStays, client.consumer(name, 'billing'), texts);
    await sandbox.expect(spaceIsFreed, 'the stored bytes', async () => (await sandbox.stats()).storageSize, 0, 300_000);
  },
});
