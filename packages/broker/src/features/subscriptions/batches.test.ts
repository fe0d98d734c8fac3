import { batchIn, encodeSharedBatch, type Position } from '@daybook/proto';
import t from 'tap';
import type { Delivery, SubscribeOptions, SubscriptionType } from '../../common/contract/topic.ts';
import { type TestConsumer, TopicWorld, testTopicName } from './testing/topic-world.ts';

/** Publishes entries with as many messages as each text has letters. */
async function publishBatches(world: TopicWorld, ...texts: string[]): Promise<Position[]> {
  const session = await world.producer('p');
  let sequenceId = 0n;
  for (const text of texts) {
    const messages = [...text].map((letter) => ({ sequenceId: sequenceId++, publishTimeMs: 0, key: text, payload: Buffer.from(letter) }));
    const facts = { producerName: 'p', sequenceId: sequenceId - BigInt(text.length), publishTimeMs: 0, messagesInBatch: text.length };
    session.producer.publish(encodeSharedBatch('p', messages), facts);
  }
  await world.settle();
  session.producer.close();
  return session.positions;
}

/** The letters that a delivery brings. */
function lettersOf({ message, acknowledgedIndexes }: Delivery): string {
  const batch = message && batchIn(message);
  return (batch ?? [])
    .filter((_, index) => !acknowledgedIndexes.includes(index))
    .map(({ payload }) => String(payload))
    .join('');
}

function take(consumer: TestConsumer): string[] {
  return consumer.deliveries.splice(0).map(lettersOf);
}

const types: SubscriptionType[] = ['Exclusive', 'Failover', 'Shared', 'Key_Shared'];
for (const type of types) {
  t.test(`batches on ${type}: acknowledged in parts → slots, backlog and what comes again are right, also after a crash`, async (t) => {
    const world = await TopicWorld.open();
    const options: Partial<SubscribeOptions> = { type, flow: { kind: 'window', size: 4 } };
    const consumer = await world.consumer(options);
    const [first, second] = (await publishBatches(world, 'abc', 'defg', 'h')) as [Position, Position];
    t.same(take(consumer), ['abc', 'defg'], 'room for one message is room for its batch');
    const unacked = () => world.topic.stats().subscriptions.s?.unackedMessages;
    t.equal(unacked(), 7);
    consumer.consumer.acknowledge([{ ...first, batchIndexes: [0, 2] }]);
    consumer.consumer.acknowledge([{ ...first, batchIndexes: [2, 7, -1] }]);
    await world.settle();
    t.same([take(consumer), unacked()], [[], 5]);
    consumer.consumer.acknowledge([
      { ...second, batchIndexes: [3] },
      { ...first, batchIndexes: [1] },
    ]);
    await world.settle();
    t.same([take(consumer), unacked()], [['h'], 4]);
    t.match(world.topic.stats().subscriptions.s, { msgBacklog: 2, msgOutCounter: 8, consumers: [{ avgMessagesPerEntry: 3 }] });
    await world.advance(1000);
    await world.crash();
    const next = await world.consumer(options);
    t.same(take(next), ['def', 'h']);
    next.consumer.negativeAcknowledge([{ ...second, batchIndexes: [0] }], 1000);
    next.consumer.acknowledge([{ ...second, batchIndexes: [1], batchSize: 4 }]);
    await world.advance(2000);
    t.same(take(next), ['d'], 'only the negatively acknowledged message is redelivered');
    next.consumer.close();
    t.equal(world.topic.stats().subscriptions.s?.msgBacklog, 2);
  });
}

t.test('batches: a cumulative acknowledgement ends within one → all before it, and its first messages', async (t) => {
  const world = await TopicWorld.open();
  const consumer = await world.consumer({ type: 'Exclusive' });
  const [, second] = await publishBatches(world, 'abc', 'defg', 'h');
  consumer.consumer.acknowledge([{ ...(second as Position), batchIndexes: [1], batchSize: 4 }], { isCumulative: true });
  consumer.consumer.close();
  const next = await world.consumer({ type: 'Exclusive' });
  t.same(take(next), ['fg', 'h']);
});

t.test('batches: one is given up → what is left of it goes to the other topic, as single messages that say where they are from', async (t) => {
  const world = await TopicWorld.open();
  const deadLetters = { maxRedeliverCount: 1, topic: testTopicName('dead') };
  const consumer = await world.consumer({ deadLetters, negativeAckDelayMs: 0 });
  const [batch] = (await publishBatches(world, 'abc')) as [Position];
  consumer.consumer.acknowledge([{ ...batch, batchIndexes: [1] }]);
  for (let i = 0; i < 2; i++) {
    consumer.consumer.negativeAcknowledge([batch]);
    await world.advance(100);
  }
  await world.advance(1000);
  const dead = await world.complete(world.other(deadLetters.topic, { create: false }));
  const messages = await world.complete(Promise.all([1, 2].map(async (number) => (await dead.storage.examine('earliest', number))?.message)));
  t.same(
    messages.map((one) => [String(one?.payload), one?.metadata.properties.find(({ key }) => key === 'ORIGIN_MESSAGE_ID')?.value]),
    [
      ['a', `${batch.ledgerId}:0:-1:0`],
      ['c', `${batch.ledgerId}:0:-1:2`],
    ],
  );
  t.equal(world.topic.stats().subscriptions.s?.msgBacklog, 0);
});
