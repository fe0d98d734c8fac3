import { closeSync, existsSync, openSync, readSync } from 'node:fs';
import { homedir } from 'node:os';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { normalizePem } from '../text/credentials.ts';
import { decodeText } from '../text/decode.ts';
import { textErrors } from '../text/errors.ts';

const causes: Readonly<Record<string, string>> = { ENOENT: 'no such file', EISDIR: 'it is a directory', EACCES: 'permission denied' };

/** Settings, schemas, keys and certificates. */
const inputBytesMax = 4 * 1024 * 1024;
const chunkBytes = 256 * 1024;

/**
 * Expands a leading `~` or `$HOME`; undefined for `~user` and other variables. A path that exists as written, relative to
 * `folder`, stays: earlier releases took it literally, and may have stored data there.
 */
export function withHome(path: string, folder = '.'): string | undefined {
  if (!/^[~$]|\$\{/.test(path) || existsSync(resolve(folder, path))) return path;
  const [, rest] = /^(?:~|\$HOME|\$\{HOME\})(\/.*|)$/s.exec(path) ?? [];
  return rest === undefined || rest.includes('${') ? undefined : homedir() + rest;
}

/** The path that a user means, with or without `file:` and `~`. A path that exists as written stays. */
export function typedPath(given: string): string {
  if (!given.startsWith('file:') || existsSync(given)) return withHome(given) ?? given;
  return /^file:\/\/(localhost)?\//.test(given) ? fileURLToPath(given) : typedPath(given.slice('file:'.length));
}

/** Reads a file that a user named. Throws `TEXT_UNREADABLE`. */
export function readInputFile(file: string, bytesMax = inputBytesMax): Buffer {
  try {
    return readUpTo(typedPath(file), bytesMax);
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException;
    throw textErrors.UNREADABLE(file, causes[code] ?? message, { cause: error });
  }
}

/** Counts what it reads, because pipes and devices have no size. */
function readUpTo(file: string, bytesMax: number): Buffer {
  const descriptor = openSync(file, 'r');
  try {
    const chunk = Buffer.allocUnsafe(chunkBytes);
    const chunks = [] as Buffer[];
    for (let bytes = 0; bytes <= bytesMax;) {
      const count = readSync(descriptor, chunk);
      if (count === 0) return Buffer.concat(chunks);
      chunks.push(Buffer.from(chunk.subarray(0, count)));
      bytes += count;
    }
    throw new Error(`it is too large: the limit is ${bytesMax} bytes`);
  } finally {
    closeSync(descriptor);
  }
}

export function readTextFile(file: string): string {
  return decodeText(readInputFile(file), file);
}

export function readPemFile(file: string): Buffer {
  // The text between the blocks of a CA bundle may be in any encoding. Invalid bytes inside a block fail its base64 check.
  return Buffer.from(normalizePem(legacyHookDecode(readInputFile(file)), file));
}
