import { defineCheck } from '../../checks.ts';
import { Disks } from '../../model/sending/disks.ts';
import { Topics } from '../../model/topics.ts';
import type { StepKind } from '../../program.ts';
import { noRetention, type Sandbox, task } from './sandbox.ts';

const retainedStays = defineCheck('retained-lost', 'retention.md', 'It does not give way to a full disk.');
const policiesApply = defineCheck('partition-policies', 'policies.md', 'A topic policy overrides the namespace policy');
const newTopicIsEmpty = defineCheck('policies-survive', 'retention.md', 'Deletes its messages, subscriptions, policies, grants and schema.');

const retention = { retentionTimeInMinutes: 30, retentionSizeInMB: -1 };

function expectOwnRetention(sandbox: Sandbox, minutes: number | undefined): Promise<void> {
  const look = async (): Promise<unknown[]> => {
    const paths = await sandbox.partitionPaths();
    const policies = (await Promise.all(paths.map((path) => sandbox.world.admin.get(`${path}/retention`)))) as (typeof retention | undefined)[];
    return [...new Set(policies.map((policy) => policy?.retentionTimeInMinutes))];
  };
  return sandbox.expect(minutes === undefined ? newTopicIsEmpty : policiesApply, "the partitions' own retention times", look, [minutes]);
}

export const retain: StepKind = task({
  name: 'retain',
  variants: ['on the namespace', 'on the topic', 'on a compacted topic'],
  text: 'sets a retention, which has to outlast full disks but not the topic',
  async perform(sandbox, variant) {
    const { world, client, name, path, namespacePath } = sandbox;
    const { admin } = world;
    const isOwn = variant !== 'on the namespace';
    await admin.post(`${namespacePath}/retention`, isOwn ? noRetention : retention);
    if (isOwn) await admin.post(`${path}/retention`, retention);
    if (variant === 'on a compacted topic') await admin.post(`${path}/compactionThreshold`, 100);
    await admin.put(`${path}/subscription/billing`, 'earliest');
    const texts = await sandbox.send();
    await sandbox.change();
    await sandbox.change();
    texts.push(...(await sandbox.send()));
    const consumer = client.consumer(name, 'billing');
    await sandbox.consume(retainedStays, consumer, texts);
    await Promise.all([consumer.close(), sandbox.producer.close()]);
    await sandbox.change();
    await world.fault(() => world.part(Disks).fill(true, 130_000));
    await world.clock.sleep(15_000);
    await sandbox.change();
    const reader = client.reader(name, { startAfter: 'earliest' });
    await sandbox.receive(retainedStays, reader, texts);
    await reader.close();
    if (!isOwn) return;

    await expectOwnRetention(sandbox, retention.retentionTimeInMinutes);
    await sandbox.deleteTopic();
    await world.part(Topics).createTopic(sandbox);
    await expectOwnRetention(sandbox, undefined);
    await sandbox.expectSubscriptions([], newTopicIsEmpty);
  },
});
