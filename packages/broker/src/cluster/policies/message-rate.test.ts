import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { names, TopicWorld } from '../../features/subscriptions/testing/topic-world.ts';
import { MessageRate } from './message-rate.ts';

const unlimited = Number.POSITIVE_INFINITY;

t.test('message rate: a period at once, then evenly; what went beyond is waited for', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const rate = new MessageRate(new SimClock(queue), 'Topic', { messages: 10, bytes: unlimited, periodMs: 1000, isRelative: false });
  t.equal(rate.roomCount(1), 10);
  rate.take(10, 0);
  t.equal(rate.waitMs, 100);
  await queue.run({ untilMs: queue.nowMs + 350 });
  t.equal(rate.roomCount(1), 3);
  rate.take(23, 0);
  t.ok(Math.abs(rate.waitMs - 2050) < 2, `${rate.waitMs}`);
  await queue.run({ untilMs: queue.nowMs + 60_000 });
  t.equal(rate.roomCount(1), 10, 'a long pause saves up no more than a period');
});

t.test('message rate: in bytes → as many messages as fit, one at least', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const rate = new MessageRate(new SimClock(queue), 'Topic', { messages: unlimited, bytes: 1000, periodMs: 1000, isRelative: false });
  t.equal(rate.roomCount(300), 3);
  t.equal(rate.roomCount(5000), 1, 'a message larger than the rate passes, too');
  rate.take(1, 5000);
  t.equal(rate.lacks, 'Bytes');
  t.ok(Math.abs(rate.waitMs - 4001) < 2, `${rate.waitMs}`);
});

const perMessage = (rate: number, more = {}) => ({ c: { dispatchThrottlingRateInMsg: rate, dispatchThrottlingRateInByte: -1, ...more } });

t.test('dispatch rate: of a subscription → evenly, in order, and it says why it waits; off again → the rest at once', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies({ subscriptionDispatchRate: perMessage(10) });
  const c = await world.consumer({ type: 'Exclusive' });
  const other = await world.consumer({ subscription: 'other' });
  await world.publish(...names('m', 50));
  t.equal(c.texts.length, 10);
  t.equal(other.texts.length, 10, 'each has its own');
  t.match(world.topic.subscriptions.get('s').explain(), [{ kind: 'rate-limit', level: 'Subscription' }]);
  for (const expected of [15, 20, 25]) {
    await world.advance(500);
    t.ok(Math.abs(c.texts.length - expected) <= 1, `${c.texts.length} of ${expected}`);
  }
  t.ok(world.topic.stats().subscriptions.s!.dispatchThrottledMsgEventsBySubscriptionLimit > 0);
  world.setPolicies({});
  await world.settle();
  t.same(c.texts, names('m', 50));
});

t.test('dispatch rate: of a topic → shared by its subscriptions; on top of what is published when it says so', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies({ topicDispatchRate: perMessage(10) });
  const consumers = [await world.consumer({ subscription: 'a' }), await world.consumer({ subscription: 'b' })];
  const received = () => consumers.reduce((sum, { texts }) => sum + texts.length, 0);
  await world.publish(...names('m', 100));
  await world.advance(5000);
  t.ok(Math.abs(received() - 60) <= 2, `${received()}`);
  t.ok(
    consumers.every(({ texts }) => texts.length > 10),
    'both get their share',
  );
  world.setPolicies({ topicDispatchRate: perMessage(10, { relativeToPublishRate: true }) });
  const before = received();
  await world.advance(1000);
  t.ok(received() - before > 20, `${received() - before}`);
});
