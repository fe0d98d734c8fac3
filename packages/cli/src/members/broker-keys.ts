import { createPublicKey } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { BrokerConfig } from '@daybook/broker';
import { keyText, readPemFile } from '@daybook/runtime/text';
import { cliErrors } from '../common/errors.ts';
import { fileNamed, readKeyFile, readSecret } from '../common/key-files.ts';

/** The same settings with keys and tokens themselves in place of the files that have them. */
export function withKeysRead(config: BrokerConfig): BrokerConfig {
  return {
    ...config,
    adminToken: readSecret(config.adminToken, 24),
    metricsToken: readSecret(config.metricsToken, 24),
    basicAuthConf: inlined(config.basicAuthConf, readKeyFile),
    tokenSecretKey: readMatchingKeys(config, 'tokenSecretKey')?.keys ?? inlined(config.tokenSecretKey, readKeyFile),
    tokenPublicKey: readMatchingKeys(config, 'tokenPublicKey')?.keys ?? inlined(config.tokenPublicKey, readPublicKey),
  };
}

function inlined(setting: string | undefined, readFile: (file: string) => Buffer): string | undefined {
  const file = setting === undefined ? undefined : fileNamed(setting);
  // A path is valid base64, and must not become a guessable key because its file is missing.
  if (file === undefined && /^\/(etc|run|var|opt|mnt|home|tmp|pulsar)\//.test(setting ?? ''))
    throw cliErrors.BAD_KEY_FILE(String(setting), 'no such file');
  return file === undefined ? setting : `data:;base64,${readFile(file).toString('base64')}`;
}

export interface MatchingKeys {
  readonly files: readonly string[];
  /** A value for the setting. */
  readonly keys: string;
}

/** The keys of all files that a setting such as `file:/keys/secret*.key` matches. Undefined if it is not a pattern. */
export function readMatchingKeys(config: BrokerConfig, name: 'tokenSecretKey' | 'tokenPublicKey'): MatchingKeys | undefined {
  const pattern = fileNamed(config[name] ?? 'data:');
  if (pattern === undefined || !basename(pattern).includes('*') || existsSync(pattern)) return undefined;
  const folder = dirname(pattern);
  const expression = new RegExp(`^${basename(pattern).split('*').map(RegExp.escape).join('.*')}$`);
  // Editors and the kubelet keep their own entries under names that start with a dot.
  const files = (existsSync(folder) ? readdirSync(folder) : []).filter((file) => !file.startsWith('.') && expression.test(file)).sort();
  if (files.length === 0) throw cliErrors.BAD_KEY_FILE(pattern, 'no file matches');
  const read = name === 'tokenSecretKey' ? readSecretKey : readPublicKey;
  const urls = files.map((file) => `data:;file=${encodeURIComponent(file)};base64,${read(join(folder, file)).toString('base64')}`);
  return { files, keys: urls.join(',') };
}

/** Whoever has a public key, a token or settings could sign with them if a wide pattern made them a secret key. */
function readSecretKey(file: string): Buffer {
  const bytes = readKeyFile(file);
  const text = keyText(bytes);
  if (/-----BEGIN|^\s*(eyJ[\w-]+\.|\{\s*")/.test(text ?? '') || isPublicKey(text === undefined ? bytes : Buffer.from(text, 'base64')))
    throw cliErrors.BAD_KEY_FILE(file, 'tokenSecretKey matches it, but it is not a secret key: narrow the pattern');
  return bytes;
}

function isPublicKey(der: Buffer): boolean {
  try {
    return createPublicKey({ key: der, format: 'der', type: 'spki' }).type === 'public';
  } catch {
    return false;
  }
}

function readPublicKey(file: string): Buffer {
  const bytes = readKeyFile(file);
  if (bytes.length === 0) throw cliErrors.BAD_KEY_FILE(file, 'the file is empty');
  return (keyText(bytes) ?? bytes).includes('-----BEGIN') ? readPemFile(file) : bytes;
}
