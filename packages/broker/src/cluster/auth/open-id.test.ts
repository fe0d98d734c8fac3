import { generateKeyPairSync, type KeyPairKeyObjectResult } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { RealClock } from '@daybook/runtime/real';
import { SignJWT } from 'jose';
import t from 'tap';
import { OpenIdIssuers } from './open-id.ts';
import { readClaims } from './tokens.ts';

const newPair = (): KeyPairKeyObjectResult => generateKeyPairSync('ec', { namedCurve: 'P-256' });
const pairs = { old: newPair(), next: newPair() };
type KeyName = keyof typeof pairs;
const hourMs = 3_600_000;

t.test('OpenID: keys through an outage and a rotation', async (t) => {
  let published: KeyName[] = ['old'];
  let status = 200;
  let requestsCount = 0;
  let nowMs = 0;
  const server = createServer((_request, response) => {
    requestsCount++;
    const keys = published.map((kid) => ({ ...pairs[kid].publicKey.export({ format: 'jwk' }), kid }));
    const endpoints = { jwks_uri: `${issuer}/keys`, token_endpoint: 'https://tokens.test/a', revocation_endpoint: 'https://a;script-src/' };
    if (status !== 0) response.writeHead(status).end(JSON.stringify({ issuer, ...endpoints, keys }));
  }).listen(0, '127.0.0.1');
  t.teardown(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const issuer: string = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const clock = Object.assign(new RealClock(), { monoMs: () => nowMs });
  const warnings: unknown[] = [];
  const issuers = new OpenIdIssuers([issuer], {
    clock,
    logger: { info: () => undefined, warn: (fields: unknown) => void warnings.push(fields) },
  });
  const keys = issuers.keysOf(issuer);
  const outcome = async (name: KeyName, header: { kid?: string } = { kid: name }): Promise<string> => {
    const token = await new SignJWT({}).setProtectedHeader({ alg: 'ES256', ...header }).sign(pairs[name].privateKey);
    return readClaims(token, { clock, keys, clockSkewMs: 0 }).then(
      () => 'accepted',
      (error: { code: string }) => error.code,
    );
  };

  t.equal(await outcome('old'), 'accepted');
  t.same(await issuers.originsOf(issuer), [issuer, 'https://tokens.test']);
  status = 502;
  nowMs += 23 * hourMs;
  t.equal(await outcome('old'), 'accepted', 'cached keys outlast the outage');
  t.equal(await outcome('next'), 'AUTH_ISSUER_UNREACHABLE');
  const before = requestsCount;
  await outcome('next');
  t.equal(requestsCount, before, 'retries are rate-limited');
  nowMs += 2 * hourMs;
  t.equal(await outcome('old'), 'AUTH_ISSUER_UNREACHABLE', 'cached keys expire');
  t.match(warnings, { length: 1, 0: { reason: /HTTP 502/ } });

  status = 200;
  nowMs += 5000;
  t.equal(await outcome('next'), 'AUTH_REFUSED');
  published = ['old', 'next'];
  const beforeRotation = requestsCount;
  t.same(await Promise.all([outcome('next'), outcome('next')]), ['accepted', 'accepted'], 'a key published just after a fetch');
  t.equal(requestsCount, beforeRotation + 2, 'one discovery and one key set');
  t.equal(await outcome('next', {}), 'accepted', 'without a key id, each key is tried');
  published = ['next'];
  nowMs += hourMs;
  t.equal(await outcome('old'), 'AUTH_REFUSED', 'a withdrawn key');
  status = 0;
  nowMs += hourMs;
  t.equal(await outcome('next'), 'accepted', 'a provider that hangs');
});
