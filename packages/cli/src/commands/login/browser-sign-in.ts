import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { beginSignIn, completeSignIn, needsConsent, type Provider, type Session } from '@daybook/console/internal';
import { cliErrors } from '../../common/errors.ts';
import { printWarning } from '../../terminal/output.ts';

/** Okta and Google's web clients accept only a port that was registered. */
const usualPort = 8650;
const waitMinutes = 10;
const headers = { 'content-type': 'text/plain; charset=utf-8', 'x-content-type-options': 'nosniff', connection: 'close' };

/** Signs in through this machine's browser, which the provider redirects to a loopback port (RFC 8252). */
export async function signInWithBrowser(provider: Provider, show: (url: string) => void): Promise<Session> {
  const server = createServer();
  await once(server.listen(usualPort, '127.0.0.1'), 'listening').catch(() => {
    printWarning(`port ${usualPort} is in use, and some providers refuse a redirect to any other`);
    return once(server.listen(0, '127.0.0.1'), 'listening');
  });
  try {
    const redirectUri = `http://127.0.0.1:${(server.address() as AddressInfo).port}/callback`;
    let attempt = await beginSignIn(provider, redirectUri);
    show(attempt.url);
    openBrowser(attempt.url);
    for (let session: Session | undefined; ;) {
      const { query, response } = await redirectTo(server, attempt.state);
      try {
        session = await completeSignIn(attempt, new URL(`${redirectUri}?${query}`));
        if (needsConsent(attempt, session)) {
          attempt = await beginSignIn(provider, redirectUri, { asksConsent: true });
          response.writeHead(303, { ...headers, location: attempt.url }).end();
          continue;
        }
      } catch (error) {
        // Without consent, the first sign-in still holds.
        if (session === undefined) {
          await finish(response, 'The sign-in has failed. The terminal shows why.');
          throw error;
        }
      }
      await finish(response, 'You can close this tab and return to the terminal.');
      return session;
    }
  } finally {
    server.close().closeAllConnections();
  }
}

async function finish(response: ServerResponse, text: string): Promise<void> {
  response.writeHead(200, headers).end(text);
  if (!response.closed) await once(response, 'close');
}

/** Any program or page can reach the port, so requests without this attempt's state change nothing. */
function redirectTo(server: Server, state: string): Promise<{ query: string; response: ServerResponse }> {
  return new Promise((resolve, reject) => {
    const text = `no browser has returned within ${waitMinutes} minutes. On a machine without a browser, use --device`;
    setTimeout(() => reject(cliErrors.NOT_DONE(text)), waitMinutes * 60_000).unref();
    server.removeAllListeners('request').on('request', ({ url = '' }, response) => {
      const query = /^\/callback\?(.*)/.exec(url)?.[1] ?? '';
      if (new URLSearchParams(query).get('state') === state) resolve({ query, response });
      else response.writeHead(400, headers).end('This request does not belong to the current sign-in.');
    });
  });
}

/** If this fails, the user opens the printed URL. */
function openBrowser(url: string): void {
  const program = process.env.BROWSER || (process.platform === 'darwin' ? 'open' : 'xdg-open');
  spawn(program, [url], { stdio: 'ignore', detached: true })
    .on('error', () => undefined)
    .unref();
}
