import { type ConfigKey, configErrors, unknownKeyText } from '@daybook/runtime';
import type { Property } from '@daybook/runtime/text';
import { enablesProtection } from './protections.ts';

/** A conversion returns undefined for a value that means "not set". */
type Alias = readonly [from: string, to: string, convert?: (value: string) => string | undefined];

/** In order of precedence. A key with Daybook's own name wins over all of its aliases. */
const aliases: readonly Alias[] = [
  ['bindAddress', 'host'],
  ['httpServerPort', 'httpPort'],
  ['metadataStoreUrl', 'metadata', zooKeeperUrl],
  ['metadataServiceUri', 'metadata', ledgersParentUrl],
  ['zookeeperServers', 'metadata', zooKeeperUrl],
  ['zkServers', 'metadata', zooKeeperUrl],
  ['zooKeeperSessionTimeoutMillis', 'metadataSessionTimeoutMs', (ms) => (Number(ms) <= 0 ? undefined : ms)],
  ['metadataStoreSessionTimeoutMillis', 'metadataSessionTimeoutMs'],
  ['zkTimeout', 'metadataSessionTimeoutMs'],
  ['bookkeeper_nettyMaxFrameSizeBytes', 'nettyMaxFrameSizeBytes'],
  ['journalDirectory', 'journalDirectories'],
  ['flushInterval', 'flushIntervalMs'],
  ['diskCheckInterval', 'diskCheckIntervalMs'],
  ['dbStorage_writeCacheMaxSizeMb', 'writeCacheMaxSizeMB'],
  ['dbStorage_readAheadCacheMaxSizeMb', 'readCacheMaxSizeMB'],
];

/** Other stores keep their scheme, so that validation rejects them. */
function zooKeeperUrl(value: string): string {
  const url = value.replace(/^metadata-store:/, '');
  if (/^(etcd|rocksdb|memory|oxia)(\+\w+)?:(?!\d)/.test(url)) return url;
  return `zk://${url.replace(/^zk(\+\w+)?:(\/\/|(?!\d+([,/]|$)))/, '').replaceAll(';', ',')}`;
}

/** Converts BookKeeper's metadata service URI to the URL of the store that contains `/ledgers`. */
export function ledgersParentUrl(uri: string): string {
  return zooKeeperUrl(uri.replace(/\/ledgers\/?$/, ''));
}

export interface ConfTarget {
  readonly file: string;
  readonly keys: readonly ConfigKey[];
  /** The port from the command line or the environment, which overrides the file's. */
  readonly port?: unknown;
  warn(text: string): void;
}

/**
 * Translates a Pulsar or BookKeeper `.conf` file to Daybook's settings and reports the keys that it ignores. Throws
 * `CONFIG_INVALID` if one of those enables a protection.
 */
export function translateConf(properties: readonly Property[], target: ConfTarget): Property[] {
  const { file, warn } = target;
  const names = target.keys.map(({ name }) => name);
  const given = properties.filter(({ value }) => value !== '');
  const settings = new Map(given.filter(({ name }) => names.includes(name)).map((one) => [one.name, one]));
  const ignored = new Map(given.filter(({ name }) => !names.includes(name)).map((one) => [one.name, one]));
  const portAlias: Alias = [names.includes('clusterName') ? 'webServicePort' : 'bookiePort', 'port'];
  for (const [from, name, convert = String] of [portAlias, ...aliases]) {
    const property = ignored.get(from);
    if (property === undefined || !names.includes(name)) continue;
    ignored.delete(from);
    const value = convert(property.value);
    if (value !== undefined && !settings.has(name)) settings.set(name, { ...property, name, value });
  }
  translateQuota(settings, ignored, names);
  addAdvertisedPort(settings, target);
  const refused = [...ignored.values()].filter((property) => enablesProtection(property, (name) => settings.has(name)));
  for (const { name } of refused) ignored.delete(name);
  if (ignored.size > 0) warn(`${file}: ignoring ${ignored.size} unsupported setting(s): ${[...ignored.keys()].join(', ')}`);
  if (settings.get('journalSyncData')?.value === 'false') warn(`${file}: with journalSyncData=false, a power failure can lose acknowledged messages`);
  const problem = ({ name, line }: Property, text: string) => `  ${name} (file ${file}, line ${line}): ${text}`;
  const problems = refused.map((one) =>
    problem(one, `enables a protection that would not take effect. Remove it, or see docs/security.md (${unknownKeyText(one.name, names)})`),
  );
  const plainPort = properties.find(({ name }) => name === 'webServicePort');
  if (plainPort?.value === '' && settings.has('webServicePortTls')) {
    problems.push(problem(plainPort, 'an empty value disables the unencrypted port, which Daybook always opens. Set a port and firewall it'));
  }
  if (problems.length > 0) throw configErrors.INVALID(problems.join('\n'));
  return [...settings.values()];
}

/** As in Pulsar, a positive limit in gigabytes wins over the limit in bytes. */
function translateQuota(settings: Map<string, Property>, ignored: Map<string, Property>, names: readonly string[]): void {
  const name = 'backlogQuotaDefaultLimitBytes';
  const quota = ignored.get('backlogQuotaDefaultLimitGB');
  if (quota === undefined || !names.includes(name)) return;
  ignored.delete(quota.name);
  if (!(Number(quota.value) <= 0)) settings.set(name, { ...quota, name, value: String(Math.round(Number(quota.value) * 2 ** 30)) });
}

/** Pulsar and BookKeeper advertise a host alone. */
function addAdvertisedPort(settings: Map<string, Property>, target: ConfTarget): void {
  const address = settings.get('advertisedAddress');
  const port = Number(target.port ?? settings.get('port')?.value ?? target.keys.find(({ name }) => name === 'port')?.default);
  if (address !== undefined && !address.value.includes(':') && port > 0)
    settings.set(address.name, { ...address, value: `${address.value}:${port}` });
}
