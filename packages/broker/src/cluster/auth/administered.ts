import { forEachOf } from '@daybook/runtime';
import type { BrokerApi } from '../../common/contract/broker.js';
import type { Identity } from '../../common/contract/gate.js';
import { passes } from './passes.js';

const tenantsAtOnceMax = 16;

/** The tenants of which a client is an admin, sorted; `all` for a superuser. */
export async function administeredTenants({ gate, directory }: Pick<BrokerApi, 'gate' | 'directory'>, identity: Identity): Promise<'all' | string[]> {
  if (await passes(gate, 'superuser', identity, {})) return 'all';
  const tenants: string[] = [];
  await forEachOf(await directory.tenants(), tenantsAtOnceMax, async (tenant) => {
    if (await passes(gate, 'tenant admin', identity, { tenant })) tenants.push(tenant);
  });
  return tenants.sort();
}
