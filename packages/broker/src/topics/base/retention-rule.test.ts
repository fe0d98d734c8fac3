import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { ageLimits, brokerRetention } from '../../cluster/policies/ageing.ts';
import { names } from '../../features/subscriptions/testing/topic-world.ts';
import { keptAfter, stateOf } from './retention-rule.ts';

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
    await world.complete(topic.subscriptions.get('s').commit([{ message: topic.lastPosition, isCumulative: true }]));
  };
  /** How many messages a trim would keep now under a size limit. */
  const keptCount = async (bytes, isSpaceShort = false) => {
    const { log } = await load();
    return log.countBetween(keptAfter(log, { ageMs: dayMs, bytes, isDefault: true }, world.clock.wallMs(), isSpaceShort), log.lastConfirmed);
  };
  if (isSubscribed) await world.complete((await load()).createSubscription('s', 'earliest'));
  await publish(...names('m', 5));
  return { world, broker: () => broker, load, publish, later, storedCount, consume, keptCount };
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
    const { world, load, later, storedCount } = await setUp({ isSubscribed: how.startsWith('skipped') });
    await (how.endsWith('loaded') ? world.settle(8 * hourMs) : later(30 * dayMs));
    const topic = await load();
    await world.complete(topic.policiesApplied());
    await world.complete(how.startsWith('skipped') ? topic.storage.skip('s', 'all') : topic.createSubscription('s', 'latest'));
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
  const { load, publish, consume, keptCount } = await setUp();
  await publish(...names('n', 5));
  await consume();
  await publish(...names('o', 50));
  const { log } = await load();
  const [first, second] = log.ledgers();
  t.same([await keptCount(first.bytes + second.bytes), await keptCount(second.bytes), await keptCount(0)], [60, 55, 50]);
});

t.test('default retention: a first subscription starts at the end → its size limit spares what was passed over', async (t) => {
  const { world, load, publish, later, consume, keptCount } = await setUp({ isSubscribed: false });
  await world.complete((await load()).createSubscription('s', 'latest'));
  await later(hourMs);
  const { log } = await load();
  t.equal(stateOf(log, log.next(log.beforeFirst), 0), 'passed-over');
  t.same([await keptCount(0), await keptCount(0, true)], [5, 5]);
  await publish(...names('n', 50));
  await consume();
  t.same([await keptCount(0), await keptCount(0, true)], [55, 0], 'on nearly full disks, they do not keep more consumed messages stored');
});

for (const how of ['skip', 'seek', 'deletion']) {
  for (const other of ['earliest', 'latest']) {
    t.test(`default retention: a ${how} discards a backlog, and another subscription began at the ${other} message`, async (t) => {
      const { world, load, keptCount } = await setUp();
      const topic = await load();
      await world.complete(topic.createSubscription('other', other));
      await world.complete(topic.subscriptions.get('other').commit([{ message: topic.lastPosition, isCumulative: true }]));
      const discard = {
        skip: () => topic.storage.skip('s', 'all'),
        seek: () => topic.seek('s', 'latest'),
        deletion: () => topic.deleteSubscription('s', false),
      };
      await world.complete(discard[how]());
      t.same([await keptCount(0), await keptCount(0, true)], [other === 'latest' ? 5 : 0, 0]);
    });
  }
}

t.test('default retention: a subscription that started at the end is deleted first → the backlog of the other waits again', async (t) => {
  const { world, load, later, storedCount } = await setUp();
  const topic = await load();
  await world.complete(topic.createSubscription('late', 'latest'));
  for (const one of ['late', 's']) await world.complete(topic.deleteSubscription(one, false));
  await later(8 * dayMs);
  t.equal(await storedCount(), 5);
});

t.test('default retention: two subscriptions are deleted → what either has consumed goes, in any order', async (t) => {
  for (const order of [names('s', 2), names('s', 2).reverse()]) {
    const { world, load, later, storedCount } = await setUp({ isSubscribed: false });
    const topic = await load();
    for (const one of order) await world.complete(topic.createSubscription(one, 'earliest'));
    await world.complete(topic.subscriptions.get('s0').commit([{ message: topic.lastPosition, isCumulative: true }]));
    for (const one of order) await world.complete(topic.deleteSubscription(one, false));
    await later(8 * dayMs);
    t.equal(await storedCount(), 0);
  }
});

t.test('default retention: compaction covers the waiting messages → they leave after seven days, and the view stays', async (t) => {
  const { world, load, later, storedCount } = await setUp({ isSubscribed: false });
  await world.complete((await load()).compaction.catchUp());
  await later(6 * dayMs);
  t.equal(await storedCount(), 5);
  await later(2 * dayMs);
  t.equal(await storedCount(), 0);
  t.ok((await load()).compaction.view);
});

t.test('a TTL → a new subscription gets no expired message, wherever it starts', async (t) => {
  const { world, load, publish } = await setUp({ isSubscribed: false, config: { ttlDurationDefaultInSeconds: 600 } });
  await world.settle(601_000);
  await publish('fresh');
  for (const options of [
    { subscription: 'first', initial: 'latest', isStartUnnamed: true },
    { subscription: 'second', initial: 'earliest' },
  ]) {
    const session = await world.consumer(await load(), options);
    await world.settle();
    t.same(session.texts, ['fresh']);
  }
});

t.test('default retention: an evicting quota → the first subscription gets only the newest waiting messages', async (t) => {
  const config = { backlogQuotaDefaultLimitBytes: 2000, backlogQuotaDefaultRetentionPolicy: 'consumer_backlog_eviction' };
  const { world, load, publish, later } = await setUp({ isSubscribed: false, config });
  await publish(...names('n', 200));
  await later(hourMs);
  const topic = await load();
  await world.complete(topic.createSubscription('s', 'latest', undefined, { isStartUnnamed: true }));
  const bytes = topic.log.bytesAfter(topic.markDeleteOf('s'));
  t.ok(bytes > 1000 && bytes <= 2000, `${bytes} bytes`);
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
    const maxStoredBytes = Math.ceil((await load()).log.totalBytes * 1.05);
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

t.test('subscriptions keep appearing during a truncation → it fails while they keep messages, and succeeds once those are gone', async (t) => {
  const { world, load } = await setUp();
  const topic = await load();
  const { log } = topic;
  const { entriesCount } = log;
  t.ok(entriesCount > 0);
  let count = 0;
  const subscribe = () => topic.createSubscription(`s${count++}`, 'earliest');
  const upTo = await world.complete(topic.storage.prepareTruncation());
  const trim = () => log.trim({ isForced: true, upTo });
  await t.rejects(world.complete(topic.subscriptions.skipAll(upTo, () => subscribe().then(trim))), { code: 'TOPIC_UNAVAILABLE' });
  t.equal(log.entriesCount, entriesCount);
  await world.complete(topic.subscriptions.skipAll(upTo, () => trim().then(subscribe)));
  t.equal(log.entriesCount, 0);
});

t.test('a subscription is still being created when the topic is truncated → it keeps nothing', async (t) => {
  const { world, load, storedCount } = await setUp();
  const topic = await load();
  const openCursor = topic.log.openCursor.bind(topic.log);
  topic.log.openCursor = (...wanted) => openCursor(...wanted).then((cursor) => world.clock.sleep(200).then(() => cursor));
  const creating = topic.createSubscription('late', 'earliest');
  await world.settle(50);
  await world.complete(Promise.all([creating, topic.storage.truncate({ role: undefined, address: '' })]));
  t.equal(await storedCount(), 0);
});
