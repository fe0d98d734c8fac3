import t from 'tap';
import { names, TopicWorld } from '../testing/topic-world.ts';

for (const type of ['Shared', 'Key_Shared'] as const) {
  t.test(`delayed, ${type}: → not before its time, at most a tick later, and nobody waits for it`, async (t) => {
    const world = await TopicWorld.open();
    const c = await world.consumer({ type, flow: { kind: 'window', size: 2 } });
    const nowMs = world.clock.wallMs();
    await world.publishMessages(
      { text: 'in an hour', deliverAtMs: nowMs + 3_600_000, key: 'k' },
      { text: 'soon', deliverAtMs: nowMs + 1234, key: 'k' },
    );
    await world.publishMessages({ text: 'now', key: 'k' }, { text: 'late', deliverAtMs: nowMs - 1 });
    t.same(c.texts, ['now', 'late'], 'and the others take no slot');
    t.match(world.topic.stats().subscriptions.s, { msgBacklog: 4, msgDelayed: 2, msgBacklogNoDelayed: 2, unackedMessages: 2 });
    t.match(world.topic.subscriptions.get('s').explain(), [{ kind: 'delayed', count: 2 }]);
    c.ack('now', 'late');
    await world.advance(1233);
    t.equal(c.texts.length, 2);
    await world.advance(101);
    t.same(c.texts.slice(2), ['soon']);
    t.same(c.counts, [0, 0, 0]);
    await world.advance(3_600_000 - 1335);
    t.equal(c.texts.length, 3);
    await world.advance(101);
    t.same(c.texts.slice(3), ['in an hour']);
  });

  t.test(`delayed, ${type}: entries with one due time are read before and after it → they keep their order`, async (t) => {
    const world = await TopicWorld.open();
    const c = await world.consumer({ type });
    const deliverAtMs = Math.ceil(world.clock.wallMs() / 1000) * 1000 + 1001;
    await world.publishMessages({ text: 'first', deliverAtMs, key: 'k' });
    await world.advance(deliverAtMs - world.clock.wallMs());
    await world.publishMessages({ text: 'second', deliverAtMs, key: 'k' });
    await world.advance(100);
    t.same(c.texts, ['first', 'second']);
  });
}

t.test('delayed, Exclusive and Failover: → at once, in order', async (t) => {
  for (const type of ['Exclusive', 'Failover'] as const) {
    const world = await TopicWorld.open();
    const c = await world.consumer({ type });
    await world.publishMessages({ text: 'a', deliverAtMs: world.clock.wallMs() + 60_000 }, { text: 'b' });
    t.same(c.texts, ['a', 'b'], type);
  }
});

t.test('delayed: the type of the subscription changes → each type has its own rule', async (t) => {
  const world = await TopicWorld.open();
  const shared = await world.consumer();
  await world.publishMessages({ text: 'a', deliverAtMs: world.clock.wallMs() + 60_000 }, { text: 'b' });
  t.same(shared.texts, ['b']);
  shared.consumer.close();
  const exclusive = await world.consumer({ type: 'Exclusive' });
  t.same([...exclusive.texts].sort(), ['a', 'b']);
  exclusive.consumer.close();
  const again = await world.consumer();
  t.same(again.texts, ['b']);
  await world.advance(60_100);
  t.same(again.texts, ['b', 'a']);
});

t.test('delayed: the topic is loaded again while they wait → they still come, each once, never early', async (t) => {
  const world = await TopicWorld.open();
  await world.complete(world.topic.createSubscription('s', 'earliest'));
  const dueMs = world.clock.wallMs() + 10_000;
  await world.publishMessages(...names('m', 50).map((text, i) => ({ text, deliverAtMs: dueMs + (i % 7) * 100 })));
  const before = await world.consumer();
  await world.advance(5000);
  await world.complete(world.topic.unload());
  await world.load();
  const c = await world.consumer();
  await world.advance(4900);
  t.same([...before.texts, ...c.texts], []);
  await world.advance(2000);
  t.same([...c.texts].sort(), names('m', 50).sort());
});

t.test('delayed: more than there is memory for → read again from the log, none lost, doubled or early', async (t) => {
  const world = await TopicWorld.open({ delayedBytesMax: 500 });
  const c = await world.consumer();
  const nowMs = world.clock.wallMs();
  const dueMs = (i: number) => nowMs + 1000 + ((i * 7919) % 5000);
  await world.publishMessages(...names('m', 500).map((text, i) => ({ text, deliverAtMs: dueMs(i) })), { text: 'now' });
  t.same(c.take(), ['now'], 'what has no delay passes');
  c.onDeliver = (deliveries) => {
    for (const { entry } of deliveries) c.consumer.acknowledge([entry.position]);
  };
  await world.advance(7000);
  t.same([...c.texts].sort(), names('m', 500).sort());
  const early = c.deliveries.filter((delivery, i) => c.atMs[i]! < dueMs(Number(delivery.message!.payload.toString().slice(1))) - nowMs);
  t.equal(early.length, 0);
  t.ok(world.topic.stats().subscriptions.s!.delayedMessageIndexSizeInBytes < 3000);
});

t.test('delayed: 100,000 to one instant → all out at once', async (t) => {
  const world = await TopicWorld.open();
  const c = await world.consumer();
  const dueMs = world.clock.wallMs() + 5000;
  await world.publishMessages(...names('m', 100_000).map((text) => ({ text, deliverAtMs: dueMs })));
  c.onDeliver = (deliveries) => {
    for (const { entry } of deliveries) c.consumer.acknowledge([entry.position]);
  };
  const began = process.hrtime.bigint();
  await world.advance(5100);
  t.equal(c.deliveries.length, 100_000);
  t.comment(`${Number((process.hrtime.bigint() - began) / 1_000_000n)} ms`);
  t.same(world.topic.stats().subscriptions.s!.msgBacklog, 0);
});

t.test('the type changes to Exclusive → a returned message does not overtake a delayed one', async (t) => {
  const world = await TopicWorld.open();
  const shared = await world.consumer();
  await world.publishMessages({ text: 'delayed', deliverAtMs: world.clock.wallMs() + 5000 }, { text: 'plain' });
  shared.consumer.close();
  t.same((await world.consumer({ type: 'Exclusive' })).texts, ['delayed', 'plain']);
});
