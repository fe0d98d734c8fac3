import t from 'tap';
import { brokerConfigSchema } from '../../common/config/config.ts';
import { brokerPolicies, effectivePolicies, policyTable } from './policy-table.ts';

t.test('policies: each path and field stands once, and what holds unset may be set', async (t) => {
  for (const key of ['field', 'namespace', 'topic'] as const) {
    const names = policyTable.flatMap((policy) => policy[key] ?? []);
    t.same(names, [...new Set(names)], key);
  }
  for (const { kind, field, default: unset } of policyTable) {
    if (kind !== undefined && unset !== undefined) t.same(kind.check(unset, field), unset, field);
  }
});

t.test('policies: values of another type or out of range → refused with the name of the policy', async (t) => {
  const check = (path: string, value: unknown) => policyTable.find(({ namespace }) => namespace === path)?.kind?.check(value, path);
  const table: [string, unknown, string, RegExp][] = [
    ['deduplication', 'yes', 'DIRECTORY_POLICY_MALFORMED', /^deduplication must be true or false/],
    ['maxProducersPerTopic', -1, 'DIRECTORY_INVALID', /^maxProducersPerTopic must be 0 or more/],
    ['maxProducersPerTopic', 2n ** 60n, 'DIRECTORY_POLICY_MALFORMED', /whole number/],
    ['messageTTL', true, 'DIRECTORY_POLICY_MALFORMED', /seconds/],
    ['persistence', { bookkeeperEnsemble: 1 }, 'DIRECTORY_POLICY_MALFORMED', /Ensemble \(1\) >= WriteQuorum \(2\)/],
    ['subscriptionTypesEnabled', ['Nonsense'], 'DIRECTORY_POLICY_MALFORMED', /Exclusive/],
    ['autoTopicCreation', { allowAutoTopicCreation: true, topicType: 'partitioned' }, 'DIRECTORY_INVALID', /cannot be null/],
    ['autoTopicCreation', { allowAutoTopicCreation: true, topicType: 'partitioned', defaultNumPartitions: 0 }, 'DIRECTORY_INVALID', /less than 1/],
    ['dispatchRate', [], 'DIRECTORY_POLICY_MALFORMED', /JSON object/],
  ];
  for (const [path, value, code, message] of table) t.throws(() => check(path, value), { code, message }, path);
  t.same(check('subscribeRate', { subscribeThrottlingRatePerConsumer: 5, other: 1 }), {
    subscribeThrottlingRatePerConsumer: 5,
    ratePeriodInSecond: 30,
  });
});

t.test("policies: what holds → the topic's word, else its namespace's, else the broker's; a quota by type", async (t) => {
  const broker = brokerPolicies(brokerConfigSchema.parse({ maxConsumersPerTopic: 7, backlogQuotaDefaultLimitBytes: 100 }));
  const age = { limitTime: 5, policy: 'producer_exception' };
  const namespace = {
    max_consumers_per_topic: 5,
    topicDispatchRate: { standalone: { dispatchThrottlingRateInMsg: 3 } },
    subscription_types_enabled: [],
  };
  const hold = (topic: object) => effectivePolicies({ broker, namespace, topic: topic as Record<string, unknown> });
  t.match(hold({}), { max_consumers_per_topic: 5, max_producers_per_topic: 0, topicDispatchRate: { dispatchThrottlingRateInMsg: 3 } });
  t.same(hold({}).subscription_types_enabled, ['Exclusive', 'Shared', 'Failover', 'Key_Shared']);
  t.equal(hold({ max_consumers_per_topic: 0 }).max_consumers_per_topic, 0);
  t.match(hold({ backlog_quota_map: { message_age: age } }).backlog_quota_map, { destination_storage: { limitSize: 100 }, message_age: age });
  t.equal(effectivePolicies({ broker, namespace: {}, topic: {} }).max_consumers_per_topic, 7);
});
