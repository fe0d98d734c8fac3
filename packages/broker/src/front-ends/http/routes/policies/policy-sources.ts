import { inheritsExpiry } from '../../../../cluster/policies/deletion-rules.js';
import { explainPolicies } from '../../../../cluster/policies/explain-policies.js';
import type { PolicyLevels } from '../../../../cluster/policies/policy-table.js';
import { topicErrors } from '../../../../common/contract/errors.js';
import type { Call } from '../../call.js';
import { namespacePath, topicPath } from '../../call.js';
import { atOwner, listOf, object, type Routes, tells } from '../../route.js';
import { askPartitions, type RouteContext, requireNamespace, singleTopic } from '../base/route-context.js';
import { policyState, versionedAnswer } from '../base/versions.js';

/** Whether the call's topic holds dead letters, and so ignores an expiry that it would inherit from these levels. */
export async function isExemptFromExpiry(context: RouteContext, call: Call, levels: PolicyLevels): Promise<boolean> {
  if (call.domain !== 'persistent' || !inheritsExpiry(levels)) return false;
  try {
    return (await askPartitions(context, call, 'isExemptFromExpiry', {})).some(({ result }) => result);
  } catch (error) {
    // A broker of release 0.6.0 lacks the call.
    if (topicErrors.UNSUPPORTED.is(error)) return false;
    throw error;
  }
}

/** All policies at once, each with the level it comes from. */
export function addPolicySourceRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const schema = listOf(object('name, value, from, topic, namespace, broker, scopes, settings, accepts, isObeyed'));
  routes
    .add(
      'GET',
      `${namespacePath}/policies/explain`,
      'tenant admin',
      tells("Returns a namespace's effective policies and their sources", schema),
      async (call) => {
        const namespace = await requireNamespace(broker, call.namespaceName());
        return versionedAnswer(explainPolicies({ broker: broker.policies, namespace, topic: {} }, 'namespace'), policyState(namespace));
      },
    )
    .add(
      'GET',
      `${topicPath}/policies/explain`,
      'topic admin',
      tells("Returns a topic's effective policies and their sources", schema, atOwner),
      async (call) => {
        const name = call.topic();
        const topic = (await broker.partitionedTopics.migratePolicies(name)) ?? (await singleTopic(context, call)).policies;
        const levels = { broker: broker.policies, namespace: await requireNamespace(broker, name.namespaceName), topic };
        return versionedAnswer(explainPolicies(levels, 'topic', await isExemptFromExpiry(context, call, levels)), topic);
      },
    );
}
