import t from 'tap';
import { names, type TestProducer, TopicWorld } from '../../features/subscriptions/testing/topic-world.ts';

/** As a socket does it: publishes when there is room, and waits when there is none. */
function send(session: TestProducer, texts: string[]): void {
  while (texts.length > 0) {
    if (session.producer.isFull) {
      session.producer.onDrain(() => send(session, texts));
      return;
    }
    session.publish(texts.shift() as string);
  }
}

const rate = (messages: number, bytes = -1) => ({
  publishMaxMessageRate: { c: { publishThrottlingRateInMsg: messages, publishThrottlingRateInByte: bytes } },
});

t.test('publish rate: producers wait and nothing is lost; they take turns; off again → the rest at once', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies(rate(10));
  const both = [await world.producer('a'), await world.producer('b')] as const;
  const stored = () => both.map(({ positions }) => positions.length);
  for (const session of both) send(session, names('m', 50));
  await world.settle();
  t.same(stored(), [10, 0]);
  await world.advance(4000);
  const [a, b] = stored() as [number, number];
  t.ok(Math.abs(a + b - 50) <= 1, `${a} + ${b}`);
  t.ok(b >= 19, `the second one has its turns: ${b}`);
  t.ok(world.topic.stats().publishRateLimitedTimes > 0);
  t.match(world.topic.explain().publishing, [{ code: 'publish-rate', level: 'Topic' }]);
  world.setPolicies({});
  await world.settle();
  t.same(stored(), [50, 50]);
  t.match(world.topic.explain().publishing, [{ code: 'taking' }]);
});

t.test('publish rate: in bytes; an unload does not wait for it', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies(rate(-1, 1000));
  const p = await world.producer();
  send(
    p,
    names('m', 40).map((text) => text.padEnd(100)),
  );
  await world.advance(1000);
  t.ok(Math.abs(p.positions.length - 20) <= 1, `${p.positions.length}`);
  const beforeMs = world.clock.monoMs();
  await world.complete(world.topic.unload());
  t.ok(world.clock.monoMs() - beforeMs < 100);
  t.equal(p.ended_, 'unloaded');
});

t.test('rates and quotas that change at random while messages go through → each is stored and delivered once, in order', async (t) => {
  const hold = (limitSize: number) => ({ backlog_quota_map: { destination_storage: { limitSize, limitTime: 0, policy: 'producer_request_hold' } } });
  const dispatch = (messages: number) => ({ subscriptionDispatchRate: { c: { dispatchThrottlingRateInMsg: messages } } });
  for (let seed = 1; seed <= 20; seed++) {
    const world = await TopicWorld.open({}, seed);
    const random = world.queue.random.fork('policies');
    const choices = [{}, rate(50), rate(-1, 400), hold(30), hold(500), dispatch(40), { ...rate(30), ...hold(100), ...dispatch(20) }];
    const c = await world.consumer({ type: 'Exclusive', flow: { kind: 'window', size: 7 } });
    // It acknowledges a little later, so that there is a backlog.
    c.onDeliver = (all) => world.clock.after(random.u32() % 50, () => c.consumer.acknowledge(all.map(({ entry }) => entry.position)));
    const p = await world.producer();
    const texts = names('m', 300);
    send(p, [...texts]);
    for (let step = 0; step < 30; step++) {
      world.setPolicies(choices[random.u32() % choices.length]!);
      await world.advance(random.u32() % 400);
    }
    world.setPolicies({});
    await world.advance(5000);
    t.equal(p.positions.length, 300, `seed ${seed}: stored`);
    t.same(c.texts, texts, `seed ${seed}: delivered`);
  }
});
