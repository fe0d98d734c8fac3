import { within } from '@daybook/runtime/internal';
import type { Policies } from '../../../../cluster/policies/namespace-policies.ts';
import { globalKey, policyScopes, resolvedPolicies, withPolicy } from '../../../../cluster/policies/topic-policies.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Call } from '../../call.ts';
import { flag, type JsonSchema, query } from '../../route.ts';
import { askPartitions, type PartitionResult, partitionsOf, type RouteContext } from '../base/route-context.ts';
import { requireVersion } from '../base/versions.ts';
import { applyClusterLists } from './apply-cluster-lists.ts';

/** A broker that does not confirm a change within this time learns of it from its metadata watch. */
const confirmationWaitMaxMs = 2000;

/** With `updateLocalTopicOnly`, a global policy is not passed on to other clusters. */
export const scopeFlags = { isGlobal: flag, updateLocalTopicOnly: flag };
export const globalFlag: JsonSchema = query(scopeFlags);

/** The topic-level policies that a GET asks for: the local ones, the global ones, or with `applied` both. */
export function askedPolicies(call: Call, policies: Readonly<Policies>): Readonly<Policies> {
  const { local, global } = policyScopes(policies);
  if (call.flag('isGlobal')) return global;
  return call.flag('applied') ? resolvedPolicies(policies) : local;
}

export interface PolicyChange {
  /** See cluster/policies/topic-policies.ts. */
  readonly key: string;
  /** Undefined removes the policy. */
  readonly value: unknown;
  /** Throws if the topic's policies after the change contradict each other. */
  readonly check?: ((after: Readonly<Policies>) => void) | undefined;
}

/** Changes a policy of a plain topic, a partitioned topic or one partition. */
export async function changeTopicPolicy(context: RouteContext, call: Call, change: PolicyChange): Promise<void> {
  await storeTopicPolicy(context, call, change);
  if (call.flag('isGlobal') && !call.flag('updateLocalTopicOnly'))
    await context.broker.replication.globalPolicies.changed(call.topic(), change.key, change.value);
  if (change.key === 'replication_clusters') await applyClusterLists(context, call, call.topic());
}

async function storeTopicPolicy(context: RouteContext, call: Call, change: PolicyChange): Promise<void> {
  const { broker, clock } = context;
  const name = call.topic();
  const { value } = change;
  const isGlobal = call.flag('isGlobal');
  // Read as false, a misspelt value would overwrite the local policy.
  if (!/^(true|false)$/i.test(call.query.isGlobal ?? 'false')) throw new Refused(400, 'isGlobal must be true or false');
  const key = isGlobal ? globalKey(change.key) : change.key;
  const check = (after: Readonly<Policies>): void => change.check?.(policyScopes(after)[isGlobal ? 'global' : 'local']);
  if (name.domain === 'persistent' && (await partitionsOf(context, name)).length > 0) {
    await broker.partitionedTopics.setPolicy(name, key, value, (after, before) => {
      requireVersion(call, before);
      check(after);
    });
    await within(clock, confirmationWaitMaxMs, broker.cluster.everywhere(call).call('refreshPolicies', { topic: name.full })).catch(() => {});
    return;
  }
  const [{ result: before }] = (await askPartitions(context, call, 'policies', { isForChange: true })) as [PartitionResult<Policies>];
  requireVersion(call, before);
  check(withPolicy(before, key, value));
  const isConditional = (call.headers['if-match']?.trim() ?? '*') !== '*';
  await askPartitions(context, call, 'setPolicy', { key, value, ...(isConditional && { expected: before }) });
}
