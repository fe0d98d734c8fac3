import type { MigrationTarget } from '../../../../common/contract/cluster-migration.ts';
import { checkClusterRecord } from '../../../../features/replication/remote/cluster-access.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Call } from '../../call.ts';
import { namespacePath } from '../../call.ts';
import { does, flag, type JsonSchema, object, query, type Routes, tells } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';
import { requireCluster } from '../base/route-context.ts';

const urlFields = ['serviceUrl', 'serviceUrlTls', 'brokerServiceUrl', 'brokerServiceUrlTls'] as const;
const targetSchema: JsonSchema = {
  type: ['object', 'null'],
  description: `the body must be an object with the new cluster's addresses: ${urlFields.join(', ')}`,
  properties: Object.fromEntries(urlFields.map((field) => [field, { type: ['string', 'null'], maxLength: 2000 }])),
};

/** Sends clients to another cluster: docs/geo-replication.md. */
export function addClusterMigrationRoutes(routes: Routes, { broker }: RouteContext): void {
  const { settings, directory, clusterName } = broker;
  const isLocal = async (call: Call): Promise<boolean> => {
    await requireCluster(broker, call);
    return call.parameter('cluster') === clusterName;
  };
  routes
    .at('/admin/v2/clusters/:cluster/migrate', 'superuser')
    .get('', tells("Returns this cluster's migration state", object('migrated, migratedClusterUrl')), async (call) => {
      const migration = (await isLocal(call)) ? await settings.migration() : undefined;
      if (migration === undefined) throw new Refused(404, 'The cluster has not migrated');
      return migration;
    })
    .post(
      '',
      does("Sends this cluster's clients to another cluster, or stops that", { body: targetSchema, querystring: query({ migrated: flag }) }),
      async (call) => {
        if (!(await isLocal(call))) throw new Refused(412, `This is cluster ${clusterName}: send the request to the cluster that is migrated`);
        const migrated = call.flag('migrated');
        const target = givenTarget(call);
        const isCleared = !migrated && Object.keys(target).length === 0;
        if (!isCleared && (target.brokerServiceUrl ?? target.brokerServiceUrlTls) === undefined)
          throw new Refused(400, 'A migration needs the brokerServiceUrl or brokerServiceUrlTls of the new cluster');
        await settings.setMigration(isCleared ? undefined : { migrated, migratedClusterUrl: target });
      },
    );
  routes.add(
    'POST',
    `${namespacePath}/migration`,
    'superuser',
    does("Sends a namespace's clients to another cluster, or stops that", { body: { type: 'boolean', description: 'true or false' } }),
    async (call) => {
      const migrated = call.json<boolean>() === true;
      if (migrated && (await settings.migration()) === undefined)
        throw new Refused(412, `Set the new cluster's addresses first: POST /admin/v2/clusters/${clusterName}/migrate?migrated=false`);
      await directory.updateNamespace(call.namespaceName(), (before) => ({ ...before, migrated }));
    },
  );
}

function givenTarget(call: Call): MigrationTarget {
  const body = call.json<Record<string, string | null>>() ?? {};
  const target = Object.fromEntries(urlFields.flatMap((field) => (body[field] ? [[field, body[field]]] : [])));
  for (const [field, url] of Object.entries(target)) checkClusterRecord('to migrate to', { [field]: url });
  return target;
}
