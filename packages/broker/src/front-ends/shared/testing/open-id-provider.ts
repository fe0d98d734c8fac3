import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
// biome-ignore lint/correctness/noUndeclaredDependencies: only tests import this file, and the repository's root declares their tools.
import type { Adapter, Configuration, JWK, default as Provider } from 'oidc-provider';
import type { BrokerConfig } from '../../../common/config/config.ts';

export interface ProviderOptions {
  /** Besides the loopback URI of `daybook login`. */
  readonly redirectUris?: readonly string[];
  /** Default: opaque, so that clients must use ID tokens. */
  readonly hasJwtAccessTokens?: boolean;
  readonly tokenSeconds?: number;
}

export interface TestProvider {
  readonly issuer: string;
  /** Of a broker at which `root` signs in as a superuser. */
  readonly config: Partial<BrokerConfig>;
  /** Such as `refresh_token` for each successful grant, `error` for a failed one, and `revoked`. */
  readonly events: string[];
  /** Signs with a new key from now on, and publishes so many of the previous ones. */
  rotateKey(keptCount: number): void;
  /** While false, every request gets 503. */
  isAvailable: boolean;
  /** As an administrator would. */
  endSessions(): Promise<void>;
}

const clientId = 'daybook';
const audience = 'https://daybook.test';

/** A real OpenID provider on loopback, at which `root` signs in without a password. It accepts each refresh token once. */
export async function startOpenIdProvider(t: { teardown(end: () => unknown): void }, options: ProviderOptions = {}): Promise<TestProvider> {
  // biome-ignore lint/correctness/noUndeclaredDependencies: only tests import this file, and the repository's root declares their tools.
  const { default: OpenIdProvider } = await import('oidc-provider');
  const grantIds: string[] = [];
  let keys: JWK[] = [];
  let provider: Provider;
  let serve: RequestListener;
  const server = createServer((request, response) => {
    if (!controls.isAvailable) response.writeHead(503).end();
    else if (request.url?.startsWith('/interaction/'))
      approve(provider, request, response).then(
        (id) => grantIds.push(id),
        () => response.destroy(),
      );
    else serve(request, response);
  });
  t.teardown(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const controls: TestProvider = {
    issuer,
    config: {
      authenticationEnabled: true,
      superUserRoles: ['root'],
      openIDClientId: clientId,
      openIDAllowedTokenIssuers: [issuer],
      openIDAllowedAudiences: [options.hasJwtAccessTokens ? audience : clientId],
    },
    events: [],
    isAvailable: true,
    rotateKey(keptCount) {
      const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ format: 'jwk' });
      keys = [{ ...key, kid: randomUUID() }, ...keys.slice(0, keptCount)];
      // This is a restart with other keys.
      provider = new OpenIdProvider(issuer, { ...configurationOf(keys, options), ...(provider && storageOf(provider)) });
      provider.on('grant.success', ({ oidc }) => controls.events.push(String(oidc.params?.grant_type)));
      provider.on('grant.error', () => controls.events.push('error'));
      provider.on('grant.revoked', () => controls.events.push('revoked'));
      serve = provider.callback();
    },
    endSessions: async () => void (await Promise.all(grantIds.map((id) => provider.RefreshToken.revokeByGrantId(id)))),
  };
  controls.rotateKey(0);
  return controls;
}

/** Each instance has a storage of its own in memory, unless it is given that of another. */
function storageOf(provider: Provider): Configuration {
  return { adapter: (model: string) => (Reflect.get(provider, model) as { adapter: Adapter }).adapter };
}

function configurationOf(keys: JWK[], { redirectUris = [], hasJwtAccessTokens = false, tokenSeconds = 3600 }: ProviderOptions): Configuration {
  const page = (context: { body: unknown }, html: string): void => {
    context.body = html;
  };
  return {
    jwks: { keys },
    cookies: { keys: ['of tests'] },
    clients: [
      {
        client_id: clientId,
        application_type: 'native',
        token_endpoint_auth_method: 'none',
        id_token_signed_response_alg: 'ES256',
        redirect_uris: ['http://127.0.0.1/callback', ...redirectUris],
        grant_types: ['authorization_code', 'refresh_token', 'urn:ietf:params:oauth:grant-type:device_code'],
      },
    ],
    clientBasedCORS: (_context, origin) => redirectUris.some((uri) => new URL(uri).origin === origin),
    findAccount: (_context, accountId) => ({ accountId, claims: () => ({ sub: accountId }) }),
    ttl: { IdToken: tokenSeconds, AccessToken: tokenSeconds, RefreshToken: 3600, Grant: 3600, Session: 3600, Interaction: 600, DeviceCode: 600 },
    // The default pages load fonts from the internet.
    renderError: (context, error) => page(context, JSON.stringify(error)),
    features: {
      devInteractions: { enabled: false },
      revocation: { enabled: true },
      deviceFlow: { enabled: true, userCodeInputSource: page, userCodeConfirmSource: page, successSource: (context) => page(context, 'approved') },
      resourceIndicators: {
        enabled: hasJwtAccessTokens,
        defaultResource: () => audience,
        useGrantedResource: () => true,
        getResourceServerInfo: () => ({ scope: 'openid', audience, accessTokenFormat: 'jwt', jwt: { sign: { alg: 'ES256' } } }),
      },
    },
  };
}

/** Stands for the user at the login and consent pages. Resolves to the grant's id. */
async function approve(provider: Provider, request: IncomingMessage, response: ServerResponse): Promise<string> {
  const { params } = await provider.interactionDetails(request, response);
  const grant = new provider.Grant({ accountId: 'root', clientId });
  grant.addOIDCScope(String(params.scope));
  grant.addResourceScope(audience, 'openid');
  const grantId = await grant.save();
  await provider.interactionFinished(request, response, { login: { accountId: 'root' }, consent: { grantId } });
  return grantId;
}

/** Follows redirects and submits forms as a browser with a willing user would, who adds `typed` to each. Resolves to the last page. */
export async function visit(start: string, typed: Readonly<Record<string, string>> = {}): Promise<string> {
  const cookies = new Map<string, string>();
  let [url, body]: [string, URLSearchParams | null] = [start, null];
  for (let step = 0; step < 20; step++) {
    const headers = { cookie: [...cookies.values()].join('; ') };
    const response: Response = await fetch(url, {
      method: body ? 'POST' : 'GET',
      body,
      headers,
      redirect: 'manual',
      signal: AbortSignal.timeout(30_000),
    });
    for (const cookie of response.headers.getSetCookie()) cookies.set(cookie.replace(/=.*/, ''), cookie.replace(/;.*/, ''));
    const page = await response.text();
    const action = /<form[^>]* action="([^"]+)"/.exec(page)?.[1]?.replaceAll('&amp;', '&');
    const next = response.headers.get('location') ?? action;
    if (next === undefined) return page;
    const fields = Array.from(page.matchAll(/name="(\w+)" value="([^"]*)"/g), ([, name = '', value = '']): [string, string] => [name, value]);
    url = new URL(next, url).href;
    body = action === undefined ? null : new URLSearchParams({ ...Object.fromEntries(fields), ...typed });
  }
  throw new Error(`${start} redirects without end`);
}
