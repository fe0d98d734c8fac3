import type { Command } from 'commander';
import { cliErrors } from '../../common/errors.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { list } from './calls.ts';

interface RecordOptions extends ConnectionOptions {
  readonly serviceUrl?: string;
  readonly brokerUrl?: string;
  readonly remoteToken?: string;
  readonly remoteCa?: string;
  readonly remoteCert?: string;
  readonly remoteKey?: string;
  readonly listener?: string;
  readonly replicatorRoles?: string;
}

type ClusterRecord = Record<string, unknown>;

const tokenPlugin = 'org.apache.pulsar.client.impl.auth.AuthenticationToken';

/** The record with the given options applied. An empty value removes a field. */
export function changedRecord(before: ClusterRecord, options: RecordOptions): ClusterRecord {
  const record = { ...before };
  const set = (field: string, value: string | undefined): void => {
    if (value !== undefined) record[field] = value || undefined;
  };
  for (const [field, flag, url, plain, tls] of [
    ['serviceUrl', '--service-url', options.serviceUrl, 'http://', 'https://'],
    ['brokerServiceUrl', '--broker-url', options.brokerUrl, 'pulsar://', 'pulsar+ssl://'],
  ] as const) {
    if (url === undefined) continue;
    const isTls = url.startsWith(tls);
    if (url !== '' && !isTls && !url.startsWith(plain)) throw cliErrors.USAGE(`${flag}: expected ${plain}HOST:PORT or ${tls}HOST:PORT`);
    set(field, isTls ? '' : url);
    set(`${field}Tls`, isTls ? url : '');
    // Brokers use a TLS address whenever there is no plain one.
    record.brokerClientTlsEnabled = !record.serviceUrl && !record.brokerServiceUrl;
  }
  const { remoteToken: token } = options;
  set('authenticationPlugin', token && tokenPlugin);
  set('authenticationParameters', token && (token.startsWith('file:') ? token : `token:${token}`));
  set('brokerClientTrustCertsFilePath', options.remoteCa);
  set('brokerClientCertificateFilePath', options.remoteCert);
  set('brokerClientKeyFilePath', options.remoteKey);
  set('listenerName', options.listener);
  if (options.replicatorRoles !== undefined) record.replicatorRoles = list(options.replicatorRoles);
  return record;
}

export function addClusterCommands(clusters: Command): void {
  const add = (name: string, description: string, isNew: boolean): Command =>
    withConnection(clusters.command(name))
      .description(description)
      .argument('<cluster>', "the remote cluster's clusterName")
      .option('--service-url <url>', 'its REST address: http://HOST:PORT or https://HOST:PORT')
      .option('--broker-url <url>', 'its binary address: pulsar://HOST:PORT or pulsar+ssl://HOST:PORT')
      .option('--remote-token <token>', 'the token to show there, or file:PATH on every broker')
      .option('--remote-ca <path>', 'the certificates to trust there: a PEM file on every broker')
      .option('--remote-cert <path>', 'the client certificate to show there: a PEM file on every broker')
      .option('--remote-key <path>', 'the key of that certificate')
      .option('--listener <name>', 'which of its advertised listeners to use')
      .option('--replicator-roles <roles>', 'the roles that may replicate from it into this cluster, comma-separated')
      .action(async (cluster: string, options: RecordOptions) => {
        const { admin } = clientOf(options);
        const path = pathOf('cluster', cluster);
        const before = isNew ? {} : ((await admin.call('GET', path)) as ClusterRecord);
        await admin.call(isNew ? 'PUT' : 'POST', path, changedRecord(before, options));
      });
  add('create', 'register a remote cluster', true);
  add('update', 'change the given fields of a cluster; an empty value removes one', false);
}

export function addTenantClustersCommand(tenants: Command): void {
  withConnection(tenants.command('set-clusters'))
    .description('replace the clusters that a tenant may use')
    .argument('<tenant>')
    .argument('<clusters>', 'comma-separated')
    .action(async (tenant: string, clusters: string, options: ConnectionOptions) => {
      const { admin } = clientOf(options);
      const path = pathOf('tenant', tenant);
      await admin.call('POST', path, { ...((await admin.call('GET', path)) as object), allowedClusters: list(clusters) });
    });
}

function pathOf(kind: 'cluster' | 'tenant', name: string): string {
  if (name === '') throw cliErrors.USAGE(`<${kind}> must not be empty`);
  return `/admin/v2/${kind}s/${encodeURIComponent(name)}`;
}
