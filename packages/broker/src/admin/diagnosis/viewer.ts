import type { TopicName } from '@daybook/proto';
import { type Clock, forEachOf } from '@daybook/runtime';
import { takeTurn } from '@daybook/runtime/internal';
import type { BrokerGate } from '../../cluster/auth/gate.ts';
import { passes } from '../../cluster/auth/passes.ts';
import { isAllowed } from '../../cluster/auth/rules.ts';
import type { StoredDirectory } from '../../cluster/policies/directory.ts';
import { unlessCorrupt } from '../../cluster/policies/records.ts';
import type { Identity, Rule } from '../../common/contract/gate.ts';
import { rolesOf } from '../../common/contract/gate.ts';
import { sliceOwner } from './topic-survey.ts';

/** A caller's rights, read once, so that thousands of topics can be checked without I/O. */
export interface Viewer {
  readonly isSuperuser: boolean;
  administers(tenant: string): boolean;
  may(rule: Rule, topic: TopicName, subscription?: string): boolean;
}

const readAtOnceMax = 16;

export async function viewerOf(
  { gate, directory }: { readonly gate: BrokerGate; readonly directory: StoredDirectory },
  clock: Clock,
  identity: Identity,
): Promise<Viewer> {
  if (await passes(gate, 'superuser', identity, {})) return { isSuperuser: true, administers: () => true, may: () => true };
  const roles = rolesOf(identity);
  const includesOwn = (listed: readonly string[] = []): boolean => roles.some((role) => listed.includes(role));
  const admins = new Map<string, readonly string[]>();
  const namespaceNames: string[] = [];
  const policies = new Map<string, Record<string, unknown> | undefined>();
  await forEachOf(await directory.tenants(), readAtOnceMax, async (tenant) => {
    await takeTurn(clock, sliceOwner, 0.05);
    const { adminRoles = [] } = (await directory.tenant(tenant).catch(unlessCorrupt)) ?? {};
    admins.set(tenant, adminRoles);
    if (!includesOwn(adminRoles)) namespaceNames.push(...(await directory.namespaceNames(tenant)));
  });
  await forEachOf(namespaceNames, readAtOnceMax, async (name) => {
    await takeTurn(clock, sliceOwner, 0.05);
    const stored = await directory.namespace(name).catch(unlessCorrupt);
    policies.set(name, stored && (await directory.topicGrants.merged(name, stored).catch(unlessCorrupt)));
  });
  return {
    isSuperuser: false,
    administers: (tenant) => includesOwn(admins.get(tenant)),
    may: (rule, topic, subscription) => {
      const facts = { tenantAdmins: admins.get(topic.tenant) ?? [], policies: policies.get(topic.namespaceName), topic, subscription };
      return roles.some((role) => isAllowed(rule, role, { ...facts, allowsWildcards: gate.allowsWildcards }));
    },
  };
}
