// Level: long

import { Client } from '@daybook/client';
import { ZooKeeperServer } from '@daybook/metadata/local-zookeeper';
import { freePort, TcpProxy, until, withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { Daybook, temporaryFolder } from './testing/run-daybook.ts';

t.setTimeout(240_000);

t.test('every role repeats a start during which it loses ZooKeeper', { skip: withoutZooKeeper, timeout: 200_000 }, async (t) => {
  const zookeeper = await ZooKeeperServer.start();
  t.teardown(() => zookeeper.stop());
  const start = async (words, cutAtPaths) => {
    const proxy = await TcpProxy.start(Number(zookeeper.address.split(':')[1]));
    t.teardown(() => proxy.stop());
    const daybook = new Daybook([...words, '--metadata', `zk://127.0.0.1:${proxy.port}/daybook`, '--set', 'metadataSessionTimeoutMs=2000']);
    t.teardown(() => daybook.end('SIGKILL'));
    for (const path of cutAtPaths) {
      await proxy.refuseAt(path);
      const before = daybook.errors.length;
      await until(() => daybook.errors.includes('not responding; retrying', before), `the ${words[0]} retries after ${path}`);
      proxy.open();
    }
    await daybook.printed(/is ready/);
    return daybook;
  };
  const bookie = await start(
    ['bookie', '--data', temporaryFolder(t), '--port', '0', '--http-port', '0'],
    ['/ledgers/cookies/', '/rollback/progress/', '/daybook/departures/'],
  );
  const port = await freePort();
  const oneReplica = ['EnsembleSize', 'WriteQuorum', 'AckQuorum'].flatMap((name) => ['--set', `managedLedgerDefault${name}=1`]);
  const others = await Promise.all([
    start(['broker', '--port', `${port}`, '--set', 'brokerServicePort=-1', ...oneReplica], ['/admin/policies/', '/loadbalance/brokers/']),
    start(['autorecovery', '--http-port', '0'], ['/ledgers/cookies']),
  ]);
  const client = new Client(`http://127.0.0.1:${port}`);
  t.teardown(() => client.close());
  await t.resolves(client.producer('orders').send('first'));
  for (const daybook of [...others, bookie]) t.match(await daybook.end(), { code: 0 });
});
