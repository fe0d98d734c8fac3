import { type MetadataStore, paths } from '@daybook/metadata';
import { Grants } from './grants.ts';
import { incarnationOf } from './incarnation.ts';
import type { Policies } from './namespace-policies.ts';
import { readRecord } from './records.ts';
import { shardOf, TopicGrants } from './topic-grants.ts';

/*
 * The rights of roles are copied to the bookies in *scopes*: `@TENANT` for its admins, `@TENANT/NAMESPACE` for the grants on a namespace
 * and its subscriptions, and `@TENANT/NAMESPACE#SHARD` for those on topics. No tenant's name has these signs. Persisted.
 */

type Lists = Readonly<Record<string, readonly string[]>>;

/** What roles may do in one scope. It is empty if the tenant or namespace does not exist. Persisted as JSON. */
export interface RoleRights {
  readonly incarnation?: string;
  readonly adminRoles?: readonly string[];
  /** Actions by role. */
  readonly inNamespace?: Lists;
  /** The only roles that may use each of these subscriptions. */
  readonly ofSubscriptions?: Lists;
  readonly subscriptionMode?: unknown;
  readonly ofTopics?: Readonly<Record<string, Lists>>;
}

export function rolesScope(tenantOrNamespace: string, topic?: string): string {
  return topic === undefined ? `@${tenantOrNamespace}` : `@${tenantOrNamespace}#${shardOf(topic)}`;
}

/** Undefined for a scope of revoked tokens or users. */
export function parseRolesScope(scope: string): { readonly name: string; readonly shard: number | undefined } | undefined {
  const [, name, shard] = /^@([^#]+)(?:#(\d+))?$/.exec(scope) ?? [];
  return name === undefined ? undefined : { name, shard: shard === undefined ? undefined : Number(shard) };
}

export function rightsInNamespace(policies: Readonly<Policies>): RoleRights {
  const { inNamespace, ofSubscriptions } = new Grants(policies);
  return { incarnation: incarnationOf(policies), inNamespace, ofSubscriptions, subscriptionMode: policies.subscription_auth_mode };
}

export async function readRights(store: MetadataStore, { name, shard }: { name: string; shard: number | undefined }): Promise<RoleRights> {
  const isTenant = !name.includes('/');
  const record = (await readRecord(store, isTenant ? paths.tenant(name) : paths.namespace(name)))?.record;
  if (record === undefined || record.deleted === true) return {};
  if (isTenant) return { incarnation: incarnationOf(record), adminRoles: (record.adminRoles ?? []) as string[] };
  if (shard === undefined) return rightsInNamespace(record);
  const { ofTopics } = new Grants(await new TopicGrants({ store, newShardsId: () => undefined }).withShards(name, record, [shard]));
  return { incarnation: incarnationOf(record), ofTopics: Object.fromEntries(Object.entries(ofTopics).filter(([topic]) => shardOf(topic) === shard)) };
}

/** The actions of each role that `after` no longer has. */
export function lostGrants(before: Lists = {}, after: Lists = {}): [role: string, actions: string[]][] {
  return Object.entries(before).flatMap(([role, actions]): [string, string[]][] => {
    const lost = actions.filter((action) => !(Object.hasOwn(after, role) && after[role]?.includes(action)));
    return lost.length === 0 ? [] : [[role, lost]];
  });
}

/** Whether a change of a namespace's policies may take a right away from any role. A subscription's first role excludes all others. */
export function takesRightsAway(before: Readonly<Policies>, after: Readonly<Policies>): boolean {
  const [old, now] = [rightsInNamespace(before), rightsInNamespace(after)];
  const limitsOf = ({ ofSubscriptions, subscriptionMode }: RoleRights): string => JSON.stringify([ofSubscriptions, subscriptionMode ?? 'None']);
  return lostGrants(old.inNamespace, now.inNamespace).length > 0 || limitsOf(old) !== limitsOf(now);
}

/** Keeps older metadata from bringing back a right that was taken away. */
export interface RightsCopies {
  /** Precedes the change, so that its copy is made later if the broker dies in between. */
  revoking?(scope: string): Promise<void>;
  /** Follows the change. */
  revoked?(scope: string): Promise<void>;
}

const unannounced = new Error('the scope of a revocation has not been announced');

/**
 * Runs a change by compare-and-set that may take rights away in these scopes. It calls `takesFrom` before each write that does. The first
 * such call ends it, and it runs again once the scopes have been announced.
 */
export async function withCopies(
  copies: RightsCopies,
  scopes: readonly string[],
  change: (takesFrom: (scope: string) => void) => Promise<void>,
): Promise<void> {
  const revokedIn = new Set<string>();
  try {
    await change(() => {
      throw unannounced;
    });
  } catch (error) {
    if (error !== unannounced) throw error;
    await Promise.all(Array.from(new Set(scopes), (scope) => copies.revoking?.(scope)));
    await change((scope) => revokedIn.add(scope));
  }
  await Promise.all(Array.from(revokedIn, (scope) => copies.revoked?.(scope)));
}
