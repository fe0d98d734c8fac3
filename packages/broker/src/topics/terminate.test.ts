import t from 'tap';
import { TopicWorld } from '../features/subscriptions/testing/topic-world.ts';

t.test('terminate: publishes under way are stored first, later ones are refused one by one, and it stays so', async (t) => {
  const world = await TopicWorld.open();
  const p = await world.producer('p');
  for (const text of ['a', 'b']) p.publish(text);
  const asked = [world.topic.terminate(), world.topic.terminate()];
  t.throws(() => p.publish('late'), { code: 'TOPIC_TERMINATED' });
  const [last, again] = await world.complete(Promise.all(asked));
  t.same([last, again, p.failedCount], [p.positions[1], last, 0]);
  t.throws(() => p.publish('later'), { code: 'TOPIC_TERMINATED' });
  t.equal(p.ended_, undefined, 'its session stays');
  await t.rejects(world.producer(), { code: 'TOPIC_TERMINATED' });
  await world.complete(world.topic.unload());
  await world.load();
  await t.rejects(world.producer(), { code: 'TOPIC_TERMINATED' });
  t.same(await world.complete(world.topic.terminate()), last);
  const c = await world.consumer();
  t.same(c.take(), ['a', 'b'], 'what is there can be read');
});

t.test('terminate: a message that was answered as failed and stored all the same → it is the last one', async (t) => {
  const world = await TopicWorld.open();
  const p = await world.producer('p');
  const bookies = [...world.bookies.bookies.values()];
  p.publish('a');
  await world.settle();
  for (const bookie of bookies) bookie.stall();
  p.publish('b');
  const terminated = world.topic.terminate();
  await world.advance(7_000);
  for (const bookie of bookies) bookie.resume();
  const last = await world.complete(terminated);
  t.equal(p.failedCount, 1);
  await world.advance(10_000);
  t.same(world.log.lastConfirmed, last, 'nothing comes after it');
});

t.test('terminate: it cannot be written down → the topic goes on', async (t) => {
  const world = await TopicWorld.open();
  const p = await world.producer('p');
  const terminate = world.log.terminate.bind(world.log);
  world.log.terminate = () => Promise.reject(new Error('no bookies'));
  await t.rejects(world.topic.terminate(), { message: 'no bookies' });
  p.publish('a');
  await world.settle();
  world.log.terminate = terminate;
  t.same(await world.complete(world.topic.terminate()), p.positions[0]);
});

t.test('end of topic: true for whoever holds all that is left, false while others hold some or something is unread', async (t) => {
  const world = await TopicWorld.open();
  await world.publish('a', 'b', 'c');
  const one = { kind: 'window', size: 1 } as const;
  const x = await world.consumer({ flow: one });
  const y = await world.consumer({ flow: one });
  const reader = await world.consumer({ subscription: 'r', isDurable: false, type: 'Exclusive', flow: one });
  const ends = () => [x, y, reader].map(({ consumer }) => consumer.isEndOfTopic());
  x.ack(...x.texts);
  t.same(ends(), [false, false, false]);
  await world.complete(world.topic.terminate());
  t.same(ends(), [false, false, false]);
  const step = async () => {
    for (const session of [x, y, reader]) session.ack(...session.texts);
    await world.settle();
  };
  for (let i = 0; i < 3; i++) await step();
  t.same(ends(), [true, true, true]);
});
