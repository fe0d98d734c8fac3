import type { BrokerApi } from '../../../../admin/broker-api.ts';
import { isolationOf, isolationRule } from '../../../../cluster/ownership/isolation.ts';
import { withKeptFields, withoutClusterSecrets } from '../../../../cluster/policies/cluster-secrets.ts';
import { clusterDefaults } from '../../../../cluster/policies/directory.ts';
import type { StoredRecords } from '../../../../cluster/policies/named-records.ts';
import { checkClusterRecord } from '../../../../features/replication/remote/cluster-access.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { notSupported } from '../../answer.ts';
import type { Call } from '../../call.ts';
import { does, done, type JsonSchema, listOf, names, notYet, object, type Routes, tells } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';
import { requireCluster } from '../base/route-context.ts';

const schemes: Record<string, string> = {
  serviceUrl: 'http:',
  serviceUrlTls: 'https:',
  brokerServiceUrl: 'pulsar:',
  brokerServiceUrlTls: 'pulsar+ssl:',
};

const clusterSchema: JsonSchema = {
  type: ['object', 'null'],
  description: 'cluster data must be a JSON object',
  properties: {
    ...Object.fromEntries(Object.entries(schemes).map(([field, scheme]) => [field, { description: `an address, ${scheme}//...` }])),
    authenticationPlugin: { description: "the Java class name of Pulsar's AuthenticationToken or AuthenticationTls" },
    authenticationParameters: { description: 'token:TOKEN or file:PATH, or tlsCertFile:PATH,tlsKeyFile:PATH; never returned' },
    brokerClientTlsEnabled: { description: 'whether to use the TLS addresses' },
    brokerClientTrustCertsFilePath: { description: 'a PEM file on every broker' },
    replicatorRoles: { type: ['array', 'null'], items: { type: 'string' }, description: 'replicatorRoles must be an array of strings' },
  },
};

const one = '/admin/v2/clusters/:cluster';
const domainSchema: JsonSchema = {
  type: 'object',
  description: 'a failure domain must be {"brokers": ["host:port", ...]}',
  properties: { brokers: names },
};
const isolationSchema: JsonSchema = {
  type: 'object',
  description:
    'an isolation policy must be {"namespaces": [...], "primary": [...], "secondary": [...], "auto_failover_policy": ' +
    '{...}}, with lists of regular expressions',
  properties: { namespaces: names, primary: names, secondary: names, auto_failover_policy: { type: ['object', 'null'] } },
};

/** `/admin/v2/clusters`. */
export function addClusterRoutes(routes: Routes, { broker }: RouteContext): void {
  const { directory } = broker;

  // No broker connects to its own cluster by this record.
  const checked = (name: string, record: Record<string, unknown>): Record<string, unknown> => {
    if (name !== broker.clusterName) checkClusterRecord(name, record);
    return record;
  };
  routes.add('GET', '/admin/v2/clusters', 'known', tells('Lists the clusters', names), async () =>
    (await directory.clusters()).filter((name) => name !== 'global'),
  );
  routes
    .at(one, 'superuser')
    .get('', tells("Returns a cluster's record, without its secrets", clusterSchema), async (call) => ({
      ...clusterDefaults,
      ...withoutClusterSecrets(await requireCluster(broker, call)),
    }))
    .put('', tells('Registers a cluster', done, { body: clusterSchema }), async (call) => {
      const name = call.cluster();
      await directory.createCluster(name, checked(name, clusterData(call)));
    })
    .post('', tells("Replaces a cluster's record; omitted credentials and roles stay", done, { body: clusterSchema }), async (call) => {
      const name = call.cluster();
      const data = clusterData(call);
      await directory.updateCluster(name, checked(name, withKeptFields(data, await requireCluster(broker, call))));
    })
    .delete('', does('Deletes an unused cluster'), (call) => directory.deleteCluster(call.parameter('cluster')))
    .get(
      '/peers',
      tells("Lists a cluster's peer clusters", { description: 'cluster names, or an empty body' }),
      async (call) => (await requireCluster(broker, call)).peerClusterNames,
    )
    .post('/peers', does("Sets a cluster's peer clusters", { body: names }), async (call) => {
      const name = call.parameter('cluster');
      const data = await requireCluster(broker, call);
      const peers = call.json<string[]>() ?? [];
      if (peers.includes(name)) throw new Refused(412, `${name} itself can't be part of peer-list`);
      const known = await directory.clusters();
      const unknown = peers.find((peer) => !known.includes(peer));
      if (unknown !== undefined) throw new Refused(412, `Peer cluster ${unknown} does not exist`);
      await directory.updateCluster(name, { ...data, peerClusterNames: peers });
    });
  addRecords(routes, broker, {
    path: 'failureDomains',
    what: 'Failure domains',
    schema: domainSchema,
    deletedStatus: 200,
    records: (call) => directory.failureDomains(call.parameter('cluster')),
    missing: (name, cluster) => `Domain ${name} for cluster ${cluster} does not exist`,
  });
  addIsolationRoutes(routes, broker);
  routes.add('*', '/admin/v2/clusters/:cluster/*', 'superuser', notYet, async (call) => {
    await requireCluster(broker, call);
    throw notSupported(`Cluster setting ${call.parameter('*').split('/', 1)[0]}`);
  });
}

function addIsolationRoutes(routes: Routes, broker: BrokerApi): void {
  const { directory } = broker;
  const policiesIn = async (call: Call) => {
    await requireCluster(broker, call);
    return directory.isolationRules(call.parameter('cluster')).all();
  };
  const ofBroker = object('brokerName, policyName, namespaceRegex, primary');
  routes
    .at(`${one}/namespaceIsolationPolicies/brokers`, 'superuser')
    .get('', tells('Returns the namespace isolation policies of each broker', listOf(ofBroker)), async (call) => {
      const policies = await policiesIn(call);
      return (await broker.liveBrokers()).map((brokerId) => isolationOf(brokerId, policies));
    })
    .get('/:broker', tells('Returns the namespace isolation policies of one broker', ofBroker), async (call) =>
      isolationOf(call.parameter('broker'), await policiesIn(call)),
    );
  addRecords(routes, broker, {
    path: 'namespaceIsolationPolicies',
    what: 'Namespace isolation policies',
    schema: isolationSchema,
    deletedStatus: 204,
    records: (call) => directory.isolationRules(call.parameter('cluster')),
    check: isolationRule,
    missing: (name, cluster) => `Cannot find NamespaceIsolationPolicy ${name} for cluster ${cluster}`,
  });
}

interface RecordRoutes {
  readonly path: string;
  readonly what: string;
  readonly schema: JsonSchema;
  readonly deletedStatus: 200 | 204;
  records(call: Call): StoredRecords;
  missing(name: string, cluster: string): string;
  /** Refuses what the schema cannot. */
  check?(record: Record<string, unknown>): void;
}

/** All of one kind below a cluster, and each by its name. */
function addRecords(routes: Routes, broker: BrokerApi, { path, what, schema, deletedStatus, records, missing, check }: RecordRoutes): void {
  const found = async (call: Call): Promise<Record<string, unknown>> => {
    await requireCluster(broker, call);
    const record = await records(call).get(call.parameter('name'));
    if (record === undefined) throw new Refused(404, missing(call.parameter('name'), call.parameter('cluster')));
    return record;
  };
  routes
    .at(`${one}/${path}`, 'superuser')
    .get('', tells(what, object('by name')), async (call) => {
      await requireCluster(broker, call);
      return records(call).all();
    })
    .get('/:name', tells(`${what}: returns one`, schema), found)
    .post('/:name', does(`${what}: sets one`, { body: schema }), async (call) => {
      await requireCluster(broker, call);
      const record = call.json<Record<string, unknown>>() ?? {};
      check?.(record);
      await records(call).set(call.parameter('name'), record);
    })
    .delete('/:name', { summary: `${what}: deletes one`, response: { [deletedStatus]: done } }, async (call) => {
      await found(call);
      await records(call).delete(call.parameter('name'));
    });
}

function clusterData(call: Call): Record<string, unknown> {
  const body = call.json<Record<string, unknown>>();
  if (body === undefined || body === null) throw new Refused(400, 'cluster data is required');
  for (const [field, scheme] of Object.entries(schemes)) {
    const url = body[field];
    if (url === undefined || url === null || url === '') continue;
    if (typeof url !== 'string' || !url.startsWith(`${scheme}//`)) throw new Refused(400, `Illegal ${field}: it must start with ${scheme}//`);
    if (url.includes('@')) throw new Refused(400, `Illegal ${field}: put credentials in authenticationParameters`);
  }
  return Object.fromEntries(Object.entries(body).filter(([, value]) => value !== null));
}
