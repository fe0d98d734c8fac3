import { checkQuotaBelowRetention } from '../../../../cluster/policies/backlog-quota.ts';
import { deadLetterPolicies } from '../../../../cluster/policies/deletion-rules.ts';
import { defaultPolicies, type Policies } from '../../../../cluster/policies/namespace-policies.ts';
import { effectivePolicies, type Policy, type PolicyLevels, policyTable, wordOfNamespace } from '../../../../cluster/policies/policy-table.ts';
import { schemaStrategy } from '../../../../cluster/policies/schema-strategy.ts';
import { allPoliciesKey } from '../../../../cluster/policies/topic-policies.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { requireSuperuser } from '../../admit.ts';
import { type Answer, emptyAnswer, jsonAnswer, noContent, notSupported, textAnswer } from '../../answer.ts';
import type { Call } from '../../call.ts';
import { namespacePath, topicPath } from '../../call.ts';
import { isJsonObject, type JsonValue } from '../../json-body.ts';
import { doesIfMatch, done, flag, query, type Routes, refuseCondition, tells, text } from '../../route.ts';
import { askPartitions, mergedAnswer, type RouteContext, requireNamespace, requireTopic } from '../base/route-context.ts';
import { changeNamespacePolicies } from '../base/versions.ts';
import { deleteBundle } from '../cluster/bundles.ts';
import { addBacklogQuota, addBookieAffinity, addSubscriptionRates } from './policies-in-parts.ts';
import { requireBookiesFor } from './policy-obstacles.ts';
import { isExemptFromExpiry } from './policy-sources.ts';
import { askedPolicies, changeTopicPolicy, scopeFlags } from './topic-policy-changes.ts';

type Level = 'namespace' | 'topic';
type Act = (call: Call, policy: Policy) => Promise<unknown>;

const quotaAndRetention = ['backlog_quota_map', 'retention_policies'];

/** Policies of namespaces and topics, as the table in `cluster/policies/policy-table.ts` has them. They hold at once, on every broker. */
export function addPolicyRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  addBacklogQuota(routes, context);
  addSubscriptionRates(routes, context);
  addBookieAffinity(routes, context);
  addTopicPoliciesDeletion(routes, context);
  addLevel(routes, 'namespace', namespacePath, {
    require: (call) => requireNamespace(broker, call.namespaceName()),
    get: async (call, policy) =>
      answerOf(policy, 'namespace', wordOfNamespace(policy, await requireNamespace(broker, call.namespaceName())) ?? policy.default),
    set: async (call, policy) => {
      if (policy.isPlacement) await requireSuperuser(broker.gate, call.identity);
      const value = await given(context, call, policy);
      await changeNamespacePolicies(context, call, (before) => {
        const after = { ...before, [policy.field]: forNamespace(policy, value, broker.clusterName) };
        if (quotaAndRetention.includes(policy.field)) checkQuotaBelowRetention(after, policy.field, 'namespace');
        return after;
      });
      return policy.setIs200 ? emptyAnswer : noContent;
    },
    unset: async (call, policy) => {
      if (policy.isPlacement) await requireSuperuser(broker.gate, call.identity);
      await changeNamespacePolicies(context, call, (before) => ({ ...before, [policy.field]: forNamespace(policy, undefined, broker.clusterName) }));
    },
    other: (call) => deleteBundle(call, context),
  });
  addLevel(routes, 'topic', topicPath, {
    require: (call) => requireTopic(broker, call.topic()),
    get: async (call, policy) => {
      const all = await askPartitions(context, call, 'policies', {});
      const namespace = call.flag('applied') ? await requireNamespace(broker, call.topic().namespaceName) : undefined;
      const inherited = namespace && { broker: broker.policies, namespace, topic: {} };
      const isExempt = inherited !== undefined && (await isExemptFromExpiry(context, call, inherited));
      // Only lists and maps are shown empty; other values that nobody set are nothing.
      const unset = Array.isArray(policy.default) || policy.isMerged || policy.kind === undefined ? policy.default : undefined;
      const shown = (policies: Readonly<Policies>): unknown => {
        const topic = askedPolicies(call, policies);
        return inherited === undefined ? (topic[policy.field] ?? unset) : holding(policy, { ...inherited, topic }, isExempt);
      };
      return mergedAnswer(all, shown, (value) => answerOf(policy, 'topic', value));
    },
    set: async (call, policy) => {
      const value = await given(context, call, policy);
      if (policy.field === 'max_message_size' && Number(value) > context.messageBytesMax)
        throw new Refused(412, `topic-level maxMessageSize must not exceed the broker's, ${context.messageBytesMax} bytes`);
      const check = quotaAndRetention.includes(policy.field)
        ? (after: Policies) => checkQuotaBelowRetention(after, policy.field, 'topic')
        : undefined;
      return changeTopicPolicy(context, call, { key: policy.field, value, check });
    },
    unset: (call, policy) => changeTopicPolicy(context, call, { key: policy.field, value: undefined }),
  });
}

interface LevelActs {
  /** Refuses a call about a thing that is not there. */
  require(call: Call): Promise<unknown>;
  get: Act;
  set: Act;
  unset: Act;
  /** What the deletion of something means that is no policy. */
  other?: (call: Call) => Promise<void>;
}

/** Takes back all that a topic says. */
function addTopicPoliciesDeletion(routes: Routes, context: RouteContext): void {
  routes.add('DELETE', `${topicPath}/policies`, 'tenant admin', doesIfMatch('Removes all policies of a topic'), (call) => {
    if (call.flag('isGlobal')) throw new Refused(400, 'This call removes local and global policies: omit isGlobal, or remove each global policy');
    return changeTopicPolicy(context, call, { key: allPoliciesKey, value: undefined });
  });
}

/** One route for all policies: Fastify takes a fifth of a millisecond for each at every start. */
function addLevel(routes: Routes, level: Level, path: string, { require, get, set, unset, other }: LevelActs): void {
  const policies = new Map(policyTable.flatMap((policy) => (policy[level] === undefined ? [] : [[policy[level], policy]])));
  const withPolicy = (act: Act) => async (call: Call) => {
    const name = act === unset && call.parameter('policy') === 'removeOffloadPolicies' ? 'offloadPolicies' : call.parameter('policy');
    const policy = policies.get(name);
    if (policy !== undefined && (policy.kind !== undefined || act === get)) return act(call, policy);
    if (policy !== undefined && act === set) throw notSupported(`Setting the ${level} policy ${name}`);
    await require(call);
    if (act === unset) refuseCondition(call);
    // Nobody can have set it.
    if (policy !== undefined) return noContent;
    if (act === unset && other !== undefined) return other(call);
    throw notSupported(`${call.method} ${name} of a ${level}`);
  };
  const params = query({ policy: { type: 'string', description: [...policies.keys()].join(', ') } });
  const scope = level === 'topic' ? scopeFlags : {};
  const querystring = query({ applied: flag, ...(level === 'topic' && { isGlobal: flag }) });
  const nothing = { type: 'null', description: 'not set; sent as a 200 without a body' };
  const value = { description: "the policy's value, as described in docs/policies.md" };
  const said = { description: `${value.description}; a value sent as a bare name (antiAffinity, resourcegroup) is returned as text/plain` };
  const sets = {
    summary: 'Sets a policy',
    params,
    querystring: query({ messageTTL: text, ...scope }),
    body: value,
    isConditional: true,
    response: { 200: done, 204: done },
  };
  routes
    .at(`${path}/:policy`, 'tenant admin')
    .get('', { ...tells(`Returns a ${level} policy`, said, { params, querystring }), response: { 200: said, 204: nothing } }, withPolicy(get))
    .put('', sets, withPolicy(set))
    .post('', sets, withPolicy(set))
    .delete('', doesIfMatch('Removes a policy', { params, querystring: query(scope) }), withPolicy(unset));
}

/** What nobody said is left to the broker, or to the default of a rate or strategy. */
function holding(policy: Policy, levels: PolicyLevels, isExempt: boolean): unknown {
  if (policy.field === 'schema_compatibility_strategy') return schemaStrategy(levels.topic, levels.namespace);
  const value = (isExempt ? deadLetterPolicies(levels) : effectivePolicies(levels))[policy.field];
  return policy.isPerCluster ? policy.kind?.check(value ?? {}, policy.field) : (value ?? policy.default);
}

/** The value in the body, or in the query, where Pulsar's tools put a topic's messageTTL; undefined for `null`, which takes it back. */
async function given({ broker }: RouteContext, call: Call, policy: Policy): Promise<unknown> {
  const name = call.parameter('policy');
  const value = call.json() === undefined ? (call.query[name] ?? policy.whenEmpty) : call.json();
  if (value === undefined) throw new Refused(400, 'The request entity cannot be empty.');
  // Missing fields have defaults, so a misspelt name would switch the policy off.
  const parts = policy.kind?.fields;
  const names = isJsonObject(value as JsonValue) ? Object.keys(value as object) : [];
  if (parts !== undefined && names.length > 0 && !names.some((one) => parts.includes(one)))
    throw new Refused(400, `${name} has no field ${names[0]?.slice(0, 60)}: its fields are ${parts.join(', ')}`);
  // Both limits would count as 0, which deletes the retained messages.
  if (policy.field === 'retention_policies' && isJsonObject(value as JsonValue) && Object.values(value as object).every((one) => one === null))
    throw new Refused(400, 'retention needs retentionTimeInMinutes and retentionSizeInMB. To retain nothing, set both to 0');
  const checked = value === null ? undefined : policy.kind?.check(value, name);
  if (policy.field === 'persistence') await requireBookiesFor(broker, { persistence: checked });
  return checked;
}

const unsaid = defaultPolicies({ clusterName: '', bundlesCount: 1 });

function forNamespace(policy: Policy, value: unknown, clusterName: string): unknown {
  if (!policy.isPerCluster) return value ?? unsaid[policy.field] ?? (policy.setting === undefined ? policy.default : undefined);
  return value === undefined ? {} : { [clusterName]: value };
}

/** A name that some tools put in quotes, and others do not: each gets its own back. */
const asSent = (name: string): Answer => (name.startsWith('"') ? { ...jsonAnswer(''), body: name } : textAnswer(200, name));

function answerOf(policy: Policy, level: Level, value: unknown): Answer {
  if (value !== undefined) return policy.isBare ? asSent(String(value)) : jsonAnswer(value);
  return policy.unsetIs204 === level ? noContent : emptyAnswer;
}
