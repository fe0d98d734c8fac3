import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { fileURLToPath } from 'node:url';
import { decodeText, keyText, parseToken, readInputFile } from '@daybook/runtime/text';
import { cliErrors } from './errors.ts';

/** The largest of these files is the password file. */
const keyFileBytesMax = 16 * 1024 * 1024;

export function readKeyFile(file: string): Buffer {
  try {
    return readInputFile(file, keyFileBytesMax);
  } catch (error) {
    throw cliErrors.BAD_KEY_FILE(file, ((error as Error).cause as Error).message, { cause: error });
  }
}

/** A token as an option gives it: itself, or `file:PATH`. */
export function readToken(given: string): string {
  if (!given.startsWith('file:')) return given === '' ? given : parseToken(given, 'the token');
  const file = fileNamed(given) as string;
  return parseToken(decodeText(readKeyFile(file), file), file);
}

/** Secrets are only trimmed, and may be random bytes: every member of a cluster must derive the same value. */
function secretText(given: string): string {
  if (!given.startsWith('file:')) return given;
  const bytes = readKeyFile(fileNamed(given) as string);
  return (keyText(bytes) ?? bytes.toString('utf8')).trim();
}

/** A secret as a setting gives it: itself, or `file:PATH`; one in a file must be as long as any other. */
export function readSecret(given: string | undefined, lengthMin: number): string | undefined {
  const secret = given === undefined ? undefined : secretText(given);
  if (secret !== undefined && secret.length < lengthMin) throw cliErrors.BAD_KEY_FILE(String(given), `it has fewer than ${lengthMin} characters`);
  return secret;
}

/** `USER:PASSWORD` as a setting gives it: itself, or `file:PATH`. */
export function readCredentials(given: string | undefined): string | undefined {
  if (given === undefined) return undefined;
  const credentials = secretText(given);
  const place = given.startsWith('file:') ? given : 'DAYBOOK_METADATA_CREDENTIALS';
  if (!/^[^:]+:./.test(credentials)) throw cliErrors.BAD_KEY_FILE(place, 'expected USER:PASSWORD');
  return credentials;
}

/** `file:///PATH`, `file:PATH` or, as Pulsar has it, the path of a file that exists. */
export function fileNamed(setting: string): string | undefined {
  // Shells do not expand a tilde after the prefix.
  if (setting.startsWith('file:~/')) return homedir() + setting.slice('file:~'.length);
  if (setting.startsWith('file://')) return fileURLToPath(setting);
  if (setting.startsWith('file:')) return setting.slice('file:'.length);
  return !setting.startsWith('data:') && existsSync(setting) ? setting : undefined;
}
