import t from 'tap';
import { TopicWorld } from '../../features/subscriptions/testing/topic-world.ts';

t.test('age of a backlog: of the first message that a durable subscription has not acknowledged, read once for each', async (t) => {
  const world = await TopicWorld.open();
  const look = async () => {
    await world.complete(world.topic.lookAtAges(500, { ofAll: false }));
    const { oldestBacklogMessageAgeSeconds: ageS, oldestBacklogMessageSubscriptionName: name } = world.topic.stats();
    return [ageS, name];
  };
  await world.complete(world.topic.createSubscription('slow', 'earliest'));
  t.same(await look(), [-1, undefined], 'no message');
  const quick = await world.consumer({ subscription: 'quick' });
  await world.publishMessages({ text: 'a' });
  await world.advance(10_000);
  await world.publishMessages({ text: 'b' });
  quick.ack('a');
  await world.advance(5000);
  t.same(await look(), [15, 'slow']);
  await world.complete(world.topic.storage.skip('slow', 'all'));
  t.same(await look(), [5, 'quick']);
  t.equal(world.topic.stats().earliestMsgPublishTimeInBacklogs, world.clock.wallMs() - 5000);
  quick.ack('b');
  t.same(await look(), [-1, undefined]);
});

t.test('age of a backlog: the message cannot be read in time → no age, and the statistics come all the same', async (t) => {
  const world = await TopicWorld.open();
  await world.complete(world.topic.createSubscription('s', 'earliest'));
  await world.publishMessages({ text: 'a' });
  world.log.readOne = () => new Promise(() => {});
  const beforeMs = world.clock.monoMs();
  await world.complete(world.topic.lookAtAges(500, { ofAll: false }));
  t.equal(world.clock.monoMs() - beforeMs, 500);
  t.match(world.topic.stats(), { oldestBacklogMessageAgeSeconds: -1, subscriptions: { s: { msgBacklog: 1 } } });
});
