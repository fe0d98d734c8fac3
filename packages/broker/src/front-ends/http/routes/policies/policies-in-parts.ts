import { checkedQuota, checkQuotaBelowRetention, type QuotaType, quotaTypes } from '../../../../cluster/policies/backlog-quota.ts';
import type { Policies } from '../../../../cluster/policies/namespace-policies.ts';
import { effectivePolicies, type Policy, policyTable } from '../../../../cluster/policies/policy-table.ts';
import { ownRatesField } from '../../../../cluster/policies/rates.ts';
import { entryKey } from '../../../../cluster/policies/topic-policies.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Call } from '../../call.ts';
import { namespacePath, topicPath } from '../../call.ts';
import { doesIfMatch, flag, type JsonSchema, query, type Routes, tells, text } from '../../route.ts';
import { askPartitions, mergedAnswer, type RouteContext, requireNamespace } from '../base/route-context.ts';
import { changeNamespacePolicies } from '../base/versions.ts';
import { requireBookiesFor } from './policy-obstacles.ts';
import { askedPolicies, changeTopicPolicy, globalFlag, scopeFlags } from './topic-policy-changes.ts';

const quotaField = 'backlog_quota_map';

/** The one policy that is set in parts: by size, and by age. */
export function addBacklogQuota(routes: Routes, context: RouteContext): void {
  const changed = (policies: Readonly<Record<string, unknown>>, type: QuotaType, value: unknown) => {
    const { [type]: _, ...others } = (policies[quotaField] ?? {}) as Record<string, unknown>;
    return value === undefined ? others : { ...others, [type]: value };
  };
  const ofNamespace = (of: (call: Call) => unknown) => async (call: Call) => {
    const type = quotaType(call);
    const value = of(call);
    await changeNamespacePolicies(context, call, (before) => {
      const after = { ...before, [quotaField]: changed(before, type, value) };
      if (value !== undefined) checkQuotaBelowRetention(after, quotaField, 'namespace');
      return after;
    });
  };
  const ofTopic = (of: (call: Call) => unknown) => (call: Call) => {
    const type = quotaType(call);
    const value = of(call);
    const check = value === undefined ? undefined : (after: Policies) => checkQuotaBelowRetention(after, quotaField, 'topic');
    return changeTopicPolicy(context, call, { key: entryKey(quotaField, type), value, check });
  };
  const given = (where: (call: Call) => string) => (call: Call) => checkedQuota(call.json(), where(call), quotaType(call));
  const none = () => undefined;
  const sets = (querystring: JsonSchema) =>
    doesIfMatch('Sets a backlog quota and the action when it is exceeded', { querystring, body: { description: '{limitSize, limitTime, policy}' } });
  const unsets = (querystring: JsonSchema) => doesIfMatch('Removes a backlog quota', { querystring });
  const forNamespace = query({ backlogQuotaType: text });
  const forTopic = query({ backlogQuotaType: text, ...scopeFlags });
  routes
    .at(`${namespacePath}/backlogQuota`, 'tenant admin')
    .post('', sets(forNamespace), ofNamespace(given((call) => `namespace[${call.namespaceName()}]`)))
    .delete('', unsets(forNamespace), ofNamespace(none));
  routes
    .at(`${topicPath}/backlogQuota`, 'tenant admin')
    .post('', sets(forTopic), ofTopic(given((call) => `topic[${call.topic().full}]`)))
    .delete('', unsets(forTopic), ofTopic(none));
}

function quotaType(call: Call): QuotaType {
  const { backlogQuotaType: asked = 'destination_storage' } = call.query;
  const type = quotaTypes.find((one) => one === asked);
  if (type === undefined) throw new Refused(404, `Not Found: backlogQuotaType must be one of ${quotaTypes.join(', ')}`);
  return type;
}

/** Which groups of bookies hold the messages of a namespace. Its name has a slash, so it has a route of its own. */
export function addBookieAffinity(routes: Routes, context: RouteContext): void {
  const path = 'persistence/bookieAffinity';
  const { kind, field } = policyTable.find(({ namespace }) => namespace === path) as Policy;
  const change = async (call: Call, groups: unknown) => {
    const value = groups === undefined || groups === null ? undefined : kind?.check(groups, 'bookieAffinity');
    if (value !== undefined)
      await requireBookiesFor(context.broker, { ...(await requireNamespace(context.broker, call.namespaceName())), [field]: value });
    await changeNamespacePolicies(context, call, (before) => ({ ...before, [field]: value }));
  };
  routes.add(
    'GET',
    `${namespacePath}/${path}`,
    'tenant admin',
    {
      summary: "Returns a namespace's bookie affinity groups",
      response: { 200: { type: 'object', description: 'the configured groups' }, 204: { type: 'null', description: 'not set' } },
    },
    async (call) => (await requireNamespace(context.broker, call.namespaceName()))[field],
  );
  routes
    .at(`${namespacePath}/${path}`, 'superuser')
    .post('', doesIfMatch("Sets a namespace's bookie affinity groups", { body: affinity }), (call) => change(call, call.json()))
    .delete('', doesIfMatch("Removes a namespace's bookie affinity groups"), (call) => change(call, undefined));
}

const affinity: JsonSchema = {
  type: ['object', 'null'],
  description: '{bookkeeperAffinityGroupPrimary, bookkeeperAffinityGroupSecondary}, each a comma-separated string of racks-info groups',
  properties: { bookkeeperAffinityGroupPrimary: text, bookkeeperAffinityGroupSecondary: text },
};

/** The rate of one subscription, over that of all of its topic. */
export function addSubscriptionRates(routes: Routes, context: RouteContext): void {
  const { kind } = policyTable.find(({ topic }) => topic === 'dispatchRate') as Policy;
  const change = (call: Call, value: unknown) => changeTopicPolicy(context, call, { key: entryKey(ownRatesField, call.subscription()), value });
  routes
    .at(`${topicPath}/:subscription/dispatchRate`, 'tenant admin')
    .get(
      '',
      tells(
        "Returns a subscription's dispatch rate limit",
        { description: 'DispatchRate, or an empty body' },
        { querystring: query({ applied: flag, isGlobal: flag }) },
      ),
      async (call) => {
        const name = call.subscription();
        const all = await askPartitions(context, call, 'policies', {});
        const namespace = call.flag('applied') ? await requireNamespace(context.broker, call.topic().namespaceName) : undefined;
        const shown = (policies: Readonly<Policies>): unknown => {
          const topic = askedPolicies(call, policies);
          const own = Object.entries(topic[ownRatesField] ?? {}).find(([other]) => other === name)?.[1];
          return (
            own ?? (namespace && kind?.check(effectivePolicies({ broker: context.broker.policies, namespace, topic }).subscriptionDispatchRate, name))
          );
        };
        return mergedAnswer(all, shown);
      },
    )
    .post(
      '',
      doesIfMatch("Sets a subscription's dispatch rate limit", {
        querystring: globalFlag,
        body: { description: "same format as a topic's dispatchRate" },
      }),
      (call) => change(call, kind?.check(call.json(), 'dispatchRate')),
    )
    .delete('', doesIfMatch("Removes a subscription's dispatch rate limit", { querystring: globalFlag }), (call) => change(call, undefined));
}
