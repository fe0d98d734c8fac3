// Level: integration, alone

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { frontEndUnderTest, visit } from '@daybook/broker/front-end/testing';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import t, { type Test } from 'tap';
import { signInUser } from '../../testing/sign-in-user.ts';

type Parameters = Record<string, string>;

/** What a provider's documentation says that it does. */
interface Rules {
  readonly discovery?: object;
  readonly claims?: object;
  /** The error for a request to `authorize`, `device` or `token`. */
  refusal(step: string, given: Parameters): string | false | undefined;
  /** Whether this request gets a refresh token. */
  isOffline?(given: Parameters): boolean;
}

const { publicKey, privateKey } = await generateKeyPair('RS256');
const keys = [await exportJWK(publicKey)];
const registeredUri = 'http://127.0.0.1:8650/callback';

/** A broker with a provider that follows the rules, and has opaque access tokens. */
async function site(t: Test, { discovery, claims, refusal, isOffline = ({ scope }) => scope.includes('offline_access') }: Rules, settings = {}) {
  const grants: Parameters[] = [];
  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url, issuer);
    const step = pathname.split('/').at(-1);
    const given = Object.fromEntries(request.method === 'POST' ? new URLSearchParams(await text(request)) : searchParams);
    const send = (body: object, status = 200) => response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    const endpoints = { authorization_endpoint: `${issuer}/authorize`, token_endpoint: `${issuer}/token`, jwks_uri: `${issuer}/keys` };
    if (step === 'openid-configuration') return send({ issuer, ...endpoints, device_authorization_endpoint: `${issuer}/device`, ...discovery });
    if (step === 'keys' || step === 'verify') return send({ keys });
    const error = refusal(step, given);
    const grant = (): string => String(grants.push(given));
    if (step === 'authorize') {
      const query = new URLSearchParams({ state: given.state, ...(error ? { error } : { code: grant() }) });
      return response.writeHead(302, { location: `${given.redirect_uri}?${query}` }).end();
    }
    if (error) return send({ error }, 400);
    if (step === 'device')
      return send({ device_code: grant(), user_code: 'A-B', verification_uri: `${issuer}/verify`, expires_in: 60, interval: 0.01 });
    const id = given.code ?? given.device_code ?? given.refresh_token;
    const granted = grants[Number(id) - 1];
    const token = new SignJWT({ iss: issuer, sub: 'root', aud: granted.client_id, nonce: given.code && granted.nonce, ...claims });
    const idToken = await token.setProtectedHeader({ alg: 'RS256' }).setIssuedAt().setExpirationTime('1h').sign(privateKey);
    return send({ token_type: 'Bearer', access_token: 'opaque', id_token: idToken, ...(isOffline(granted) && { refresh_token: id }) });
  });
  t.teardown(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const issuer = `http://127.0.0.1:${server.address().port}`;
  const signIn = { openIDAllowedTokenIssuers: [issuer], openIDClientId: 'daybook', openIDAllowedAudiences: ['daybook', 'command'] };
  const { base } = await frontEndUnderTest(t, { config: { authenticationEnabled: true, superUserRoles: ['root'], ...signIn, ...settings } });
  return signInUser(t, base, visit);
}

const fixedPort = (step: string, given: Parameters) => step === 'authorize' && given.redirect_uri !== registeredUri && 'invalid_request';

const providers: Record<string, { rules: Rules; settings?: object; flows: string[][] }> = {
  'Entra ID, for a user in 200 groups who may not consent': {
    rules: {
      claims: { groups: Array.from({ length: 200 }, () => randomUUID()) },
      refusal: (_, { prompt }) => prompt === 'consent' && 'access_denied',
    },
    flows: [[], ['--device']],
  },
  'Google, with a secret, a fixed port and no offline_access': {
    rules: {
      discovery: { scopes_supported: ['openid', 'email', 'profile'] },
      isOffline: (given) => given.access_type === 'offline' && given.prompt === 'consent',
      refusal: (step, given) =>
        step === 'token'
          ? given.client_secret !== 'known' && 'invalid_request'
          : given.scope.includes('offline')
            ? 'invalid_scope'
            : fixedPort(step, given),
    },
    settings: { openIDPublicClientSecret: 'known' },
    flows: [[]],
  },
  'Azure AD B2C, which needs offline_access and does not list it': {
    rules: { discovery: { scopes_supported: ['openid'] }, refusal: () => false },
    settings: { openIDScopes: ['openid', 'offline_access'] },
    flows: [[], ['--device']],
  },
  'Okta, with a fixed port and a native application': {
    rules: { refusal: (step, given) => (step === 'device' && given.client_id !== 'command' ? 'unauthorized_client' : fixedPort(step, given)) },
    settings: { openIDCommandClientId: 'command' },
    flows: [[], ['--device']],
  },
  'Dex, where only a client without redirect URIs serves the command': {
    rules: { discovery: { code_challenge_methods_supported: ['S256'] }, refusal: (_, given) => given.client_id !== 'command' && 'invalid_request' },
    settings: { openIDCommandClientId: 'command' },
    flows: [[], ['--device']],
  },
};

for (const [name, { rules, settings, flows }] of Object.entries(providers)) {
  t.test(`daybook login at ${name}`, async (t) => {
    const { login, age, run } = await site(t, rules, settings);
    for (const words of flows) {
      t.match(await login(...words), { code: 0, output: /as root/ }, `login ${words}`);
      age();
      t.match(await run('admin', 'tenants', 'list'), { code: 0, output: /public/ }, 'the token is renewed');
    }
  });
}

t.test('daybook login: the usual port is taken and consent is refused → signed in until the token expires', async (t) => {
  const other = createServer();
  t.teardown(() => other.close());
  await once(other.listen(8650, '127.0.0.1'), 'listening');
  const { login } = await site(t, { isOffline: () => false, refusal: (_, { prompt }) => prompt === 'consent' && 'access_denied' });
  t.match(await login(), { code: 0, output: /as root/, errors: /port 8650 is in use.*no refresh token/s });
});
