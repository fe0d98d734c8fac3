import { once } from 'node:events';
import { createServer } from 'node:http';
import { mock } from 'node:test';
import t from 'tap';
import { connectSides } from './sides.ts';

async function mockCluster(t, name) {
  const server = createServer((_, response) => response.end(JSON.stringify({ clusterId: name, clusterName: name })));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close());
  return `http://127.0.0.1:${server.address().port}`;
}

t.test('stalled requests share one warning, and still complete', async (t) => {
  const from = await mockCluster(t, 'old');
  const url = await mockCluster(t, 'new');
  const warnings = [];
  const { source } = await connectSides({ from, url, fromServiceUrl: from.replace('http', 'pulsar'), retryFor: 0 }, (text) => warnings.push(text));
  mock.timers.enable({ apis: ['setTimeout'] });
  t.teardown(() => mock.timers.reset());

  await source.calls.json('GET', 'quick');
  const stalled = ['first?query', 'second'].map((path) => source.calls.json('GET', path));
  mock.timers.tick(14_999);
  t.same(warnings, []);
  mock.timers.tick(1);
  t.match(warnings, { length: 1, 0: /^Pulsar has not completed GET first after 15 s.*Defects in Pulsar/ });
  t.match(await Promise.all(stalled), [{ clusterId: 'old' }, { clusterId: 'old' }]);
});
