import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';

const pages: [status: number, headers: Record<string, string>, body: string][] = [
  [404, { 'content-type': 'text/plain; charset=utf-8' }, '404 page not found'],
  [403, { 'content-type': 'application/json' }, '{"kind":"Status","reason":"Forbidden","code":403}'],
  [400, { 'content-type': 'text/html' }, '<h1>Bad Request</h1>'],
  [302, { location: '/login' }, ''],
  [200, { 'content-type': 'text/html' }, '<h1>Maintenance</h1>'],
  [200, { 'content-type': 'text/plain' }, 'maintenance'],
];

for (const [status, headers, body] of pages) {
  t.test(`a proxy's ${status} ${body} is a transient fault`, async (t) => {
    const { base } = await frontEndUnderTest(t);
    const page = createServer(({ url }, response) =>
      url === '/login' ? response.end('<h1>Sign in</h1>') : response.writeHead(status, headers).end(body),
    );
    await once(page.listen(0, '127.0.0.1'), 'listening');
    t.teardown(() => page.close().closeAllConnections());
    let port = (page.address() as AddressInfo).port;
    const proxy = await TcpProxy.start(() => port);
    t.teardown(() => proxy.close());
    const events: string[] = [];
    const client = new Client({ url: `http://127.0.0.1:${proxy.port}`, onConnection: ({ kind }) => events.push(kind) });
    t.teardown(() => client.close({ timeoutMs: 100 }));
    const sent = client.producer('t').send('x');
    await t.rejects(client.admin.get('clusters'), { code: 'UNREACHABLE', message: /not from a Daybook broker/ });
    await t.rejects(client.admin.put('tenants/t', {}), { code: 'UNREACHABLE' });
    const withSpare = new Client({ url: [`http://127.0.0.1:${port}`, `http://${base}`] });
    for (let i = 0; i < 5; i++) t.same(await withSpare.admin.get('clusters'), ['standalone']);
    await until(() => events.includes('failed'));
    port = Number(base.split(':')[1]);
    proxy.set('reset');
    proxy.set('none');
    await t.resolves(sent);
  });
}

t.test("a broker's refusals are final, and its text responses are results", async (t) => {
  const { base } = await frontEndUnderTest(t);
  const client = new Client(`http://${base}`);
  t.teardown(() => client.close({ timeoutMs: 100 }));
  await t.rejects(client.consumer('no/such/topic', 's').ready(), { code: 'REFUSED', status: 404 });
  await t.rejects(client.admin.put('persistent/public/default/t/partitions', 'many'), { code: 'REFUSED', status: 400 });
  t.equal(await client.admin.get('brokers/version'), '0.0.0-test');
});

t.test('a redirect to a broker is followed, unless it would turn a POST into a GET', async (t) => {
  const { base } = await frontEndUnderTest(t);
  let status = 307;
  const front = createServer(({ url }, response) => response.writeHead(status, { location: `http://${base}${url}` }).end());
  await once(front.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => front.close().closeAllConnections());
  const { admin } = new Client(`http://127.0.0.1:${front.address().port}`);
  const path = 'namespaces/public/default/messageTTL';
  await admin.post(path, 5);
  status = 302;
  await t.rejects(admin.post(path, 6), { code: 'UNREACHABLE' });
  t.equal(await admin.get(path), 5);
});
