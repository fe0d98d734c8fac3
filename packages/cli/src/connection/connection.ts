import { Client, ClientError, type ClientOptions } from '@daybook/client';
import { type Command, Option } from 'commander';
import { cliErrors } from '../common/errors.ts';
import { readToken } from '../common/key-files.ts';
import { plainFetch } from '../common/plain-fetch.ts';
import { contextNamed, readContexts } from './contexts.ts';
import { signedInToken } from './signed-in-token.ts';
import { signInFor } from './stored-sign-ins.ts';

export interface ConnectionOptions {
  url: string;
  token?: string;
  /** Set if `token` comes from `daybook login`. Returns its successor before it expires. */
  currentToken?: () => Promise<string>;
}

/** The options of every command that talks to a running broker. What was typed wins over the environment, and that over the context (`daybook admin contexts`). */
export function withConnection(command: Command): Command {
  return withUrl(command)
    .addOption(new Option('--token <token>', 'authentication token, or file:PATH').env('DAYBOOK_TOKEN'))
    .hook('preAction', resolveConnection);
}

export function withUrl(command: Command): Command {
  return command.option('-u, --url <url>', `broker URLs, comma-separated (default: DAYBOOK_URL, the current context, or ${defaultUrl})`);
}

const defaultUrl = 'http://127.0.0.1:8080';

/** Runs just before the action, so that a broken contexts file affects only the commands that use it. */
async function resolveConnection(command: Command): Promise<void> {
  const { url, token } = connectionDefaults(command.opts());
  command.setOptionValue('url', url);
  if (token !== undefined) command.setOptionValue('token', readToken(token));
  else if (signInFor(brokerUrls(url)) !== undefined) {
    const currentToken = (): Promise<string> => signedInToken(brokerUrls(url));
    command.setOptionValue('currentToken', currentToken).setOptionValue('token', await currentToken());
  }
}

/** Completes what was typed from the environment and the current context. */
export function connectionDefaults(given: Partial<ConnectionOptions>): { url: string; token: string | undefined } {
  let { url = process.env.DAYBOOK_URL, token } = given;
  if (url === undefined || token === undefined) {
    const all = readContexts();
    if (all.current !== undefined) {
      url ??= contextNamed(all, all.current).url;
      // A context's token goes to its own cluster only.
      if (all.contexts[all.current]?.url === url) token ??= all.contexts[all.current]?.token ?? undefined;
    }
  }
  return { url: brokerUrls(url ?? defaultUrl).join(','), token };
}

export function brokerUrls(text: string): string[] {
  // An address copied from a browser includes the path of the console or the API.
  const urls = text
    .replace(/#.*/s, '')
    .split(',')
    .map((url) => url.trim().replace(/(?<!\/)\/(console|admin\/v2)([/?].*)?$/, ''));
  if (!urls.every((url) => /^https?:\/\/[^/]/.test(url) && URL.canParse(url)))
    throw cliErrors.USAGE(`--url ${text}: expected http://HOST:PORT or https://HOST:PORT`);
  return urls;
}

export function clientOf(options: ConnectionOptions, overrides: Pick<ClientOptions, 'onConnection' | 'fetch'> = {}): Client {
  const token = options.currentToken ?? options.token;
  return new Client({
    url: brokerUrls(options.url),
    fetch: plainFetch,
    // Whoever typed the command waits for it.
    connectTimeoutMs: 0,
    ...(token === undefined ? {} : { token }),
    ...overrides,
  });
}

const connectAttemptsMax = 5;

/**
 * Waits for a producer or consumer to connect, or to be closed. A broker responds with 503 while a topic loads slowly or
 * moves. The client then retries with a backoff, and each `ready` reports its next attempt.
 */
export async function untilConnected(handle: { ready(): Promise<void> }): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await handle.ready();
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error.code === 'CLOSED') return;
      if (error.status !== 503 || attempt === connectAttemptsMax) throw error;
    }
  }
}
