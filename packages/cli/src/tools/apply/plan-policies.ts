import { checkAllowedClusters, checkQuotaBelowRetention, checkReplicationClusters, globalKey } from '@daybook/broker/internal';
import type { PolicyLevels } from '@daybook/broker/policies';
import type { TopicState } from './cluster-state.ts';
import { defaultRetentionLossOf, lossOf, possibleLossOf } from './data-loss.ts';
import type { Section } from './declaration.ts';
import { type Change, type Draft, type Phase, setOrRemove, withChanges } from './draft.ts';
import { type Json, type Level, meansUnset, type PolicyValues, type Slot, slots, storedPolicies } from './policy-slots.ts';

/** A namespace or topic. */
export interface Owner {
  readonly level: Level;
  readonly name: string;
  readonly path: string;
  /** Undefined if it is new, and so has no messages to lose. */
  readonly state: (Pick<TopicState, 'policies'> & Partial<TopicState> & { readonly topicsCount?: number }) | undefined;
}

/** Policies by stored field, now and when the plan has run. */
export type Transition = Readonly<Record<'before' | 'after', Json>>;

const slotOf = ({ level }: Owner, { key }: Change): Slot => slots[level].get(key) as Slot;

/** Plans the policies of a namespace, or with `inherited` those of a topic. */
export function planPolicies(draft: Draft, owner: Owner, section: Section<unknown>, inherited?: Transition): Transition {
  const present = owner.state?.policies ?? new Map<string, unknown>();
  const isUneven = (change: Change): boolean => owner.state?.unevenPolicies?.has(slotOf(owner, change).name) === true;
  const differing = draft
    .changes(section, present)
    .filter((change) => change.before !== undefined || isUneven(change) || !meansUnset(owner.level, slotOf(owner, change), change.after));
  const changes = inAcceptedOrder(draft, owner, present, differing);
  const global = Object.entries(storedPolicies('topic', owner.state?.globalPolicies ?? new Map())).map(([field, one]) => [globalKey(field), one]);
  const stored = (values: PolicyValues): Json => ({ ...Object.fromEntries(global), ...storedPolicies(owner.level, values) });
  const own: Transition = { before: stored(present), after: stored(withChanges(present, changes)) };
  const levels = (when: keyof Transition): PolicyLevels => ({
    broker: draft.cluster.brokerPolicies,
    namespace: (inherited ?? own)[when],
    topic: inherited === undefined ? {} : own[when],
  });

  const lastSet = changes.findLastIndex(({ after }) => after !== undefined);
  for (const [index, change] of changes.entries()) {
    const slot = slotOf(owner, change);
    const subject = `policy ${change.key} of ${owner.name}`;
    const phase: Phase =
      owner.level === 'namespace' ? 'namespaces' : owner.state !== undefined && index <= lastSet && !namesClusters(slot) ? 'overrides' : 'topics';
    draft.change(phase, subject, change, (value) => setOrRemove(`${owner.path}/${slot.route}`, value));
    if (slot.policy.isPlacement) draft.needsSuperuser(change.line, subject);
    const bytesMax = Number(draft.cluster.brokerPolicies.max_message_size);
    if (slot.policy.field === 'max_message_size' && Number(change.after) > bytesMax)
      draft.refuse(change.line, `${subject} must not exceed the broker's, ${bytesMax} bytes`);
    if (owner.state === undefined) continue;
    const transition = { before: levels('before'), after: levels('after') };
    const loss = isUneven(change) ? possibleLossOf(slot, transition.after) : lossTo(owner.state, slot, transition);
    if (loss !== undefined) draft.losesData(change.line, `${change.after === undefined ? 'removing ' : ''}${subject} ${loss}`);
  }
  return own;
}

function lossTo(state: NonNullable<Owner['state']>, slot: Slot, levels: Record<keyof Transition, PolicyLevels>): string | undefined {
  // Setting the first retention of a namespace without topics deletes nothing.
  if (state.topicsCount === 0 && slot.policy.field === 'retention_policies' && !state.policies.has('retention')) return undefined;
  const hasSubscriptions = Boolean(state.subscriptions?.size);
  return lossOf(slot, levels, state.hasDeadLetters === true) ?? (hasSubscriptions ? undefined : defaultRetentionLossOf(slot, levels));
}

/** A topic's clusters are checked against its namespace's, so they follow them. */
function namesClusters({ policy }: Slot): boolean {
  return policy.field === 'replication_clusters';
}

/** The broker compares retention and backlog quotas whenever one of them is set, so each step must leave a valid pair. */
function inAcceptedOrder(draft: Draft, owner: Owner, present: PolicyValues, changes: readonly Change[]): Change[] {
  const pending = [...changes].sort((a, b) => Number(a.after === undefined) - Number(b.after === undefined));
  const ordered: Change[] = [];
  const check = (change: Change): void => {
    const { field } = slotOf(owner, change).policy;
    if (change.after !== undefined && ['retention_policies', 'backlog_quota_map'].includes(field))
      checkQuotaBelowRetention(storedPolicies(owner.level, withChanges(present, [...ordered, change])), field, owner.level);
  };
  const passes = (change: Change): boolean => {
    try {
      check(change);
      return true;
    } catch {
      return false;
    }
  };
  while (pending.length > 0) {
    const [next] = pending.splice(Math.max(0, pending.findIndex(passes)), 1) as [Change];
    draft.check(next.line, `policy ${next.key} of ${owner.name}`, () => check(next));
    ordered.push(next);
  }
  return ordered;
}

/** The clusters that a replication list may name. Those of the tenant are unknown to its admins. */
export interface AllowedClusters {
  readonly ofTenant: readonly string[] | undefined;
  readonly ofNamespace: readonly string[];
}

/** Checks a change of the clusters that a namespace or topic is replicated to. */
export function checkClusters(
  draft: Draft,
  owner: Owner,
  { line, before = [], after = [] }: Change<readonly string[]>,
  allowed: AllowedClusters,
): void {
  const subject = `the clusters of ${owner.name}`;
  checkKnownClusters(draft, line, after);
  draft.check(line, subject, () => checkReplicationClusters(after, draft.cluster.clusterName));
  draft.check(line, subject, () => checkAllowedClusters({ allowed_clusters: allowed.ofNamespace }, after));
  const refused = after.filter((cluster) => allowed.ofTenant?.includes(cluster) === false);
  if (refused.length > 0) draft.refuse(line, `${subject}: the tenant's allowedClusters lack ${refused.join(', ')}`);
  const removed = before.filter((cluster) => !after.includes(cluster));
  if (owner.state !== undefined && removed.length > 0)
    draft.losesData(line, `${owner.name} is no longer replicated to ${removed.join(', ')}, which drops its replication backlog`);
}

export function checkKnownClusters(draft: Draft, line: number, clusters: readonly string[]): void {
  const known = draft.cluster.clusters;
  for (const cluster of clusters)
    if (!known.includes(cluster)) draft.refuse(line, `unknown cluster "${cluster}". The clusters are: ${known.join(', ')}`);
}
