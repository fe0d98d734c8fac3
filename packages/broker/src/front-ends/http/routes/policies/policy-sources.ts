import { isDeepStrictEqual } from 'node:util';
import { inheritsExpiry } from '../../../../cluster/policies/deletion-rules.ts';
import { type ExplainedPolicy, explainPolicies } from '../../../../cluster/policies/explain-policies.ts';
import type { PolicyLevels } from '../../../../cluster/policies/policy-table.ts';
import type { Call } from '../../call.ts';
import { namespacePath, topicPath } from '../../call.ts';
import { atOwner, flag, listOf, object, query, type Routes, tells } from '../../route.ts';
import { askPartitions, type RouteContext, requireNamespace, singleTopic } from '../base/route-context.ts';
import { policyState, versionedAnswer } from '../base/versions.ts';
import { withObstacles } from './policy-obstacles.ts';

/** Whether the call's topic holds dead letters, and so ignores an expiry that it would inherit from these levels. */
export async function isExemptFromExpiry(context: RouteContext, call: Call, levels: PolicyLevels): Promise<boolean> {
  if (call.domain !== 'persistent' || !inheritsExpiry(levels)) return false;
  return (await askPartitions(context, call, 'isExemptFromExpiry', {})).some(({ result }) => result);
}

/** Adds the values that partitions have instead of their topic's, by partition number. This loads the partitions. */
async function withExceptions(context: RouteContext, call: Call, levels: PolicyLevels, policies: readonly ExplainedPolicy[]): Promise<object[]> {
  const differing = (await askPartitions(context, call, 'policies', {})).filter(({ result }) => !isDeepStrictEqual(result, levels.topic));
  const explained = differing.map(({ partition, result }) => ({ partition, own: explainPolicies({ ...levels, topic: result }, 'topic') }));
  return policies.map((policy, index) => {
    const exceptions = explained.filter(({ own }) => !isDeepStrictEqual(own[index]?.topic, policy.topic));
    return { ...policy, partitions: Object.fromEntries(exceptions.map(({ partition, own }) => [partition.partition, own[index]?.value])) };
  });
}

/** All policies at once, each with the level it comes from. */
export function addPolicySourceRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const schema = listOf(object('name, value, from, topic, namespace, broker, scopes, settings, accepts, parts, isObeyed, obstacle, partitions'));
  routes
    .add(
      'GET',
      `${namespacePath}/policies/explain`,
      'tenant admin',
      tells("Returns a namespace's effective policies and their sources", schema),
      async (call) => {
        const namespace = await requireNamespace(broker, call.namespaceName());
        const policies = explainPolicies({ broker: broker.policies, namespace, topic: {} }, 'namespace');
        return versionedAnswer(await withObstacles(broker, policies), policyState(namespace));
      },
    )
    .add(
      'GET',
      `${topicPath}/policies/explain`,
      'topic admin',
      tells("Returns a topic's effective policies and their sources", schema, { ...atOwner, querystring: query({ partitions: flag }) }),
      async (call) => {
        const name = call.topic();
        const topic = (await broker.partitionedTopics.migratePolicies(name)) ?? (await singleTopic(context, call)).policies;
        const levels = { broker: broker.policies, namespace: await requireNamespace(broker, name.namespaceName), topic };
        const policies = await withObstacles(broker, explainPolicies(levels, 'topic', await isExemptFromExpiry(context, call, levels)));
        return versionedAnswer(call.flag('partitions') ? await withExceptions(context, call, levels, policies) : policies, topic);
      },
    );
}
