import { defineCheck } from '../../checks.ts';
import type { StepKind } from '../../program.ts';
import { task, unlimited } from './sandbox.ts';

const ttlExpires = defineCheck('ttl-exact', 'retention.md', 'Messages older than the TTL from every backlog');
const quotaEvicts = defineCheck('age-quota-exact', 'retention.md', 'The oldest messages above the quota from a backlog');
const expiredIsRetained = defineCheck('expired-not-retained', 'retention.md', 'because the retention still keeps the message');

const limitSeconds = 240;
/** Limits take effect within two minutes, and the newer messages are still young then. */
const gapMs = 170_000;

export const limitAge: StepKind = task({
  name: 'limit-age',
  variants: ['TTL of the namespace', 'TTL of the topic', 'quota of the namespace', 'quota of the topic'],
  text: 'limits the age of a backlog',
  async perform(sandbox, variant) {
    const { world, client, name, path, namespacePath } = sandbox;
    const isTtl = variant.startsWith('TTL');
    const check = isTtl ? ttlExpires : quotaEvicts;
    const limit = (owner: string, seconds: number): Promise<unknown> =>
      isTtl
        ? world.admin.post(`${owner}/messageTTL`, seconds)
        : world.admin.post(`${owner}/backlogQuota?backlogQuotaType=message_age`, { limitTime: seconds, policy: 'consumer_backlog_eviction' });
    await world.admin.post(`${namespacePath}/retention`, unlimited);
    if (variant.endsWith('topic')) await limit(namespacePath, 1);
    await limit(variant.endsWith('topic') ? path : namespacePath, limitSeconds);
    await world.admin.put(`${path}/subscription/slow`, 'earliest');
    const older = await sandbox.send();
    const sentMs = world.nowMs;
    await sandbox.change();
    await world.clock.sleep(sentMs + gapMs - world.nowMs);
    const newer = await sandbox.send();
    await sandbox.expectSubscriptions(['slow: 12'], check);
    await sandbox.change();
    await sandbox.expectSubscriptions(['slow: 6'], check, sentMs + limitSeconds * 1000 + 120_000 - world.nowMs);
    await sandbox.consume(check, client.consumer(name, 'slow'), newer);
    await sandbox.change();
    await sandbox.receive(expiredIsRetained, client.reader(name, { startAfter: 'earliest' }), [...older, ...newer]);
  },
});
