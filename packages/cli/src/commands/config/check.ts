import { isDeepStrictEqual } from 'node:util';
import { bookieConfigSchema, bookieLimits } from '@daybook/bookie';
import { brokerConfigSchema, checkBrokerConfig } from '@daybook/broker';
import { configKeys, readConfigFile } from '@daybook/runtime';
import { advertised } from '../../common/free-port.ts';
import { readCredentials, readSecret } from '../../common/key-files.ts';
import { autoRecoveryProcessConfigSchema } from '../../members/autorecovery-config.ts';
import { bookieProcessConfigSchema } from '../../members/bookie-process-config.ts';
import { brokerProcessConfigSchema } from '../../members/broker-config.ts';
import { withKeysRead } from '../../members/broker-keys.ts';
import { checkBrokerTls } from '../../members/broker-tls.ts';
import { nodeParts } from '../../members/node-parts.ts';
import { loadSettings, type SettingOptions, settingsOf, withoutSecrets } from '../../members/settings.ts';
import { standaloneConfigSchema } from '../../members/standalone-config.ts';
import { refuseStrangers, requireClusterCredentials } from '../../members/strangers.ts';
import { factsText, type OutputOptions, printResult } from '../../terminal/output.ts';

const schemas = {
  standalone: standaloneConfigSchema,
  broker: brokerProcessConfigSchema,
  bookie: bookieProcessConfigSchema,
  autorecovery: autoRecoveryProcessConfigSchema,
};
type Role = keyof typeof schemas;

export interface CheckOptions extends SettingOptions, OutputOptions {
  role?: Role;
}

/** Runs the start-up checks that need no port, data directory or metadata store. */
export function checkConfig(options: CheckOptions): void {
  const role = options.role ?? inferRole(options);
  const schema = schemas[role];
  const config = loadSettings(schema, options, {});
  const parts = nodeParts(config);
  parts.certificates?.close();
  parts.metadataCertificates?.close();
  if ('metadata' in config) readCredentials(config.metadataCredentials);
  if ('metadata' in config && 'port' in config) advertised(config, config.port);
  if ('clusterName' in config) {
    refuseStrangers(config);
    const broker = withKeysRead(brokerConfigSchema.parse(settingsOf(brokerConfigSchema, config)));
    checkBrokerConfig(broker);
    checkBrokerTls(broker, parts);
  }
  if ('metadata' in config && role !== 'standalone') requireClusterCredentials(config, role);
  readSecret(config.metricsToken, 24);
  if ('dataDirectory' in config) {
    const directories = { journalDirectories: ['journal'], ledgerDirectories: ['ledgers'] };
    bookieLimits(bookieConfigSchema.parse({ ...directories, ...settingsOf(bookieConfigSchema, config) }));
  }
  const defaults = new Map(configKeys(schema).map((key) => [key.name, key.default]));
  const changed = Object.entries(withoutSecrets(schema, config)).filter(([name, value]) => !isDeepStrictEqual(value, defaults.get(name)));
  const settings = Object.fromEntries(changed);
  printResult(options, { role, settings }, () => `The configuration is valid for daybook ${role}.\n${factsText(settings)}`.trimEnd());
}

function inferRole({ config, set }: CheckOptions): Role {
  const file = config === undefined ? { values: {} } : readConfigFile(config);
  const inFile = 'values' in file ? Object.keys(file.values) : file.properties.flatMap(({ name, value }) => (value === '' ? [] : [name]));
  const has = (pattern: RegExp) => [...inFile, ...Object.keys(set)].some((name) => pattern.test(name));
  if (!has(/^(metadata|metadataStoreUrl|metadataServiceUri|zookeeperServers|zkServers)$/)) return 'standalone';
  return has(/^(bookiePort|bookieId|dataDirectory|journal.*|ledgerDirectories)$/) ? 'bookie' : 'broker';
}
