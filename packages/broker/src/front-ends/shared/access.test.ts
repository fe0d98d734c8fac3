// Level: integration

import { requireBuild } from '@daybook/runtime/testing';
import t from 'tap';
import { Access } from './access.ts';
import { frontEndUnderTest, raw, rest, TestClient } from './testing/front-end-under-test.ts';

requireBuild();

const origins = { allowedOrigins: ['https://console.example', 'null'], allowedHosts: ['broker.example'] };

t.test('access: who asks whom → pages of its own, of this machine and those allowed by name; hosts only where nobody else gets in', async (t) => {
  const local = new Access({ ...origins, brokerId: 'devbox:8080', boundAddress: () => '127.0.0.1' });
  const open = new Access({ ...origins, brokerId: '10.0.0.7:8080', boundAddress: () => '0.0.0.0' });
  const table: [host: string | undefined, origin: string | undefined, local: string, open: string][] = [
    ['127.0.0.1:8080', undefined, 'yes', 'yes'],
    ['localhost:8080', undefined, 'yes', 'yes'],
    ['[::1]:8080', undefined, 'yes', 'yes'],
    ['LocalHost', undefined, 'yes', 'yes'],
    ['devbox:8080', undefined, 'yes', 'yes'],
    ['broker.example', undefined, 'yes', 'yes'],
    ['evil.example:8080', undefined, 'host', 'yes'],
    ['127.0.0.1.evil.example', undefined, 'host', 'yes'],
    ['0.0.0.0:8080', undefined, 'host', 'yes'],
    ['%', undefined, 'host', 'yes'],
    // Before HTTP/1.1 there was none; every browser sends it.
    [undefined, undefined, 'yes', 'yes'],
    ['127.0.0.1:8080', 'http://127.0.0.1:8080', 'yes', 'yes'],
    ['broker.example', 'https://broker.example', 'yes', 'yes'],
    ['broker.example:443', 'https://broker.example', 'yes', 'yes'],
    ['broker.example:8080', 'http://broker.example:9090', 'origin', 'origin'],
    ['127.0.0.1:8080', 'http://localhost:3000', 'yes', 'origin'],
    ['127.0.0.1:8080', 'http://app.localhost', 'yes', 'origin'],
    ['127.0.0.1:8080', 'https://evil.example', 'origin', 'origin'],
    ['127.0.0.1:8080', 'http://localhost.evil.example', 'origin', 'origin'],
    ['127.0.0.1:8080', 'nonsense', 'origin', 'origin'],
    ['evil.example:8080', 'http://evil.example:8080', 'host', 'yes'],
    ['127.0.0.1:8080', 'https://console.example', 'yes', 'yes'],
    ['127.0.0.1:8080', 'https://console.example:8443', 'origin', 'origin'],
    ['127.0.0.1:8080', 'http://console.example', 'origin', 'origin'],
    ['127.0.0.1:8080', 'null', 'yes', 'yes'],
  ];
  for (const [host, origin, ...expected] of table) {
    for (const [index, access] of [local, open].entries()) {
      const headers = { ...(host === undefined ? {} : { host }), ...(origin === undefined ? {} : { origin }) };
      const what = `${origin} → ${host} on ${index === 0 ? 'loopback' : 'all addresses'}`;
      if (expected[index] === 'yes') t.doesNotThrow(() => access.check(headers), what);
      else t.throws(() => access.check(headers), { code: `ACCESS_${expected[index]?.toUpperCase()}_REFUSED` }, what);
    }
  }
});

t.test('access: a foreign page → refused on every way in, with the setting that allows it; an allowed one may also read the answers', async (t) => {
  const { base, broker } = await frontEndUnderTest(t, { allowedOrigins: ['https://console.example'] });
  const tenant = '/admin/v2/tenants/mine';
  const body = '{"allowedClusters":["standalone"]}';
  const foreign = { origin: 'https://evil.example' };
  const rebound = { host: 'evil.example:8080' };
  const allowed = { origin: 'https://console.example' };

  for (const [headers, setting] of [
    [foreign, /allowedOrigins/],
    [rebound, /allowedHosts/],
  ] as const) {
    for (const [method, path] of [
      ['PUT', tenant],
      ['GET', '/admin/v2/tenants'],
      ['GET', '/nothing'],
      ['OPTIONS', tenant],
    ] as const) {
      const refused = await rest(base, method, path, method === 'PUT' ? body : undefined, { headers });
      t.match(refused, { status: 403, json: { reason: setting } }, `${method} ${path}`);
      t.equal(refused.headers.get('access-control-allow-origin'), null);
    }
    for (const path of ['producer/persistent/public/default/t', 'reader/persistent/public/default/t', 'consumer/persistent/public/default/t/s']) {
      await t.rejects(TestClient.open(base, path, headers), { message: setting }, path);
    }
  }
  t.same(await broker.topics.list('public/default'), []);

  const preflight = await rest(base, 'OPTIONS', tenant, undefined, {
    headers: { ...allowed, 'access-control-request-method': 'PUT', 'access-control-request-headers': 'authorization,content-type' },
  });
  t.equal(preflight.status, 204);
  t.match(preflight.headers.get('access-control-allow-methods'), /PUT/);
  t.equal(preflight.headers.get('access-control-allow-headers'), 'authorization,content-type');
  const answers = [
    preflight,
    await rest(base, 'PUT', tenant, body, { headers: allowed }),
    await rest(base, 'PUT', tenant, body, { headers: allowed }),
  ];
  t.strictSame(
    answers.map(({ status }) => status),
    [204, 204, 409],
  );
  for (const { headers } of answers) t.equal(headers.get('access-control-allow-origin'), allowed.origin, 'refusals can be read, too');
  const page = await TestClient.open(base, 'producer/persistent/public/default/t', allowed);
  page.socket.close();
});

t.test('access: a body that is not said to be JSON → 415, as any page may send one', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const body = '{"allowedClusters":["standalone"]}';
  const untyped = `PUT /admin/v2/tenants/mine HTTP/1.1\r\nHost: ${base}\r\nConnection: close\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
  t.match(await raw(base, untyped), /^HTTP\/1\.1 415 /);
  for (const type of ['text/plain', 'application/x-www-form-urlencoded']) {
    const answer = await rest(base, 'PUT', '/admin/v2/tenants/mine', body, { headers: { 'content-type': type } });
    t.match(answer, { status: 415, json: { reason: /application\/json/ } }, type);
  }
});

t.test('a proxy that rewrites Host → console files load; the API needs an allowed X-Forwarded-Host that matches Origin', async (t) => {
  const { base } = await frontEndUnderTest(t, { allowedHosts: ['tools.test'] });
  const status = async (path: string, page: string, proxy: string): Promise<number> =>
    (await rest(base, 'GET', path, undefined, { headers: { origin: `https://${page}`, 'x-forwarded-host': proxy } })).status;
  t.equal(await status('/admin/v2/tenants', 'tools.test', 'tools.test:443, inner'), 200);
  t.equal(await status('/admin/v2/tenants', 'other.test', 'tools.test'), 403);
  t.equal(await status('/console/settings', 'other.test', 'other.test'), 403);
  t.equal(await status('/console/icon.svg', 'other.test', 'other.test'), 200);
});
