import { resultsOf } from '../../../../common/contract/calls.ts';
import { type QuotaValues, quotaNames, quotaUnits, sumOfUsage } from '../../../../common/contract/quotas.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { noContent } from '../../answer.ts';
import type { Call } from '../../call.ts';
import { doesIfMatch, type JsonSchema, objectWith, type Routes, tells } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';
import { requireVersion, versionedAnswer } from '../base/versions.ts';

const tenantPath = '/admin/v2/tenants/:tenant';
const valueText = `a whole number from 0 to ${Number.MAX_SAFE_INTEGER}`;

const quotasSchema: JsonSchema = {
  type: 'object',
  description: 'quotas must be a JSON object',
  properties: Object.fromEntries(
    quotaNames.map((name) => [name, { type: 'integer', description: `${name} (${quotaUnits[name]}) must be ${valueText}; 0 is no limit` }]),
  ),
};
const amount: JsonSchema = objectWith({ used: { type: 'integer' }, limit: { type: 'integer' } });
const usageSchema: JsonSchema = { type: 'object', properties: Object.fromEntries(quotaNames.map((name) => [name, amount])) };

/** Daybook's own routes: Pulsar has no quotas for tenants. */
export function addTenantQuotaRoutes(routes: Routes, context: RouteContext): void {
  const { quotas } = context.broker;
  const path = `${tenantPath}/quotas`;
  routes.add('GET', path, 'tenant admin', tells("Returns a tenant's quotas", quotasSchema), async (call) =>
    versionedAnswer(await quotas.get(call.tenant())),
  );
  routes
    .at(path, 'superuser')
    .put('', doesIfMatch("Replaces a tenant's quotas", { body: quotasSchema }), async (call) => {
      const given = givenQuotas(call);
      await quotas.set(call.tenant(), given, (before) => requireVersion(call, before));
      return { ...noContent, audited: given };
    })
    .delete('', doesIfMatch("Removes a tenant's quotas"), (call) => quotas.set(call.tenant(), {}, (before) => requireVersion(call, before)));
  routes.add('GET', `${tenantPath}/usage`, 'tenant admin', tells("Returns a tenant's usage and limit for each quota", usageSchema), (call) =>
    usageOf(context, call),
  );
}

function givenQuotas(call: Call): QuotaValues {
  const given = call.json<Record<string, unknown>>();
  if (given === undefined || given === null) throw new Refused(400, 'The request entity cannot be empty.');
  for (const [name, value] of Object.entries(given)) {
    if (!Object.hasOwn(quotaUnits, name)) throw new Refused(400, `There is no quota ${name.slice(0, 60)}: the quotas are ${quotaNames.join(', ')}`);
    if (!Number.isSafeInteger(value) || Number(value) < 0) throw new Refused(400, `${name} must be ${valueText}; 0 is no limit`);
  }
  return given;
}

async function usageOf(context: RouteContext, call: Call): Promise<Record<string, { used: number; limit: number }>> {
  const { broker } = context;
  const { quotas, settings } = broker;
  const tenant = call.tenant();
  const limits = { maxNamespaces: await settings.limit('maxNamespacesPerTenant'), ...(await quotas.get(tenant)) };
  const [stored, ofBrokers] = await Promise.all([quotas.storedUsage(tenant), broker.cluster.everywhere(call).call('usage', { tenant })]);
  const used = sumOfUsage([stored, ...resultsOf(ofBrokers)]);
  return Object.fromEntries(quotaNames.map((name) => [name, { used: used[name], limit: limits[name] ?? 0 }]));
}
