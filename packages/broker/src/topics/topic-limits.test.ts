import t from 'tap';
import { names, TopicWorld } from '../features/subscriptions/testing/topic-world.ts';
import { removeUnused } from './parts/unused-subscriptions.ts';

t.test('limits: a topic that has as many producers, consumers or subscriptions as it may → refuses one more, until one goes', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies({ max_producers_per_topic: 1, max_consumers_per_topic: 2, max_consumers_per_subscription: 1, max_subscriptions_per_topic: 2 });
  const p = await world.producer();
  await t.rejects(world.producer(), { code: 'TOPIC_TOO_MANY_PRODUCERS', message: /'persistent:\/\/public\/default\/t' reached max producers limit/ });
  p.producer.close();
  await world.producer();

  const s = await world.consumer();
  await t.rejects(world.consumer(), { code: 'TOPIC_TOO_MANY_CONSUMERS_OF_SUBSCRIPTION' });
  await world.consumer({ subscription: 'r', isDurable: false, type: 'Exclusive' });
  await t.rejects(world.consumer({ subscription: 'r2' }), { code: 'TOPIC_TOO_MANY_CONSUMERS' });
  s.consumer.close();
  await t.rejects(world.consumer({ subscription: 'r2' }), { code: 'TOPIC_TOO_MANY_SUBSCRIPTIONS', message: /maximum number of subscriptions/ });
  await t.rejects(world.complete(world.topic.createSubscription('r2', 'latest')), { code: 'TOPIC_TOO_MANY_SUBSCRIPTIONS' });
  await world.complete(world.topic.deleteSubscription('s', false));
  const both = Promise.allSettled([world.topic.createSubscription('a', 'latest'), world.topic.createSubscription('b', 'latest')]);
  t.same((await world.complete(both)).map(({ status }) => status).sort(), ['fulfilled', 'rejected'], 'also of two at once');
});

t.test("limits: a topic's own policy → holds over its namespace's and the broker's at once, for clients that are connected", async (t) => {
  const world = await TopicWorld.open({ unackedPerConsumerMax: 2 });
  const c = await world.consumer();
  await world.publish(...names('m', 20));
  t.equal(c.texts.length, 2, "the broker's setting");
  world.setPolicies({ max_unacked_messages_per_consumer: 5 });
  await world.settle();
  t.equal(c.texts.length, 5, "the namespace's policy");
  await world.complete(world.topic.setPolicy('max_unacked_messages_per_consumer', 0));
  await world.settle();
  t.equal(c.texts.length, 20, '0: no limit');
});

t.test('limits: a subscription type that is not enabled → refused, and the text says which are', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies({ subscription_types_enabled: ['Shared', 'Failover'] });
  await t.rejects(world.consumer({ type: 'Key_Shared' }), { code: 'TOPIC_TYPE_DISABLED', message: /Key_Shared sub type: Shared, Failover may be/ });
  await world.consumer({ type: 'Shared' });
  world.setPolicies({ subscription_types_enabled: [] });
  await world.consumer({ type: 'Key_Shared', subscription: 'k' });
});

t.test('limits: a consumer comes back too often → refused until the period is over; others are not', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies({ clusterSubscribeRate: { standalone: { subscribeThrottlingRatePerConsumer: 2, ratePeriodInSecond: 10 } } });
  const come = async (consumerName?: string) => (await world.consumer({ type: 'Shared', consumerName })).consumer.close();
  await come('a');
  await come('a');
  await t.rejects(come('a'), { code: 'TOPIC_SUBSCRIBED_TOO_OFTEN', message: /a at .* may connect 2 times in 10 s \(policy subscribeRate\)/ });
  await come('b');
  for (let times = 0; times < 3; times++) await come();
  await world.advance(10_000);
  await come('a');
});

t.test('limits: delayed delivery is switched off → everything comes at once', async (t) => {
  const world = await TopicWorld.open();
  const c = await world.consumer({ type: 'Shared' });
  const deliverAtMs = world.clock.wallMs() + 60_000;
  await world.publishMessages({ text: 'waits', deliverAtMs });
  t.same(c.texts, []);
  world.setPolicies({ delayed_delivery_policies: { active: false, maxDeliveryDelayInMillis: 0 } });
  await world.publishMessages({ text: 'does not', deliverAtMs });
  t.same(c.texts, ['does not']);
});

t.test('limits: a subscription that nobody uses for too long → deleted; one with a consumer stays', async (t) => {
  const world = await TopicWorld.open();
  await world.consumer({ subscription: 'used' });
  (await world.consumer({ subscription: 'left' })).consumer.close();
  world.setPolicies({ subscription_expiration_time_minutes: 10 });
  const namesAfter = async (minutes: number) => {
    await world.advance(minutes * 60_000);
    await world.complete(removeUnused(world.topic, { info: () => {} }));
    return world.topic.subscriptionNames;
  };
  t.same(await namesAfter(9), ['used', 'left']);
  t.same(await namesAfter(2), ['used']);
  await world.crash();
  t.same(await namesAfter(9), ['used'], 'its consumers may be on their way to the next broker');
  t.same(await namesAfter(2), []);
});

t.test('limits: a replicated subscription without consumers does not expire', async (t) => {
  const world = await TopicWorld.open();
  for (const subscription of ['local', 'standby']) (await world.consumer({ subscription })).consumer.close();
  await world.complete(world.topic.storage.setNotes('standby', { isReplicated: true }));
  world.setPolicies({ subscription_expiration_time_minutes: 1 });
  await world.advance(120_000);
  await world.complete(removeUnused(world.topic, { info: () => {} }));
  t.same(world.topic.subscriptionNames, ['standby']);
});

/** Expires the subscriptions `first` and `second`, and runs `during` before the cursor of `first` is deleted. */
async function expireTwo(world: TopicWorld, during: () => Promise<unknown>) {
  for (const subscription of ['first', 'second']) (await world.consumer({ subscription })).consumer.close();
  world.setPolicies({ subscription_expiration_time_minutes: 10 });
  await world.advance(11 * 60_000);
  const { log, topic } = world;
  const deleteCursor = log.deleteCursor.bind(log);
  log.deleteCursor = async (name) => {
    if (name === 'first') await during();
    await deleteCursor(name);
  };
  await world.complete(removeUnused(topic, { info: () => {} }));
}

t.test('limits: an expired subscription is recreated while another is being deleted → the new one stays', async (t) => {
  const world = await TopicWorld.open();
  await expireTwo(world, async () => {
    await world.topic.subscriptions.delete('second', false);
    await world.topic.subscriptions.create('second', 'earliest');
  });
  t.same(world.topic.subscriptionNames, ['second']);
});

t.test('limits: consumers are disconnected for an unload while expiry runs → no further subscription is deleted', async (t) => {
  const world = await TopicWorld.open();
  await expireTwo(world, async () => world.topic.subscriptions.close('unloaded'));
  t.same(world.topic.subscriptionNames, ['second']);
});

t.test('limits: an expired subscription cannot be deleted → the error is reported, and later ones still expire', async (t) => {
  const world = await TopicWorld.open();
  const error = new Error('damaged');
  await t.rejects(
    expireTwo(world, () => Promise.reject(error)),
    error,
  );
  t.same(world.topic.subscriptionNames, ['first']);
});
