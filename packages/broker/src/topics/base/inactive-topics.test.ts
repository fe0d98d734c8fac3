import { MessageEncoder } from '@daybook/proto';
import { withIdempotencyDigest } from '@daybook/proto/internal';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { deletionRules } from '../../cluster/policies/deletion-rules.ts';
import { Grants } from '../../cluster/policies/grants.ts';
import { brokerPolicies, effectivePolicies } from '../../cluster/policies/policy-table.ts';
import { brokerConfigSchema } from '../../common/config/config.ts';
import { idempotencyDigest } from '../../common/contract/idempotency.ts';
import { testCaller } from '../../features/subscriptions/testing/topic-world.ts';
import { createSubscriptionIn } from '../../testing/create-subscription.ts';
import type { Topic } from '../topic/topic.ts';
import { lifeWithoutUseMs, type Usage } from './inactive-topics.ts';

const nobody: Usage = { producersCount: 0, consumersCount: 0, subscriptionsCount: 0, hasBacklog: false, publishedCount: 5 };
const effective = (policies: object, config: object = {}) =>
  deletionRules({
    effective: effectivePolicies({ broker: brokerPolicies(brokerConfigSchema.parse(config)), namespace: { ...policies }, topic: {} }),
    own: {},
    isDeadLetterTopic: false,
    awaitsCompactionCursor: false,
    hasLastingState: false,
  });

t.test('inactivity: who keeps a topic, and what the policies say of the time', async (t) => {
  const caughtUp = {
    inactive_topic_policies: {
      inactiveTopicDeleteMode: 'delete_when_subscriptions_caught_up',
      deleteWhileInactive: true,
      maxInactiveDurationSeconds: 5,
    },
  };
  for (const [usage, policies, lifeMs] of [
    [{}, {}, 60_000],
    [{ producersCount: 1 }, {}, undefined],
    [{ subscriptionsCount: 1 }, {}, undefined],
    [{ subscriptionsCount: 1 }, caughtUp, 5_000],
    [{ subscriptionsCount: 1, hasBacklog: true }, caughtUp, undefined],
    [{ subscriptionsCount: 1, consumersCount: 1 }, caughtUp, undefined],
    [{}, { inactive_topic_policies: { deleteWhileInactive: false } }, undefined],
    [{}, { retention_policies: { retentionTimeInMinutes: 10, retentionSizeInMB: 1 } }, 600_000],
    [{}, { retention_policies: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } }, undefined],
  ] as const) {
    t.equal(lifeWithoutUseMs({ ...nobody, ...usage }, effective(policies)), lifeMs, JSON.stringify([usage, policies]));
  }
  t.equal(lifeWithoutUseMs(nobody, effective({}, { brokerDeleteInactiveTopicsEnabled: false })), undefined);
});

t.test('inactive topics: unused for a minute → gone; used meanwhile, subscribed or a partition → they stay', async (t) => {
  const world = new ClusterWorld();
  const { broker } = await world.broker('a:8080');
  const load = (name: string) => world.complete(broker.topics.load(topicName(name), { create: true }));
  const [, used, subscribed] = [await load('unused'), await load('used'), await load('subscribed')];
  await world.complete(createSubscriptionIn(broker.topics, subscribed.name, 's', 'latest'));
  await world.complete(broker.partitionedTopics.create(topicName('p'), 1, new Map(), testCaller));
  await load('p-partition-0');
  for (let minute = 0; minute < 3; minute++) {
    const producer = await world.producer(used);
    await world.publish(producer, 'm');
    producer.producer.close();
    await world.settle(50_000);
  }
  const names = await world.complete(broker.topics.list('public/default'));
  t.same(
    names,
    ['p-partition-0', 'subscribed', 'used'].map((name) => `persistent://public/default/${name}`),
  );
});

t.test('inactive topics: with state that a user gave them → kept, in either mode', async (t) => {
  for (const brokerDeleteInactiveTopicsMode of ['delete_when_no_subscriptions', 'delete_when_subscriptions_caught_up'] as const) {
    const world = new ClusterWorld();
    const { broker } = await world.broker('a:8080', { brokerDeleteInactiveTopicsMode });
    const kept: Record<string, (topic: Topic) => unknown> = {
      'by-client-DLQ': () => {},
      compacted: (topic) => topic.compact(testCaller),
      granted: ({ name }) => broker.directory.updateNamespace('public/default', (all) => new Grants(all).withOnTopic(name.full, 'r', ['consume'])),
      policy: (topic) => topic.setPolicy('max_producers_per_topic', 3),
      property: (topic) => topic.setProperties((all) => all.set('owner', 'me'), testCaller),
      schema: ({ name }) => broker.schemas.add(name, { type: 'STRING', data: '', properties: {} }, 'FULL'),
    };
    for (const [name, prepare] of Object.entries({ ...kept, plain: () => {}, terminated: (topic) => topic.terminate(testCaller) })) {
      const topic = await world.complete(broker.topics.load(topicName(name), { create: true }));
      const session = await world.producer(topic);
      await world.publish(session, 'm');
      session.producer.close();
      await world.complete(Promise.resolve(prepare(topic)));
    }
    await world.settle(600_000);
    t.same(
      await world.complete(broker.topics.list('public/default')),
      Object.keys(kept).map((name) => topicName(name).full),
    );
  }
});

t.test('deletion rules: unknown policies keep everything, and dead letters expire only under their own', async (t) => {
  const facts = { effective: undefined, own: {}, isDeadLetterTopic: true, awaitsCompactionCursor: false, hasLastingState: false };
  const never = Number.POSITIVE_INFINITY;
  t.has(deletionRules(facts), { ttlMs: undefined, retention: { ageMs: never, bytes: never }, inactiveTopicMaxMs: never });
  const backlog_quota_map = { destination_storage: { limitSize: 9, policy: 'consumer_backlog_eviction' } };
  const own = { message_ttl_in_seconds: 1, subscription_expiration_time_minutes: 1, backlog_quota_map };
  const inherited = { ...facts, effective: { ...brokerPolicies(brokerConfigSchema.parse({})), ...own } };
  t.has(deletionRules(inherited), { ttlMs: undefined, unusedSubscriptionMaxMs: never, backlog: { bytes: never } });
  t.has(deletionRules({ ...inherited, own }), { ttlMs: 1000, unusedSubscriptionMaxMs: 60_000, backlog: { bytes: 9 } });
});

t.test('an empty topic that would recognise a repeat → stays for as long as it would', async (t) => {
  const world = new ClusterWorld();
  const { broker } = await world.broker('a:8080');
  const names = async () => (await world.complete(broker.topics.list('public/default'))).map((full) => full.split('/').at(-1));
  const message = new MessageEncoder('p').encode({ sequenceId: 0n, publishTimeMs: 1, payload: Buffer.from('x') });
  const publish = async (name, entry) => {
    const { producer } = await world.producer(await world.complete(broker.topics.load(topicName(name), { create: true })), 'p');
    producer.publish(entry);
    await world.settle();
    producer.close();
  };
  await publish('keys', withIdempotencyDigest(message, idempotencyDigest(testCaller, 'k')));
  await publish('neither', message);
  await world.settle(50 * 60_000);
  t.same(await names(), ['keys']);
  await world.complete(broker.directory.updateNamespace('public/default', (all) => ({ ...all, deduplicationEnabled: true })));
  await publish('ids', message);
  await world.settle(5 * 3_600_000);
  t.same(await names(), ['ids']);
  await world.settle(2 * 3_600_000);
  t.same(await names(), []);
});
