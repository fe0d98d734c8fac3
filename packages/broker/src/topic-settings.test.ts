import { MessageEncoder, type OutgoingMessage } from '@daybook/proto';
import { withIdempotencyDigest } from '@daybook/proto/internal';
import { errorCode } from '@daybook/runtime';
import t from 'tap';
import { ClusterWorld, topicName } from './cluster/ownership/testing/cluster-world.ts';
import type { BrokerConfig } from './common/config/config.ts';
import { idempotencyDigest } from './common/contract/idempotency.ts';
import { coordinatorOf } from './common/contract/transactions.ts';
import { names, testCaller } from './features/subscriptions/testing/topic-world.ts';

const minuteMs = 60_000;
const kibibyte = 1024;
const name = topicName('orders');

/** An empty topic with a producer. */
async function started(config: Partial<BrokerConfig>) {
  const world = new ClusterWorld();
  const { broker } = await world.broker('a:8080', config);
  const topic = await world.complete(broker.topics.load(name, { create: true }));
  const session = await world.producer(topic, 'p');
  const encoder = new MessageEncoder('p');
  const send = async (message: Partial<OutgoingMessage> = {}, through = session, digest?: string) => {
    const plain = Buffer.from(encoder.encode({ sequenceId: 0, publishTimeMs: world.clock.wallMs(), payload: Buffer.from('m'), ...message }));
    through.producer.publish(digest === undefined ? plain : withIdempotencyDigest(plain, digest));
    await world.settle(10);
  };
  return { world, broker, topic, session, send };
}

type Observation = (scene: Awaited<ReturnType<typeof started>>) => Promise<unknown>;

const outcomeOf = (attempt: Promise<unknown>): Promise<unknown> => attempt.then(() => 'accepted', errorCode);

async function inTurn<T>(values: readonly T[], observe: (value: T) => Promise<unknown>): Promise<unknown[]> {
  const results: unknown[] = [];
  for (const value of values) results.push(await observe(value));
  return results;
}

const secondsUntilDelivery: Observation = async ({ world, topic, send }) => {
  const consumer = await world.consumer(topic);
  const startMs = world.queue.nowMs;
  await send({ deliverAtMs: world.clock.wallMs() + 5000 });
  await world.settle(6000);
  return consumer.atMs.map((atMs) => Math.round((atMs - startMs) / 1000));
};

const delaysOf4And6Seconds: Observation = ({ world, send }) =>
  inTurn([4000, 6000], (delayMs) => outcomeOf(send({ deliverAtMs: world.clock.wallMs() + delayMs })));

const connectsAfter0And4And11Seconds: Observation = ({ world, topic }) =>
  inTurn([0, 4000, 7000], async (waitMs) => {
    await world.settle(waitMs);
    return outcomeOf(world.consumer(topic, { consumerName: 'c' }));
  });

const existsAfter3And7Minutes: Observation = ({ world, broker, session }) => {
  session.producer.close();
  return inTurn([3, 4], async (minutes) => {
    await world.settle(minutes * minuteMs);
    return world.complete(broker.topics.exists(name));
  });
};

const compactionAfter6And12Kibibytes: Observation = ({ world, topic, send }) =>
  inTurn([6, 6], async (size) => {
    await send({ key: 'k', payload: Buffer.alloc(size * kibibyte) });
    await world.settle(2 * minuteMs);
    return topic.compaction.status.status;
  });

/** The producer is away for 1 minute, and then for 3. */
const copiesOfResentMessage: Observation = async ({ world, topic, session, send }) => {
  const consumer = await world.consumer(topic);
  await send();
  session.producer.close();
  return inTurn([1, 3], async (minutes) => {
    await world.settle(minutes * minuteMs);
    const again = await world.producer(topic, 'p');
    await send({}, again);
    again.producer.close();
    return consumer.deliveries.length;
  });
};

const copiesOfKeyAfter1And4Minutes: Observation = async ({ world, topic, session, send }) => {
  const consumer = await world.consumer(topic);
  const sendKeyed = () => send({}, session, idempotencyDigest(testCaller, 'key'));
  await sendKeyed();
  return inTurn([1, 3], async (minutes) => {
    await world.settle(minutes * minuteMs);
    await sendKeyed();
    await world.settle();
    return consumer.deliveries.length;
  });
};

const timeoutsOf5000And5001Ms: Observation = async ({ world, broker }) => {
  await world.complete(broker.transactions.coordinatorsCount());
  return inTurn([5000, 5001], (timeoutMs) => outcomeOf(world.complete(broker.transactions.call(coordinatorOf('0:0'), 'begin', { timeoutMs }))));
};

/** Neither of the two consumers acknowledges any of 20 messages. */
const deliveredWithoutAcknowledgement: Observation = async ({ world, topic, session }) => {
  const consumers = [await world.consumer(topic), await world.consumer(topic)];
  await world.publish(session, ...names('m', 20));
  await world.settle();
  return consumers.flatMap(({ texts }) => texts).length;
};

const ledgersAfter600And1200Kibibytes: Observation = async ({ world, topic, send }) => {
  await world.complete(topic.createSubscription('s', 'earliest'));
  return inTurn([600, 600], async (size) => {
    await send({ payload: Buffer.alloc(size * kibibyte) });
    await world.settle();
    return topic.log.ledgers().length;
  });
};

/** All bookies refuse reads, so the first message is readable only while the broker has it cached. */
const cachedAfter600And1200Kibibytes: Observation = async ({ world, topic, send }) => {
  await world.complete(topic.createSubscription('s', 'earliest'));
  for (const bookie of world.bookies.bookies.values()) bookie.refuseReads = 'IO_ERROR';
  return inTurn([600, 600], async (size) => {
    await send({ payload: Buffer.alloc(size * kibibyte) });
    return world.complete(topic.log.read(topic.log.beforeFirst, { entriesMax: 1, bytesMax: 1 }).then(Boolean, () => false));
  });
};

/** One small publish stays in flight while three reads each take 250 KiB of a backlog. The waits are rounded down to 10 ms. */
const backlogWaitsMs: Observation = async ({ world, topic, session, send }) => {
  await world.complete(topic.createSubscription('s', 'earliest'));
  for (let left = 4; left > 0; left--) await send({ payload: Buffer.alloc(250 * kibibyte) });
  await world.settle(10_000);
  const read = (after) => world.complete(topic.log.read(after, { entriesMax: 1, bytesMax: 1 }));
  // The load counts from the previous read, so this one leaves the backlog itself out of it.
  await read(topic.log.beforeFirst);
  for (const bookie of world.bookies.bookies.values()) bookie.refuseAppends = 'TOO_MANY_REQUESTS';
  session.publish('held');
  await world.settle(1);
  let after = topic.log.beforeFirst;
  return inTurn([0, 1, 2], async () => {
    const startMs = world.queue.nowMs;
    after = (await read(after))[0].position;
    return Math.floor((world.queue.nowMs - startMs) / 10) * 10;
  });
};

const rows: { setting: Partial<BrokerConfig>; others?: Partial<BrokerConfig>; observe: Observation; byDefault: unknown; whenSet: unknown }[] = [
  { setting: { delayedDeliveryEnabled: false }, observe: secondsUntilDelivery, byDefault: [5], whenSet: [0] },
  {
    setting: { delayedDeliveryMaxDelayInMillis: 5000 },
    observe: delaysOf4And6Seconds,
    byDefault: ['accepted', 'accepted'],
    whenSet: ['accepted', 'TOPIC_DELAY_TOO_LONG'],
  },
  {
    setting: { subscribeRatePeriodPerConsumerInSecond: 10 },
    others: { subscribeThrottlingRatePerConsumer: 1 },
    observe: connectsAfter0And4And11Seconds,
    byDefault: ['accepted', 'TOPIC_SUBSCRIBED_TOO_OFTEN', 'TOPIC_SUBSCRIBED_TOO_OFTEN'],
    whenSet: ['accepted', 'TOPIC_SUBSCRIBED_TOO_OFTEN', 'accepted'],
  },
  {
    setting: { brokerDeleteInactiveTopicsMaxInactiveDurationSeconds: 240 },
    observe: existsAfter3And7Minutes,
    byDefault: [false, false],
    whenSet: [true, false],
  },
  {
    setting: { brokerServiceCompactionThresholdInBytes: 10 * kibibyte },
    observe: compactionAfter6And12Kibibytes,
    byDefault: ['NOT_RUN', 'NOT_RUN'],
    whenSet: ['NOT_RUN', 'SUCCESS'],
  },
  {
    setting: { brokerDeduplicationProducerInactivityTimeoutMinutes: 2 },
    others: { brokerDeduplicationEnabled: true },
    observe: copiesOfResentMessage,
    byDefault: [1, 1],
    whenSet: [1, 2],
  },
  { setting: { idempotencyWindowMinutes: 2 }, observe: copiesOfKeyAfter1And4Minutes, byDefault: [1, 1], whenSet: [1, 2] },
  {
    setting: { transactionMaxTimeoutMs: 5000 },
    observe: timeoutsOf5000And5001Ms,
    byDefault: ['accepted', 'accepted'],
    whenSet: ['accepted', 'TRANSACTION_TIMEOUT_INVALID'],
  },
  { setting: { maxUnackedMessagesPerConsumer: 3 }, observe: deliveredWithoutAcknowledgement, byDefault: 20, whenSet: 6 },
  { setting: { maxUnackedMessagesPerSubscription: 3 }, observe: deliveredWithoutAcknowledgement, byDefault: 20, whenSet: 3 },
  {
    setting: { managedLedgerMaxSizePerLedgerMbytes: 1 },
    others: { managedLedgerMinLedgerRolloverTimeMinutes: 0 },
    observe: ledgersAfter600And1200Kibibytes,
    byDefault: [1, 1],
    whenSet: [1, 2],
  },
  { setting: { managedLedgerCacheSizeMB: 1 }, observe: cachedAfter600And1200Kibibytes, byDefault: [true, true], whenSet: [true, false] },
  { setting: { backlogReadYieldMs: 45 }, observe: backlogWaitsMs, byDefault: [0, 0, 0], whenSet: [0, 40, 40] },
];

for (const { setting, others, observe, byDefault, whenSet } of rows)
  t.test(`the setting ${Object.keys(setting)} → decides ${observe.name}`, async (t) => {
    t.strictSame(await observe(await started({ ...others })), byDefault, 'by default');
    t.strictSame(await observe(await started({ ...others, ...setting })), whenSet, 'when set');
  });

t.test('the setting loadBalancerEnabled → decides whether a broker with all the load gives up a bundle', async (t) => {
  const movedCount = async (config: Partial<BrokerConfig>): Promise<number> => {
    const world = new ClusterWorld();
    const { broker } = await world.broker('a:8080', config);
    const topics = [];
    for (const local of names('t', 8)) {
      topics.push(await world.complete(broker.topics.load(topicName(local), { create: true })));
      const { producer } = await world.producer(topics.at(-1));
      const metadata = { producerName: producer.producerName, sequenceId: 0n, publishTimeMs: 1, messagesInBatch: 30_000 };
      producer.publish(Buffer.from('batch'), metadata);
    }
    await world.broker('b:8080', config);
    await world.settle(minuteMs);
    return topics.filter((topic) => !broker.topics.isLoaded(topic.name)).length;
  };
  t.ok((await movedCount({})) > 0);
  t.equal(await movedCount({ loadBalancerEnabled: false }), 0);
});
