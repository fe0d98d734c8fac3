import { isolationOf, isolationRule } from '../../../../cluster/ownership/isolation.js';
import { withKeptFields, withoutClusterSecrets } from '../../../../cluster/policies/cluster-secrets.js';
import type { NamedRecords } from '../../../../common/contract/broker.js';
import { checkClusterRecord } from '../../../../features/replication/remote/cluster-access.js';
import { Refused } from '../../../shared/error-mapping.js';
import { notSupported } from '../../answer.js';
import type { Call } from '../../call.js';
import { does, done, type JsonSchema, names, notYet, object, type Routes, tells } from '../../route.js';
import type { RouteContext } from '../base/route-context.js';

/** Values that Pulsar prints for a cluster that does not set them. */
const clusterDefaults = {
  brokerClientTlsEnabled: false,
  tlsAllowInsecureConnection: false,
  brokerClientTlsEnabledWithKeyStore: false,
  brokerClientTlsTrustStoreType: 'JKS',
  brokerClientTlsKeyStoreType: 'JKS',
  brokerClientSslFactoryPlugin: 'org.apache.pulsar.common.util.DefaultPulsarSslFactory',
};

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
  const existing = async (name: string): Promise<Record<string, unknown>> => {
    const data = await directory.cluster(name);
    if (data === undefined) throw new Refused(404, 'Cluster does not exist');
    return data;
  };
  // No broker connects to its own cluster by this record.
  const checked = (name: string, record: Record<string, unknown>): Record<string, unknown> => {
    if (name !== broker.clusterName) checkClusterRecord(name, record);
    return record;
  };
  routes
    .add('GET', '/admin/v2/clusters', 'known', tells('Lists the clusters', names), async () =>
      (await directory.clusters()).filter((name) => name !== 'global'),
    )
    .add(
      'GET',
      '/admin/v2/clusters/:cluster',
      'superuser',
      tells("Returns a cluster's record, without its secrets", clusterSchema),
      async (call) => ({ ...clusterDefaults, ...withoutClusterSecrets(await existing(call.parameter('cluster'))) }),
    )
    .add('PUT', '/admin/v2/clusters/:cluster', 'superuser', tells('Registers a cluster', done, { body: clusterSchema }), async (call) => {
      const name = call.cluster();
      await directory.createCluster(name, checked(name, clusterData(call)));
    })
    .add(
      'POST',
      '/admin/v2/clusters/:cluster',
      'superuser',
      tells("Replaces a cluster's record; omitted credentials and roles stay", done, { body: clusterSchema }),
      async (call) => {
        const [name, data] = [call.cluster(), clusterData(call)];
        await directory.updateCluster(name, checked(name, withKeptFields(data, await existing(name))));
      },
    )
    .add('DELETE', '/admin/v2/clusters/:cluster', 'superuser', does('Deletes an unused cluster'), (call) =>
      directory.deleteCluster(call.parameter('cluster')),
    )
    .add(
      'GET',
      `${one}/peers`,
      'superuser',
      tells("Lists a cluster's peer clusters", { description: 'cluster names, or an empty body' }),
      async (call) => (await existing(call.parameter('cluster'))).peerClusterNames,
    )
    .add('POST', `${one}/peers`, 'superuser', does("Sets a cluster's peer clusters", { body: names }), async (call) => {
      const name = call.parameter('cluster');
      const data = await existing(name);
      const peers = call.json<string[]>() ?? [];
      if (peers.includes(name)) throw new Refused(412, `${name} itself can't be part of peer-list`);
      const known = await directory.clusters();
      const unknown = peers.find((peer) => !known.includes(peer));
      if (unknown !== undefined) throw new Refused(412, `Peer cluster ${unknown} does not exist`);
      await directory.updateCluster(name, { ...data, peerClusterNames: peers });
    });
  addRecords(
    routes,
    { path: 'failureDomains', what: 'Failure domains', schema: domainSchema, deletedStatus: 200 },
    {
      records: (call) => directory.failureDomains(call.parameter('cluster')),
      existing,
      missing: (name, cluster) => `Domain ${name} for cluster ${cluster} does not exist`,
    },
  );
  addIsolationRoutes(routes, broker, existing);
  routes.add('*', '/admin/v2/clusters/:cluster/*', 'superuser', notYet, async (call) => {
    await existing(call.parameter('cluster'));
    throw notSupported(`Cluster setting ${call.parameter('*').split('/', 1)[0]}`);
  });
}

function addIsolationRoutes(routes: Routes, broker: RouteContext['broker'], existing: RecordRoutes['existing']): void {
  const { directory } = broker;
  const isolation = `${one}/namespaceIsolationPolicies/brokers`;
  const policiesIn = async (call: Call) => {
    await existing(call.parameter('cluster'));
    return directory.isolationRules(call.parameter('cluster')).all();
  };
  const ofBroker = object('brokerName, policyName, namespaceRegex, primary');
  routes
    .add(
      'GET',
      isolation,
      'superuser',
      tells('Returns the namespace isolation policies of each broker', { type: 'array', items: ofBroker }),
      async (call) => {
        const policies = await policiesIn(call);
        return (await broker.liveBrokers()).map((brokerId) => isolationOf(brokerId, policies));
      },
    )
    .add('GET', `${isolation}/:broker`, 'superuser', tells('Returns the namespace isolation policies of one broker', ofBroker), async (call) =>
      isolationOf(call.parameter('broker'), await policiesIn(call)),
    );
  addRecords(
    routes,
    { path: 'namespaceIsolationPolicies', what: 'Namespace isolation policies', schema: isolationSchema, deletedStatus: 204 },
    {
      records: (call) => directory.isolationRules(call.parameter('cluster')),
      existing,
      check: isolationRule,
      missing: (name, cluster) => `Cannot find NamespaceIsolationPolicy ${name} for cluster ${cluster}`,
    },
  );
}

interface RecordRoutes {
  records(call: Call): NamedRecords;
  existing(cluster: string): Promise<unknown>;
  missing(name: string, cluster: string): string;
  /** Refuses what the schema cannot. */
  check?(record: Record<string, unknown>): void;
}

/** All of one kind below a cluster, and each by its name. */
function addRecords(
  routes: Routes,
  { path, what, schema, deletedStatus }: { path: string; what: string; schema: JsonSchema; deletedStatus: 200 | 204 },
  { records, existing, missing, check }: RecordRoutes,
): void {
  const found = async (call: Call): Promise<Record<string, unknown>> => {
    const cluster = call.parameter('cluster');
    await existing(cluster);
    const record = await records(call).get(call.parameter('name'));
    if (record === undefined) throw new Refused(404, missing(call.parameter('name'), cluster));
    return record;
  };
  routes
    .add('GET', `${one}/${path}`, 'superuser', tells(what, object('by name')), async (call) => {
      await existing(call.parameter('cluster'));
      return records(call).all();
    })
    .add('GET', `${one}/${path}/:name`, 'superuser', tells(`${what}: returns one`, schema), found)
    .add('POST', `${one}/${path}/:name`, 'superuser', does(`${what}: sets one`, { body: schema }), async (call) => {
      await existing(call.parameter('cluster'));
      const record = call.json<Record<string, unknown>>() ?? {};
      check?.(record);
      await records(call).set(call.parameter('name'), record);
    })
    .add('DELETE', `${one}/${path}/:name`, 'superuser', { summary: `${what}: deletes one`, response: { [deletedStatus]: done } }, async (call) => {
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
