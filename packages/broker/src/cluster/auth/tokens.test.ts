import { createHmac, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import { type JWTPayload, SignJWT } from 'jose';
import t from 'tap';
import { frontEndUnderTest, rest } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { tokenKeys } from './token-keys.ts';
import { idOfToken, readToken } from './tokens.ts';
import { VerifiedTokens } from './verified-tokens.ts';

const secret = Buffer.alloc(64, 'secret');
const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
const ec = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const edwards = generateKeyPairSync('ed25519');
const der = (key: KeyObject) => `data:;base64,${key.export({ format: 'der', type: 'spki' }).toString('base64')}`;
const pem = (key: KeyObject) => Buffer.from(key.export({ format: 'pem', type: 'spki' })).toString('base64');

const clock = new SimClock(new EventQueue({ seed: 1 }), { name: 'tokens' });
const nowS = Math.floor(clock.wallMs() / 1000);
const options = { clock, roleClaim: 'sub', audienceClaim: 'aud', audiences: undefined as string[] | undefined, clockSkewMs: 0 };

const keysOf = (settings: Parameters<typeof tokenKeys>[0]) => tokenKeys(settings, { isNeeded: true });
const sign = (alg: string, key: KeyObject | Uint8Array, claims: JWTPayload = { sub: 'alice' }) =>
  new SignJWT(claims).setProtectedHeader({ alg }).sign(key);
const part = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');

t.test('tokens: signed with any key that the settings name → the role, and until when', async (t) => {
  const both = keysOf({ tokenSecretKey: secret.toString('base64'), tokenPublicKey: der(rsa.publicKey) });
  for (const [alg, key] of [
    ...['HS256', 'HS384', 'HS512'].map((alg) => [alg, secret] as const),
    ['RS256', rsa.privateKey],
    ['PS512', rsa.privateKey],
  ] as const) {
    t.match(
      await readToken(await sign(alg, key, { sub: 'alice', exp: nowS + 60 }), { ...options, keys: both }),
      { role: 'alice', expiresAtMs: (nowS + 60) * 1000 },
      alg,
    );
  }
  const elliptic = keysOf({ tokenPublicKey: pem(ec.publicKey), tokenPublicAlg: 'ES256' });
  t.match(await readToken(await sign('ES256', ec.privateKey), { ...options, keys: elliptic }), { role: 'alice', expiresAtMs: undefined });
  for (const alg of ['EdDSA', 'Ed25519'])
    t.match(await readToken(await sign(alg, edwards.privateKey), { ...options, keys: keysOf({ tokenPublicKey: der(edwards.publicKey) }) }), {
      role: 'alice',
    });
  const own = { ...options, keys: both, roleClaim: 'roles', audiences: ['here'] };
  t.match(await readToken(await sign('HS256', secret, { roles: ['bob', 'x'], aud: ['there', 'here'], jti: 'n1' }), own), {
    role: 'bob',
    tokenId: 'n1',
  });
});

t.test('tokens: forged, foreign, too early, too late → refused with the reason, and none of them is an unexpected error', async (t) => {
  const keys = keysOf({ tokenSecretKey: secret.toString('base64'), tokenPublicKey: der(rsa.publicKey) });
  const good = await sign('HS256', secret);
  const [head, payload, signature] = good.split('.') as [string, string, string];
  const publicBytes = rsa.publicKey.export({ format: 'der', type: 'spki' });
  const table: [what: string, token: string, reason: RegExp, audience?: string][] = [
    ['alg none', `${part({ alg: 'none' })}.${payload}.`, /none are not accepted/],
    ['alg none with a signature', `${part({ alg: 'none' })}.${payload}.${signature}`, /none are not accepted/],
    ['another secret', await sign('HS256', Buffer.alloc(64, 'other')), /another key/],
    ['the public key as a secret', await sign('HS256', publicBytes), /another key/],
    ['an algorithm without a key here', await sign('ES256', ec.privateKey), /ES256 are not accepted/],
    ['another payload', `${head}.${part({ sub: 'root' })}.${signature}`, /another key/],
    ['no signature', `${head}.${payload}.`, /another key|not a signed/],
    ['expired', await sign('HS256', secret, { sub: 'alice', exp: nowS - 1 }), /expired/],
    ['not yet good', await sign('HS256', secret, { sub: 'alice', nbf: nowS + 60 }), /nbf/],
    ['no role', await sign('HS256', secret, {}), /names no role/],
    ['a role that is no text', await sign('HS256', secret, { sub: 7 as unknown as string }), /role|sub/],
    ['an audience, where none is configured', await sign('HS256', secret, { sub: 'alice', aud: ['there'] }), /tokenAudience/],
    ['no audience', await sign('HS256', secret, { sub: 'alice' }), /audience/, 'here'],
    ['another audience', await sign('HS256', secret, { sub: 'alice', aud: 'there' }), /audience/, 'here'],
    ['no audience', good, /audience/, 'here'],
    ['critical headers', `${part({ alg: 'HS256', crit: ['x'], x: 1 })}.${payload}.${signature}`, /not a signed/],
    ...['', 'x', 'a.b.c', '..', `${head}.${payload}`, `${good}.x`, '\u0000', 'Basic dXNlcg==', '.'.repeat(10_000)].map(
      (token) => [JSON.stringify(token.slice(0, 40)), token, /not a signed|not accepted/] as [string, string, RegExp],
    ),
  ];
  for (const [what, token, reason, audience] of table)
    await t.rejects(
      readToken(token, { ...options, keys, audiences: audience === undefined ? undefined : [audience] }),
      { code: 'AUTH_REFUSED', message: reason },
      what,
    );
});

t.test('tokens: the id of one without an id → the same however its signature is written', async (t) => {
  const token = await sign('HS256', secret);
  // The last character of a signature has bits that say nothing.
  const last = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
  const twin = token.slice(0, -1) + last[last.indexOf(token.at(-1) as string) ^ 1];
  const keys = keysOf({ tokenSecretKey: secret.toString('base64') });
  t.equal((await readToken(token, { ...options, keys })).tokenId, idOfToken(twin));
});

t.test('token keys: weak, missing and unreadable ones → refused at the start, and never shown', async (t) => {
  const weak = generateKeyPairSync('rsa', { modulusLength: 1024 }).publicKey;
  const table: [Parameters<typeof tokenKeys>[0], { message: RegExp }][] = [
    [{}, { message: /needs a key/ }],
    [{ tokenSecretKey: Buffer.from('hunter2').toString('base64') }, { message: /tokenSecretKey .* 32 or more/ }],
    [{ tokenSecretKey: 'hunter2!' }, { message: /file:/ }],
    [{ tokenPublicKey: der(weak) }, { message: /2048/ }],
    [{ tokenPublicKey: secret.toString('base64') }, { message: /not a public key/ }],
    [{ tokenPublicKey: der(ec.publicKey), tokenPublicAlg: 'RS256' }, { message: /ES256/ }],
  ];
  for (const [settings, error] of table) {
    t.throws(() => keysOf(settings), error);
    t.throws(() => keysOf(settings), { message: /^(?!.*hunter2)/s });
  }
});

t.test(
  'tokens of an outside provider: its keys are fetched → taken for our audience; of others, for others, or while it does not answer → refused',
  async (t) => {
    const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    let fetches = 0;
    const server = createServer(({ url }, response) => {
      fetches++;
      const jwk = { ...publicKey.export({ format: 'jwk' }), kid: 'k1', alg: 'RS256' };
      response.end(JSON.stringify(url === '/keys' ? { keys: [jwk] } : { issuer, jwks_uri: `${issuer}/keys` }));
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    t.teardown(() => server.close());
    const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const gone = 'http://127.0.0.1:1';
    const config = {
      authenticationEnabled: true,
      openIDAllowedTokenIssuers: [issuer, gone],
      openIDAllowedAudiences: ['us'],
      openIDRoleClaim: 'email',
    };
    const { base } = await frontEndUnderTest(t, { config: { ...config, superUserRoles: ['a@example'] } });
    const status = async (claims: JWTPayload, key: KeyObject = privateKey) => {
      const token = await new SignJWT({ iss: issuer, aud: 'us', email: 'a@example', ...claims })
        .setProtectedHeader({ alg: 'RS256', kid: 'k1' })
        .sign(key);
      return (await rest(base, 'GET', '/admin/v2/tenants', undefined, { headers: { authorization: `Bearer ${token}` } })).status;
    };
    t.equal(await status({}), 200);
    t.equal(await status({}), 200);
    t.equal(fetches, 2, 'the keys are kept');
    t.equal(await status({ aud: 'them' }), 401);
    t.equal(await status({ email: 'b@example' }), 401);
    t.equal(await status({ iss: 'https://evil.example' }), 401);
    t.equal(await status({}, rsa.privateKey), 401);
    t.equal(await status({ exp: 1 }), 401);
    t.equal(await status({ iss: gone }), 503);
  },
);

t.test('tokens: malformed claims, headers and signatures → refused', async (t) => {
  const keys = keysOf({ tokenSecretKey: secret.toString('base64') });
  const signed = (header: object, claims: string): string => {
    const text = `${part(header)}.${claims}`;
    return `${text}.${createHmac('sha256', secret).update(text).digest('base64url')}`;
  };
  const header = { alg: 'HS256' };
  const good = signed(header, part({ sub: 'a' }));
  const badClaims = [{ exp: nowS }, { exp: '9999999999' }, { exp: null }, { nbf: nowS + 1 }, { nbf: null }, { iat: 'now' }];
  const badHeaders = [
    { alg: 'none' },
    { alg: ['HS256'] },
    { alg: 'HS384' },
    {},
    { ...header, crit: ['x'], x: 1 },
    { ...header, b64: false, crit: ['b64'] },
  ];
  const tokens = [
    ...badClaims.map((claims) => signed(header, part({ sub: 'a', ...claims }))),
    ...badHeaders.map((one) => signed(one, part({ sub: 'a' }))),
    // Invalid UTF-8 would give two users one name.
    signed(header, Buffer.from('{"sub":"\xff"}', 'latin1').toString('base64url')),
    good.replace(part({ sub: 'a' }), part({ sub: 'b' })),
    ...['', good.slice(0, -4), good.replace(/[^.]*$/, ''), `${good}.x`, `${good}AAAA`],
  ];
  const verified = new VerifiedTokens();
  t.match(await readToken(good, { ...options, keys, verified }), { role: 'a' });
  for (const token of tokens) await t.rejects(readToken(token, { ...options, keys, verified }), { code: 'AUTH_REFUSED' }, token);
});

t.test('tokens: shown again → verified once, and accepted only while they are current and their key is there', async (t) => {
  const token = await sign('ES256', ec.privateKey, { sub: 'a', nbf: nowS, exp: nowS + 10 });
  let usesCount = 0;
  const key = {
    id: 'own',
    algorithms: ['ES256'],
    get key() {
      usesCount++;
      return ec.publicKey;
    },
  };
  const verified = new VerifiedTokens();
  const read = (atS: number, keys = [key]) => readToken(token, { ...options, clock: { wallMs: () => atS * 1000 }, keys, verified });
  const first = await read(nowS);
  t.match(first, { role: 'a', keyId: 'own' });
  t.strictSame([await read(nowS + 9), usesCount], [first, 1]);
  await t.rejects(read(nowS + 10), /has expired/);
  await t.rejects(read(nowS - 1), /nbf/);
  const foreign = { id: 'own', algorithms: ['ES256'], key: generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey };
  await t.rejects(read(nowS, [foreign]), /another key/);
});
