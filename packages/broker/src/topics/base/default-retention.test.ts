import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.js';
import { ageLimits, brokerRetention } from '../../cluster/policies/ageing.js';
import { names } from '../../features/subscriptions/testing/topic-world.js';
import { keptByDefault } from './default-retention.js';

const name = topicName('t');
const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

/** The topic has five messages in a closed ledger. */
async function setUp({ isSubscribed = true, config = {} } = {}) {
  const world = new ClusterWorld();
  world.hasDefaultRetention = true;
  let { broker } = await world.broker('a:8080', config);
  const load = () => world.complete(broker.topics.load(name, { create: true }));
  const publish = async (...texts) => {
    const session = await world.producer(await load());
    await world.publish(session, ...texts);
    session.producer.close();
    await world.complete((await load()).log.roll());
  };
  /** The time passes while the broker is down, which is quick. Housekeeping then gets five minutes. */
  const later = async (ms) => {
    await world.complete(broker.close());
    await world.settle(ms);
    ({ broker } = await world.broker('a:8080', config));
    await world.settle(300_000);
  };
  const storedCount = async () => (await world.complete(broker.topics.exists(name))) && (await load()).log.entriesCount;
  const consume = async () => {
    const topic = await load();
    await world.complete(topic.policiesApplied());
    await world.complete(topic.skip('s', 'all'));
  };
  if (isSubscribed) await world.complete((await load()).createSubscription('s', 'earliest'));
  await publish(...names('m', 5));
  return { world, broker: () => broker, load, publish, later, storedCount, consume };
}

t.test('default retention: no subscription → the topic and its messages stay, also on full disks', async (t) => {
  const { world, later, storedCount } = await setUp({ isSubscribed: false });
  await world.settle(600_000);
  await later(100 * dayMs);
  t.equal(await storedCount(), 5);
  world.setDisksFull(true);
  await world.settle(300_000);
  await later(1000);
  t.equal(await storedCount(), 5);
});

t.test('default retention: consumed at once → kept for seven days, and freed without a client', async (t) => {
  const { world, broker, later, storedCount, consume } = await setUp();
  await consume();
  await later(7 * dayMs - hourMs);
  t.equal(await storedCount(), 5);
  await later(2 * hourMs);
  t.equal(
    (
      await world.complete(
        broker()
          .topics.idleBacklogs.read(name)
          .then(() => broker().topics.idleBacklogs.all()),
      )
    )[0].space,
    undefined,
  );
  t.equal(await storedCount(), 0);
});

for (const how of ['skipped', 'passed by a first subscription', 'skipped while loaded']) {
  t.test(`default retention: old messages are ${how} → seven days count from then`, async (t) => {
    const { world, load, later, storedCount, consume } = await setUp({ isSubscribed: how.startsWith('skipped') });
    await (how.endsWith('loaded') ? world.settle(8 * hourMs) : later(30 * dayMs));
    await (how.startsWith('skipped') ? consume() : world.complete((await load()).createSubscription('s', 'latest')));
    await world.settle(120_000);
    t.same([...(await load()).properties], []);
    await later(7 * dayMs - hourMs);
    t.equal(await storedCount(), 5);
    await later(8 * hourMs);
    t.equal(await storedCount(), 0);
  });
}

t.test('default retention: the last subscription is deleted → its backlog stays', async (t) => {
  const { world, load, later, storedCount } = await setUp();
  await later(30 * dayMs);
  await world.complete((await load()).deleteSubscription('s', false));
  await later(30 * dayMs);
  t.equal(await storedCount(), 5);
});

t.test('default retention: the size limit → counts consumed messages only', async (t) => {
  const { world, load, publish, consume } = await setUp();
  await publish(...names('n', 5));
  await consume();
  await publish(...names('o', 50));
  const { log } = await load();
  const [first, second] = log.ledgers();
  const kept = (bytes) => log.countBetween(keptByDefault(log, { ageMs: dayMs, bytes }, world.clock.wallMs(), false), log.lastConfirmed);
  t.same([kept(first.bytes + second.bytes), kept(second.bytes), kept(0)], [60, 55, 50]);
});

for (const isLoaded of [true, false]) {
  t.test(`default retention: nearly full disks, ${isLoaded ? 'loaded' : 'unloaded'} → consumed messages go, and the backlog stays`, async (t) => {
    const { world, publish, later, storedCount, consume } = await setUp();
    await consume();
    await publish('unread');
    for (const id of world.bookies.bookies.keys()) world.bookies.register(id, { isNearlyFull: true });
    await (isLoaded ? world.settle(180_000) : later(1000));
    t.equal(await storedCount(), 1);
  });

  t.test(`default retention: a storage quota is nearly reached, ${isLoaded ? 'loaded' : 'unloaded'} → the same`, async (t) => {
    const { world, broker, load, publish, later, storedCount, consume } = await setUp();
    await consume();
    await publish('unread');
    const maxStoredBytes = Math.ceil((await load()).storageBytes * 1.05);
    if (!isLoaded) await later(1000);
    await world.complete(broker().quotas.set('public', { maxStoredBytes }));
    await world.settle(60_000);
    t.equal(await storedCount(), 1);
  });
}

t.test('an explicit retention with the default limits → applies without a subscription, and does not give way', async (t) => {
  const config = { defaultRetentionTimeInMinutes: 7 * 24 * 60, defaultRetentionSizeInMB: 1024, brokerDeleteInactiveTopicsEnabled: false };
  const full = await setUp({ config });
  await full.consume();
  full.world.setDisksFull(true);
  await full.world.settle(300_000);
  t.equal(await full.storedCount(), 5);
  const { later, storedCount } = await setUp({ isSubscribed: false, config });
  await later(8 * dayMs);
  t.equal(await storedCount(), 0);
});

t.test('only one retention setting → the other sets no limit', async (t) => {
  const limits = (settings) => ageLimits({ retention_policies: brokerRetention(settings) }).retention;
  t.same(limits({ retentionTimeInMinutes: 1 }), { ageMs: 60_000, bytes: Number.POSITIVE_INFINITY, isDefault: false });
  t.same(limits({ retentionSizeInMB: 0 }), { ageMs: 0, bytes: 0, isDefault: false });
  t.same(limits({}), { ageMs: 7 * dayMs, bytes: 2 ** 30, isDefault: true });
});

t.test('default retention: empty topics and health checks → are not kept', async (t) => {
  const { world, broker } = await setUp();
  await world.complete(broker().topics.load(topicName('empty'), { create: true }));
  await world.complete(broker().checkHealth());
  await world.settle(600_000);
  const [, healthCheck, ...others] = broker().topics.loaded();
  await world.complete(healthCheck.log.trimIfConsumed());
  t.same([healthCheck.name.local, healthCheck.log.entriesCount, others], ['healthcheck', 0, []]);
});

t.test('subscription expiry: reloads keep the unused time, an outage adds none, and a consumer resets it', async (t) => {
  const { world, load, later } = await setUp({ config: { subscriptionExpirationTimeMinutes: 30 } });
  const stay = async (minutes) => {
    await load();
    await world.settle(minutes * 60_000);
    const { subscriptionNames } = await load();
    await later(dayMs);
    return subscriptionNames;
  };
  t.same(await stay(20), ['s']);
  (await world.consumer(await load())).consumer.close();
  t.same([await stay(20), await stay(5), await stay(7)], [['s'], ['s'], []]);
});
