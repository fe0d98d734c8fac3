import { decodeMessage, encodeMessage, MessageEncoder } from '@daybook/proto';
import t from 'tap';
import { defaultRetention } from '../../cluster/policies/ageing.ts';
import { names, TopicWorld } from '../../features/subscriptions/testing/topic-world.ts';

const hourMs = 3_600_000;
const bySize = (limitSize: number, policy: string) => ({ backlog_quota_map: { destination_storage: { limitSize, limitTime: 0, policy } } });
const byAge = (limitTime: number, policy: string) => ({ backlog_quota_map: { message_age: { limitSize: 0, limitTime, policy } } });
const plain = (texts: string[]) => texts.map((text) => ({ text }));
const later = (world: TopicWorld, text: string, delayMs = hourMs) => ({ text, deliverAtMs: world.clock.wallMs() + delayMs });

async function subscribed(policies: Record<string, unknown>): Promise<TopicWorld> {
  const world = await TopicWorld.open();
  world.setPolicies(policies);
  await world.complete(world.topic.createSubscription('s', 'earliest'));
  return world;
}

async function statsOf(world: TopicWorld) {
  await world.complete(world.topic.lookAtAges(500, { ofAll: true }));
  const stats = world.topic.stats();
  return { ...stats.subscriptions.s, ageS: stats.oldestBacklogMessageAgeSeconds };
}

async function received(world: TopicWorld, subscription = 's'): Promise<string[]> {
  return (await world.consumer({ type: 'Shared', subscription })).texts.map((text) => text.trim());
}

const interruptions: Record<string, (world: TopicWorld) => Promise<unknown>> = {
  'one owner': async () => {},
  'a connected consumer': (world) => world.consumer({ type: 'Shared' }),
  'an unload': (world) => world.complete(world.topic.unload()).then(() => world.load()),
  'a crash': (world) => world.crash(),
};

for (const [name, interrupt] of Object.entries(interruptions)) {
  t.test(`TTL with ${name} → it counts from the due time, and the messages behind expire on time`, async (t) => {
    const world = await subscribed({ message_ttl_in_seconds: 60 });
    const messages = [{ text: 'first' }, later(world, 'hour'), ...plain(names('m', 1500)), later(world, 'minute', 60_000), { text: 'last' }];
    await world.publishMessages(...messages);
    await interrupt(world);
    await world.advance(59_000);
    t.match(await statsOf(world), { msgBacklog: 1504, msgDelayed: 2, msgBacklogNoDelayed: 1502, ageS: 59 });
    await world.advance(11_000);
    t.match(await statsOf(world), { msgBacklog: 2, msgDelayed: 1, ageS: 10, unackedMessages: name === 'a connected consumer' ? 1 : 0 });
    const readsCount = world.reads.length;
    await world.advance(52_000);
    t.match(await statsOf(world), { msgBacklog: 1, msgBacklogNoDelayed: 0, backlogSize: 0, ageS: -1, totalMsgExpired: 1503 });
    await world.advance(hourMs - 123_000);
    t.equal(world.reads.length, readsCount, 'nothing is read again');
    await world.advance(60_000);
    t.match(await statsOf(world), { msgBacklog: 1, msgDelayed: 0, ageS: 59 });
    await world.advance(3000);
    t.match(await statsOf(world), { msgBacklog: 0 });
  });

  t.test(`eviction with ${name} → a delayed message displaces nothing, and is the youngest when it becomes due`, async (t) => {
    const world = await subscribed(bySize(2000, 'consumer_backlog_eviction'));
    await world.publishMessages(later(world, 'reminder'.padEnd(500)), { text: 'kept' }, later(world, 'far'.padEnd(5000), 10 * hourMs));
    await interrupt(world);
    await world.advance(5000);
    t.match(await statsOf(world), { msgBacklog: 3, totalMsgExpired: 0 });
    for (const text of names('m', 20)) await world.publishMessages({ text: text.padEnd(200) });
    const before = await statsOf(world);
    t.ok(before.msgDelayed === 2 && before.backlogSize > 1500 && before.backlogSize < 2300, JSON.stringify(before));
    await world.advance(hourMs);
    t.ok((await statsOf(world)).backlogSize <= 1800, 'it makes room without a publish');
    for (const consumer of world.topic.subscriptions.get('s').consumers) consumer.close();
    t.same((await received(world)).sort(), [...names('m', 4, 16), 'reminder']);
  });
}

t.test('a topic without delays → its expiry, quota and figures scan nothing, even after a crash', async (t) => {
  const world = await subscribed({ message_ttl_in_seconds: 60, ...bySize(20_000, 'consumer_backlog_eviction') });
  await world.publishMessages(...plain(names('m', 1000)));
  await world.crash();
  const readsCount = world.reads.length;
  await statsOf(world);
  await world.advance(62_000);
  t.match(await statsOf(world), { msgBacklog: 0 });
  t.equal(world.reads.length, readsCount);
});

t.test('a delayed batch and delayed chunks outlast the TTL after a crash, whose stamps say nothing about delays', async (t) => {
  const world = await subscribed({ message_ttl_in_seconds: 60 });
  const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
  const metadata = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, deliverAtMs: world.clock.wallMs() + hourMs, ...lists };
  const parts = [{ uuid: 'u', chunksCount: 2, chunkId: 0 }, { uuid: 'u', chunksCount: 2, chunkId: 1 }, { messagesInBatch: 1 }];
  await world.publishMessages({ text: 'before' });
  await world.publishEntries(
    ...parts.map((part) => encodeMessage({ metadata: { ...metadata, ...part }, payload: Buffer.from('000000021801ff', 'hex') })),
  );
  await world.publishMessages({ text: 'behind' });
  await world.crash();
  await world.advance(62_000);
  t.match(await statsOf(world), { msgBacklog: 3, msgDelayed: 3, totalMsgExpired: 2 });
});

t.test('waiting messages, and a new subscription → the TTL spares the delayed one', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies({ message_ttl_in_seconds: 60, retention_policies: defaultRetention });
  await world.publishMessages({ text: 'before' }, later(world, 'reminder'), { text: 'behind' });
  await world.advance(62_000);
  t.match(world.topic.subscriptions.waiting.backlogs, [{ backlog: 1 }]);
  await world.crash();
  await world.advance(hourMs - 60_000);
  t.same([await received(world, 'one'), await received(world, 'two')], [['reminder'], ['reminder']]);
});

t.test('expiry on request → by time it spares what was not due then, and by id it does not', async (t) => {
  const world = await subscribed({});
  const positions = await world.publishMessages(later(world, 'hour'), { text: 'old' }, later(world, 'soon', 5000));
  await world.advance(10_000);
  const { storage } = world.topic;
  const left = [];
  for (const upTo of [{ publishTimeMs: world.clock.wallMs() - 6000 }, { publishTimeMs: world.clock.wallMs() }, positions[2]]) {
    await world.complete(storage.expire('s', upTo));
    left.push((await statsOf(world)).msgBacklog);
  }
  t.same(left, [2, 1, 0]);
});

for (const policy of ['producer_exception', 'producer_request_hold']) {
  t.test(`${policy} → delayed messages reach neither quota before they are due`, async (t) => {
    for (const quota of [bySize(1000, policy), byAge(10, policy)]) {
      const world = await subscribed(quota);
      t.equal((await world.publishMessages(...names('d', 50).map((text) => later(world, text.padEnd(100))))).length, 50);
      const consumer = await world.consumer({ type: 'Shared' });
      for (const text of names('m', 30)) {
        await world.publishMessages({ text: text.padEnd(100) });
        consumer.ack(text.padEnd(100));
      }
      await world.advance(60_000);
      await world.crash();
      await t.resolves(world.producer());
      await world.advance(hourMs);
      await t.rejects(world.producer(), { code: 'TOPIC_PRODUCER_OVER_QUOTA' });
    }
  });
}

t.test('a delayed message that a quota has held → it is still delayed', async (t) => {
  const world = await subscribed({ message_ttl_in_seconds: 60, ...bySize(100, 'producer_request_hold') });
  const producer = await world.producer();
  producer.publish('x'.repeat(100));
  const entry = new MessageEncoder('p').encode({
    sequenceId: 0,
    publishTimeMs: 1,
    payload: Buffer.from('held'),
    deliverAtMs: world.clock.wallMs() + hourMs,
  });
  producer.publish(entry, decodeMessage(entry).metadata);
  await world.advance(200_000);
  t.match(await statsOf(world), { msgBacklog: 1, msgDelayed: 1 });
});

t.test('a seek back, or a cancellation → the delayed messages are counted anew', async (t) => {
  const world = await subscribed({});
  const positions = await world.publishMessages(...names('d', 600).map((text) => later(world, text)));
  t.match(await statsOf(world), { msgDelayed: 600 });
  await world.complete(world.topic.storage.skip('s', positions[7]));
  t.match(await statsOf(world), { msgDelayed: 599 });
  await world.complete(world.topic.storage.skip('s', 'all'));
  await world.publishMessages(...names('e', 600).map((text) => later(world, text)));
  await world.complete(world.topic.seek('s', 'earliest'));
  t.match(await statsOf(world), { msgDelayed: 1200, ageS: -1 });
});

t.test('a delayed job is run now → it is a backlog from then on, also after a crash', async (t) => {
  const world = await subscribed({ message_ttl_in_seconds: 60 });
  const [position] = await world.publishMessages(later(world, 'advanced'), later(world, 'other'));
  await world.complete(world.topic.subscriptions.get('s').runNow(position));
  await world.crash();
  t.match(await statsOf(world), { msgBacklog: 2, msgDelayed: 1, ageS: 0 });
  await world.advance(62_000);
  t.match(await statsOf(world), { msgBacklog: 1, msgDelayed: 1 });
});

t.test('delayed delivery is off → the TTL counts from the publish', async (t) => {
  const world = await subscribed({ message_ttl_in_seconds: 60, delayed_delivery_policies: { active: false, tickTime: 1000 } });
  await world.publishMessages(later(world, 'now'));
  await world.advance(62_000);
  t.match(await statsOf(world), { msgBacklog: 0 });
});
