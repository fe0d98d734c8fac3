import { MessageEncoder } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, topicName } from './cluster/ownership/testing/cluster-world.ts';
import type { BrokerConfig } from './common/config/config.ts';
import { ScriptedRemote } from './features/replication/testing/scripted-remote.ts';

const messagesCount = 60;
const entry = Buffer.from(new MessageEncoder('p').encode({ sequenceId: 0, publishTimeMs: 1, payload: Buffer.alloc(1000) }));

/**
 * Two topics with two subscriptions each get 60 messages, and the first one is replicated. Returns the whole seconds of
 * virtual time until all are stored, delivered and replicated.
 */
async function secondsWith(config: Partial<BrokerConfig>) {
  const world = new ClusterWorld();
  const remote = new ScriptedRemote();
  world.remoteLink = remote;
  const { broker } = await world.broker('a:8080', { clusterName: 'a', ...config });
  await world.complete(broker.directory.createCluster('b', {}));
  await world.complete(broker.directory.createTenant('geo', { adminRoles: [], allowedClusters: ['a', 'b'] }));
  await world.complete(broker.directory.createNamespace('geo/shop', { replication_clusters: ['a', 'b'] }));
  const producers = [];
  const consumers = [];
  for (const name of ['geo/shop/orders', 'local']) {
    const topic = await world.complete(broker.topics.load(topicName(name), { create: true }));
    for (const subscription of ['first', 'second']) consumers.push(await world.consumer(topic, { subscription }));
    producers.push(await world.producer(topic));
  }
  const startMs = world.queue.nowMs;
  for (const session of producers)
    void (async () => {
      for (let left = messagesCount; left > 0; left--) {
        while (session.producer.isFull) await world.clock.sleep(10);
        session.producer.publish(entry);
      }
    })();
  const secondsUntil = async (counts: () => number[]) => {
    while (counts().some((count) => count < messagesCount) && world.queue.nowMs - startMs < 60_000) await world.clock.sleep(50);
    return Math.round((world.queue.nowMs - startMs) / 1000);
  };
  const [stored, delivered, replicated] = await world.complete(
    Promise.all([
      secondsUntil(() => producers.map(({ positions }) => positions.length)),
      secondsUntil(() => consumers.map(({ deliveries }) => deliveries.length)),
      secondsUntil(() => [remote.stored.length]),
    ]),
  );
  return { stored, delivered, replicated };
}

/** Each limit allows ten messages per second, and the first ten pass at once. The subscriptions of a topic share its limit. */
const rows: [Partial<BrokerConfig>, stored: number, delivered: number, replicated: number][] = [
  [{}, 0, 0, 0],
  [{ maxPublishRatePerTopicInMessages: 10 }, 5, 5, 5],
  [{ maxPublishRatePerTopicInBytes: 10 * entry.length }, 5, 5, 5],
  [{ dispatchThrottlingRatePerTopicInMsg: 10 }, 0, 11, 0],
  [{ dispatchThrottlingRatePerTopicInByte: 10 * entry.length }, 0, 11, 0],
  [{ dispatchThrottlingRatePerSubscriptionInMsg: 10 }, 0, 5, 0],
  [{ dispatchThrottlingRatePerSubscriptionInByte: 10 * entry.length }, 0, 5, 0],
  [{ dispatchThrottlingRatePerReplicatorInMsg: 10 }, 0, 0, 5],
  [{ dispatchThrottlingRatePerReplicatorInByte: 10 * entry.length }, 0, 0, 5],
];

for (const [config, stored, delivered, replicated] of rows)
  t.test(`${Object.keys(config)[0] ?? 'no rate limit'} → holds back only what it names, to its rate`, async (t) => {
    t.strictSame(await secondsWith(config), { stored, delivered, replicated });
  });
