import { configKeys, type DeepReadonly, loadConfig } from '@daybook/runtime';
import type { Command } from 'commander';
import type { ZodObject, z } from 'zod';
import { property } from '../terminal/option-values.ts';
import { printWarning } from '../terminal/output.ts';
import { adaptToIpv6 } from './pod-network.ts';
import { translateConf } from './pulsar-conf.ts';

/** Variables with our prefix that are not settings of a server. */
export const otherVariables: readonly string[] = [
  'DAYBOOK_CONFIG',
  'DAYBOOK_CONTEXTS',
  'DAYBOOK_DEBUG',
  // For bookies and autorecovery; whole clusters share their variables.
  'DAYBOOK_HTTP_SERVER_TLS_ENABLE',
  'DAYBOOK_JAVA',
  'DAYBOOK_KILL_ROUNDS',
  'DAYBOOK_TOKEN',
  'DAYBOOK_URL',
  'DAYBOOK_WITHOUT_ZOOKEEPER',
  'DAYBOOK_ZOOKEEPER_CLASSPATH',
];

const clusterVariables = [
  'DAYBOOK_METADATA',
  'DAYBOOK_METADATA_CREDENTIALS',
  'DAYBOOK_METADATA_TLS_CERTIFICATE_FILE_PATH',
  'DAYBOOK_METADATA_TLS_KEY_FILE_PATH',
  'DAYBOOK_METADATA_TLS_TRUST_CERTS_FILE_PATH',
  'DAYBOOK_CLUSTER_SECRET',
  'DAYBOOK_BOOKKEEPER_TLS_CERTIFICATE_FILE_PATH',
  'DAYBOOK_BOOKKEEPER_TLS_KEY_FILE_PATH',
  'DAYBOOK_BOOKKEEPER_TLS_TRUST_CERTS_FILE_PATH',
];

export interface SettingOptions {
  config?: string;
  set: Record<string, string>;
}

/** The options by which every server takes its settings. */
export function withSettings(command: Command): Command {
  return withSet(
    command.option(
      '--config <file>',
      'settings file: JSON, or a Pulsar or BookKeeper .conf file (default: DAYBOOK_CONFIG)',
      process.env.DAYBOOK_CONFIG,
    ),
  );
}

/** The same without a file. */
export function withSet(command: Command): Command {
  return command
    .option('--set <name=value>', 'override a setting from docs/configuration.md (repeatable)', property, {})
    .option('--log-format <format>', 'text or json')
    .option('--log-level <level>', 'debug, info, warn or error');
}

/** File < environment < flags; `flags` are the command's own options under the names of their settings. */
export function loadSettings<Schema extends ZodObject>(
  schema: Schema,
  options: SettingOptions & { logFormat?: string; logLevel?: string },
  flags: Readonly<Record<string, unknown>>,
): DeepReadonly<z.output<Schema>> {
  return loadConfig({
    schema,
    file: options.config,
    translate: (properties, keys) =>
      translateConf(properties, {
        file: String(options.config),
        keys,
        port: flags.port ?? options.set.port ?? process.env.DAYBOOK_PORT,
        warn: printWarning,
      }),
    environment: adaptToIpv6(process.env),
    // Set for `daybook ledger`, it says nothing to a process without a cluster.
    environmentIgnored: 'metadata' in schema.shape ? otherVariables : [...otherVariables, ...clusterVariables],
    flags: { ...options.set, ...given({ logFormat: options.logFormat, logLevel: options.logLevel, ...flags }) },
  });
}

/** A flag that nobody gave must not win over the same setting given by `--set`. */
function given(flags: Readonly<Record<string, unknown>>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(flags).filter(([, value]) => value !== undefined));
}

/** For whoever may look at a process, but not be one. */
export function withoutSecrets(schema: ZodObject, all: object): object {
  const secrets = new Set(configKeys(schema).flatMap(({ isSecret, name }) => (isSecret ? [name] : [])));
  return Object.fromEntries(Object.entries(all).map(([name, value]) => [name, secrets.has(name) && value !== undefined ? '***' : value]));
}

/** The settings of one part out of those of a whole process. */
export function settingsOf(schema: ZodObject, all: object): Record<string, unknown> {
  return Object.fromEntries(Object.entries(all).filter(([key]) => key in schema.shape));
}
