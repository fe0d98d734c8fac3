import t from 'tap';
import { ClusterWorld, topicName } from './cluster/ownership/testing/cluster-world.ts';
import type { BrokerConfig } from './common/config/config.ts';
import { names } from './features/subscriptions/testing/topic-world.ts';

/** A topic with 50 messages of about 100 bytes, which a subscription has yet to read. */
async function filled(config: Partial<BrokerConfig>) {
  const world = new ClusterWorld();
  const { broker } = await world.broker('a:8080', config);
  const topic = await world.complete(broker.topics.load(topicName('orders'), { create: true }));
  await world.complete(topic.createSubscription('s', 'earliest'));
  const session = await world.producer(topic);
  await world.publish(session, ...names('m'.repeat(100), 50));
  return { world, topic, producer: session.producer };
}

type Observation = (scene: Awaited<ReturnType<typeof filled>>) => unknown;

const isPaused: Observation = ({ producer }) => producer.isFull;

const readsAllAtOnce: Observation = async ({ world, topic }) => {
  const read = topic.log.read.bind(topic.log);
  const sizes: number[] = [];
  topic.log.read = async (...request) => {
    const entries = await read(...request);
    sizes.push(entries.length);
    return entries;
  };
  const consumer = await world.consumer(topic, { subscription: 's', flow: { kind: 'window', size: 100 } });
  await world.settle();
  return [consumer.texts.length, sizes.includes(50)];
};

const hasRolledSoon: Observation = async ({ world, topic }) => {
  await world.settle(12 * 60_000);
  return topic.log.ledgers().length > 1;
};

const rows: [Partial<BrokerConfig>, Observation, byDefault: unknown, whenSet: unknown][] = [
  [{ brokerPublisherThrottlingMaxMessageRate: 10 }, isPaused, false, true],
  [{ brokerPublisherThrottlingMaxByteRate: 1000 }, isPaused, false, true],
  [{ dispatcherMaxReadBatchSize: 2 }, readsAllAtOnce, [50, true], [50, false]],
  [{ dispatcherMaxReadSizeBytes: 1000 }, readsAllAtOnce, [50, true], [50, false]],
  [{ managedLedgerMaxLedgerRolloverTimeMinutes: 11 }, hasRolledSoon, false, true],
];

for (const [config, observe, byDefault, whenSet] of rows)
  t.test(`the setting ${Object.keys(config)} → takes effect on a topic`, async (t) => {
    t.strictSame([await observe(await filled({})), await observe(await filled(config))], [byDefault, whenSet]);
  });
