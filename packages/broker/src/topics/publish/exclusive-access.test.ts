import t from 'tap';
import type { AccessMode, ProducerOptions } from '../../common/contract/topic.ts';
import { TestProducer, TopicWorld, testCaller } from '../../features/subscriptions/testing/topic-world.ts';

async function join(world: TopicWorld, accessMode: AccessMode, options: Partial<ProducerOptions> = {}): Promise<TestProducer> {
  const session = new TestProducer();
  const all = { producerName: undefined, initialSequenceId: undefined, accessMode, caller: testCaller, ...options };
  session.producer = await world.complete(world.topic.addProducer(all, session));
  return session;
}

/** Joins when it is its turn. */
function wait(world: TopicWorld, giveUp?: AbortSignal): { producer: TestProducer | undefined; error: unknown } {
  const state: ReturnType<typeof wait> = { producer: undefined, error: undefined };
  const session = new TestProducer();
  const options = { producerName: undefined, initialSequenceId: undefined, accessMode: 'WaitForExclusive' as const, giveUp, caller: testCaller };
  world.topic.addProducer(options, session).then(
    (producer) => {
      session.producer = producer;
      state.producer = session;
    },
    (error: unknown) => {
      state.error = error;
    },
  );
  return state;
}

t.test('exclusive access: one producer has the topic → others are refused, or wait and come one after the other', async (t) => {
  const world = await TopicWorld.open();
  const first = await join(world, 'Exclusive', { producerName: 'first' });
  t.equal(first.producer.topicEpoch, 0);
  await t.rejects(join(world, 'Exclusive'), { code: 'TOPIC_PRODUCER_FENCED', message: 'Topic has an existing exclusive producer: first' });
  await t.rejects(join(world, 'Shared'), { code: 'TOPIC_TAKEN', message: 'Topic has an existing exclusive producer: first' });
  const leaving = new AbortController();
  const a = wait(world);
  const b = wait(world, leaving.signal);
  const c = wait(world);
  await world.settle();
  t.match(world.topic.stats(), { waitingPublishers: 3, publishers: [{ accessMode: 'Exclusive' }] });
  leaving.abort();
  first.producer.close();
  await world.settle();
  t.same([a.producer?.producer.topicEpoch, c.producer], [1, undefined]);
  t.match(b.error, { code: 'TOPIC_PRODUCER_FENCED' });
  a.producer?.producer.close();
  await world.settle();
  t.equal(c.producer?.producer.topicEpoch, 2);
  c.producer?.producer.close();
  await join(world, 'Shared');
});

t.test('exclusive access: others share the topic → it waits for the last of them, and nobody new joins', async (t) => {
  const world = await TopicWorld.open();
  const a = await join(world, 'Shared');
  const b = await join(world, 'Shared');
  const waiting = wait(world);
  await world.settle();
  await t.rejects(join(world, 'Shared'), { code: 'TOPIC_TAKEN' });
  await t.rejects(join(world, 'Exclusive'), { code: 'TOPIC_PRODUCER_FENCED' });
  a.producer.close();
  await world.settle();
  t.equal(waiting.producer, undefined);
  b.producer.close();
  await world.settle();
  t.ok(waiting.producer);
});

t.test('exclusive access: with fencing → all others are gone at once, and stay out when they come back with an older epoch', async (t) => {
  const world = await TopicWorld.open();
  const first = await join(world, 'Exclusive');
  const waiting = wait(world);
  await world.settle();
  const second = await join(world, 'ExclusiveWithFencing');
  first.publish('too late');
  second.publish('in time');
  await world.settle();
  t.equal(first.ended_, 'fenced');
  t.match(waiting.error, { code: 'TOPIC_PRODUCER_FENCED' });
  t.same([first.positions.length, second.positions.length, world.log.entriesCount], [0, 1, 1]);
  await world.crash();
  await t.rejects(join(world, 'ExclusiveWithFencing', { topicEpoch: 0 }), {
    code: 'TOPIC_PRODUCER_FENCED',
    message: 'Topic epoch has already moved. Current epoch: 1, Producer epoch: 0',
  });
  const again = await join(world, 'Exclusive', { topicEpoch: 1 });
  t.equal(again.producer.topicEpoch, 1, 'nobody else had it');
  t.same([...world.topic.properties], []);
});

t.test('exclusive access: two take the topic in the same moment → the later one has it', async (t) => {
  const world = await TopicWorld.open();
  const options = { producerName: undefined, initialSequenceId: undefined, accessMode: 'ExclusiveWithFencing' as const, caller: testCaller };
  const both = [new TestProducer(), new TestProducer()].map((session) => world.topic.addProducer(options, session));
  const results = await world.complete(Promise.allSettled(both));
  t.same(
    results.map(({ status }) => status),
    ['rejected', 'fulfilled'],
  );
  t.equal(world.topic.publishing.producers.count, 1);
});

for (const accessMode of ['Exclusive', 'ExclusiveWithFencing', 'WaitForExclusive']) {
  t.test(`exclusive access: a producer in mode ${accessMode} gives up during admission → the holder and the epoch stay`, async (t) => {
    const world = await TopicWorld.open();
    const giveUpSoon = () => {
      const leaving = new AbortController();
      const joining = join(world, accessMode, { giveUp: leaving.signal });
      leaving.abort();
      return t.rejects(joining, { code: 'TOPIC_PRODUCER_FENCED' });
    };
    const holder = await join(world, 'Exclusive', { producerName: 'holder' });
    await giveUpSoon();
    t.match(world.topic.stats().publishers, [{ producerName: 'holder' }]);
    holder.producer.close();
    await giveUpSoon();
    await t.resolves(join(world, 'Exclusive', { topicEpoch: 0 }), 'the holder can reconnect');
  });
}

t.test('exclusive access: a shared producer comes while the holder is away → the holder stays out, and otherwise returns', async (t) => {
  const world = await TopicWorld.open();
  const { topicEpoch } = (await join(world, 'Exclusive')).producer;
  await world.crash();
  await t.resolves(join(world, 'Exclusive', { topicEpoch }));
  await world.crash();
  (await join(world, 'Shared')).producer.close();
  await t.rejects(join(world, 'Exclusive', { topicEpoch }), { code: 'TOPIC_PRODUCER_FENCED' });
  await world.crash();
  await t.rejects(join(world, 'Exclusive', { topicEpoch }), { code: 'TOPIC_PRODUCER_FENCED' });
  await t.resolves(join(world, 'Exclusive'));
});
