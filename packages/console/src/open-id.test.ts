import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import t from 'tap';
import { renew } from './open-id.ts';

// The tests of the console and of `daybook login` use a real provider. These are responses that it never gives.
t.test('renew: which token is used, and whether the refresh token survives', async (t) => {
  let answer: [status: number, body: object];
  const server = createServer(({ url }, response) => {
    const [status, body] = url === '/token' ? answer : [200, { issuer, token_endpoint: `${issuer}/token` }];
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  });
  t.teardown(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const provider = { issuer, clientId: 'daybook', scopes: ['openid'], audiences: ['api', 'daybook'], roleClaim: 'email' };
  const iat = Math.floor(Date.now() / 1000);
  const jwt = (claims: object): string =>
    [{ alg: 'RS256' }, { iss: issuer, sub: '7', iat, exp: iat + 600, ...claims }, 'signature']
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.');
  const access = jwt({ aud: ['other', 'api'], email: 'a' });
  const id = jwt({ aud: 'daybook', email: 'a' });
  const granted = (tokens: object): typeof answer => [200, { token_type: 'Bearer', ...tokens }];
  for (const [name, given, expected] of [
    ['no rotation', granted({ access_token: access, id_token: id }), [access, 'r1']],
    ['an access token without the role', granted({ access_token: jwt({ aud: 'api' }), id_token: id, refresh_token: 'r2' }), [id, 'r2']],
    ['an access token for another service', granted({ access_token: jwt({ aud: 'other', email: 'a' }), id_token: id }), [id, 'r1']],
    ['no new ID token', granted({ access_token: 'opaque' }), ['old', undefined]],
    ['a refusal', [400, { error: 'invalid_grant' }], ['old', undefined]],
    ['a rate limit', [429, { error: 'too_many_requests' }], ['old', 'r1']],
    ['a server error', [500, { error: 'server_error' }], ['old', 'r1']],
  ] as const) {
    answer = given;
    const { session } = await renew({ provider, token: 'old', refreshToken: 'r1', renewAtMs: 0, expiresAtMs: 0 });
    t.same([session.token, session.refreshToken], expected, name);
  }
  for (const [name, ageSeconds, statedSeconds, lifeMinutes] of [
    ['backdated, as by Entra ID', 300, 3900, 60],
    ['a slow clock', -7200, 3600, 60],
    ['a fast clock', 7200, 3600, 55],
    ['a fast clock and a short token', 7200, 240, 2],
  ] as const) {
    const issuedAt = Math.floor(Date.now() / 1000) - ageSeconds;
    answer = granted({ access_token: jwt({ aud: 'api', email: 'a', iat: issuedAt, exp: issuedAt + statedSeconds }) });
    const { session } = await renew({ provider, token: 'old', refreshToken: 'r1', renewAtMs: 0, expiresAtMs: 0 });
    t.equal(Math.round((session.expiresAtMs - Date.now()) / 60_000), lifeMinutes, name);
  }
});
