import { unquotedScalar } from '@daybook/runtime/text';
import type { BrokerConfig } from '../../common/config/config.ts';
import { holdKey } from '../../common/rules/deletion-hold.ts';
import { brokerRetention, checkedRetention, checkedTtl, type RetentionPolicies } from './ageing.ts';
import { checkedQuotas } from './backlog-quota.ts';
import { directoryErrors } from './errors.ts';
import { offloadPolicyFields, withoutSecrets } from './offload.ts';
import { ownRatesField } from './rates.ts';
import { resolvedPolicies } from './topic-policies.ts';

/** What a policy may say. */
interface Kind {
  /** For people. */
  readonly text: string;
  /** The fields of an object, if it has no others. */
  readonly fields?: readonly string[];
  /** What each field of an object accepts, for forms. One without a default is optional. */
  readonly parts?: Readonly<Record<string, { readonly accepts: string; readonly default?: unknown }>> | undefined;
  /** The value as it is stored. `DIRECTORY_POLICY_MALFORMED` for another type, `DIRECTORY_INVALID` for a value out of range. */
  check(value: unknown, name: string): unknown;
}

type Setting = keyof BrokerConfig;
/** One, or one for each part of the value. */
type Settings = Setting | { readonly [part: string]: Settings };
type Policies = Record<string, unknown>;

/**
 * A policy, as Pulsar names it. Its routes, its check, its page in the documentation and what holds for a topic follow from its row; obeying it is up to whoever reads
 * the field in what {@link effectivePolicies} gives.
 */
export type Policy = PolicyRow & Effect;

/** A row has to say what its policy does, so that none is accepted and forgotten. */
type Effect = { readonly isObeyed: true } | { readonly isRefused: true } | { readonly whyNeedless: string };

interface PolicyRow {
  /** In the stored policies, of a namespace and of a topic. */
  readonly field: string;
  /** Its path below a namespace; undefined: namespaces do not have it. */
  readonly namespace?: string;
  /** The same below a topic. */
  readonly topic?: string;
  /** Undefined: it cannot be set yet. */
  readonly kind?: Kind;
  /** What a namespace answers that does not set it; undefined: nothing. */
  readonly default?: unknown;
  /** Every namespace stores the default, so that value leaves the decision to the broker. */
  readonly isDefaultUnset?: true;
  /** What holds where neither a topic nor its namespace says anything: a setting of the broker, or one for each field of the value. */
  readonly setting?: Settings;
  /** Each level may say a part of it. */
  readonly isMerged?: true;
  /** Where "nothing" is a 204 and not an empty 200. */
  readonly unsetIs204?: 'namespace' | 'topic';
  /** A text that is answered without quotes. */
  readonly isBare?: true;
  /** It chooses brokers or bookies, so only superusers may change it. */
  readonly isPlacement?: true;
  /** Where setting it is answered with an empty 200 and not a 204. */
  readonly setIs200?: true;
  /** What a call without a body sets; null: it takes back what was set. */
  readonly whenEmpty?: unknown;
  /** Namespaces keep it for each cluster. */
  readonly isPerCluster?: true;
  /** Brokers do what it says. */
  readonly isObeyed?: true;
  /** Every attempt to set it fails. */
  readonly isRefused?: true;
  /** Why a policy that can be set is not obeyed. Only for one that cannot change delivery, deletion or security. */
  readonly whyNeedless?: string;
  /** The same for single fields of its value. */
  readonly ignoredFields?: Readonly<Record<string, string>>;
}

const whole: Kind = {
  text: 'a whole number',
  check(given, name) {
    const value = unquotedScalar(given);
    if (typeof value !== 'number' || !Number.isSafeInteger(value)) throw directoryErrors.POLICY_MALFORMED(`${name} must be a whole number`);
    return value;
  },
};

/** Java tools send the largest long for "never". */
const long: Kind = {
  ...whole,
  check: (value, name) => (typeof value === 'bigint' ? Math.sign(Number(value)) * Number.MAX_SAFE_INTEGER : whole.check(value, name)),
};

const number: Kind = {
  text: 'a number',
  check(given, name) {
    const value = unquotedScalar(given);
    if (typeof value !== 'number') throw directoryErrors.POLICY_MALFORMED(`${name} must be a number`);
    return value;
  },
};

const count: Kind = {
  text: 'a non-negative whole number',
  check(given, name) {
    const value = whole.check(given, name) as number;
    if (value < 0) throw directoryErrors.INVALID(`${name} must be 0 or more`);
    return value;
  },
};

const flag: Kind = {
  text: 'true or false',
  check(given, name) {
    const value = unquotedScalar(given);
    if (typeof value !== 'boolean') throw directoryErrors.POLICY_MALFORMED(`${name} must be true or false`);
    return value;
  },
};

const text: Kind = {
  text: 'a text',
  check(value, name) {
    if (typeof value !== 'string') throw directoryErrors.POLICY_MALFORMED(`${name} must be a string`);
    return value;
  },
};

function oneOf(...words: readonly string[]): Kind {
  const allowed = words.join(', ');
  return {
    text: `one of ${allowed}`,
    check(value, name) {
      if (!words.includes(text.check(value, name) as string)) throw directoryErrors.POLICY_MALFORMED(`${name} must be one of ${allowed}`);
      return value;
    },
  };
}

function listOf(kind: Kind): Kind {
  return {
    text: `a list, each ${kind.text}`,
    check(value, name) {
      if (!Array.isArray(value)) throw directoryErrors.POLICY_MALFORMED(`${name} must be a list`);
      return [...new Set(value.map((item) => kind.check(item, name)))];
    },
  };
}

/** Each field with its kind and what it is when nobody says it. Others are ignored. */
function fields(parts: Readonly<Record<string, readonly [Kind, unknown?]>>, checkAll: (value: Record<string, unknown>) => void = () => {}): Kind {
  return {
    text: `{${Object.keys(parts).join(', ')}}`,
    fields: Object.keys(parts),
    parts: Object.fromEntries(Object.entries(parts).map(([key, [kind, unset]]) => [key, { accepts: kind.text, default: unset }])),
    check(value, name) {
      if (typeof value !== 'object' || value === null || Array.isArray(value))
        throw directoryErrors.POLICY_MALFORMED(`${name} must be a JSON object`);
      const given = new Map(Object.entries(value));
      const checked: Record<string, unknown> = {};
      for (const [key, [kind, unset]] of Object.entries(parts)) {
        const one = given.get(key) ?? unset;
        if (one !== undefined) checked[key] = kind.check(one, key);
      }
      checkAll(checked);
      return checked;
    },
  };
}

function checkedBy(words: string, check: (value: unknown) => unknown): Kind {
  return {
    text: words,
    check(value, name) {
      if (typeof value === 'boolean') throw directoryErrors.POLICY_MALFORMED(`${name} must be ${words}`);
      return check(value);
    },
  };
}

const retentionFields = fields({ retentionTimeInMinutes: [whole, 0], retentionSizeInMB: [whole, 0] });

const dispatchRate = fields({
  dispatchThrottlingRateInMsg: [whole, -1],
  dispatchThrottlingRateInByte: [whole, -1],
  relativeToPublishRate: [flag, false],
  ratePeriodInSecond: [whole, 1],
});

const persistence = fields(
  {
    bookkeeperEnsemble: [whole, 2],
    bookkeeperWriteQuorum: [whole, 2],
    bookkeeperAckQuorum: [whole, 2],
    managedLedgerMaxMarkDeleteRate: [number, 0],
    managedLedgerStorageClassName: [text],
  },
  ({ bookkeeperEnsemble: ensemble, bookkeeperWriteQuorum: write, bookkeeperAckQuorum: ack }) => {
    if (Number(ensemble) >= Number(write) && Number(write) >= Number(ack) && Number(ack) > 0) return;
    throw directoryErrors.POLICY_MALFORMED(`Bookkeeper Ensemble (${ensemble}) >= WriteQuorum (${write}) >= AckQuorum (${ack})`);
  },
);

const topicTypes = oneOf('partitioned', 'non-partitioned');
/** Tools that switch it off leave the type empty. */
const topicType: Kind = { ...topicTypes, check: (value, name) => (value === '' ? undefined : topicTypes.check(value, name)) };

const topicCreation = fields(
  { allowAutoTopicCreation: [flag, false], topicType: [topicType], defaultNumPartitions: [whole] },
  ({ allowAutoTopicCreation: isAllowed, topicType: type, defaultNumPartitions: partitions }) => {
    if (isAllowed !== true) return;
    const refuse = (detail: string) => {
      throw directoryErrors.INVALID(`Invalid configuration for autoTopicCreationOverride. the detail is [defaultNumPartitions] ${detail}`);
    };
    if (type === 'partitioned' && partitions === undefined) refuse('cannot be null when the type is partitioned.');
    if (type === 'partitioned' && Number(partitions) < 1) refuse('cannot be less than 1 for partition type.');
    if (type === 'non-partitioned' && partitions !== undefined) refuse('is not allowed to be set when the type is non-partition.');
  },
);

const compatibility = ['ALWAYS_INCOMPATIBLE', 'ALWAYS_COMPATIBLE', 'BACKWARD', 'FORWARD', 'FULL', 'BACKWARD_TRANSITIVE', 'FORWARD_TRANSITIVE'];
const updates = [
  'AutoUpdateDisabled',
  'Backward',
  'Forward',
  'Full',
  'AlwaysCompatible',
  'BackwardTransitive',
  'ForwardTransitive',
  'FullTransitive',
];
const deletion = oneOf('delete_when_no_subscriptions', 'delete_when_subscriptions_caught_up');
const inactivityFields = fields({ inactiveTopicDeleteMode: [deletion], maxInactiveDurationSeconds: [count, 0], deleteWhileInactive: [flag, false] });
/** A missing duration is 0, as in Pulsar, so a misspelt one would delete topics at once. */
const inactivity: Kind = {
  ...inactivityFields,
  check(value, name) {
    const checked = inactivityFields.check(value, name) as Policies;
    const given = value as Policies;
    const unknown = Object.keys(given).find((key) => !inactivityFields.fields?.includes(key));
    if (checked.deleteWhileInactive && given.maxInactiveDurationSeconds === undefined && unknown !== undefined)
      throw directoryErrors.POLICY_MALFORMED(`${name} has no field ${unknown.slice(0, 60)}, and maxInactiveDurationSeconds is missing`);
    // JSON encoders write null for infinity and NaN.
    if (checked.deleteWhileInactive && given.maxInactiveDurationSeconds === null)
      throw directoryErrors.POLICY_MALFORMED(`${name}.maxInactiveDurationSeconds must be a number, not null`);
    return checked;
  },
};
const delays = fields({ tickTime: [count, 0], active: [flag, false], maxDeliveryDelayInMillis: [count, 0] });

const backlogQuotaSettings: Settings = {
  limit: 'backlogQuotaDefaultLimitBytes',
  limitSize: 'backlogQuotaDefaultLimitBytes',
  limitTime: 'backlogQuotaDefaultLimitSecond',
  policy: 'backlogQuotaDefaultRetentionPolicy',
};

const minutes: Kind = {
  ...count,
  check(value, name) {
    if (Number(value) < 0) throw directoryErrors.INVALID('Invalid value for subscription expiration time');
    return count.check(value, name);
  },
};

const offloadRules = fields(Object.fromEntries(offloadPolicyFields.map((field) => [field, [long]])));
/** Other fields are stored without effect, because Pulsar's tools always send a driver and a bucket. */
const offloadPolicies: Kind = {
  text: `{${offloadPolicyFields.join(', ')}}; a destination is ignored`,
  parts: offloadRules.parts,
  check: (value, name) => ({ ...(withoutSecrets(value) as object), ...(offloadRules.check(value, name) as object) }),
};

const noFilter: Kind = {
  text: 'none: Daybook has no entry filters',
  check(value) {
    const name = (value as { entryFilterNames?: unknown } | null)?.entryFilterNames;
    throw directoryErrors.POLICY_MALFORMED(`Entry filter '${String(name).slice(0, 60)}' not found: Daybook has none`);
  },
};

/** The same name below namespaces and topics. */
const both = (path: string) => ({ namespace: path, topic: path });

/** A limit whose path below a namespace is the name of the broker's setting. */
function limit(field: string, setting: Setting, topic: string = setting): Policy {
  return { field, namespace: setting, topic, kind: count, setting, isObeyed: true };
}

function dispatchRateRow(field: string, inMessages: Setting, inBytes: Setting, path: string = field): Policy {
  const setting = { dispatchThrottlingRateInMsg: inMessages, dispatchThrottlingRateInByte: inBytes };
  return { ...both(path), field, kind: dispatchRate, isPerCluster: true, setting, isObeyed: true };
}

export const policyTable: readonly Policy[] = [
  // Set for one subscription at a time, at `{subscription}/dispatchRate`.
  { field: ownRatesField, isObeyed: true },
  {
    ...both('retention'),
    field: 'retention_policies',
    kind: { ...retentionFields, ...checkedBy(retentionFields.text, checkedRetention) },
    setting: { retentionTimeInMinutes: 'defaultRetentionTimeInMinutes', retentionSizeInMB: 'defaultRetentionSizeInMB' },
    isObeyed: true,
  },
  {
    ...both('messageTTL'),
    field: 'message_ttl_in_seconds',
    setting: 'ttlDurationDefaultInSeconds',
    isObeyed: true,
    kind: checkedBy('a whole number of seconds', checkedTtl),
  },
  {
    namespace: 'subscriptionExpirationTime',
    field: 'subscription_expiration_time_minutes',
    kind: minutes,
    setting: 'subscriptionExpirationTimeMinutes',
    isObeyed: true,
  },
  {
    namespace: 'deduplication',
    topic: 'deduplicationEnabled',
    field: 'deduplicationEnabled',
    kind: flag,
    setting: 'brokerDeduplicationEnabled',
    isObeyed: true,
  },
  { ...both('deduplicationSnapshotInterval'), field: 'deduplicationSnapshotIntervalSeconds', kind: count, whenEmpty: null, isObeyed: true },
  {
    ...both('persistence'),
    field: 'persistence',
    kind: persistence,
    isObeyed: true,
    ignoredFields: {
      managedLedgerMaxMarkDeleteRate: 'acknowledgements are stored in batches, at a fixed interval',
      managedLedgerStorageClassName: 'there is one storage class',
    },
    setting: {
      bookkeeperEnsemble: 'managedLedgerDefaultEnsembleSize',
      bookkeeperWriteQuorum: 'managedLedgerDefaultWriteQuorum',
      bookkeeperAckQuorum: 'managedLedgerDefaultAckQuorum',
    },
  },
  {
    namespace: 'autoTopicCreation',
    field: 'autoTopicCreationOverride',
    kind: topicCreation,
    isMerged: true,
    isObeyed: true,
    setting: {
      allowAutoTopicCreation: 'allowAutoTopicCreation',
      topicType: 'allowAutoTopicCreationType',
      defaultNumPartitions: 'defaultNumPartitions',
    },
  },
  {
    ...both('autoSubscriptionCreation'),
    field: 'autoSubscriptionCreationOverride',
    kind: fields({ allowAutoSubscriptionCreation: [flag, false] }),
    setting: { allowAutoSubscriptionCreation: 'allowAutoSubscriptionCreation' },
    isObeyed: true,
  },
  {
    ...both('delayedDelivery'),
    field: 'delayed_delivery_policies',
    kind: delays,
    isObeyed: true,
    ignoredFields: { tickTime: 'each delayed message is delivered at its own time' },
    setting: { active: 'delayedDeliveryEnabled', maxDeliveryDelayInMillis: 'delayedDeliveryMaxDelayInMillis' },
  },
  {
    ...both('inactiveTopicPolicies'),
    field: 'inactive_topic_policies',
    kind: inactivity,
    isMerged: true,
    isObeyed: true,
    setting: {
      deleteWhileInactive: 'brokerDeleteInactiveTopicsEnabled',
      inactiveTopicDeleteMode: 'brokerDeleteInactiveTopicsMode',
      maxInactiveDurationSeconds: 'brokerDeleteInactiveTopicsMaxInactiveDurationSeconds',
    },
  },
  limit('max_producers_per_topic', 'maxProducersPerTopic', 'maxProducers'),
  limit('max_consumers_per_topic', 'maxConsumersPerTopic', 'maxConsumers'),
  limit('max_consumers_per_subscription', 'maxConsumersPerSubscription'),
  limit('max_subscriptions_per_topic', 'maxSubscriptionsPerTopic'),
  {
    namespace: 'maxTopicsPerNamespace',
    field: 'max_topics_per_namespace',
    kind: count,
    default: 0,
    setting: 'maxTopicsPerNamespace',
    isObeyed: true,
  },
  limit('max_unacked_messages_per_consumer', 'maxUnackedMessagesPerConsumer', 'maxUnackedMessagesOnConsumer'),
  limit('max_unacked_messages_per_subscription', 'maxUnackedMessagesPerSubscription', 'maxUnackedMessagesOnSubscription'),
  { topic: 'maxMessageSize', field: 'max_message_size', kind: count, setting: 'maxMessageSize', unsetIs204: 'topic', isObeyed: true },
  dispatchRateRow('topicDispatchRate', 'dispatchThrottlingRatePerTopicInMsg', 'dispatchThrottlingRatePerTopicInByte', 'dispatchRate'),
  dispatchRateRow('subscriptionDispatchRate', 'dispatchThrottlingRatePerSubscriptionInMsg', 'dispatchThrottlingRatePerSubscriptionInByte'),
  dispatchRateRow('replicatorDispatchRate', 'dispatchThrottlingRatePerReplicatorInMsg', 'dispatchThrottlingRatePerReplicatorInByte'),
  {
    ...both('publishRate'),
    field: 'publishMaxMessageRate',
    isPerCluster: true,
    unsetIs204: 'topic',
    isObeyed: true,
    setting: { publishThrottlingRateInMsg: 'maxPublishRatePerTopicInMessages', publishThrottlingRateInByte: 'maxPublishRatePerTopicInBytes' },
    kind: fields({ publishThrottlingRateInMsg: [whole, -1], publishThrottlingRateInByte: [whole, -1] }),
  },
  {
    ...both('subscribeRate'),
    field: 'clusterSubscribeRate',
    isPerCluster: true,
    isObeyed: true,
    setting: {
      subscribeThrottlingRatePerConsumer: 'subscribeThrottlingRatePerConsumer',
      ratePeriodInSecond: 'subscribeRatePeriodPerConsumerInSecond',
    },
    kind: fields({ subscribeThrottlingRatePerConsumer: [whole, -1], ratePeriodInSecond: [whole, 30] }),
  },
  {
    ...both('compactionThreshold'),
    field: 'compaction_threshold',
    kind: count,
    setting: 'brokerServiceCompactionThresholdInBytes',
    isObeyed: true,
  },
  {
    namespace: 'offloadThreshold',
    field: 'offload_threshold',
    kind: whole,
    default: -1,
    isDefaultUnset: true,
    setting: 'managedLedgerOffloadAutoTriggerSizeThresholdBytes',
    isObeyed: true,
  },
  {
    namespace: 'offloadThresholdInSeconds',
    field: 'offload_threshold_in_seconds',
    kind: whole,
    default: -1,
    setIs200: true,
    isDefaultUnset: true,
    setting: 'managedLedgerOffloadThresholdInSeconds',
    isObeyed: true,
  },
  { namespace: 'offloadDeletionLagMs', field: 'offload_deletion_lag_ms', kind: whole, setting: 'managedLedgerOffloadDeletionLagMs', isObeyed: true },
  {
    ...both('offloadPolicies'),
    field: 'offload_policies',
    kind: offloadPolicies,
    isObeyed: true,
    ignoredFields: { 'driver, bucket, credentials and tuning': "the broker's settings choose the destination" },
  },
  {
    ...both('schemaCompatibilityStrategy'),
    field: 'schema_compatibility_strategy',
    kind: oneOf('UNDEFINED', ...compatibility, 'FULL_TRANSITIVE'),
    default: 'UNDEFINED',
    isObeyed: true,
  },
  {
    namespace: 'schemaAutoUpdateCompatibilityStrategy',
    field: 'schema_auto_update_compatibility_strategy',
    kind: oneOf(...updates),
    unsetIs204: 'namespace',
    isObeyed: true,
  },
  { ...both('schemaValidationEnforced'), field: 'schema_validation_enforced', kind: flag, default: false, isObeyed: true },
  { namespace: 'isAllowAutoUpdateSchema', field: 'is_allow_auto_update_schema', kind: flag, default: true, isObeyed: true },
  {
    ...both('subscriptionTypesEnabled'),
    field: 'subscription_types_enabled',
    default: [],
    setting: 'subscriptionTypesEnabled',
    isObeyed: true,
    kind: listOf(oneOf('Exclusive', 'Shared', 'Failover', 'Key_Shared')),
  },
  {
    ...both('dispatcherPauseOnAckStatePersistent'),
    field: 'dispatcherPauseOnAckStatePersistentEnabled',
    kind: flag,
    default: false,
    whenEmpty: true,
    whyNeedless: 'every acknowledgement is stored, however many there are',
  },
  { namespace: 'antiAffinity', field: 'antiAffinityGroup', kind: text, unsetIs204: 'namespace', isBare: true, isObeyed: true, isPlacement: true },
  {
    namespace: 'persistence/bookieAffinity',
    field: 'bookieAffinityGroup',
    unsetIs204: 'namespace',
    isObeyed: true,
    isPlacement: true,
    kind: fields({ bookkeeperAffinityGroupPrimary: [text], bookkeeperAffinityGroupSecondary: [text] }),
  },
  { namespace: 'subscriptionAuthMode', field: 'subscription_auth_mode', kind: oneOf('None', 'Prefix', 'Private'), default: 'None', isObeyed: true },
  { ...both('stampSender'), field: 'stamp_sender', kind: flag, isObeyed: true },
  { namespace: 'encryptionRequired', field: 'encryption_required', kind: flag, default: false, isObeyed: true },
  {
    // Set one type at a time, at `backlogQuota`.
    ...both('backlogQuotaMap'),
    field: 'backlog_quota_map',
    default: {},
    isMerged: true,
    isObeyed: true,
    kind: checkedBy('{destination_storage, message_age}, each {limitSize, limitTime, policy}', checkedQuotas),
    setting: { destination_storage: backlogQuotaSettings, message_age: backlogQuotaSettings },
  },
  { ...both('entryFilters'), field: 'entryFilters', kind: noFilter, isRefused: true },
  { namespace: 'allowedClusters', field: 'allowed_clusters', default: [], isObeyed: true },
  { namespace: 'resourcegroup', field: 'resource_group_name', isBare: true, isObeyed: true },
  { topic: 'shadowTopics', field: 'shadowTopics', isRefused: true },
  { topic: 'replication', field: 'replication_clusters', kind: listOf(text), isObeyed: true },
];

/** What each level says, by field: those of a namespace and a topic as they are stored. */
export interface PolicyLevels {
  readonly broker: Readonly<Policies>;
  readonly namespace: Readonly<Policies>;
  readonly topic: Readonly<Policies>;
}

/** For topics without a word of their own, which are most: one answer for all of a namespace, by what the namespace and the broker say. */
const shared = new WeakMap<Readonly<Policies>, { readonly broker: Readonly<Policies>; readonly effective: Readonly<Policies> }>();

/** What holds for a topic, by field: its own word, else its namespace's, else the broker's. */
export function effectivePolicies(levels: PolicyLevels): Readonly<Policies> {
  const { broker, namespace, topic } = levels;
  if (Object.keys(topic).length > 0) return combined({ broker, namespace, topic: resolvedPolicies(topic) });
  const known = shared.get(namespace);
  if (known?.broker === broker) return known.effective;
  const effective = combined(levels);
  shared.set(namespace, { broker, effective });
  return effective;
}

function combined({ broker, namespace, topic }: PolicyLevels): Readonly<Policies> {
  const effective: Policies = holdKey in broker ? { [holdKey]: broker[holdKey] } : {};
  for (const policy of policyTable) {
    const { field } = policy;
    const ofNamespace = wordOfNamespace(policy, namespace);
    effective[field] = policy.isMerged
      ? Object.assign({}, broker[field], ofNamespace, topic[field])
      : (said(topic[field]) ?? said(ofNamespace) ?? broker[field]);
  }
  return effective;
}

/** The lowest level: what the settings of a broker say. */
export function brokerPolicies(config: BrokerConfig): Readonly<Policies> {
  const policies: Policies = {};
  for (const { field, setting } of policyTable) if (setting !== undefined) policies[field] = settingValue(setting, config);
  policies.retention_policies = brokerRetention(policies.retention_policies as Partial<RetentionPolicies>);
  return policies;
}

function settingValue(setting: Settings, config: BrokerConfig): unknown {
  if (typeof setting === 'string') return config[setting];
  return Object.fromEntries(Object.entries(setting).map(([part, inner]) => [part, settingValue(inner, config)]));
}

export function settingNamesOf({ setting }: Policy): readonly string[] {
  return setting === undefined ? [] : namesOf(setting);
}

function namesOf(setting: Settings): string[] {
  return typeof setting === 'string' ? [setting] : [...new Set(Object.values(setting).flatMap(namesOf))];
}

/** Settings that are the lowest level of a policy: they can be changed while brokers run. */
export const brokerSettingNames: readonly string[] = [...new Set(policyTable.flatMap(settingNamesOf))].sort();

/** What a namespace says; undefined when it leaves that to the broker. */
export function wordOfNamespace({ field, isPerCluster, isDefaultUnset, default: unset }: Policy, stored: Readonly<Policies>): unknown {
  const value = stored[field] ?? undefined;
  if (isDefaultUnset && value === unset) return undefined;
  return isPerCluster ? Object.values(value ?? {})[0] : value;
}

/** An empty list says nothing: "none at all" would make a topic useless. */
function said(value: unknown): unknown {
  return Array.isArray(value) && value.length === 0 ? undefined : value;
}

/** Policies and their fields that are stored without effect, each with the reason. */
export function ignoredPolicies(): [name: string, reason: string][] {
  return policyTable.flatMap(({ namespace, topic, whyNeedless, ignoredFields = {} }): [string, string][] => {
    const name = `\`${namespace ?? topic}\``;
    if (whyNeedless !== undefined) return [[name, whyNeedless]];
    return Object.entries(ignoredFields).map(([field, reason]) => [`${name}: ${field.includes(' ') ? field : `\`${field}\``}`, reason]);
  });
}

/** For docs/policies.md. */
export function policyRows(): string[] {
  const code = (path: string | undefined) => (path === undefined ? '' : `\`${path}\``);
  const shown = policyTable.filter(({ namespace, topic }) => namespace !== undefined || topic !== undefined);
  return shown.map((policy) => {
    const effect = policy.isObeyed ? 'yes' : policy.isRefused ? 'refused' : `no: ${policy.whyNeedless}`;
    const { setting } = policy;
    const isFixed = setting === undefined && policy.default !== undefined;
    const unset = isFixed
      ? `\`${JSON.stringify(policy.default)}\``
      : namesOf(setting ?? {})
          .map(code)
          .join(', ');
    return `| ${code(policy.namespace)} | ${code(policy.topic)} | ${policy.kind?.text ?? ''} | ${unset} | ${effect} |`;
  });
}
