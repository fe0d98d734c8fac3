import { defineCheck } from '../../checks.ts';
import type { StepKind } from '../../program.ts';
import { noRetention, task } from './sandbox.ts';

const keysLast = defineCheck('inactive-forgets-keys', 'reference/deduplication.md', 'Keys last an hour');

const modes: Readonly<Record<string, string>> = {
  'without subscriptions': 'delete_when_no_subscriptions',
  'with a subscription that has caught up': 'delete_when_subscriptions_caught_up',
};

const partitionedByDefault = { allowAutoTopicCreation: true, topicType: 'partitioned', defaultNumPartitions: 2 };

export const repeatAfterIdling: StepKind = task({
  name: 'repeat-after-idling',
  variants: Object.keys(modes),
  share: 0.02,
  text: 'lets inactive topics be deleted, and a message is repeated within the window of its idempotency key',
  async perform(sandbox, variant) {
    const { world, client, name, namespacePath } = sandbox;
    const policy = { deleteWhileInactive: true, maxInactiveDurationSeconds: 30, inactiveTopicDeleteMode: modes[variant] };
    // A topic that was created by name is never inactive.
    await sandbox.deleteTopic();
    if (sandbox.shape === 'partitioned') await world.admin.post(`${namespacePath}/autoTopicCreation`, partitionedByDefault);
    const named = sandbox.shape === 'scalable' ? `topic://${name}` : name;
    await world.clock.sleep(15_000);
    const consumer = client.consumer(named, 'billing', { type: 'Shared' });
    await consumer.ready();
    await world.admin.post(`${namespacePath}/retention`, noRetention);
    const { id } = await sandbox.producer.sendOnce('charge', { key: 'key0', idempotencyKey: 'cart-17' });
    await sandbox.change();
    await sandbox.consume(keysLast, consumer, ['charge']);
    await sandbox.change();
    await Promise.all([sandbox.producer.close(), variant === 'without subscriptions' ? consumer.unsubscribe() : consumer.close()]);
    await world.admin.post(`${namespacePath}/inactiveTopicPolicies`, policy);
    await world.clock.sleep(260_000);
    const repeat = await client.producer(named).sendOnce('charge', { key: 'key1', idempotencyKey: 'cart-17' });
    const detail = (): string => `on an idle ${sandbox.shape} topic ${variant}, the repeat of ${id} has got ${JSON.stringify(repeat)}`;
    world.check(keysLast, repeat.isDuplicate, detail);
  },
});
