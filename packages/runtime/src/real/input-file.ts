import { readFileSync } from 'node:fs';
import { normalizePem } from '../text/credentials.js';
import { decodeText, tryDecodeText } from '../text/decode.js';
import { textErrors } from '../text/errors.js';

const causes: Readonly<Record<string, string>> = { ENOENT: 'no such file', EISDIR: 'it is a directory', EACCES: 'permission denied' };

/** Reads a file that a user named. Throws `TEXT_UNREADABLE`. */
export function readInputFile(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException;
    throw textErrors.UNREADABLE(file, causes[code] ?? message, { cause: error });
  }
}

export function readTextFile(file: string): string {
  return decodeText(readInputFile(file), file);
}

export function readPemFile(file: string): Buffer {
  const bytes = readInputFile(file);
  // The text between the blocks of a CA bundle may be in any encoding.
  return Buffer.from(normalizePem(tryDecodeText(bytes) ?? bytes.toString('latin1'), file));
}
