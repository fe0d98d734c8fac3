import { type Logger, silentLogger } from '@daybook/runtime';
import t from 'tap';
import { readDefinitions } from '../../../../admin/backup/definitions.ts';
import { frontEndUnderTest, rest } from '../../../shared/testing/front-end-under-test.ts';
import { play } from '../../testing/play.ts';

const ns = 'namespaces/public/default';
const topic = 'persistent/public/default/t';
const plugin = 'org.apache.pulsar.client.impl.auth.AuthenticationToken';

t.test('cluster lists → within what the superuser allowed, with the local cluster, and they keep their clusters from removal', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const both = '["standalone","b"]';
  await play(t, base, [
    ['PUT', 'clusters/b', '{}', 200],
    ['PUT', topic, undefined, 204],
    ['PUT', `${topic}p/partitions`, '2', 204],
    ...[`${ns}/replication`, `${ns}/allowedClusters`, `${topic}/replication`].map((path) => ['POST', path, both, 403]),
    ['PUT', `${ns}2`, `{"replication_clusters":${both}}`, 403],
    ['POST', `${topic}/replicatio%6E`, both, 403],
    ['POST', 'tenants/public', `{"allowedClusters":${both}}`, 204],
    ['PUT', `${ns}2`, `{"replication_clusters":${both},"allowed_clusters":["standalone"]}`, 400],
    ['PUT', `${ns}2`, '{"replication_clusters":["b","standalone"]}', 204],
    ['POST', `${ns}2/replication`, '["b"]', 412],
    ['POST', `${ns}2/replication`, '["standalone","global"]', 412],
    ['POST', `${ns}2/allowedClusters`, '["standalone"]', 400],
    ['POST', `${ns}2/publishRate`, '{"publishThrottlingRateInMsg":5}', 204],
    ['GET', `${ns}2`, undefined, 200, { replication_clusters: ['b', 'standalone'], publishMaxMessageRate: { standalone: {} } }],
    ['DELETE', 'clusters/b', undefined, 412],
    ['POST', 'tenants/public', '{"allowedClusters":["standalone"]}', 412],
    ['DELETE', `${ns}2`, undefined, 204],
    ['POST', `${ns}/allowedClusters`, '["standalone"]', 200],
    ['POST', `${topic}/replication`, both, 400],
    ['POST', `${ns}/allowedClusters`, '[]', 200],
    ...[`${topic}/replication`, `${topic}p/replication?isGlobal=true`].flatMap((path) => [
      ['POST', path, both, 204],
      ['POST', 'tenants/public', '{"allowedClusters":["standalone"]}', 412, { reason: /default\/t.* include b/ }],
      ['DELETE', path, undefined, 204],
    ]),
    ['POST', 'tenants/public', '{"allowedClusters":["standalone"]}', 204],
    ['DELETE', 'clusters/b', undefined, 204],
  ]);
});

t.test('the secrets of a cluster record → in no response, log or backup, and kept by an update that omits them', async (t) => {
  const seen: unknown[] = [];
  const note = (...line: unknown[]): void => void seen.push(line);
  const logger: Logger = { ...silentLogger, debug: note, info: note, warn: note, error: note, child: () => logger };
  const { base, broker, store } = await frontEndUnderTest(t, { logger });
  const call = async (method: string, body?: unknown) => {
    const answer = await rest(base, method, '/admin/v2/clusters/b', JSON.stringify(body));
    seen.push(answer.text);
    return answer;
  };
  const record = {
    authenticationPlugin: plugin,
    authenticationParameters: 'token:hush',
    brokerClientTlsKeyStorePassword: 'hush',
    replicatorRoles: ['r'],
  };
  const unusable = [{ proxyServiceUrl: 'pulsar+ssl://127.0.0.1:1' }, { authenticationPlugin: 'Kerberos' }, { authenticationParameters: 'hush hush' }];
  for (const change of unusable) t.equal((await call('PUT', { ...record, ...change })).status, 412);
  t.equal((await call('PUT', { serviceUrl: 'http://user:hush@127.0.0.1:1' })).status, 400);
  seen.push((await rest(base, 'PUT', '/admin/v2/clusters/b', '{"authenticationParameters":hush}')).text);
  await call('PUT', record);
  const { replicatorRoles, ...known } = (await call('GET')).json as Record<string, unknown>;
  t.equal((await call('POST', { ...known, listenerName: 'outer' })).status, 200);
  t.has(await broker.directory.cluster('b'), { authenticationParameters: 'token:hush', replicatorRoles, listenerName: 'outer' });
  t.match(JSON.stringify(await readDefinitions({ store, broker })), plugin);
  t.notMatch(JSON.stringify([seen, await readDefinitions({ store, broker })]), 'hush');
  await call('POST', { replicatorRoles: [] });
  t.notMatch(JSON.stringify(await broker.directory.cluster('b')), /hush|"r"/);
});
