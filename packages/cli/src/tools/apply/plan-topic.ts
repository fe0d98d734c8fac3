import {
  activeSegmentsMax,
  checkNewSubscriptionName,
  checkSchema,
  deletionRules,
  filterProperty,
  identityDigest,
  objectionTo,
  partitionsMax,
  resolvedPolicies,
  type Schema,
  type SchemaStrategy,
  schemaStrategy,
} from '@daybook/broker/internal';
import { effectivePolicies } from '@daybook/broker/policies';
import { checkNewTopicName, hasPartitionMark, type TopicName, topicUrlPath } from '@daybook/proto';
import { bytesText } from '../../terminal/output.ts';
import type { NamespaceState, SubscriptionState, TopicState } from './cluster-state.ts';
import { type Declared, type DeclaredTopic, entriesOf, type Shape } from './declaration.ts';
import { type Draft, type Request, withField } from './draft.ts';
import { type AllowedClusters, checkClusters, type Owner, planPolicies, type Transition } from './plan-policies.ts';
import type { Json } from './policy-slots.ts';

/** What the topics of a namespace are planned against. */
export interface Surroundings {
  readonly state: NamespaceState | undefined;
  readonly policies: Transition;
  readonly clusters: Readonly<Record<'before' | 'after', readonly string[]>>;
  readonly allowed: AllowedClusters;
  /** Counts new things against a quota of the tenant. */
  take(quota: string, count: number, line: number): void;
}

const nameOf = ({ namespaceName, local }: TopicName): string => `${namespaceName}/${local}`;
const scalablePath = (name: TopicName): string => topicUrlPath(name).replace('persistent', 'scalable');

function shapeText({ kind, count }: Shape): string {
  return kind === 'plain' ? 'plain' : `${kind === 'scalable' ? 'segments' : 'partitions'}: ${count}`;
}

export async function planTopic(draft: Draft, name: TopicName, { line, value: topic }: Declared<DeclaredTopic>, around: Surroundings): Promise<void> {
  const state = around.state?.topics.get(name.local);
  const owner: Owner = { level: 'topic', name: nameOf(name), path: topicUrlPath(name), state };
  const count =
    state === undefined ? planCreation(draft, name, { line, value: topic.shape.value }) : planGrowth(draft, owner, topic.shape, state.shape);
  const addedCount = count - (state?.shape.count ?? 0);
  around.take('maxTopics', addedCount, topic.shape.line);
  around.take('maxSubscriptions', addedCount * (state?.subscriptions.size ?? 0), topic.shape.line);

  const own = planPolicies(draft, owner, topic.policies, around.policies);
  const replication = draft.changes(topic.policies, state?.policies ?? new Map()).find(({ key }) => key === 'replication');
  if (replication !== undefined)
    checkClusters(
      draft,
      owner,
      { ...replication, before: clustersOf(own.before, around.clusters.before), after: clustersOf(own.after, around.clusters.after) },
      around.allowed,
    );
  const grants = around.state?.topicGrants.get(name.full) ?? new Map<string, readonly string[]>();
  draft.grants(owner, draft.changes(topic.grants, grants));
  const versions = around.state?.schemas.get(name.local) ?? [];
  if (
    topic.schema !== undefined &&
    (await planSchema(draft, name, topic.schema, { versions, strategy: schemaStrategy(own.after, around.policies.after) }))
  )
    around.take('maxSchemaVersions', 1, topic.schema.line);

  const effective = effectivePolicies({ broker: draft.cluster.brokerPolicies, namespace: around.policies.after, topic: own.after });
  for (const at of planSubscriptions(draft, owner, topic, Number(effective.max_subscriptions_per_topic))) around.take('maxSubscriptions', count, at);
  const hasLastingState = topic.shape.value.kind !== 'plain' || topic.schema !== undefined || entriesOf(topic.grants).size + grants.size > 0;
  const rules = deletionRules({ effective, own: own.after, isDeadLetterTopic: false, awaitsCompactionCursor: false, hasLastingState, isNamed: true });
  if (
    state === undefined &&
    rules.inactiveTopicMaxMs < Number.POSITIVE_INFINITY &&
    (rules.isCaughtUpInactive || entriesOf(topic.subscriptions).size === 0)
  )
    draft.warn(line, `the broker deletes ${owner.name} once it has been unused for ${rules.inactiveTopicMaxMs / 1000} s (inactiveTopicPolicies)`);
}

function clustersOf(policies: Json, inherited: readonly string[]): readonly string[] {
  return (resolvedPolicies(policies).replication_clusters as string[] | undefined) ?? inherited;
}

function planCreation(draft: Draft, name: TopicName, { line, value: shape }: Declared<Shape>): number {
  const { kind, count } = shape;
  const subject = `topic ${nameOf(name)}`;
  draft.check(line, subject, () => checkNewTopicName(name));
  if (kind === 'plain' ? /-partition--?\d+$/.test(name.local) : hasPartitionMark(name.local))
    draft.refuse(line, `${subject}: "-partition-" is reserved for the names of partitions`);
  checkCount(draft, subject, { line, value: shape });
  const requests: Record<Shape['kind'], Request> = {
    plain: ['PUT', topicUrlPath(name)],
    partitioned: ['PUT', `${topicUrlPath(name)}/partitions`, count],
    scalable: ['PUT', `${scalablePath(name)}?numInitialSegments=${count}`],
  };
  draft.add('topics', { line, sign: '+', text: `${subject} (${shapeText(shape)})`, request: requests[kind] });
  return count;
}

function checkCount(draft: Draft, subject: string, { line, value: { kind, count } }: Declared<Shape>): void {
  const [countMax, unit] = kind === 'scalable' ? [activeSegmentsMax, 'segments'] : [partitionsMax, 'partitions'];
  if (count > countMax) draft.refuse(line, `${subject} can have at most ${countMax} ${unit}`);
}

/** Returns the number of partitions or segments afterwards. The broker scales segments by itself. */
function planGrowth(draft: Draft, { name, path }: Owner, shape: Declared<Shape>, present: Shape): number {
  const { line, value: wanted } = shape;
  if (wanted.kind !== present.kind)
    draft.refuse(
      line,
      `topic ${name} exists as a ${present.kind} topic${present.kind === 'plain' ? '' : ` (${shapeText(present)})`}, and cannot become a ${wanted.kind} one`,
    );
  else if (wanted.kind === 'partitioned' && wanted.count < present.count)
    draft.refuse(line, `topic ${name} has ${present.count} partitions, and cannot shrink to ${wanted.count}`);
  else if (wanted.kind === 'partitioned' && wanted.count > present.count) {
    checkCount(draft, `topic ${name}`, shape);
    const text = `partitions of ${name}: ${present.count} -> ${wanted.count}`;
    draft.add('topics', { line, sign: '~', text, request: ['POST', `${path}/partitions`, wanted.count] });
    return wanted.count;
  }
  return present.count;
}

/** True if it adds a version. Clients may have registered later versions than the declared one. */
async function planSchema(
  draft: Draft,
  name: TopicName,
  { line, value: schema }: Declared<Schema>,
  { versions, strategy }: { versions: readonly Schema[]; strategy: SchemaStrategy },
): Promise<boolean> {
  const digest = identityDigest(schema);
  if (versions.some((version) => identityDigest(version) === digest)) return false;
  const text = `schema of ${nameOf(name)} (${schema.type})`;
  const invalid = await checkSchema(schema).catch((error: Error) => error);
  const objection = invalid === undefined ? await objectionTo(schema, versions, strategy) : undefined;
  if (invalid !== undefined) draft.refuse(line, `${text}: ${invalid.message}`);
  if (objection !== undefined) draft.refuse(line, `${text} is incompatible: ${objection}`);
  const body = { type: schema.type, schema: schema.data, properties: schema.properties };
  const path = `schemas/${name.namespaceName}/${encodeURIComponent(name.local)}/schema`;
  draft.add('topics', { line, sign: versions.length === 0 ? '+' : '~', text, request: ['POST', path, body] });
  return true;
}

/** How a body with properties names these positions. */
const positionIds: Readonly<Record<string, object>> = { earliest: { ledgerId: -1, entryId: -1 }, latest: { ledgerId: 2 ** 53, entryId: 0 } };

/** Only the broker knows whether the new filter rejects a message of the backlog. */
function planFilter(draft: Draft, { name, path }: Pick<Owner, 'name' | 'path'>, { line, value }: Declared<string>, state: SubscriptionState): void {
  if (value === state.filter) return;
  const change = { key: 'filter', line, before: state.filter || undefined, after: value || undefined };
  const query = draft.options.allowDataLoss ? '?discard=true' : '';
  if (value !== '' && state.backlogCount > 0 && query !== '')
    draft.warn(line, `the filter of ${name} discards the messages of its backlog that do not match`);
  draft.change('topics', `filter of ${name}`, change, (filter) => ['PUT', `${path}/properties${query}`, withField(filterProperty, filter)]);
}

/** Returns the lines of the new subscriptions. */
function planSubscriptions(draft: Draft, owner: Owner, { subscriptions, shape }: DeclaredTopic, countMax: number): number[] {
  const present: TopicState['subscriptions'] = owner.state?.subscriptions ?? new Map();
  const pathOf = (name: string): string => `${owner.path}/subscription/${encodeURIComponent(name)}`;
  const added = [...entriesOf(subscriptions)].filter(([name]) => !present.has(name));
  for (const [index, [name, { line, value }]] of added.entries()) {
    // The steps run in any order, so all subscriptions that a topic gets together count as its first.
    const position = value.position ?? (present.size === 0 ? 'earliest' : 'latest');
    const subject = `subscription ${name} of ${owner.name}`;
    draft.check(line, subject, () => checkNewSubscriptionName(name));
    if (countMax > 0 && present.size + index >= countMax) draft.refuse(line, `${subject} exceeds maxSubscriptionsPerTopic, which is ${countMax}`);
    const filter = value.filter?.value;
    const body = filter ? { ...positionIds[position], properties: { [filterProperty]: filter } } : position;
    draft.add('topics', {
      line,
      sign: '+',
      text: `${subject} (at ${position}${filter ? `, filter ${filter}` : ''})`,
      request: ['PUT', pathOf(name), body],
    });
  }
  for (const [name, { value }] of entriesOf(subscriptions)) {
    const state = present.get(name);
    if (state !== undefined && value.filter !== undefined)
      planFilter(draft, { name: `subscription ${name} of ${owner.name}`, path: pathOf(name) }, value.filter, state);
  }
  for (const { key, line } of draft.prunedIn({ name: owner.name, line: shape.line }, 'subscriptions', subscriptions, [...present.keys()])) {
    const subject = `subscription ${key} of ${owner.name}`;
    const state = present.get(key) as SubscriptionState;
    if (state.consumersCount > 0) draft.refuse(line, `${subject} cannot be pruned while it has consumers`);
    draft.delete(line, `${subject} (backlog: ${state.backlogCount})`, pathOf(key), state, { subject, count: state.backlogCount });
  }
  return added.map(([, { line }]) => line);
}

const keptTexts: Readonly<Record<string, string>> = {
  retention: 'the messages that its retention keeps',
  compaction: 'its compacted view',
  unreceived: 'messages that nobody has received',
};

/** Never forced: a client that connects in the meantime stops the deletion. `clusters` are the namespace's at that time. */
export function planTopicDeletion(draft: Draft, name: TopicName, line: number, around: { state: NamespaceState; clusters: readonly string[] }): void {
  const state = around.state.topics.get(name.local);
  const subject = `topic ${nameOf(name)}`;
  if (state === undefined) {
    draft.refuse(line, `${subject} is named like a partition, and cannot be pruned: delete it with "daybook admin"`);
    return;
  }
  if (state.clientsCount > 0) draft.refuse(line, `${subject} cannot be pruned while clients are connected`);
  const clusters = (state.policies.get('replication') ?? state.globalPolicies.get('replication') ?? around.clusters) as readonly string[];
  if (clusters.length > 1) draft.refuse(line, `${subject} cannot be pruned while it is replicated`);
  const paths = { plain: topicUrlPath(name), partitioned: `${topicUrlPath(name)}/partitions`, scalable: scalablePath(name) };
  const backlogCount = Math.max(0, ...Array.from(state.subscriptions.values(), (subscription) => subscription.backlogCount));
  const text = `${subject} (${bytesText(state.storedBytes)} stored, subscriptions: ${state.subscriptions.size}, largest backlog: ${backlogCount})`;
  const keptBy = state.keptBy ?? (state.storedBytes > 0 ? ['unknown'] : []);
  if (state.unconsumedCount === 0 && keptBy.length > 0) {
    draft.losesData(line, `pruning ${subject} discards ${keptBy.map((keeper) => keptTexts[keeper] ?? 'its stored messages').join(' and ')}`);
  }
  draft.delete(line, text, paths[state.shape.kind], state, { subject, count: state.unconsumedCount });
}
