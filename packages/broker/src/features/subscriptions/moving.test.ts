import t from 'tap';
import { names, TopicWorld } from './testing/topic-world.ts';

t.test('cumulative acknowledgement → everything up to it is settled and its slots are free; unknown ids have no effect', async (t) => {
  for (const type of ['Exclusive', 'Failover'] as const) {
    const world = await TopicWorld.open();
    const positions = await world.publish(...names('m', 10));
    const c = await world.consumer({ type, flow: { kind: 'window', size: 4 }, negativeAckDelayMs: 100 });
    c.nack('m1');
    await world.settle();
    c.consumer.acknowledge([positions[2]!], { isCumulative: true });
    await world.settle();
    t.same(c.texts, names('m', 7), type);
    t.match(world.topic.stats().subscriptions.s, { msgBacklog: 7, unackedMessages: 4 });
    const { ledgerId } = positions[0]!;
    for (const id of [{ ledgerId, entryId: 99 }, { ledgerId: 0, entryId: 3 }, { ledgerId: 9e15, entryId: 0 }, positions[1]!]) {
      c.consumer.acknowledge([id as (typeof positions)[0]], { isCumulative: true });
    }
    await world.advance(200);
    t.equal(world.topic.stats().subscriptions.s!.msgBacklog, 7);
    c.consumer.acknowledge([positions[9]!], { isCumulative: true });
    await world.publish('next');
    t.equal(c.texts.at(-1), 'next', 'also beyond what was delivered');
    t.equal(c.texts.length, 8);
  }
});

t.test('cumulative acknowledgement on Shared and Key_Shared → refused, nothing changes', async (t) => {
  for (const type of ['Shared', 'Key_Shared'] as const) {
    const world = await TopicWorld.open();
    const [, second] = await world.publish('a', 'b');
    const c = await world.consumer({ type });
    t.throws(() => c.consumer.acknowledge([second!], { isCumulative: true }), { code: 'TOPIC_CUMULATIVE_REFUSED' });
    t.equal(world.topic.stats().subscriptions.s!.msgBacklog, 2);
  }
});

for (const type of ['Exclusive', 'Failover', 'Shared', 'Key_Shared'] as const) {
  t.test(`seek, ${type}: → begins there again, by id and by time, with the consumers that it has`, async (t) => {
    const world = await TopicWorld.open();
    const positions = [];
    for (const text of names('m', 6)) {
      positions.push(...(await world.publishMessages({ text })));
      await world.advance(100);
      if (text === 'm2') await world.log.roll();
    }
    const sentMs = world.clock.wallMs() - 600;
    const c = await world.consumer({ type, flow: { kind: 'window', size: 6 } });
    c.ack('m1', 'm4');
    const from = async (to: Parameters<typeof c.consumer.seek>[0]) => {
      c.take();
      await world.complete(c.consumer.seek(to));
      await world.settle();
      return c.texts;
    };
    t.same(await from('earliest'), names('m', 6));
    t.same(await from({ position: positions[2]!, isInclusive: true }), names('m', 4, 2));
    t.same(await from({ position: positions[2]!, isInclusive: false }), names('m', 3, 3));
    t.same(
      await from({ position: { ...positions[2]!, entryId: (positions[2]!.entryId + 1) as never }, isInclusive: true }),
      names('m', 3, 3),
      'after the end of its ledger',
    );
    for (const [ms, first] of [
      [-1, 0],
      [100, 1],
      [101, 2],
      [250, 3],
      [500, 5],
    ] as const) {
      t.same(await from({ publishTimeMs: sentMs + ms }), names('m', 6 - first, first), `${ms} ms`);
    }
    t.same(await from({ publishTimeMs: sentMs + 60_000 }), []);
    t.match(world.topic.stats().subscriptions.s, { msgBacklog: 0, unackedMessages: 0 });
    await world.publish('next');
    t.same(c.texts, ['next']);
    await from({ position: positions[4]!, isInclusive: true });
    await world.complete(world.topic.unload());
    await world.load();
    t.same((await world.consumer({ type })).texts, ['m4', 'm5', 'next'], 'durable');
  });
}

t.test('seek while a read is under way → what it brings is not taken for new', async (t) => {
  const world = await TopicWorld.open();
  await world.publish(...names('m', 20));
  const c = await world.consumer({ flow: { kind: 'window', size: 10 } });
  world.duringRead = () => {
    world.duringRead = () => {};
    void c.consumer.seek('earliest');
  };
  c.take();
  c.consumer.negativeAcknowledge('all');
  await world.settle();
  await world.complete(c.consumer.seek('earliest'));
  await world.settle();
  t.same(c.texts.slice(-10), names('m', 10));
});

t.test('skip all, expire → passed with everything that was held or given back; younger messages and delayed ones stay until the skip', async (t) => {
  const world = await TopicWorld.open();
  const c = await world.consumer({ negativeAckDelayMs: 50 });
  const beganMs = world.clock.wallMs();
  await world.publishMessages({ text: 'held' }, { text: 'given back' }, { text: 'delayed', deliverAtMs: beganMs + 5000 });
  c.nack('given back');
  await world.advance(1000);
  await world.publishMessages({ text: 'young' });
  await world.complete(world.topic.storage.expire('s', { publishTimeMs: beganMs + 500 }));
  t.match(world.topic.stats().subscriptions.s, { msgBacklog: 2, unackedMessages: 1, totalMsgExpired: 2 });
  await world.complete(world.topic.storage.skip('s', 'all'));
  t.match(world.topic.stats().subscriptions.s, { msgBacklog: 0, unackedMessages: 0 });
  await t.rejects(world.topic.storage.expire('s', { publishTimeMs: beganMs }), { code: 'TOPIC_NOTHING_TO_EXPIRE' });
  c.take();
  await world.advance(10_000);
  await world.publish('next');
  t.same(c.texts, ['next']);
});
