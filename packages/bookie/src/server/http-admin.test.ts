import { request } from 'node:http';
import { networkInterfaces } from 'node:os';
import { Metrics, silentLogger } from '@daybook/runtime';
import t from 'tap';
import { startBookieHttp } from './http-admin.ts';

t.test('bookie http: health, readiness, metrics; anything else is refused', async (t) => {
  const metrics = new Metrics();
  metrics.counter({ name: 'daybook_test_total', help: 'A test' }).with({}).add(3);
  let isReady = false;
  let isHealthy = true;
  const options = {
    host: '127.0.0.1',
    port: 0,
    metrics,
    isReady: () => isReady,
    rolloutObstacle: async () => 'copies are being made',
    isHealthy: () => isHealthy,
    logger: silentLogger,
  };
  const http = await startBookieHttp(options);
  t.teardown(() => http.close());
  const get = async (path: string, method = 'GET') => {
    const response = await fetch(`http://127.0.0.1:${http.port}${path}`, { method });
    return { status: response.status, text: await response.text() };
  };
  t.strictSame(await get('/healthz'), { status: 200, text: 'ok\n' });
  t.equal((await get('/readyz')).status, 503);
  isReady = true;
  t.strictSame(await get('/readyz?for=rollout'), { status: 503, text: 'not ready: copies are being made\n' });
  t.equal((await get('/readyz?verbose')).status, 200);
  isHealthy = false;
  t.equal((await get('/healthz')).status, 503);
  t.match(await get('/metrics'), { status: 200, text: /daybook_test_total 3/ });
  t.strictSame(await get('/heartbeat'), { status: 200, text: 'OK\n' });
  t.equal((await get('/else')).status, 404);
  t.equal((await get('/metrics', 'POST')).status, 405);
  t.strictSame(await get('/metrics', 'HEAD'), { status: 200, text: '' });
  await t.rejects(startBookieHttp({ ...options, port: http.port }), { code: 'BOOKIE_HTTP_LISTEN' });
});

t.test('bookie http: a change with If-Match → refused, because no route checks it', async (t) => {
  const routes = [{ path: '/api/v1/thing', PUT: () => t.fail('changed') }];
  const probes = { isReady: () => true, isHealthy: () => true };
  const http = await startBookieHttp({ host: '127.0.0.1', port: 0, metrics: new Metrics(), ...probes, routes, logger: silentLogger });
  t.teardown(() => http.close());
  const response = await fetch(`http://127.0.0.1:${http.port}/api/v1/thing`, { method: 'PUT', headers: { 'if-match': '"a"' } });
  t.equal(response.status, 400);
  t.match(await response.text(), /cannot check If-Match/);
});

t.test('bookie http: reached from another machine → it tells, and changes nothing', async (t) => {
  const outside = Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .find(({ internal, family }) => !internal && family === 'IPv4');
  if (outside === undefined) {
    t.pass('this machine has no address but the loopback one');
    return;
  }
  let changes = 0;
  const route = { path: '/api/v1/thing', GET: () => ({ changes }), PUT: () => ({ changes: ++changes }) };
  const http = await startBookieHttp({
    host: '0.0.0.0',
    port: 0,
    metrics: new Metrics(),
    isReady: () => true,
    isHealthy: () => true,
    routes: [route],
    logger: silentLogger,
  });
  t.teardown(() => http.close());
  const call = (host: string, method: string, from: string) =>
    new Promise<[number | undefined, string]>((resolve, reject) => {
      const asked = request({ host, port: http.port, path: route.path, method, localAddress: from }, (response) => {
        response.setEncoding('utf8');
        let text = '';
        response.on('data', (part: string) => {
          text += part;
        });
        response.once('end', () => resolve([response.statusCode, text]));
      });
      asked.once('error', reject);
      asked.end();
    });
  const { address } = outside;
  // As somebody else's: it is not the one that was called.
  t.equal((await call('127.0.0.1', 'GET', address))[0], 200);
  t.match(await call('127.0.0.1', 'PUT', address), [403, /from this machine only/]);
  t.equal(changes, 0);
  t.equal((await call('127.0.0.1', 'PUT', '127.0.0.1'))[0], 200);
  t.equal((await call(address, 'PUT', address))[0], 200, 'of a bookie that listens there alone');
  const page = await fetch(`http://127.0.0.1:${http.port}${route.path}`, { method: 'PUT', headers: { origin: 'http://127.0.0.1' } });
  t.equal(page.status, 403, 'a page that somebody looks at on this machine');
});
