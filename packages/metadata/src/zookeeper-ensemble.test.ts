// Level: integration

import { RealClock } from '@daybook/runtime/real';
import { freePort, TcpProxy, withoutZooKeeper } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { createLedgerRecords } from './ledgers/ledger-records.ts';
import { ZooKeeperServer } from './zookeeper/zookeeper-server.ts';
import { openZooKeeperStore, type ZooKeeperOptions, type ZooKeeperStore } from './zookeeper/zookeeper-store.ts';

const clock = new RealClock();
const value = Buffer.from('x');

interface Ensemble {
  readonly leader: ZooKeeperServer;
  readonly follower: ZooKeeperServer;
  /** Follows the leader through `link`. */
  readonly laggard: ZooKeeperServer;
  readonly link: TcpProxy;
}

async function startEnsemble(t: Test): Promise<Ensemble> {
  const ports = await Promise.all(Array.from({ length: 9 }, () => freePort()));
  const link = await TcpProxy.start(ports[1] as number);
  t.teardown(() => link.stop());
  const start = async (ensembleId: number): Promise<ZooKeeperServer> => {
    const peers = [1, 2, 3].map((id) => `server.${id}=127.0.0.1:${ensembleId === 3 && id === 2 ? link.port : ports[id - 1]}:${ports[id + 2]}`);
    const settings = ['initLimit=60', 'syncLimit=60', ...peers];
    const server = await ZooKeeperServer.start({ ensembleId, port: ports[ensembleId + 5] as number, tickMs: 500, settings });
    t.teardown(() => server.stop());
    return server;
  };
  // Of two empty servers, the one with the higher id is elected.
  const [follower, leader] = await Promise.all([start(1), start(2)]);
  return { leader, follower, laggard: await start(3), link };
}

async function open(t: Test, address: string, options: Partial<ZooKeeperOptions> = {}): Promise<ZooKeeperStore> {
  const store = await openZooKeeperStore({ url: `zk://${address}`, clock, ...options });
  t.teardown(() => store.close());
  return store;
}

function testReads(t: Test, { leader, follower, laggard, link }: Ensemble): void {
  t.test('a lagging follower → reads include writes completed elsewhere', async (t) => {
    const writer = await open(t, `${leader.address}/lag`);
    const reader = await open(t, `${laggard.address}/lag`);
    await writer.put('/old', value, 'absent');
    t.ok(await reader.get('/old'));
    const resume = link.stall();
    await writer.put('/new', value, 'absent');
    await writer.delete('/old', 0);
    const reads = Promise.all([reader.get('/new').then((found) => found?.version), reader.get('/old'), reader.children('/')]);
    await clock.sleep(200);
    resume();
    t.strictSame(await reads, [0, undefined, ['new']]);
  });

  t.test('a leader without a quorum → ledgers are not listed for garbage collection', async (t) => {
    const store = await open(t, `${leader.address}/quorum`);
    const resume = link.stall();
    follower.pause();
    const listing = createLedgerRecords(store).list()[Symbol.asyncIterator]().next();
    t.equal(await Promise.race([listing, clock.sleep(300).then(() => 'waits')]), 'waits');
    resume();
    follower.resume();
    t.equal((await listing).done, true);
  });
}

function testSessions(t: Test, { leader, follower }: Ensemble): void {
  t.test('a client that only receives watch events → its session lasts', async (t) => {
    const writer = await open(t, `${leader.address}/pings`);
    const idle = await open(t, `${leader.address}/pings`, { metadataSessionTimeoutMs: 2000 });
    for (let i = 0; i < 12; i++) idle.watch(`/${i}`, () => undefined).stop();
    await idle.put('/alive', value, 'absent', { ephemeral: true });
    for (let i = 0; i < 12; i++) {
      await writer.put(`/${i}`, value, 'absent');
      await clock.sleep(250);
    }
    t.ok(await writer.get('/alive'));
  });

  t.test('two of three servers accept connections and stay silent → every client reaches the third', async (t) => {
    const silent = await TcpProxy.start(follower.port);
    t.teardown(() => silent.stop());
    silent.silence();
    // Each client shuffles the servers.
    const address = `127.0.0.1:${silent.port},127.0.0.1:${silent.port},${leader.address}/silent`;
    const stores = await Promise.all(Array.from({ length: 12 }, () => open(t, address, { metadataSessionTimeoutMs: 6000 })));
    t.ok(stores.every(({ session }) => session === 'connected'));
  });

  t.test('the connected server falls silent → sessions move to another one before they expire', async (t) => {
    const proxy = await TcpProxy.start(follower.port);
    t.teardown(() => proxy.stop());
    const address = `127.0.0.1:${proxy.port},${leader.address}/moving`;
    const stores = await Promise.all(Array.from({ length: 12 }, () => open(t, address, { metadataSessionTimeoutMs: 6000 })));
    await Promise.all(stores.map((store, index) => store.put(`/${index}`, value, 'absent', { ephemeral: true })));
    proxy.silence();
    const found = await Promise.all(stores.map((store, index) => store.get(`/${index}`)));
    t.ok(found.every((one) => one?.ownEphemeral));
  });

  t.test('clusters with different credentials under one parent → each can use its own root only', async (t) => {
    const at = (path: string, name: string): Promise<ZooKeeperStore> => open(t, `${leader.address}${path}`, { credentials: `${name}:secret` });
    const blue = await at('/shared/blue', 'blue');
    const green = await at('/shared/green', 'green');
    for (const store of [blue, green]) t.equal((await store.put('/a/b/c', value, 'absent')).version, 0);
    for (const path of ['/shared/blue', '/shared/blue/missing/deeper']) await t.rejects(at(path, 'green'), { code: 'METADATA_NOT_ALLOWED' }, path);
    await (await at('/shared/blue/guest', 'blue')).setOpen(true);
    const guest = await at('/shared/blue/guest', 'green');
    t.equal((await guest.put('/a/b/c', value, 'absent')).version, 0, 'no permission is needed above an existing root');
  });
}

t.test('ZooKeeper ensemble', { skip: withoutZooKeeper, timeout: 120_000 }, async (t) => {
  const ensemble = await startEnsemble(t);
  testReads(t, ensemble);
  testSessions(t, ensemble);
});
