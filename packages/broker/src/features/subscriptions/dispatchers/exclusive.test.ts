import t from 'tap';
import { dispatcherConformance } from '../testing/conformance.ts';
import { names, TopicWorld, testSubscription } from '../testing/topic-world.ts';

dispatcherConformance('Exclusive');

t.test('Exclusive: a second consumer → refused; the place is free the moment the first closes', async (t) => {
  const world = await TopicWorld.open();
  const first = await world.consumer({ type: 'Exclusive' });
  await t.rejects(world.consumer({ type: 'Exclusive' }), { code: 'TOPIC_CONSUMER_BUSY', message: 'Exclusive consumer is already connected' });
  await t.rejects(world.consumer({ type: 'Shared' }), {
    code: 'TOPIC_CONSUMER_BUSY',
    message: "Subscription is of different type. Active subscription type of 'Exclusive' is different than the connecting consumer's type 'Shared'.",
  });
  first.consumer.close();
  const second = world.topic.subscriptions.get('s').addConsumer({ ...testSubscription, consumerName: 'x' }, first);
  t.equal(second.consumerName, 'x', 'with nobody connected the type may change, without a turn in between');
});

t.test('Exclusive: a negative ack → only that message comes again, in order among those given back', async (t) => {
  const world = await TopicWorld.open();
  const c = await world.consumer({ type: 'Exclusive', negativeAckDelayMs: 100 });
  await world.publish(...names('m', 6));
  c.nack('m4', 'm1');
  await world.advance(200);
  t.same(c.texts.slice(6), ['m1', 'm4']);
  t.equal(world.topic.stats().subscriptions.s!.activeConsumerName, c.consumer.consumerName);
});

t.test('Exclusive: the policies for unacknowledged messages are for Shared → only the window limits it', async (t) => {
  const world = await TopicWorld.open({ unackedPerConsumerMax: 2, unackedPerSubscriptionMax: 5 });
  const c = await world.consumer({ type: 'Exclusive', flow: { kind: 'window', size: 8 } });
  await world.publish(...names('m', 10));
  t.equal(c.texts.length, 8);
});
