import { paths } from '@daybook/metadata';
import { managedLedgerName, partitionOf } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { type BrokerConfig, brokerConfigSchema } from '../../common/config/config.ts';
import { checkedOverrides, contradictionIn, scalingPolicy } from '../../common/config/scaling-policy.ts';
import type { SegmentReport } from '../../common/contract/scalable-topics.ts';
import { activeSegments, newLayout } from '../../common/rules/segment-layout.ts';
import { names, testCaller } from '../../features/subscriptions/testing/topic-world.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { decideScaling } from './scaling-decision.ts';

const name = topicName('public/default/orders');
const quick = {
  scalableTopicAutoScaleIntervalSeconds: 1,
  scalableTopicSplitCooldownSeconds: 1,
  scalableTopicMergeCooldownSeconds: 1,
  scalableTopicMergeWindowSeconds: 3,
  scalableTopicSplitMsgRateInThreshold: 20,
  scalableTopicMergeMsgRateInThreshold: 2,
};

async function setUp(config: Partial<BrokerConfig>) {
  const world = new ClusterWorld();
  world.config = { ...quick, defaultNumberOfNamespaceBundles: 16, ...config };
  const all = [await world.broker('a:8080'), await world.broker('b:8080')];
  const { broker, store } = all[0]!;
  await world.complete(broker.scalableTopics.create(name, 1, new Map()));
  const layout = () => world.complete(broker.scalableTopics.layoutOf(name));
  const segment = async (id: number) => {
    const { brokerId } = await world.complete(broker.owner(partitionOf(name, id)));
    const { topics } = all.find((one) => one.broker.brokerId === brokerId)!.broker;
    return (await world.complete(topics.load(partitionOf(name, id), { create: false }))) as PersistentTopic;
  };
  const publish = async (id: number, count: number) => {
    const session = await world.producer(await segment(id));
    await world.publish(session, ...names('m', count));
    session.producer.close();
  };
  const ids = async () => (await layout()).segments.map(({ segmentId }) => segmentId);
  const hasLog = async (id: number) => (await world.complete(store.get(paths.managedLedger(managedLedgerName(partitionOf(name, id)))))) !== undefined;
  return { world, all, broker, layout, segment, publish, ids, hasLog };
}

t.test('a topic grows with its load over both brokers, shrinks without it, and its history is pruned', async (t) => {
  const { world, layout, segment, publish, ids, hasLog } = await setUp({ scalableTopicMaxSegments: 4 });
  const active = async () => activeSegments(await layout()).map(({ segmentId }) => segmentId);
  for (let round = 0; round < 40; round++) {
    for (const id of await active()) await publish(id, 15).catch(() => {});
    await world.settle(400);
  }
  const owners: string[] = [];
  for (const id of await active()) owners.push((await segment(id)).brokerId);
  t.same(owners.sort(), ['a:8080', 'a:8080', 'b:8080', 'b:8080']);
  await world.settle(60_000);
  t.same([(await ids()).length, (await layout()).prunedIds, await hasLog(0), world.warnings], [1, [], false, []]);
});

t.test('a sealed segment stays for a backlog and retention, and its children wait for it', async (t) => {
  const { world, broker, segment, publish, ids } = await setUp({ scalableTopicAutoScaleEnabled: false });
  await world.complete(broker.scalableTopics.createSubscription(name, 's', 'earliest'));
  await publish(0, 3);
  for (const segmentId of [0, 1]) await world.complete(broker.scalableTopics.change(name, { kind: 'split', segmentId }));
  const stays = async (why: string) => {
    await world.settle(20_000);
    t.same(await ids(), [0, 1, 2, 3, 4], why);
  };
  await stays('a backlog');
  await world.complete(broker.partitionedTopics.setPolicy(name, 'retention_policies', { retentionTimeInMinutes: 2, retentionSizeInMB: -1 }));
  await world.settle();
  await world.complete((await segment(0)).storage.skip('s', 'all', testCaller));
  await stays('retention');
  await world.settle(150_000);
  t.same(await ids(), [2, 3, 4]);
});

t.test("a controller's wrong clock does not shorten the retention of a segment on another broker", async (t) => {
  const { world, all, broker, segment, publish, ids } = await setUp({ scalableTopicAutoScaleEnabled: false });
  await world.complete(broker.partitionedTopics.setPolicy(name, 'retention_policies', { retentionTimeInMinutes: 2, retentionSizeInMB: -1 }));
  const { brokerId } = await world.complete(broker.owner(name));
  const rebucket = (segmentId: number) =>
    world.complete(broker.scalableTopics.change(name, { kind: 'rebucket', segmentId, bucketsCount: segmentId % 2 === 0 ? 2 : 4 }));
  let id = 0;
  while ((await segment(id)).brokerId === brokerId) await rebucket(id++);
  await publish(id, 3);
  await rebucket(id);
  all.find((one) => one.broker.brokerId === brokerId)!.clock.jumpWall(3_600_000);
  await world.settle(60_000);
  t.same(await ids(), [id, id + 1]);
  await world.settle(180_000);
  t.same(await ids(), [id + 1]);
});

t.test('a subscription that is created between the inspection and the pruning loses no message', async (t) => {
  const { world, all, broker, segment, publish, ids } = await setUp({ scalableTopicAutoScaleEnabled: false });
  await world.complete(broker.scalableTopics.createSubscription(name, 's', 'earliest'));
  await publish(0, 3);
  await world.complete(broker.scalableTopics.change(name, { kind: 'split', segmentId: 0 }));
  const parent = await segment(0);
  await world.settle(20_000);
  let backlog: number | undefined;
  for (const { scalableTopics } of all.map((one) => one.broker)) {
    const serve = scalableTopics.serve.bind(scalableTopics);
    scalableTopics.serve = async (request) => {
      const report = (await serve(request)) as Partial<SegmentReport> | undefined;
      if (request.topic === parent.name.full && report?.isPrunable && backlog === undefined) {
        await parent.createSubscription('late', 'earliest');
        backlog = parent.backlogOf('late').cursor.backlog;
      }
      return report;
    };
  }
  // It keeps acknowledged messages, which a new subscription could read.
  const holder = await world.complete(parent.log.openCursor('holder', parent.log.beforeFirst));
  await world.complete(parent.storage.skip('s', 'all', testCaller));
  await world.settle(20_000);
  t.same([await ids(), backlog], [[0, 1, 2], undefined], 'a segment that has messages is never prunable');
  await world.complete(parent.log.deleteCursor(holder.name));
  await world.settle(20_000);
  t.same([await ids(), backlog], [[1, 2], 0]);
});

t.test('an active segment that was restored as terminated is replaced', async (t) => {
  const { world, layout, segment } = await setUp({ scalableTopicAutoScaleEnabled: false });
  await world.complete((await segment(0)).terminate(testCaller));
  await world.settle(3000);
  t.match(activeSegments(await layout()), [{ segmentId: 1, parentIds: [0] }]);
});

t.test('ordered consumers get buckets on a quiet topic and segments on a busy one; policies are checked', async (t) => {
  const policy = scalingPolicy(brokerConfigSchema.parse({}));
  const decide = (MsgRateIn: number, orderedConsumersCount: number) => {
    const loads = new Map([[0, { rates: { MsgRateIn, MsgRateOut: 0, BytesRateIn: 0, BytesRateOut: 0 }, coldMs: 0 }]]);
    return decideScaling({ layout: newLayout(1, 0), policy, loads, orderedConsumersCount, nowMs: 0 });
  };
  t.same(
    [decide(10, 4), decide(10, 5), decide(2000, 2)],
    [undefined, { kind: 'rebucket', segmentId: 0, bucketsCount: 8 }, { kind: 'split', segmentId: 0 }],
  );
  t.same(checkedOverrides({ enabled: false, minSegments: null }), { enabled: false });
  t.throws(() => checkedOverrides({ maxSegment: 1 }), /no field maxSegment/);
  t.throws(() => checkedOverrides({ maxSegments: 257 }), /maxSegments/);
  t.match(contradictionIn({ ...policy, splitMsgRateInThreshold: 1000 }), /mergeMsgRateInThreshold \(1000\) must be below/);
});
