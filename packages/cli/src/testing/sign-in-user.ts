import { readFileSync, writeFileSync } from 'node:fs';
import { until } from '@daybook/runtime/testing';
import type { SignIn } from '../connection/stored-sign-ins.ts';
import { Daybook, type Ended, runDaybook, temporaryFolder } from './run-daybook.ts';

export interface SignInUser {
  /** Holds the sign-ins. */
  readonly file: string;
  start(...words: string[]): Daybook;
  run(...words: string[]): Promise<Ended>;
  /** The page that a running `login` asks the user to open. */
  pageOf(login: Daybook): Promise<string>;
  login(...words: string[]): Promise<Ended>;
  stored(): SignIn[];
  /** As if the token's time had passed. */
  age(): void;
}

/** A user of the command, with a home of their own. `browse` stands for their browser. */
export function signInUser(t: { teardown(end: () => unknown): void }, base: string, browse: (url: string) => Promise<unknown>): SignInUser {
  const folder = temporaryFolder(t);
  const environment = { DAYBOOK_CONTEXTS: `${folder}/contexts.json`, DAYBOOK_URL: `http://${base}`, BROWSER: 'true' };
  const user: SignInUser = {
    file: `${folder}/sign-ins/tokens.json`,
    start(...words) {
      const daybook = new Daybook(words, environment);
      t.teardown(() => daybook.end('SIGKILL'));
      return daybook;
    },
    run: (...words) => runDaybook(words, environment),
    async pageOf(login) {
      const pattern = /(?:visit|open) (http\S+)[^\n]*\n/;
      await until(() => pattern.test(login.errors));
      return pattern.exec(login.errors)?.[1] ?? '';
    },
    async login(...words) {
      const login = user.start('login', ...words);
      await browse(await user.pageOf(login));
      return await login.ended;
    },
    stored: () => JSON.parse(readFileSync(user.file, 'utf8')),
    age() {
      const aged = user.stored().map((one) => ({ ...one, session: { ...one.session, renewAtMs: 0, expiresAtMs: 0 } }));
      writeFileSync(user.file, JSON.stringify(aged));
    },
  };
  return user;
}
