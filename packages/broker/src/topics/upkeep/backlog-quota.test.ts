import t from 'tap';
import { names, TopicWorld } from '../../features/subscriptions/testing/topic-world.ts';
import { blankStamp } from '../../storage/entry-stamp.ts';

const bySize = (limitSize: number, policy: string) => ({ backlog_quota_map: { destination_storage: { limitSize, limitTime: 0, policy } } });
const byAge = (limitTime: number, policy: string) => ({ backlog_quota_map: { message_age: { limitSize: 0, limitTime, policy } } });
/** 100 bytes each, as stored. */
const padded = (texts: string[]) => texts.map((text) => text.padEnd(100 - blankStamp.length));

t.test('backlog quota: producer_exception → refused beyond it, message by message; new producers too; as soon as there is room, taken', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies(bySize(1000, 'producer_exception'));
  const c = await world.consumer({ flow: { kind: 'credit' } });
  const p = await world.producer();
  for (const text of padded(names('m', 10))) p.publish(text);
  t.throws(() => p.publish('x'), {
    code: 'TOPIC_QUOTA_EXCEEDED',
    message: /backlog quota of the topic .* 1000 bytes are unacknowledged, and the limit is 1000/,
  });
  await world.settle();
  t.equal(p.positions.length, 10);
  t.throws(() => p.publish('x'), { code: 'TOPIC_QUOTA_EXCEEDED' });
  await t.rejects(world.producer(), { code: 'TOPIC_PRODUCER_OVER_QUOTA' });
  t.match(world.topic.explain().publishing, [{ code: 'backlog-quota', backlogBytes: 1000, policy: 'producer_exception' }]);
  c.consumer.permit(1);
  await world.settle();
  c.ack(c.texts[0]!);
  p.publish('y');
  await world.settle();
  t.equal(p.positions.length, 11);
});

t.test('backlog quota: producer_request_hold → messages wait, and are stored in order as soon as there is room; an unload stores them', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies(bySize(500, 'producer_request_hold'));
  await world.complete(world.topic.createSubscription('s', 'earliest'));
  const p = await world.producer();
  for (const text of padded(names('m', 8))) p.publish(text);
  await world.advance(60_000);
  t.equal(p.positions.length, 5);
  t.equal(p.producer.isFull, false, 'so that a producer hears of its time-out');
  await world.complete(world.topic.storage.skip('s', 'all'));
  await world.advance(100);
  t.equal(p.positions.length, 8);
  for (const text of padded(names('n', 4))) p.publish(text);
  await world.settle();
  t.equal(p.positions.length, 10);
  p.publish('x'.repeat(70_000));
  t.equal(p.producer.isFull, true, 'what waits is bounded');
  await world.complete(world.topic.unload());
  t.equal(p.positions.length, 13);
});

t.test(
  'backlog quota: consumer_backlog_eviction → the oldest are passed, publishing goes on; a subscription that is up to date loses nothing',
  async (t) => {
    const world = await TopicWorld.open();
    world.setPolicies(bySize(1000, 'consumer_backlog_eviction'));
    await world.complete(world.topic.createSubscription('slow', 'earliest'));
    const c = await world.consumer({ subscription: 'quick' });
    c.onDeliver = (all) => c.consumer.acknowledge(all.map(({ entry }) => entry.position));
    for (let i = 0; i < 50; i++) await world.publish(...padded([`m${i}`]));
    t.equal(c.texts.length, 50);
    const { slow, quick } = world.topic.stats().subscriptions;
    t.ok(slow!.msgBacklog <= 10 && slow!.msgBacklog >= 8, `${slow!.msgBacklog}`);
    t.match([slow!.totalMsgExpired, quick!.totalMsgExpired], [50 - slow!.msgBacklog, 0]);
    t.ok((await world.consumer({ subscription: 'slow' })).texts.at(-1)?.startsWith('m49'), 'the newest are left');
  },
);

t.test('backlog quota: by age → as soon as the oldest message is too old, until it is acknowledged', async (t) => {
  for (const policy of ['producer_exception', 'producer_request_hold']) {
    const world = await TopicWorld.open();
    world.setPolicies(byAge(10, policy));
    await world.complete(world.topic.createSubscription('s', 'earliest'));
    await world.publishMessages({ text: 'old' });
    await world.advance(9000);
    const p = await world.producer();
    await world.advance(2000);
    await t.rejects(world.producer(), {
      code: 'TOPIC_PRODUCER_OVER_QUOTA',
      message: /oldest unacknowledged message is 1\d s old, and the limit is 10 s/,
    });
    if (policy === 'producer_exception') t.throws(() => p.publish('x'), { code: 'TOPIC_QUOTA_EXCEEDED' });
    else p.publish('held');
    await world.complete(world.topic.storage.skip('s', 1));
    await world.advance(100);
    p.publish('y');
    await world.settle();
    t.equal(p.positions.length, policy === 'producer_exception' ? 1 : 2);
  }
  const world = await TopicWorld.open();
  world.setPolicies(byAge(10, 'consumer_backlog_eviction'));
  await world.complete(world.topic.createSubscription('s', 'earliest'));
  await world.publishMessages({ text: 'old' });
  await world.advance(5000);
  await world.publishMessages({ text: 'young' });
  await world.advance(7000);
  t.match(world.topic.stats().subscriptions.s, { msgBacklog: 1, totalMsgExpired: 1 });
});

t.test('backlog quota: a topic is terminated while messages wait → they came before the end, and are stored', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies(bySize(100, 'producer_request_hold'));
  await world.complete(world.topic.createSubscription('s', 'earliest'));
  const p = await world.producer();
  for (const text of padded(names('m', 3))) p.publish(text);
  await world.settle();
  t.equal(p.positions.length, 1);
  t.match(await world.complete(world.topic.terminate()), { entryId: 2 });
  t.equal(p.positions.length, 3);
  t.throws(() => p.publish('x'), { code: 'TOPIC_TERMINATED' });
  await world.advance(1000);
});

/** A backlog of 2,000 bytes, which the ledger's average entry size puts at over 30,000. */
async function afterLargeEntries(): Promise<TopicWorld> {
  const world = await TopicWorld.open();
  await world.publish(...Array(5).fill('x'.repeat(8000)));
  await world.complete(world.topic.createSubscription('s', 'latest'));
  await world.publish(...padded(names('m', 20)));
  return world;
}

const backlogOf = (world: TopicWorld) => world.topic.stats().subscriptions.s?.msgBacklog;

t.test('backlog quota: large consumed entries → do not count against small ones, also after a crash', async (t) => {
  for (const crashes of [false, true]) {
    const world = await afterLargeEntries();
    if (crashes) await world.crash();
    world.setPolicies(bySize(2001, 'consumer_backlog_eviction'));
    await world.advance(1000);
    t.equal(backlogOf(world), 20);
    world.setPolicies(bySize(1000, 'consumer_backlog_eviction'));
    await world.advance(1000);
    t.equal(backlogOf(world), 9);
  }
  const world = await afterLargeEntries();
  world.setPolicies(bySize(3000, 'producer_exception'));
  await world.settle();
  t.equal((await world.publish('x')).length, 1);
});

t.test('backlog quota: sizes cannot be read → only whole ledgers beyond the quota are evicted', async (t) => {
  const world = await afterLargeEntries();
  await world.complete(world.log.roll());
  await world.publish(...padded(names('n', 15)));
  world.log.measureBytesAfter = () => Promise.reject(new Error('unreadable'));
  world.setPolicies(bySize(1000, 'consumer_backlog_eviction'));
  await world.advance(1000);
  t.equal(backlogOf(world), 15);
});

t.test('backlog quota: removed while sizes are read → nothing is evicted', async (t) => {
  const world = await afterLargeEntries();
  world.setPolicies(bySize(1000, 'consumer_backlog_eviction'));
  world.setPolicies({});
  await world.advance(1000);
  t.equal(backlogOf(world), 20);
});

t.test('backlog quota: appends are confirmed during an eviction → they count once', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies(bySize(10_000, 'consumer_backlog_eviction'));
  await world.complete(world.topic.createSubscription('s', 'earliest'));
  await world.publish(...padded(names('m', 60)));
  const measure = world.log.measureBytesAfter.bind(world.log);
  world.log.measureBytesAfter = (position) => (position.entryId < 0 ? measure(position) : world.clock.sleep(1).then(() => measure(position)));
  await world.publish(...padded(names('n', 45)));
  await world.advance(1000);
  t.equal(backlogOf(world), 90);
});

t.test('backlog quota: many small consumed entries → do not hide a backlog of large ones', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies(bySize(10_000, 'consumer_backlog_eviction'));
  await world.publish(...names('m', 500));
  await world.complete(world.topic.createSubscription('s', 'latest'));
  for (let count = 0; count < 20; count++) await world.publish('x'.repeat(2000));
  t.ok(backlogOf(world) <= 5, `${backlogOf(world)}`);
});

for (const policy of ['producer_exception', 'consumer_backlog_eviction']) {
  t.test(`backlog quota: ${policy} → only the messages that a filter accepts count for its subscription`, async (t) => {
    const world = await TopicWorld.open();
    world.setPolicies(bySize(5000, policy));
    for (const key of ['quiet', 'busy']) (await world.consumer({ subscription: key, filter: `key = '${key}'` })).consumer.close();
    const publish = async (key, count) => {
      for (let i = 0; i < count; i++) {
        await world.publishMessages({ text: 'x'.repeat(100), key });
        await world.advance(200);
      }
    };
    const stats = () => world.topic.stats().subscriptions;
    await publish('quiet', 1);
    await publish('other', 100);
    t.match(stats().quiet, { msgBacklog: 1 });
    t.ok(stats().quiet.backlogSize < 500);
    if (policy === 'producer_exception') return t.rejects(publish('busy', 100), { code: 'TOPIC_PRODUCER_OVER_QUOTA' });
    await publish('busy', 100);
    t.equal(stats().quiet.msgBacklog, 1);
    t.ok(stats().busy.msgBacklog > 15 && stats().busy.backlogSize <= 5000, JSON.stringify(stats().busy));
  });
}
