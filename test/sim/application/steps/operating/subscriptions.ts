import type { ConsumerMessage } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { StepKind } from '../../program.ts';
import { statusOf, task, unlimited } from './sandbox.ts';

const existingIsRefused = defineCheck('subscription-exists', 'errors.md', 'Subscription already exists for topic');
const usedIsRefused = defineCheck('subscription-in-use', 'reference/rest-api.md', '412 while clients are connected, unless `?force=true`');
const backlogArrives = defineCheck('subscription-backlog', 'retention.md', 'A subscription has not acknowledged it');
const resetIsExact = defineCheck('reset-by-time', 'retention.md', 'It goes to the first stored message that was published at that time or later');
const unusedExpires = defineCheck('subscription-expiry', 'retention.md', 'A subscription that has had no consumer on any partition for that time.');

const types = ['Exclusive', 'Failover', 'Shared', 'Key_Shared'] as const;
type Type = (typeof types)[number];

export const administerSubscriptions: StepKind = task({
  name: 'administer-subscriptions',
  variants: types,
  text: 'creates, resets, clears and deletes subscriptions, and watches their statistics',
  async perform(sandbox, variant) {
    const { world, client, name } = sandbox;
    const { admin } = world;
    const type = variant as Type;
    const early = `${sandbox.path}/subscription/early`;
    const late = `${sandbox.path}/subscription/late`;
    await admin.post(`${sandbox.namespacePath}/retention`, unlimited);
    const older = await sandbox.send();
    await sandbox.change();
    await admin.put(early, 'earliest');
    await admin.put(late, 'latest');
    await sandbox.expect(existingIsRefused, 'the status of a second creation', () => statusOf(admin.put(early, 'latest')), 409, 0);
    await world.clock.sleep(10);
    const betweenMs = world.clock.wallMs();
    await world.clock.sleep(10);
    const newer = await sandbox.send();
    await sandbox.change();
    await sandbox.expectSubscriptions(['early: 12', 'late: 6']);

    const consumer = await client.consumer(name, 'early', { type });
    const messages = await sandbox.receive<ConsumerMessage>(backlogArrives, consumer, [...older, ...newer]);
    for (const [index, message] of messages.entries()) if (index % 2 === 0) message.ack();
    await sandbox.expectSubscriptions(['early: 6, connected', 'late: 6']);
    await sandbox.change();
    await sandbox.expectSubscriptions(['early: 6, connected', 'late: 6']);
    await sandbox.expect(usedIsRefused, 'the status of a deletion while in use', () => statusOf(admin.delete(early)), 412, 0);
    if (type !== 'Exclusive') {
      const second = await client.consumer(name, 'early', { type });
      const isRefused = async (): Promise<boolean> => (await statusOf(second.unsubscribe())) !== 200;
      await sandbox.expect(usedIsRefused, 'whether one of two consumers is refused to unsubscribe', isRefused, true, 0);
      await second.close();
    }
    await consumer.close();
    await sandbox.expectSubscriptions(['early: 6', 'late: 6']);

    await admin.post(`${early}/resetcursor/${betweenMs}`);
    await admin.post(`${late}/skip_all`);
    await sandbox.change();
    await sandbox.expectSubscriptions(['early: 6', 'late: 0']);
    await sandbox.consume(resetIsExact, client.consumer(name, 'early', { type }), newer);
    await admin.delete(late);
    await sandbox.expectSubscriptions(['early: 0, connected']);
  },
});

export const expireSubscription: StepKind = task({
  name: 'expire-subscription',
  variants: types,
  text: 'lets one of two subscriptions expire',
  async perform(sandbox, variant) {
    const { world, client, name } = sandbox;
    await world.admin.put(`${sandbox.path}/subscription/idle`, 'earliest');
    const consumer = await client.consumer(name, 'used', { type: variant as Type });
    await world.admin.post(`${sandbox.namespacePath}/subscriptionExpirationTime`, 3);
    await sandbox.consume(backlogArrives, consumer, await sandbox.send());
    await sandbox.change();
    await world.clock.sleep(70_000);
    await sandbox.expectSubscriptions(['idle: 6', 'used: 0, connected'], unusedExpires);
    await sandbox.change();
    await sandbox.expectSubscriptions(['used: 0, connected'], unusedExpires, 360_000);
    await sandbox.change();
    await sandbox.consume(backlogArrives, consumer, await sandbox.send());
    await sandbox.expectSubscriptions(['used: 0, connected'], unusedExpires);
  },
});
