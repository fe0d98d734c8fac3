import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Session } from '@daybook/console/internal';
import { cliErrors } from '../common/errors.ts';
import { contextsFile } from './contexts.ts';

/** Persisted. */
export interface SignIn {
  /** The only brokers that get its token. */
  readonly urls: readonly string[];
  readonly session: Session;
}

/** In a folder of its own, because the lock covers a whole folder. */
export function signInsFile(): string {
  return join(dirname(contextsFile()), 'sign-ins', 'tokens.json');
}

/** One spelling for each broker: scheme, host, port and path prefix. */
export function canonicalUrl(url: string): string {
  const { origin, pathname } = new URL(url);
  return origin + pathname.replace(/\/+$/, '');
}

export function covers({ urls }: SignIn, url: string): boolean {
  return urls.includes(canonicalUrl(url));
}

/** The sign-in that was made for all of these URLs. */
export function signInFor(urls: readonly string[], all: readonly SignIn[] = readSignIns()): SignIn | undefined {
  return all.find((one) => urls.every((url) => covers(one, url)));
}

export function readSignIns(): SignIn[] {
  const file = signInsFile();
  if (!existsSync(file)) return [];
  const text = readFileSync(file, 'utf8');
  try {
    const all = JSON.parse(text) as SignIn[];
    if (all.every(({ urls, session }) => Array.isArray(urls) && typeof session.token === 'string' && URL.canParse(session.provider.issuer)))
      return all;
  } catch {
    // The parser's message would quote tokens.
  }
  throw cliErrors.USAGE(`${file} is damaged: delete it and run 'daybook login'`);
}
