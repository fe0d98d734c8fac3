import { once } from 'node:events';
import { Client } from '@daybook/client';
import { ZooKeeperServer } from '@daybook/metadata/local-zookeeper';
import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { WebSocket } from 'ws';
import { chosenPort } from '../common/free-port.ts';
import { Daybook, runDaybook, temporaryFolder } from '../testing/run-daybook.ts';

t.test(
  'daybook broker: told to end, once and again → not ready any more, still serving for a while, then ended with 0',
  { skip: withoutZooKeeper },
  async (t) => {
    const zookeeper = await ZooKeeperServer.start();
    t.teardown(() => zookeeper.stop());
    const port = await chosenPort('127.0.0.1', 0);
    const words = ['broker', '--metadata', `zk://${zookeeper.address}/daybook`, '--port', String(port), '--set', 'endDelayMs=3000'];
    const broker = new Daybook(words);
    const bookie = new Daybook(['bookie', ...words.slice(1, 3), '--data', temporaryFolder(t), '--port', '0', '--http-port', '0']);
    t.teardown(() => bookie.end('SIGKILL'));
    await broker.printed(/ is ready: /);
    const get = (path: string) => fetch(`http://127.0.0.1:${port}${path}`, { headers: { connection: 'close' } });
    t.equal((await get('/readyz')).status, 200);
    const ended = broker.end('SIGTERM');
    for (const endMs = Date.now() + 2_500; (await get('/readyz')).status !== 503 && Date.now() < endMs;);
    t.equal((await get('/readyz')).status, 503);
    t.equal((await get('/admin/v2/tenants')).status, 200, 'it still serves');
    void broker.end('SIGTERM');
    t.equal((await ended).code, 0);
  },
);

for (const how of ['killed', 'hanging'] as const) {
  t.test(
    `a cluster told to end, its ZooKeeper ${how} → it ends within seconds and in order; nothing acknowledged is lost`,
    { skip: withoutZooKeeper },
    async (t) => {
      const zookeeper = await ZooKeeperServer.start();
      t.teardown(() => zookeeper.stop());
      const url = `zk://${zookeeper.address}/daybook`;
      const folder = temporaryFolder(t);
      const start = (...words: string[]) => {
        const daybook = new Daybook([...words, '--metadata', url, '--port', '0', '--set', 'metadataSessionTimeoutMs=4000']);
        t.teardown(() => daybook.end('SIGKILL'));
        return daybook;
      };
      const startBookie = async () => {
        const bookie = start('bookie', '--data', folder, '--http-port', '0');
        await bookie.printed(/ is ready/);
        return bookie;
      };
      const quorums = ['EnsembleSize', 'WriteQuorum', 'AckQuorum'].flatMap((name) => ['--set', `managedLedgerDefault${name}=1`]);
      const startBroker = async () => {
        const broker = start('broker', ...quorums);
        const address = await broker.printed(/ is ready: http:\/\/(\S+)/);
        const client = new Client({ url: `http://${address}` });
        t.teardown(() => client.close());
        return { broker, address, client };
      };
      const bookie = await startBookie();
      const { broker, address, client } = await startBroker();
      const consumer = client.consumer('orders', 'billing', { start: 'earliest' });
      await consumer.ready();
      for (const text of ['one', 'two', 'three']) await client.producer('orders').send(text);
      for (const change of '12345') await client.admin.put('persistent/public/default/orders/subscription/billing/properties', { change });
      const acknowledge = async (probe: string, isDone: (answer: string) => boolean) => {
        (await consumer.receive())?.ack();
        const path = `http://${address}/admin/v2/persistent/public/default/orders/${probe}`;
        for (const endMs = Date.now() + 10_000; !isDone(await (await fetch(path)).text());) if (Date.now() > endMs) throw new Error(`${path} stays`);
      };
      // The first one exceeds a burst of changes, and makes the subscription's ledger, which takes the next one without any metadata.
      await acknowledge('internalStats', (answer) => /"cursorLedger":\d/.test(answer));
      const socket = new WebSocket(`ws://${address}/ws/v2/producer/persistent/public/default/orders`);
      await once(socket, 'open');
      if (how === 'killed') await zookeeper.kill9();
      else zookeeper.pause();
      await acknowledge('stats', (answer) => /"msgBacklog":1\b/.test(answer));

      const startMs = Date.now();
      const [ended, [closeCode]] = await Promise.all([broker.end(), once(socket, 'close')]);
      t.equal((await bookie.end()).code, 0);
      t.ok(Date.now() - startMs < 20_000, `both ended within ${Date.now() - startMs} ms`);
      t.same([ended.code, closeCode], [0, 1001]);

      await zookeeper.restart();
      await startBookie();
      const again = await startBroker();
      const rest = await again.client.consumer('orders', 'billing').receive({ timeoutMs: 30_000 });
      t.equal(rest?.text, 'three');
    },
  );
}

t.test('daybook broker: on all addresses without one for others → refused before anything is opened', async (t) => {
  const { code, errors } = await runDaybook(['broker', '--metadata', 'zk://127.0.0.1:1/x', '--host', '0.0.0.0', '--port', '0']);
  t.equal(code, 1);
  t.match(errors, /--advertised-address HOST:PORT/);
});
