import { paths } from '@daybook/metadata';
import { type Action, Grants } from '../../cluster/policies/grants.ts';
import { incarnationOf } from '../../cluster/policies/incarnation.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { changeRecord, readRecord } from '../../cluster/policies/records.ts';
import { lostGrants, parseRolesScope, type RoleRights } from '../../cluster/policies/role-rights.ts';
import { shardOf, TopicGrants } from '../../cluster/policies/topic-grants.ts';
import type { MetadataActions } from './ledger-actions.ts';

/** Takes away what the older metadata grants in a scope and its newest copy does not. It grants nothing. */
export async function revokeRights(run: MetadataActions, scope: string, current: RoleRights): Promise<void> {
  const { name = '', shard } = parseRolesScope(scope) ?? {};
  const isTenant = !name.includes('/');
  const record = (await readRecord(run.store, isTenant ? paths.tenant(name) : paths.namespace(name)))?.record;
  if (record === undefined) return;
  const isSame = current.incarnation === incarnationOf(record);
  if (isTenant) return revokeAdmins(run, name, record, current);
  if (shard !== undefined)
    return revokeOnTopics(run, name, record, (topic) => (shardOf(topic) === shard ? (current.ofTopics?.[topic] ?? {}) : undefined));
  await revokeInNamespace(run, name, record, current);
  // The deletion of a namespace takes the grants on its topics with it.
  if (!isSame) await revokeOnTopics(run, name, record, () => ({}));
}

/** The issuers of a deleted tenant go too. */
async function revokeAdmins(run: MetadataActions, tenant: string, record: Policies, { adminRoles = [], incarnation }: RoleRights): Promise<void> {
  const known = (record.adminRoles ?? []) as string[];
  const issuers = incarnation === incarnationOf(record) ? [] : Object.keys(record.issuers ?? {});
  const lost = [
    ...known.filter((role) => !adminRoles.includes(role)).map((role) => `admin ${JSON.stringify(role)}`),
    ...issuers.map((name) => `issuer ${name}`),
  ];
  for (const one of lost) run.result.revocations.push(`${one} of ${tenant}`);
  const kept = { adminRoles: known.filter((role) => adminRoles.includes(role)), ...(issuers.length > 0 && { issuers: {} }) };
  if (lost.length > 0 && (await run.beforeWrite())) await changeRecord(run.store, paths.tenant(tenant), (stored) => ({ ...stored, ...kept }));
}

/** The limits on subscriptions are taken from the copy, because each change of them is copied. */
async function revokeInNamespace(run: MetadataActions, name: string, record: Policies, current: RoleRights): Promise<void> {
  const { revocations } = run.result;
  const { inNamespace, ofSubscriptions } = new Grants(record);
  let policies: Readonly<Policies> = record;
  for (const [role, lost] of lostGrants(inNamespace, current.inNamespace)) {
    revocations.push(`${lost.join(', ')} of the role ${JSON.stringify(role)} in ${name}`);
    policies = new Grants(policies).withInNamespace(role, without(inNamespace[role], lost));
  }
  for (const [subscription, roles] of Object.entries(current.ofSubscriptions ?? {})) {
    if (JSON.stringify(ofSubscriptions[subscription]) === JSON.stringify(roles)) continue;
    revocations.push(`the subscription ${JSON.stringify(subscription)} in ${name}, for all roles but ${JSON.stringify(roles)}`);
    policies = new Grants(policies).withSubscription(subscription, roles);
  }
  const mode = current.subscriptionMode ?? 'None';
  if (mode !== 'None' && mode !== record.subscription_auth_mode) {
    revocations.push(`the subscriptions in ${name} that the mode ${String(mode)} forbids`);
    policies = { ...policies, subscription_auth_mode: mode };
  }
  if (policies !== record && (await run.beforeWrite())) await changeRecord(run.store, paths.namespace(name), () => policies);
}

/** `currentOn` is undefined for a topic that the copy does not cover. */
async function revokeOnTopics(
  run: MetadataActions,
  name: string,
  record: Policies,
  currentOn: (topic: string) => RoleRights['inNamespace'],
): Promise<void> {
  const topicGrants = new TopicGrants({ store: run.store, newShardsId: () => undefined });
  const changes = Object.entries(new Grants(await topicGrants.merged(name, record)).ofTopics).flatMap(([topic, known]) =>
    lostGrants(known, currentOn(topic) ?? known).map(([role, lost]) => ({ topic, role, lost, kept: without(known[role], lost) })),
  );
  for (const { topic, role, lost } of changes) run.result.revocations.push(`${lost.join(', ')} of the role ${JSON.stringify(role)} on ${topic}`);
  if (changes.length > 0 && (await run.beforeWrite()))
    await topicGrants.update(name, changes, (policies, { topic, role, kept }) => new Grants(policies).withOnTopic(topic, role, kept));
}

function without(actions: readonly string[] = [], lost: readonly string[]): Action[] | undefined {
  const kept = actions.filter((action) => !lost.includes(action));
  return kept.length === 0 ? undefined : (kept as Action[]);
}
