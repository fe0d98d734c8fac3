import { ZooKeeperServer } from '@daybook/metadata/local-zookeeper';
import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { chosenPort } from '../common/free-port.ts';
import { Daybook, temporaryFolder } from '../testing/run-daybook.ts';

const metadataOf = (port: number) => `zk://127.0.0.1:${port}/daybook`;

async function textOf(port: number, path: string): Promise<[status: number, text: string]> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`);
  return [response.status, await response.text()];
}

t.test(
  'waiting room: each role is started before its metadata store → it lives, says what it waits for, and serves once the store is there',
  {
    skip: withoutZooKeeper,
  },
  async (t) => {
    const zookeeperPort = await chosenPort('127.0.0.1', 0);
    const ports = {
      bookie: await chosenPort('127.0.0.1', 0),
      broker: await chosenPort('127.0.0.1', 0),
      autorecovery: await chosenPort('127.0.0.1', 0),
    };
    const words = {
      bookie: ['bookie', '--data', temporaryFolder(t), '--port', '0', '--http-port', String(ports.bookie)],
      broker: ['broker', '--port', String(ports.broker)],
      autorecovery: ['autorecovery', '--http-port', String(ports.autorecovery)],
    };
    const processes = Object.values(words).map((own) => new Daybook([...own, '--metadata', metadataOf(zookeeperPort)]));
    t.teardown(() => Promise.all(processes.map((process) => process.end('SIGKILL'))));
    for (const port of Object.values(ports)) {
      let ready: [number, string] | undefined;
      for (const endMs = Date.now() + 30_000; ready === undefined && Date.now() < endMs;)
        ready = await textOf(port, '/readyz').catch(() => undefined);
      t.match(ready, [503, /waiting for the metadata store at zk:/]);
      t.same(await textOf(port, '/healthz'), [200, 'ok\n']);
    }
    const zookeeper = await ZooKeeperServer.start({ port: zookeeperPort });
    t.teardown(() => zookeeper.stop());
    for (const process of processes) await process.printed(/ is ready: /);
    for (const port of Object.values(ports)) t.same((await textOf(port, '/readyz'))[0], 200);
  },
);
