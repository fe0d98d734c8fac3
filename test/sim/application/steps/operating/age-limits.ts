import { defineCheck } from '../../checks.ts';
import type { StepKind } from '../../program.ts';
import { type Sandbox, task, unlimited } from './sandbox.ts';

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

const delayIsRespected = defineCheck('delay-not-respected', 'retention.md', 'A delayed message joins the backlog when it is due');

const delayMs = 900_000;
const delayedCount = 6;

const limits: Readonly<Record<string, (sandbox: Sandbox) => Promise<unknown>>> = {
  TTL: ({ world, path }) => world.admin.post(`${path}/messageTTL`, limitSeconds),
  'evicting age quota': (sandbox) => setQuota(sandbox, 'message_age', { limitTime: limitSeconds, policy: 'consumer_backlog_eviction' }),
  'refusing age quota': (sandbox) => setQuota(sandbox, 'message_age', { limitTime: limitSeconds, policy: 'producer_exception' }),
  'evicting size quota': (sandbox) => setQuota(sandbox, 'destination_storage', { limitSize: 3000, policy: 'consumer_backlog_eviction' }),
  'refusing size quota': (sandbox) => setQuota(sandbox, 'destination_storage', { limitSize: 3000, policy: 'producer_exception' }),
  request: async () => {},
};

function setQuota({ world, path }: Sandbox, type: string, quota: object): Promise<unknown> {
  return world.admin.post(`${path}/backlogQuota?backlogQuotaType=${type}`, quota);
}

export const limitDelayed: StepKind = task({
  name: 'limit-delayed',
  variants: Object.keys(limits),
  share: 0.04,
  text: 'limits a backlog with delayed messages',
  async perform(sandbox, variant) {
    const { world, client, name, path } = sandbox;
    await limits[variant]?.(sandbox);
    await world.admin.put(`${path}/subscription/slow`, 'earliest');
    const dueMs = world.nowMs + delayMs;
    const delayed = Array.from({ length: delayedCount }, (_, index) => `later${index}`.padEnd(3000));
    for (const [index, text] of delayed.entries()) await sandbox.producer.send(text, { key: `key${index}`, deliverAfterMs: delayMs });
    await sandbox.change();
    if (variant === 'refusing age quota') await world.clock.sleep((limitSeconds + 30) * 1000);
    const behind = await sandbox.send().catch((error: unknown) => String(error));
    world.check(delayIsRespected, typeof behind !== 'string', () => `a send behind delayed messages has failed: ${behind}`);
    await sandbox.expectSubscriptions(['slow: 12'], delayIsRespected);
    await sandbox.change();
    if (variant === 'request') await world.admin.post(`${path}/subscription/slow/expireMessages/0`);
    const expires = ['TTL', 'evicting age quota', 'request'].includes(variant);
    await sandbox.expectSubscriptions([expires ? 'slow: 6' : 'slow: 12'], delayIsRespected, limitSeconds * 1000 + 120_000);
    // Once they are due, they exceed this quota.
    if (variant === 'evicting size quota') await world.admin.delete(`${path}/backlogQuota`);
    await sandbox.change();
    await world.clock.sleep(Math.max(0, dueMs - world.nowMs) + 30_000);
    await sandbox.consume(delayIsRespected, client.consumer(name, 'slow', { type: 'Shared' }), expires ? delayed : [...delayed, ...behind]);
  },
});
