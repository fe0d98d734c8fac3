import { RealClock } from '@daybook/runtime/real';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { RawClient } from '../binary/testing/raw-client.ts';
import { httpProbes } from './broker-probes.ts';
import { frontEndUnderTest, rest, TestClient } from './testing/front-end-under-test.ts';
import { as, withTokens } from './testing/tokens.ts';

t.test('a broker that alone has lost its session → it disconnects and refuses clients of every front end until it rejoins', async (t) => {
  const options = { binary: { port: 0 }, config: withTokens };
  const owner = await frontEndUnderTest(t, options);
  const headers = await as('root');
  const login = { authMethodName: 'token', authData: Buffer.from(headers.authorization.replace('Bearer ', '')) };
  const consumer = await TestClient.open(owner.base, 'consumer/persistent/public/default/t/s', headers);
  const newBinaryClient = () => new RawClient(owner.frontEnd.binary.urls.brokerServiceUrl);
  t.match(await newBinaryClient().connect(login), { type: 'CONNECTED' });
  const other = await frontEndUnderTest(t, { ...options, cluster: owner.cluster });
  const binaryCount = () => new Promise((resolve) => owner.frontEnd.binary.server.getConnections((_, count) => resolve(count)));
  t.equal(await binaryCount(), 1);

  owner.store.suspend();
  t.match(await consumer.end(30_000), { code: 1012 });
  await until(async () => (await binaryCount()) === 0);
  const refusal = { status: 503, json: { reason: /cannot reach the metadata store/ } };
  t.match(await rest(owner.base, 'GET', '/readyz'), refusal);
  t.match(await rest(owner.base, 'GET', '/admin/v2/tenants', undefined, { headers }), refusal);
  t.equal((await rest(owner.base, 'GET', '/healthz')).status, 200, 'it is not restarted for a network fault');
  t.match(await newBinaryClient().connect(login), { command: { error: 'ServiceNotReady' } });
  await t.rejects(TestClient.open(owner.base, 'producer/persistent/public/default/t', headers), { status: 503 });
  await t.rejects(httpProbes(other.broker).checkHealth(owner.base), { status: 503 }, 'it is no witness for others');

  owner.store.resume();
  await until(() => owner.broker.isReady);
  t.match(await newBinaryClient().connect(login), { type: 'CONNECTED' });
  await t.resolves(httpProbes(other.broker).checkHealth(owner.base));
});

t.test("wallMs → the other broker's clock", async (t) => {
  const { broker, base } = await frontEndUnderTest(t, { clock: Object.assign(new RealClock(), { wallMs: () => 1_234_567 }) });
  t.equal(await httpProbes(broker).wallMs(base), 1_234_567);
});
