import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isLoopback } from '@daybook/broker';
import { openZooKeeperStore } from '@daybook/metadata/zookeeper';
import { configKeys } from '@daybook/runtime';
import { RealClock } from '@daybook/runtime/real';
import { readCredentials } from '../common/key-files.ts';
import { KeyFolder } from '../common/key-folder.ts';
import { brokerProcessConfigSchema } from '../members/broker-config.ts';

export interface KeysRequest {
  readonly host: string;
  readonly settings: Readonly<Record<string, string>>;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

export interface ClusterKeys {
  /** The members' settings for generated files. They include none that the user has given. */
  readonly settings: Readonly<Record<string, string>>;
  /** The variables with which commands reach the cluster. */
  readonly variables: Readonly<Record<string, string>>;
  /** Generated or given. */
  readonly metadataCredentials: string | undefined;
}

/** The settings with which brokers can verify a client. */
const verifiers = ['tokenSecretKey', 'tokenPublicKey', 'openIDAllowedTokenIssuers', 'basicAuthConf', 'tlsTrustCertsFilePath'];

const variableOf = (name: string): string => configKeys(brokerProcessConfigSchema).find((key) => key.name === name)?.environmentName ?? name;

/**
 * Generates what a local cluster lacks: token keys on a network address, and the credentials of bookies and ZooKeeper whenever
 * brokers authenticate. A folder that has those credentials keeps using them, because its metadata requires them.
 */
export async function provideKeys(folder: string, { host, settings, environment }: KeysRequest): Promise<ClusterKeys> {
  const given = (name: string): string | undefined => settings[name] ?? environment[variableOf(name)];
  const isOn = (name: string): boolean => given(name)?.toLowerCase() === 'true';
  const keys = new KeyFolder(folder);
  const own: Record<string, string> = {};
  const variables: Record<string, string> = {};
  const isExposed = !isLoopback(host) && !isOn('allowAnonymous');
  const authenticates = given('authenticationEnabled') === undefined ? isExposed : isOn('authenticationEnabled');
  const needsTokens = authenticates && verifiers.every((name) => given(name) === undefined);
  if (authenticates) own.authenticationEnabled = 'true';
  if (needsTokens) {
    await keys.createTokenKeys(given('superUserRoles')?.split(',')[0]?.trim() || 'admin');
    Object.assign(own, { superUserRoles: 'admin', tokenSecretKey: `file:${join(folder, 'secret*.key')}` });
    variables.DAYBOOK_TOKEN = `file:${keys.files.adminToken}`;
  }
  if ((authenticates && !isOn('allowAnonymous')) || existsSync(keys.files.metadataCredentials)) {
    keys.createClusterCredentials();
    for (const name of ['clusterSecret', 'metadataCredentials'] as const) {
      own[name] = `file:${keys.files[name]}`;
      if (given(name) === undefined) variables[variableOf(name)] = own[name];
    }
    if (authenticates && given('authenticateMetricsEndpoint')?.toLowerCase() !== 'false') own.metricsToken = `file:${keys.files.metricsToken}`;
  }
  const missing = Object.entries(own).filter(([name]) => given(name) === undefined);
  return { settings: Object.fromEntries(missing), variables, metadataCredentials: given('metadataCredentials') ?? own.metadataCredentials };
}

/** Closes the nodes that the cluster created before it had credentials. */
export async function protectMetadata(url: string, credentials: string): Promise<void> {
  const store = await openZooKeeperStore({ url, clock: new RealClock(), credentials: readCredentials(credentials) });
  await store.setOpen(false).finally(() => store.close());
}
