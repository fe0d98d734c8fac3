import { comparePositions, encodeSharedBatch } from '@daybook/proto';
import t from 'tap';
import type { SubscriptionType } from '../../../common/contract/topic.ts';
import { splitMessagesMax } from '../base/batch-indexes.ts';
import { ownReasons, reasonsLengthMax } from '../jobs/job-records.ts';
import { names, type TestConsumer, TopicWorld, testCaller, testTopicName, textOf } from '../testing/topic-world.ts';
import { lettersAtOnceMax } from './message-mover.ts';

const target = testTopicName('dead');
const deadLetters = { maxRedeliverCount: 2, topic: target };

/** Everything in the topic for dead letters. */
async function letters(world: TopicWorld) {
  const topic = await world.complete(world.other(target, { create: true }));
  const found = [];
  for (const { ledgerId, entries } of topic.internalStats().log.ledgers) {
    for (let entry = 0; entry < entries; entry++) found.push((await world.complete(topic.read({ ledgerId, entryId: entry as never })))!);
  }
  return found.map((read) => ({ text: read.message!.payload.toString(), metadata: read.message!.metadata }));
}

const reasonsIn = async (world: TopicWorld) =>
  (await letters(world)).map(({ metadata }) => metadata.properties.find(({ key }) => key === 'FAILURE_REASON')?.value);

function nackAlways(c: TestConsumer): void {
  const nack = (texts: readonly string[]) => {
    for (const text of texts) if (text !== 'good') c.nack(text);
  };
  c.onDeliver = (deliveries) => nack(deliveries.map(textOf));
  nack(c.texts);
}

/** The first letters are stored or not, and nobody hears of it. Resolves then; whoever comes next sends as ever. */
function dyingAtFirstLetters({ letterbox, queue }: TopicWorld, isStored = true): () => Promise<void> {
  const send = letterbox.send.bind(letterbox);
  let isDead = false;
  letterbox.send = async (...args) => {
    if (isStored) await send(...args);
    isDead = true;
    await new Promise(() => {});
  };
  return async () => {
    await queue.run({ until: () => isDead });
    letterbox.send = send;
  };
}

for (const type of ['Shared', 'Key_Shared', 'Exclusive', 'Failover'] as const) {
  t.test(`dead letters, ${type}: given back each time → counts 0, 1, 2, then once in the other topic, as it was`, async (t) => {
    const world = await TopicWorld.open();
    const c = await world.consumer({ type, negativeAckDelayMs: 100, deadLetters });
    nackAlways(c);
    const [bad] = await world.publishMessages({ text: 'bad', key: 'k', properties: { a: '1' } }, { text: 'good', key: 'k' });
    await world.advance(2000);
    t.same(
      c.deliveries.filter((delivery) => textOf(delivery) === 'bad').map(({ redeliveryCount }) => redeliveryCount),
      [0, 1, 2],
    );
    const [letter, ...more] = await letters(world);
    t.same(more, []);
    t.match(letter, { text: 'bad', metadata: { partitionKey: 'k' } });
    t.match(Object.fromEntries(letter!.metadata.properties.map(({ key, value }) => [key, value])), {
      a: '1',
      REAL_TOPIC: world.topic.name.full,
      REAL_SUBSCRIPTION: 's',
      ORIGIN_MESSAGE_ID: `${bad!.ledgerId}:${bad!.entryId}:-1`,
    });
    t.match(world.topic.stats().subscriptions.s, { msgBacklog: 1, unackedMessages: 1 });
  });
}

t.test('an extended message outlasts its timeout, later ones do not, and a timeout replaces the earlier reason', async (t) => {
  const world = await TopicWorld.open();
  const c = await world.consumer({ ackTimeoutMs: 1000, deadLetters: { maxRedeliverCount: 1, topic: target } });
  const [long] = await world.publishMessages({ text: 'long' });
  await world.advance(10);
  t.equal(c.consumer.extend?.(long!, 10_000), true);
  const [late] = await world.publishMessages({ text: 'late' });
  await world.advance(10);
  c.consumer.negativeAcknowledge([late!], 0, { reason: 'busy' });
  await world.advance(9000);
  t.same([c.texts, await reasonsIn(world)], [['long', 'late', 'late'], [ownReasons.timeout]]);
  t.equal(c.consumer.extend?.(late!, 10_000), false);
  await world.advance(1200);
  t.same(c.texts, ['long', 'late', 'late', 'long']);
});

t.test('a batch that times out as a whole → each of its unacknowledged messages has that reason', async (t) => {
  const world = await TopicWorld.open();
  const c = await world.consumer({ ackTimeoutMs: 1000, deadLetters: { maxRedeliverCount: 1, topic: target } });
  const { producer, positions } = await world.producer('p');
  const messages = ['a', 'b', 'c'].map((text, index) => ({ sequenceId: BigInt(index), publishTimeMs: 0, payload: Buffer.from(text) }));
  producer.publish(encodeSharedBatch('p', messages), { producerName: 'p', sequenceId: 0n, publishTimeMs: 0, messagesInBatch: 3 });
  await world.advance(100);
  c.consumer.acknowledge([{ ...positions[0]!, batchIndexes: [1], batchSize: 3 }]);
  await world.advance(3000);
  t.same(await reasonsIn(world), [ownReasons.timeout, ownReasons.timeout]);
});

t.test('many long reasons at once → those beyond the budget are cut short, until the letters have moved', async (t) => {
  const world = await TopicWorld.open();
  const c = await world.consumer({ deadLetters, flow: { kind: 'window', size: 2000 } });
  const count = reasonsLengthMax / 1000;
  const ids = await world.publishMessages(...Array.from({ length: count + 2 }, (_, index) => ({ text: `m${index}` })));
  await world.advance(100);
  for (const some of [ids.slice(1), ids.slice(0, 1)]) {
    c.consumer.negativeAcknowledge(some, undefined, { reason: 'x'.repeat(1000), isFinal: true });
    await world.advance(5000);
  }
  t.same((await reasonsIn(world)).slice(count - 1), ['x'.repeat(1000), `${'x'.repeat(99)}…`, 'x'.repeat(1000)]);
});

t.test('dead letters: its consumers keep vanishing → it goes there, too', async (t) => {
  const world = await TopicWorld.open();
  await world.publishMessages({ text: 'poison' });
  for (let round = 0; round < 3; round++) (await world.consumer({ deadLetters })).consumer.close();
  const c = await world.consumer({ deadLetters });
  await world.advance(100);
  t.same(c.texts, []);
  t.same(await reasonsIn(world), [ownReasons.crash]);
});

t.test('dead letters: the broker dies when they are stored there and not yet acknowledged here → none is moved twice', async (t) => {
  const world = await TopicWorld.open();
  await world.complete(world.topic.createSubscription('s', 'earliest'));
  const texts = names('m', 150);
  const options = { negativeAckDelayMs: 0, deadLetters, flow: { kind: 'window', size: 7 } } as const;
  const untilDead = dyingAtFirstLetters(world);
  await world.publishMessages(...texts.map((text) => ({ text })));
  nackAlways(await world.consumer(options));
  await untilDead();
  t.ok((await letters(world)).length > 0);
  await world.complete(world.topic.unload());
  await world.load();
  nackAlways(await world.consumer(options));
  await world.advance(5000);
  t.same((await letters(world)).map(({ text }) => text).sort(), texts.sort());
  t.equal(world.topic.stats().subscriptions.s!.msgBacklog, 0);
});

t.test(
  'dead letters: the broker dies with some on their way, others follow for long → nobody gets those again, and each is there once',
  async (t) => {
    for (const isStored of [true, false]) {
      const world = await TopicWorld.open();
      const options = { negativeAckDelayMs: 0, deadLetters };
      const untilDead = dyingAtFirstLetters(world, isStored);
      nackAlways(await world.consumer(options));
      await world.publishMessages({ text: 'first' });
      await untilDead();
      await world.crash();
      const second = await world.consumer(options);
      nackAlways(second);
      const others = names('m', 300);
      await world.publishMessages(...others.map((text) => ({ text })));
      await world.advance(5000);
      await world.complete(world.topic.unload());
      await world.load();
      const third = await world.consumer(options);
      nackAlways(third);
      await world.advance(5000);
      t.notOk([...second.texts, ...third.texts].includes('first'), isStored ? 'stored there' : 'not stored there');
      t.same((await letters(world)).map(({ text }) => text).sort(), ['first', ...others].sort());
      t.equal(world.topic.stats().subscriptions.s!.msgBacklog, 0);
    }
  },
);

/** Crashes while the first dead letters of a batch are in flight. The next owner cannot finish their move before `resume`. */
async function crashWhileMoving(type: SubscriptionType, size: number, batchIndexes: number[]) {
  const world = await TopicWorld.open();
  const untilDead = dyingAtFirstLetters(world);
  const first = await world.consumer({ type, negativeAckDelayMs: 0, deadLetters: { maxRedeliverCount: 0, topic: target } });
  const { producer, positions } = await world.producer('p');
  const messages = names('m', size).map((text, index) => ({ sequenceId: BigInt(index), publishTimeMs: 0, payload: Buffer.from(text) }));
  producer.publish(encodeSharedBatch('p', messages), { producerName: 'p', sequenceId: 0n, publishTimeMs: 0, messagesInBatch: size });
  await world.settle();
  first.consumer.negativeAcknowledge([{ ...positions[0]!, batchIndexes }]);
  await untilDead();
  const { arrived } = world.letterbox;
  world.letterbox.arrived = () => Promise.reject(new Error('unavailable'));
  await world.crash();
  const next = await world.consumer({ type });
  await world.advance(100);
  const resume = () => {
    world.letterbox.arrived = arrived;
    return world.advance(1000);
  };
  return { world, next, resume };
}

for (const type of ['Shared', 'Key_Shared', 'Exclusive', 'Failover'] as const) {
  t.test(`dead letters, ${type}: a crash while one message of a batch moves → the others are delivered`, async (t) => {
    const { world, next, resume } = await crashWhileMoving(type, 3, [1]);
    const omitted = () => next.deliveries.map(({ acknowledgedIndexes }) => acknowledgedIndexes);
    t.same(omitted(), [[1]]);
    await resume();
    t.same(omitted(), [[1]]);
    next.consumer.acknowledge([{ ...next.deliveries[0]!.entry.position, batchIndexes: [0, 2] }]);
    t.equal((await letters(world)).length, 1);
    t.equal(world.topic.stats().subscriptions.s!.msgBacklog, 0);
  });
}

t.test('dead letters: a crash while part of a batch too large to split moves → the rest is delivered whole afterwards', async (t) => {
  const size = splitMessagesMax + 1;
  const { next, resume } = await crashWhileMoving('Shared', size, [0]);
  t.equal(next.deliveries.length, 0);
  await resume();
  t.same(
    next.deliveries.map(({ messagesCount }) => messagesCount),
    [size - lettersAtOnceMax],
  );
});

t.test('dead letters: the subscription is moved back while a broker is lost with some → all of it comes again', async (t) => {
  const world = await TopicWorld.open();
  const untilDead = dyingAtFirstLetters(world);
  nackAlways(await world.consumer({ negativeAckDelayMs: 0, deadLetters }));
  await world.publishMessages({ text: 'a' }, { text: 'b' });
  await untilDead();
  await world.complete(world.topic.seek('s', 'earliest', testCaller));
  await world.crash();
  const c = await world.consumer({ deadLetters });
  await world.advance(100);
  t.same(c.texts, ['a', 'b']);
});

t.test('dead letters: the other topic takes nothing for a while → explained, nobody waits for them, then each is there once', async (t) => {
  const world = await TopicWorld.open();
  const send = world.letterbox.send.bind(world.letterbox);
  // Stored all the same.
  world.letterbox.send = async (...args) => {
    await send(...args);
    throw new Error('no answer');
  };
  const c = await world.consumer({ negativeAckDelayMs: 0, deadLetters });
  nackAlways(c);
  await world.publishMessages({ text: 'bad' });
  await world.advance(50);
  t.match(world.topic.subscriptions.get('s').explain(), [{ kind: 'dead-letters', count: 1, detail: 'no answer' }]);
  await world.publishMessages({ text: 'good' });
  t.equal(c.texts.at(-1), 'good');
  world.letterbox.send = send;
  await world.advance(1000);
  t.equal((await letters(world)).length, 1);
  t.equal(world.topic.stats().subscriptions.s!.msgBacklog, 1);
});

t.test('negative acknowledgement: a greatest delay → doubles up to it; a delay of its own → that one', async (t) => {
  const world = await TopicWorld.open();
  const c = await world.consumer({ negativeAckDelayMs: 100, negativeAckDelayMaxMs: 500 });
  nackAlways(c);
  await world.publishMessages({ text: 'a' });
  await world.advance(2500);
  const pauses = c.atMs.slice(1).map((ms, i) => ms - c.atMs[i]!);
  for (const [i, wantedMs] of [100, 200, 400, 500, 500].entries()) t.ok(pauses[i]! >= wantedMs && pauses[i]! < wantedMs + 40, `${pauses[i]} ms`);
  c.onDeliver = () => {};
  const [good] = await world.publishMessages({ text: 'good' });
  c.take();
  c.consumer.negativeAcknowledge([good!], 30);
  await world.advance(80);
  t.ok(c.deliveries.some(({ entry }) => comparePositions(entry.position, good!) === 0));
});
