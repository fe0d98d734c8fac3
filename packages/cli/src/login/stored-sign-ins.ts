import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Session } from '@daybook/console/open-id';
import { contextsFile } from '../contexts.js';
import { cliErrors } from '../errors.js';

/** Persisted. */
export interface SignIn {
  /** The only brokers that get its token. */
  readonly urls: readonly string[];
  readonly session: Session;
}

/** Longer than a renewal can take. */
const lockWaitMs = 60_000;

/** In a folder of its own, because the lock covers a whole folder. */
function signInsFile(): string {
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

/** One process at a time reads, changes and writes the file. Readers need no lock, because it is replaced whole. */
export async function changeSignIns(change: (all: readonly SignIn[]) => readonly SignIn[] | Promise<readonly SignIn[]>): Promise<void> {
  const file = signInsFile();
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  const lock = await waitForLock(dirname(file));
  try {
    const before = readSignIns();
    const draft = `${file}.new`;
    rmSync(draft, { force: true });
    const after = await change(before);
    if (after === before) return;
    writeFileSync(draft, `${JSON.stringify(after, undefined, 2)}\n`, { mode: 0o600, flag: 'wx', flush: true });
    renameSync(draft, file);
  } finally {
    await lock.release();
  }
}

async function waitForLock(folder: string): Promise<{ release(): Promise<void> }> {
  const { lockFolder } = await import('@daybook/runtime/lock');
  for (const deadlineMs = performance.now() + lockWaitMs; ; await sleep(Math.random() * 100)) {
    try {
      return await lockFolder(folder);
    } catch (error) {
      if ((error as { code?: string }).code !== 'DISK_LOCKED' || performance.now() > deadlineMs) throw error;
    }
  }
}
