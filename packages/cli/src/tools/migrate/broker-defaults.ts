import { checkQuotaBelowRetention } from '@daybook/broker/internal';
import { type Policy, policyTable, settingNamesOf, wordOfNamespace } from '@daybook/broker/policies';
import { unquotedScalar } from '@daybook/runtime/text';
import type { Side } from './sides.ts';

/* The source's broker settings apply to every namespace without a policy of its own. On Daybook they become policies of the namespace. */

type Json = Readonly<Record<string, unknown>>;
type Config = Side['config'];
type Sides = Readonly<Record<'source' | 'target', Pick<Side, 'config' | 'cluster'>>>;

/** They describe the storage, which differs anyway. */
export const storageSettings = /^managedLedger/;

export const isOff = (value: string): boolean => /^(-?0(\.0)?|-1(\.0)?|false|null|\[]|)$/.test(value);

const carried = policyTable.filter((policy) => {
  const names = settingNamesOf(policy);
  return policy.namespace !== undefined && names.length > 0 && !names.some((name) => storageSettings.test(name));
});

/** The settings that a policy carries. */
export const carriedSettings: ReadonlySet<string> = new Set(carried.flatMap(settingNamesOf));

/** Pulsar prints a list as `[a, b]`, and an unset value as nothing. */
function settingOf(config: Config, name: string): unknown {
  const text = String(config[name] ?? '');
  if (name === 'backlogQuotaDefaultLimitBytes' && Number(config.backlogQuotaDefaultLimitGB) > 0)
    return Math.round(Number(config.backlogQuotaDefaultLimitGB) * 2 ** 30);
  if (text === '' || text === 'null') return undefined;
  return name === 'subscriptionTypesEnabled' ? text.match(/\w+/g)?.sort() : unquotedScalar(text);
}

function differs({ source, target }: Sides, policy: Policy): boolean {
  const pairs = settingNamesOf(policy).map((name) => [settingOf(source.config, name), settingOf(target.config, name)]);
  // A retention of 0 and 0 is Pulsar's lack of one, and -1 is no limit.
  if (policy.field === 'retention_policies') return pairs.every(([wanted]) => wanted) && pairs.some(([wanted, present]) => wanted !== present);
  return pairs.some(
    ([wanted, present]) => wanted !== undefined && String(wanted) !== String(present) && !(isOff(String(wanted)) && isOff(String(present ?? ''))),
  );
}

function valueFrom({ source, target }: Sides, setting: NonNullable<Policy['setting']>): unknown {
  if (typeof setting === 'string') return settingOf(source.config, setting) ?? settingOf(target.config, setting);
  return Object.fromEntries(Object.entries(setting).map(([part, inner]) => [part, valueFrom({ source, target }, inner)]));
}

/** A namespace's stored policies, with those of the source's brokers where Daybook's brokers have others. */
export function withBrokerDefaults(sides: Sides, own: Json): { policies: Json; leftOut: string[] } {
  const policies: Record<string, unknown> = { ...own, ...schemaDefaults(sides.source.config, own) };
  for (const policy of carried.filter((one) => differs(sides, one))) {
    const value = valueFrom(sides, policy.setting as NonNullable<Policy['setting']>);
    const word = wordOfNamespace(policy, own);
    if (policy.field === 'backlog_quota_map') policies[policy.field] = { ...quotasOf(value), ...(word as Json) };
    else if (word === undefined || (Array.isArray(word) && word.length === 0))
      policies[policy.field] = policy.isPerCluster ? { [sides.source.cluster]: value } : withoutIdleFields(policy, value);
  }
  try {
    if (policies.backlog_quota_map !== own.backlog_quota_map) checkQuotaBelowRetention(policies, 'backlog_quota_map', 'namespace');
    return { policies, leftOut: [] };
  } catch {
    return { policies: { ...policies, backlog_quota_map: own.backlog_quota_map }, leftOut: ["the brokers' backlog quota: it exceeds the retention"] };
  }
}

/** Each type of quota has only one of the limits. */
function quotasOf(value: unknown): Json {
  const { limitSize, limitTime, policy } = (value as Record<string, Json>).destination_storage as Json;
  return { destination_storage: { limitSize, limitTime: -1, policy }, message_age: { limitSize: -1, limitTime, policy } };
}

/** A number of partitions is refused for topics that have none. */
function withoutIdleFields({ field }: Policy, value: unknown): unknown {
  const isPlain = field === 'autoTopicCreationOverride' && (value as Json).topicType !== 'partitioned';
  return isPlain ? { ...(value as Json), defaultNumPartitions: undefined } : value;
}

/** Daybook's brokers have no such settings, and behave as Pulsar's do by default. */
function schemaDefaults(config: Config, own: Json): Json {
  const { schemaCompatibilityStrategy: strategy = 'FULL', isSchemaValidationEnforced, isAllowAutoUpdateSchemaEnabled } = config;
  const hasStrategy = (own.schema_compatibility_strategy ?? 'UNDEFINED') !== 'UNDEFINED' || Boolean(own.schema_auto_update_compatibility_strategy);
  return {
    ...(!hasStrategy && strategy !== 'FULL' && { schema_compatibility_strategy: strategy }),
    ...(String(isSchemaValidationEnforced) === 'true' && { schema_validation_enforced: true }),
    ...(String(isAllowAutoUpdateSchemaEnabled) === 'false' && { is_allow_auto_update_schema: own.is_allow_auto_update_schema ?? false }),
  };
}
