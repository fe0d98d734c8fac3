import { checkClustersExist } from '../../../../cluster/policies/directory.ts';
import type { TenantInfo } from '../../../../common/contract/broker.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Call } from '../../call.ts';
import { discards, does, doesIfMatch, type JsonSchema, names, type Routes, tells } from '../../route.ts';
import { deletionOf, isForcedByName, namespaceDeletionQuery } from '../base/incarnations.ts';
import { checkForceAllowed, type RouteContext, requireTenant } from '../base/route-context.ts';
import { requireVersion, versionedAnswer } from '../base/versions.ts';

const tenantSchema: JsonSchema = {
  type: ['object', 'null'],
  description: 'TenantInfo must be a JSON object',
  properties: { adminRoles: texts('adminRoles'), allowedClusters: texts('allowedClusters') },
};

function texts(name: string): JsonSchema {
  return { type: ['array', 'null'], items: { type: 'string' }, description: `${name} must be an array of strings` };
}

/** `/admin/v2/tenants`. */
export function addTenantRoutes(routes: Routes, context: RouteContext): void {
  const { directory } = context.broker;
  const infoOf = async (call: Call): Promise<TenantInfo> => {
    const info = tenantInfo(call);
    checkClustersExist(info.allowedClusters, await directory.clusters());
    return info;
  };
  routes
    .at('/admin/v2/tenants', 'superuser')
    .get('', tells('Lists the tenants', names), () => directory.tenants())
    .get('/:tenant', tells("Returns a tenant's admin roles and allowed clusters", tenantSchema), async (call) =>
      versionedAnswer(shown(await requireTenant(context.broker, call))),
    )
    .put('/:tenant', does('Creates a tenant', { body: tenantSchema }), async (call) => {
      const name = call.tenant();
      await directory.createTenant(name, await infoOf(call));
    })
    .post('/:tenant', doesIfMatch('Updates a tenant', { body: tenantSchema }), async (call) =>
      directory.updateTenant(call.tenant(), await infoOf(call), (before) => requireVersion(call, shown(before))),
    )
    .delete(
      '/:tenant',
      discards('Deletes an empty tenant; with force, also its namespaces and topics', { querystring: namespaceDeletionQuery }),
      async (call) => {
        const name = call.tenant();
        if ((await directory.tenant(name)) === undefined) throw new Refused(404, "Tenant doesn't exist");
        if (isForcedByName(call)) await checkForceAllowed(context, 'Tenant');
        if (isForcedByName(call) && (await directory.namespaces(name)).length > 0) await checkForceAllowed(context, 'Namespace');
        await context.broker.admin.deleteTenant(name, call, deletionOf(call));
      },
    );
}

function shown({ adminRoles, allowedClusters }: TenantInfo): TenantInfo {
  return { adminRoles, allowedClusters };
}

function tenantInfo(call: Call): TenantInfo {
  const body = call.json<Partial<TenantInfo>>();
  if (body === undefined || body === null) throw new Refused(412, 'TenantInfo is null');
  const allowedClusters = [...new Set(body.allowedClusters)];
  const adminRoles = [...new Set(body.adminRoles)];
  if (!body.allowedClusters) throw new Refused(412, 'Clusters cannot be null');
  if (allowedClusters.length === 0 || allowedClusters.some((name) => name.trim() === '')) throw new Refused(412, 'Clusters cannot be empty or blank');
  if (adminRoles.some((role) => role !== role.trim())) throw new Refused(412, 'AdminRoles contains whitespace in the beginning or end.');
  return { adminRoles, allowedClusters };
}
