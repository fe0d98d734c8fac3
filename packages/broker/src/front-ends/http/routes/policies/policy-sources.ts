import { explainPolicies } from '../../../../cluster/policies/explain-policies.js';
import { jsonAnswer } from '../../answer.js';
import { atOwner, object, type Routes, tells } from '../../route.js';
import { type RouteContext, requireNamespace, singleTopic } from '../base/route-context.js';

/** All policies at once, each with the level it comes from. */
export function addPolicySourceRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const schema = { type: 'array', items: object('name, value, from, topic, namespace, broker, settings, accepts, isObeyed') };
  routes
    .add(
      'GET',
      '/admin/v2/namespaces/:tenant/:namespace/policies/explain',
      'tenant admin',
      tells("Returns a namespace's effective policies and their sources", schema),
      async (call) => {
        const namespace = await requireNamespace(broker, call.namespaceName());
        return jsonAnswer(explainPolicies({ broker: broker.policies, namespace, topic: {} }, 'namespace'));
      },
    )
    .add(
      'GET',
      '/admin/v2/persistent/:tenant/:namespace/:topic/policies/explain',
      'topic admin',
      tells("Returns a topic's effective policies and their sources", schema, atOwner),
      async (call) => {
        const name = call.topic();
        const topic = (await broker.partitionedTopics.migratePolicies(name)) ?? (await singleTopic(context, call)).policies;
        return jsonAnswer(
          explainPolicies({ broker: broker.policies, namespace: await requireNamespace(broker, name.namespaceName), topic }, 'topic'),
        );
      },
    );
}
