import { isDeepStrictEqual } from 'node:util';
import { quotaTypes } from '@daybook/broker/internal';
import { type Policy, policyTable } from '@daybook/broker/policies';

export type Level = 'namespace' | 'topic';
export type Json = Readonly<Record<string, unknown>>;
/** The policies that one level sets, by {@link Slot.key}. */
export type PolicyValues = ReadonlyMap<string, unknown>;

/** What one request sets: a policy, or one type of backlog quota. */
export interface Slot {
  readonly key: string;
  /** The name of the policy in the file and in the REST API. */
  readonly name: string;
  /** The path that sets and removes it, below its namespace or topic. */
  readonly route: string;
  readonly policy: Policy;
  readonly quotaType?: string;
  /** The fields of the value, if it is an object. */
  readonly fields: readonly string[] | undefined;
}

function slotsAt(level: Level): ReadonlyMap<string, Slot> {
  const all = policyTable.flatMap((policy): Slot[] => {
    const name = policy[level];
    if (name === undefined || policy.kind === undefined || 'isRefused' in policy) return [];
    if (policy.field !== 'backlog_quota_map')
      return [{ key: name, name, route: name, policy, fields: /^\{(.*?)\}/.exec(policy.kind.text)?.[1]?.split(', ') }];
    const fields = ['limitSize', 'limitTime', 'policy'];
    return quotaTypes.map((type) => ({
      key: `${name}.${type}`,
      name,
      route: `backlogQuota?backlogQuotaType=${type}`,
      policy,
      quotaType: type,
      fields,
    }));
  });
  return new Map(all.map((slot) => [slot.key, slot]));
}

export const slots: Readonly<Record<Level, ReadonlyMap<string, Slot>>> = { namespace: slotsAt('namespace'), topic: slotsAt('topic') };

/** The value as the broker would store it, without fields that have no meaning. Throws the broker's error for an invalid one. */
export function checkedValue({ policy, name, quotaType, fields }: Slot, given: unknown): unknown {
  const whole = policy.kind?.check(quotaType === undefined ? given : { [quotaType]: given }, name);
  const value = quotaType === undefined ? whole : (whole as Json)[quotaType];
  if (Array.isArray(value)) return [...value].sort();
  return fields === undefined ? value : Object.fromEntries(Object.entries(value as Json).filter(([field]) => fields.includes(field)));
}

/** The values in a policy as the broker returns it. One that an earlier release stored unchecked stays as it is. */
export function readValues(level: Level, name: string, whole: unknown): [key: string, value: unknown][] {
  return [...slots[level].values()].flatMap((slot): [string, unknown][] => {
    const stored = slot.quotaType === undefined ? whole : (whole as Json | undefined)?.[slot.quotaType];
    if (slot.name !== name || stored === undefined || stored === null) return [];
    let value: unknown = stored;
    try {
      value = checkedValue(slot, slot.policy.isBare ? String(stored).replace(/^"(.*)"$/s, '$1') : stored);
    } catch {}
    return meansUnset(level, slot, value) ? [] : [[slot.key, value]];
  });
}

/** True if the broker cannot tell this value from no policy. */
export function meansUnset(level: Level, { policy }: Slot, value: unknown): boolean {
  if (typeof value === 'object' && Object.keys(value ?? {}).length === 0) return true;
  return level === 'namespace' && (policy.setting === undefined || policy.isDefaultUnset === true) && isDeepStrictEqual(value, policy.default);
}

/** By the fields under which the broker stores them, as its checks expect. */
export function storedPolicies(level: Level, values: PolicyValues): Json {
  const stored: Record<string, unknown> = {};
  for (const [key, value] of values) {
    const { policy, quotaType } = slots[level].get(key) as Slot;
    stored[policy.field] = quotaType === undefined ? value : { ...(stored[policy.field] as Json | undefined), [quotaType]: value };
  }
  return stored;
}
