import t from 'tap';
import { dispatcherConformance } from '../testing/conformance.ts';
import { names, TopicWorld } from '../testing/topic-world.ts';

dispatcherConformance('Failover');
const type = 'Failover';

t.test('Failover: several consumers → the first gets everything; when it leaves, the next one goes on in order', async (t) => {
  const world = await TopicWorld.open();
  const a = await world.consumer({ type });
  const b = await world.consumer({ type });
  await world.publish(...names('m', 6));
  t.same([a.texts, b.texts], [names('m', 6), []]);
  t.equal(world.topic.stats().subscriptions.s!.activeConsumerName, a.consumer.consumerName);
  a.ack('m0', 'm2');
  a.consumer.close();
  await world.publish('m6');
  t.same(b.texts, ['m1', 'm3', 'm4', 'm5', 'm6']);
  t.same(b.counts, [1, 1, 1, 1, 0]);
});

t.test('Failover, Exclusive: the active one leaves while new messages are being read → what it held goes first', async (t) => {
  for (const type of ['Failover', 'Exclusive'] as const) {
    const world = await TopicWorld.open();
    const a = await world.consumer({ type, flow: { kind: 'window', size: 3 } });
    await world.publish(...names('m', 6));
    const b = type === 'Failover' ? await world.consumer({ type }) : undefined;
    world.duringRead = () => {
      world.duringRead = () => {};
      a.consumer.close();
    };
    a.ack('m0');
    await world.settle();
    const next = b ?? (await world.consumer({ type }));
    t.same(next.texts, names('m', 5, 1), type);
  }
});

t.test('Failover: a lower priority level → takes over, after what the former one holds is settled', async (t) => {
  const world = await TopicWorld.open();
  const a = await world.consumer({ type, priorityLevel: 1 });
  await world.publish('m0', 'm1');
  const b = await world.consumer({ type, priorityLevel: 0 });
  await world.publish('m2');
  t.same([a.texts, b.texts], [['m0', 'm1'], []]);
  t.same(world.topic.subscriptions.get('s').explain(), [{ kind: 'handing-over', consumer: a.consumer.consumerName, heldCount: 2 }]);
  a.ack('m0', 'm1');
  await world.settle();
  t.same([a.texts, b.texts], [['m0', 'm1'], ['m2']]);
  t.equal(world.clock.timersCount, 0);
  b.ack('m2');
  b.consumer.close();
  await world.publish('m3');
  t.same(a.texts, ['m0', 'm1', 'm3'], 'and back');
});

t.test('Failover: the former one settles nothing → after a second the next one gets that, too, in order', async (t) => {
  const world = await TopicWorld.open();
  const a = await world.consumer({ type, priorityLevel: 1 });
  await world.publish('m0', 'm1');
  const b = await world.consumer({ type, priorityLevel: 0 });
  await world.publish('m2');
  await world.advance(990);
  t.same(b.texts, []);
  await world.advance(20);
  t.same(b.texts, ['m0', 'm1', 'm2']);
  a.ack('m0');
  t.equal(world.topic.stats().subscriptions.s!.msgBacklog, 2, 'it may still acknowledge');
});
