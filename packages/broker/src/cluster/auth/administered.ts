import { forEachOf } from '@daybook/runtime';
import type { Identity } from '../../common/contract/gate.ts';
import type { StoredDirectory } from '../policies/directory.ts';
import type { BrokerGate } from './gate.ts';
import { passes } from './passes.ts';

const tenantsAtOnceMax = 16;

/** The tenants of which a client is an admin, sorted; `all` for a superuser. */
export async function administeredTenants(
  { gate, directory }: { readonly gate: BrokerGate; readonly directory: StoredDirectory },
  identity: Identity,
): Promise<'all' | string[]> {
  if (await passes(gate, 'superuser', identity, {})) return 'all';
  const tenants: string[] = [];
  await forEachOf(await directory.tenants(), tenantsAtOnceMax, async (tenant) => {
    if (await passes(gate, 'tenant admin', identity, { tenant })) tenants.push(tenant);
  });
  return tenants.sort();
}
