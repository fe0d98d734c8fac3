import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { connectGrpcBookie } from '@daybook/ledger/grpc';
import { RealClock } from '@daybook/runtime/real';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { DaybookProcess } from '../cluster/processes.ts';

/** A target and a proxy that only record who was connected to. The environment names the proxy. */
async function setUp(t: Test): Promise<{ address: string; reached: string[] }> {
  const reached: string[] = [];
  const listen = async (name: string): Promise<string> => {
    const server = createServer((socket) => {
      reached.push(name);
      socket.destroy();
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.teardown(() => server.close());
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  };
  const proxy = `http://${await listen('proxy')}`;
  Object.assign(process.env, { http_proxy: proxy, https_proxy: proxy, no_proxy: '', NO_PROXY: '', NODE_USE_ENV_PROXY: '1' });
  return { address: await listen('target'), reached };
}

t.test('gRPC calls to a bookie ignore proxy variables', async (t) => {
  const { address, reached } = await setUp(t);
  const connection = connectGrpcBookie({ bookieId: 'b', address, httpAddress: '', incarnation: 'i', isWritable: true }, { clock: new RealClock() });
  t.teardown(() => connection.close());
  await connection.service.info();
  await until(() => reached.length > 0);
  t.same(new Set(reached), new Set(['target']));
});

t.test('the daybook command ignores them, also where Node.js knows NODE_USE_ENV_PROXY', async (t) => {
  const { address, reached } = await setUp(t);
  const command = new DaybookProcess(['admin', 'tenants', 'list', '--url', `http://${address}`]);
  t.teardown(() => command.kill9());
  await until(() => reached.length > 0);
  t.same(new Set(reached), new Set(['target']));
});
