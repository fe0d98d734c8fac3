import { checkedOverrides, type ScalingOverrides, scalingPolicyField } from '../../../../common/config/scaling-policy.ts';
import { scalableErrors } from '../../../../common/contract/scalable-topics.ts';
import type { Call } from '../../call.ts';
import { does, flag, object, query, type Routes, tells } from '../../route.ts';
import { type RouteContext, requireNamespace } from '../base/route-context.ts';

const body = object('a scaling policy must be a JSON object, such as {"minSegments": 2}');

/** When scalable topics split and merge by themselves: docs/scalable-topics.md. */
export function addScalingPolicyRoutes(routes: Routes, { broker }: RouteContext): void {
  const { directory, partitionedTopics, scalableTopics } = broker;
  const ofNamespace = async (call: Call): Promise<unknown> => (await requireNamespace(broker, call.namespaceName()))[scalingPolicyField];
  const given = (call: Call, inherited?: unknown): ScalingOverrides => {
    const overrides = checkedOverrides(call.json<Record<string, unknown>>() ?? {});
    const contradiction = scalableTopics.autoScaler.contradictionWith(inherited, overrides);
    if (contradiction !== undefined) throw scalableErrors.INVALID(contradiction);
    return overrides;
  };
  const setOnNamespace = async (call: Call, policy: ScalingOverrides | undefined): Promise<void> => {
    await directory.updateNamespace(call.namespaceName(), ({ [scalingPolicyField]: _, ...rest }) => ({
      ...rest,
      ...(policy && { [scalingPolicyField]: policy }),
    }));
  };
  const setOnTopic = async (call: Call, policy: ScalingOverrides | undefined): Promise<void> => {
    await scalableTopics.layoutOf(call.topic('topic'));
    await partitionedTopics.setPolicy(call.topic(), scalingPolicyField, policy);
  };
  const reading = (summary: string) => ({ ...tells(summary, body), response: { 200: body, 204: { type: 'null', description: 'none is set' } } });
  routes
    .at(`/admin/v2/namespaces/:tenant/:namespace/${scalingPolicyField}`, 'tenant admin')
    .get('', reading("Returns a namespace's scaling policy"), ofNamespace)
    .post('', does("Sets a namespace's scaling policy", { body }), (call) => setOnNamespace(call, given(call)))
    .delete('', does("Removes a namespace's scaling policy"), (call) => setOnNamespace(call, undefined));
  routes
    .at('/admin/v2/scalable/:tenant/:namespace/:topic/autoScalePolicy', 'tenant admin')
    .get('', { ...reading("Returns a topic's scaling policy"), querystring: query({ applied: flag }) }, async (call) => {
      const name = call.topic('topic');
      await scalableTopics.layoutOf(name);
      return call.flag('applied') ? scalableTopics.autoScaler.policyOf(name) : (await partitionedTopics.find(name))?.policies?.[scalingPolicyField];
    })
    .post('', does("Sets a topic's scaling policy", { body }), async (call) => setOnTopic(call, given(call, await ofNamespace(call))))
    .delete('', does("Removes a topic's scaling policy"), (call) => setOnTopic(call, undefined));
}
