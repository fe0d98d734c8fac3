import { cpSync } from 'node:fs';
import { Client } from '@daybook/client';
import { freePort } from '@daybook/runtime/testing';
import t from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';
import { DaybookProcess, temporaryFolder } from '../cluster/processes.ts';
import { take, textsOf, topics } from './two-brokers.ts';

t.test('a reader keeps its position across a restart, but not in an older copy of the data that reuses its ids', async (t) => {
  const port = await freePort();
  const folder = temporaryFolder();
  const url = `http://127.0.0.1:${port}`;
  const proxy = await TcpProxy.start(() => port);
  const client = new Client(url);
  const proxied = new Client(`http://127.0.0.1:${proxy.port}`);
  let server: DaybookProcess | undefined;
  t.teardown(async () => {
    await Promise.all([client.close({ timeoutMs: 100 }), proxied.close({ timeoutMs: 100 }), proxy.close(), server?.kill9()]);
    folder.remove();
  });
  /** Serves a data directory until the next call, and publishes before the reader can reconnect. */
  const serve = async (data: string, text: string): Promise<void> => {
    proxy.set('reset');
    await server?.stop();
    server = new DaybookProcess(['standalone', '--data', `${folder.path}/${data}`, '--port', `${port}`, '--set', 'brokerServicePort=0']);
    await server.untilHealthy(url, 60_000);
    await client.admin.put(`${topics}/t/subscription/${text}`, 'earliest');
    const producer = client.producer('t');
    await producer.send(text);
    await producer.close();
    proxy.set('none');
  };
  await serve('data', 'shared');
  const reader = proxied.reader('t', { startAfter: 'earliest' });
  t.same(textsOf(await take(1, reader)), ['shared']);
  await server?.stop();
  cpSync(`${folder.path}/data`, `${folder.path}/copy`, { recursive: true });
  await serve('data', 'lost');
  t.same(textsOf(await take(1, reader)), ['lost']);
  await serve('copy', 'new');
  t.same(textsOf(await take(2, reader)), ['shared', 'new']);
});
