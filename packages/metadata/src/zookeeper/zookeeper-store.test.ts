// Level: integration

import { cpSync, rmSync } from 'node:fs';
import { connect, createServer, Socket } from 'node:net';
import { join } from 'node:path';
import { RealClock } from '@daybook/runtime/real';
import { TcpProxy, until, withoutZooKeeper } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { declareRollback } from '../rollback/rollback.ts';
import { RollbackGuard } from '../rollback/rollback-guard.ts';
import type { MetadataStore, SessionState } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';
import { testMetadataStore } from '../testing/conformance.ts';
import { ZooKeeperServer } from './zookeeper-server.ts';
import { openZooKeeperStore, type ZooKeeperStore } from './zookeeper-store.ts';

const clock = new RealClock();
const bytes = (text: string) => Buffer.from(text);
const sessionMs = 1_500;

if (withoutZooKeeper) {
  t.test('ZooKeeper store: not tested', { skip: withoutZooKeeper }, async () => undefined);
} else {
  // Without ZooKeeper this rejects, and the file fails with what to do about it.
  const server = await ZooKeeperServer.start({ tickMs: 500 });
  t.teardown(() => server.stop());
  await testConformance(server);
  await testCredentials(server);
  await testClusterId(server);
  await testFaults(server);
  await testRestarts(server);
  await testRestore(server);
}

async function testRestore(server: ZooKeeperServer): Promise<void> {
  await t.test('ZooKeeper store: guarded writes wait for a connection that leads to a rollback -> they are never sent', async (tt) => {
    const proxy = await TcpProxy.start(server.port);
    const other = await openZooKeeperStore({ url: `zk://${server.address}/guarded`, clock });
    const guard = new RollbackGuard(await openZooKeeperStore({ url: `zk://127.0.0.1:${proxy.port}/guarded`, clock }), clock);
    tt.teardown(() => Promise.all([guard.close(), other.close()]).then(() => proxy.stop()));
    await guard.put('/kept', bytes('x'), 'absent');
    proxy.refuse();
    const writes = [guard.put('/stale', bytes('x'), 'absent'), guard.delete('/kept', 0)].map((write) => tt.rejects(write, /reconcile/));
    await declareRollback(other, 'a test');
    proxy.open();
    await Promise.all(writes);
    tt.same(await Promise.all(['/stale', '/kept'].map(async (path) => (await other.get(path)) !== undefined)), [false, true]);
  });

  await t.test('ZooKeeper store: older data right after a lost session -> the new session is replaced too', { timeout: 60_000 }, async (tt) => {
    const proxy = await TcpProxy.start(server.port);
    let release = () => {};
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    // The check that the first outage starts is still asleep when the second outage begins.
    const heldClock = Object.assign(new RealClock(), { sleep: (ms, stop) => released.then(() => clock.sleep(ms, stop)) });
    const store = await openZooKeeperStore({ url: `zk://127.0.0.1:${proxy.port}/restore`, clock: heldClock, metadataSessionTimeoutMs: sessionMs });
    const witness = await openZooKeeperStore({ url: `zk://${server.address}/restore`, clock });
    tt.teardown(() => store.close().then(() => proxy.stop()));
    const [files, copy] = ['data/version-2', 'copy'].map((name) => join(server.dataDirectory, name));
    await store.put('/live', bytes('x'), 'absent', { ephemeral: true });
    cpSync(files, copy, { recursive: true });
    proxy.refuse();
    await until(async () => (await witness.get('/live')) === undefined);
    await witness.close();
    proxy.open();
    await until(() => store.session === 'connected');
    for (let count = 0; count < 50; count++) await store.put('/newer', bytes('x'), 'any');
    await server.kill9();
    await until(() => store.session === 'suspended');
    rmSync(files, { recursive: true });
    cpSync(copy, files, { recursive: true });
    await server.restart();
    release();
    await until(() => store.session === 'connected');
    tt.equal(await store.get('/newer'), undefined);
  });
}

async function testConformance(server: ZooKeeperServer): Promise<void> {
  let roots = 0;
  await testMetadataStore(
    t,
    'ZooKeeper store',
    async () => {
      roots += 1;
      const options = { url: `zk://${server.address}/conformance/${roots}`, clock, metadataSessionTimeoutMs: 5_000 };
      const first = await openZooKeeperStore(options);
      const second = await openZooKeeperStore(options);
      return {
        first,
        second,
        endFirst: async () => {
          await first.close();
          return second;
        },
        close: async () => {
          await first.close();
          await second.close();
        },
      };
    },
    { hasLeases: true },
  );
}

async function testClusterId(server: ZooKeeperServer): Promise<void> {
  for (const found of ['missing', 'other']) {
    await t.test(`ZooKeeper store: cluster id ${found} after a reconnect -> no reads or writes until it is restored`, async (tt) => {
      const proxy = await TcpProxy.start(server.port);
      const admin = await openZooKeeperStore({ url: `zk://${server.address}/${found}`, clock });
      const refusals: Error[] = [];
      const url = `zk://127.0.0.1:${proxy.port}/${found}`;
      const store = await openZooKeeperStore({ url, clock, metadataSessionTimeoutMs: 3_000, onRefused: (error) => refusals.push(error) });
      tt.teardown(() => Promise.all([store.close(), admin.close()]).then(() => proxy.stop()));
      const reaches = (wanted: SessionState) => new Promise<void>((resolve) => store.onSession((state) => state === wanted && resolve()));
      // The cluster is initialised after the store has connected. Learning its id takes an event, a new watch and a read.
      await admin.put(paths.instanceId, bytes('original'), 'absent');
      for (let trip = 0; trip < 5; trip++) await store.get('/');
      await (found === 'missing' ? admin.delete(paths.instanceId, 'any') : admin.put(paths.instanceId, bytes(found), 'any'));
      proxy.cut();
      await reaches('lost');
      const refused = { code: 'METADATA_UNAVAILABLE', message: new RegExp(`cluster original.* is ${found}`) };
      await Promise.all([tt.rejects(store.put('/a', bytes('x'), 'absent'), refused), tt.rejects(store.children('/ledgers'), refused)]);
      tt.equal(store.session, 'lost');
      tt.match(refusals, { length: 1, 0: { code: 'CLUSTER_ID_MISMATCH' } });
      await Promise.all([reaches('connected'), admin.put(paths.instanceId, bytes('original'), 'any')]);
      tt.equal(await store.get('/a'), undefined);
    });
  }
}

async function testCredentials(server: ZooKeeperServer): Promise<void> {
  const credentials = 'daybook:a secret';

  await t.test('ZooKeeper store: credentials -> strangers neither read nor write nor list, whoever has them does, also over a cut', async (tt) => {
    const proxy = await TcpProxy.start(server.port);
    const open = (options: object) => openZooKeeperStore({ url: `zk://${server.address}/protected/tree`, clock, ...options });
    const own = await open({ credentials, url: `zk://127.0.0.1:${proxy.port}/protected/tree` });
    const friend = await open({ credentials });
    const nobody = await open({});
    await own.put('/a/b', bytes('x'), 'absent');
    await own.put('/live', bytes('x'), 'absent', { ephemeral: true });
    const refused = { code: 'METADATA_NOT_ALLOWED', message: /metadataCredentials/ };
    await tt.rejects(nobody.get('/a/b'), refused);
    await tt.rejects(nobody.get('/live'), refused);
    await tt.rejects(nobody.children('/a'), refused);
    await tt.rejects(nobody.put('/a/b', bytes('y'), 'any'), refused);
    await tt.rejects(nobody.put('/c', bytes('y'), 'absent'), refused);
    await tt.rejects(nobody.delete('/a/b', 'any'), refused);
    await tt.rejects(open({ credentials: 'daybook:another one' }), refused);
    proxy.cut();
    await reaches(own, 'suspended');
    await own.put('/a/b', bytes('z'), 'any');
    tt.strictSame((await friend.get('/a/b'))?.value, bytes('z'));
    for (const store of [own, friend, nobody]) await store.close();
    await proxy.stop();
  });

  await t.test('ZooKeeper store: an open tree is taken over while it is used -> old and new keys belong to the credentials; and back', async (tt) => {
    const open = (options: object) => openZooKeeperStore({ url: `zk://${server.address}/taken-over`, clock, ...options });
    const nobody = await open({});
    for (let i = 0; i < 100; i++) await nobody.put(`/ledgers/${i}/x`, bytes('x'), 'absent');
    const running = await open({ credentials });
    const tool = await open({ credentials });
    await running.put('/before', bytes('x'), 'absent');
    tt.ok(await nobody.get('/before'), 'others may be without credentials yet');
    const proxy = await TcpProxy.start(server.port);
    const away = await open({ credentials, url: `zk://127.0.0.1:${proxy.port}/taken-over` });
    proxy.refuse();
    await reaches(away, 'suspended');
    const late = away.put('/late', bytes('x'), 'absent');
    tt.equal(await tool.setOpen(false), 203);
    proxy.open();
    await late;
    await running.put('/after', bytes('x'), 'absent');
    for (const path of ['/ledgers/7/x', '/before', '/after', '/late']) await tt.rejects(nobody.get(path), { code: 'METADATA_NOT_ALLOWED' }, path);
    tt.equal(await tool.setOpen(false), 0);
    tt.equal(await tool.setOpen(true), 205);
    await running.put('/later', bytes('x'), 'absent');
    for (const path of ['/ledgers/7/x', '/after', '/later']) tt.ok(await nobody.get(path), path);
    for (const store of [running, away, tool, nobody]) await store.close();
    await proxy.stop();
  });
}

/** A store behind a proxy, and one beside it that looks on. */
async function withProxy(
  server: ZooKeeperServer,
  tt: Test,
  body: (x: { store: ZooKeeperStore; proxy: TcpProxy; other: MetadataStore }) => Promise<void>,
) {
  const proxy = await TcpProxy.start(server.port);
  const root = `/faults/${tt.name.replace(/[^a-z]+/gi, '-')}`;
  const store = await openZooKeeperStore({ url: `zk://127.0.0.1:${proxy.port}${root}`, clock, metadataSessionTimeoutMs: sessionMs });
  const other = await openZooKeeperStore({ url: `zk://${server.address}${root}`, clock });
  try {
    await body({ store, proxy, other });
  } finally {
    proxy.open();
    await store.close();
    await other.close();
    await proxy.stop();
  }
}

async function reaches(store: MetadataStore, state: SessionState): Promise<void> {
  if (store.session === state) return;
  await new Promise<void>((resolve) => {
    const watch = store.onSession((now) => {
      if (now !== state) return;
      watch.stop();
      resolve();
    });
  });
}

async function valueAppears(store: MetadataStore, path: string): Promise<void> {
  await new Promise<void>((resolve) => {
    const look = () => {
      store.get(path).then(
        (found) => {
          if (found === undefined) return;
          watch.stop();
          resolve();
        },
        // During a cut: the watch wakes us again after the reconnect.
        () => undefined,
      );
    };
    const watch = store.watch(path, look);
    look();
  });
}

async function testFaults(server: ZooKeeperServer): Promise<void> {
  await t.test('ZooKeeper store: cut connection -> suspended, connected, same session, ephemeral value kept', async (tt) => {
    await withProxy(server, tt, async ({ store, proxy, other }) => {
      const states: SessionState[] = [];
      store.onSession((state) => states.push(state));
      await store.put('/live', bytes('x'), 'absent', { ephemeral: true });
      proxy.cut();
      await reaches(store, 'suspended');
      await reaches(store, 'connected');
      tt.equal((await store.get('/live'))?.ownEphemeral, true);
      tt.ok(await other.get('/live'));
      tt.strictSame(states, ['suspended', 'connected']);
    });
  });

  await t.test('ZooKeeper store: watch over a cut -> a change made meanwhile wakes it, and so do later ones', async (tt) => {
    await withProxy(server, tt, async ({ store, proxy, other }) => {
      const appeared = valueAppears(store, '/during');
      proxy.refuse();
      await reaches(store, 'suspended');
      await other.put('/during', bytes('x'), 'absent');
      proxy.open();
      await appeared;
      const later = valueAppears(store, '/later');
      await other.put('/later', bytes('x'), 'absent');
      await later;
      tt.pass();
    });
  });

  await t.test('ZooKeeper store: session expired -> lost, connected; its values are gone, watches live on, new values can be made', async (tt) => {
    await withProxy(server, tt, async ({ store, proxy, other }) => {
      const states: SessionState[] = [];
      store.onSession((state) => states.push(state));
      await store.put('/live', bytes('x'), 'absent', { ephemeral: true });
      const appeared = valueAppears(store, '/later');
      proxy.refuse();
      const gone = new Promise<void>((resolve) => {
        const watch = other.watch('/live', () => {
          other.get('/live').then((found) => {
            if (found !== undefined) return;
            watch.stop();
            resolve();
          }, tt.threw);
        });
      });
      await gone;
      proxy.open();
      await reaches(store, 'lost');
      await reaches(store, 'connected');
      tt.strictSame(states, ['suspended', 'lost', 'connected']);
      tt.equal(await store.get('/live'), undefined);
      await store.put('/live', bytes('y'), 'absent', { ephemeral: true });
      tt.equal((await store.get('/live'))?.ownEphemeral, true);
      await other.put('/later', bytes('x'), 'absent');
      await appeared;
    });
  });

  await t.test('ZooKeeper store: no connection -> an operation ends with METADATA_UNAVAILABLE within the session time-out', async (tt) => {
    await withProxy(server, tt, async ({ store, proxy }) => {
      proxy.refuse();
      await reaches(store, 'suspended');
      // Timers fire in the order of their deadlines, however late they are.
      const errors: unknown[] = [];
      const countEarly = clock.sleep(sessionMs * 0.9).then(() => errors.length);
      const operations = [store.get('/a'), store.put('/a', bytes(''), 'any'), store.children('/a'), store.delete('/a', 'any')];
      for (const operation of operations) operation.catch((error) => errors.push(error));
      await clock.sleep(sessionMs * 1.1);
      tt.equal(await countEarly, 0);
      tt.match(errors, Array(4).fill({ code: 'METADATA_UNAVAILABLE', retry: 'later' }));
    });
  });

  await t.test('ZooKeeper store: network that drops everything -> noticed without an answer, and all works again afterwards', async (tt) => {
    await withProxy(server, tt, async ({ store, proxy, other }) => {
      await store.put('/a', bytes('1'), 'absent');
      proxy.silence();
      await reaches(store, 'suspended');
      proxy.open();
      await reaches(store, 'connected');
      await store.put('/b', bytes('1'), 'absent');
      tt.ok(await other.get('/b'));
    });
  });

  await testLostAnswers(server);
  await testDelayedDeletes(server);

  await t.test('ZooKeeper store: nobody listens -> opening rejects with METADATA_UNAVAILABLE', async (tt) => {
    const proxy = await TcpProxy.start(server.port);
    proxy.refuse();
    await tt.rejects(openZooKeeperStore({ url: `zk://127.0.0.1:${proxy.port}/x`, clock, metadataSessionTimeoutMs: 300 }), {
      code: 'METADATA_UNAVAILABLE',
    });
    await proxy.stop();
  });

  await t.test('ZooKeeper store: a server that speaks something else -> METADATA_UNAVAILABLE, the process lives', async (tt) => {
    const impostor = createServer((socket) => {
      socket.on('error', () => undefined);
      socket.resume();
      socket.write('HTTP/1.1 400 Bad Request\r\n\r\n');
    });
    await new Promise<void>((resolve) => impostor.listen(0, '127.0.0.1', resolve));
    const { port } = impostor.address() as { port: number };
    const opening = openZooKeeperStore({ url: `zk://127.0.0.1:${port}/x`, clock, metadataSessionTimeoutMs: 300 });
    await tt.rejects(opening, { code: 'METADATA_UNAVAILABLE', message: /response is malformed/ });
    await new Promise((resolve) => impostor.close(resolve));
  });
}

async function testDelayedDeletes(server: ZooKeeperServer): Promise<void> {
  const lock = (store, holder) => store.put('/lock', bytes(holder), 'absent', { ephemeral: true });
  const lockWhenFree = (store) => until(async () => (await store.get('/lock')) === undefined).then(() => lock(store, 'second'));

  for (const expected of [0, 'any'] as const) {
    await t.test(`ZooKeeper store: delete ${expected}, response lost, key recreated -> the new key stays`, async (tt) => {
      await withProxy(server, tt, async ({ store, proxy, other }) => {
        await lock(store, 'first');
        proxy.swallowAnswers();
        const deleting = tt.rejects(store.delete('/lock', expected), { code: 'METADATA_UNAVAILABLE' });
        await lockWhenFree(other);
        proxy.refuse();
        proxy.open();
        await deleting;
        tt.same((await other.get('/lock'))?.value, bytes('second'));
      });
    });

    await t.test(`ZooKeeper store: delete ${expected}, request lost -> repeated`, async (tt) => {
      await withProxy(server, tt, async ({ store, proxy, other }) => {
        await lock(other, 'first');
        await store.get('/lock');
        proxy.silence();
        const deleting = store.delete('/lock', expected);
        await proxy.dropped();
        proxy.refuse();
        proxy.open();
        await deleting;
        tt.equal(await other.get('/lock'), undefined);
      });
    });
  }

  await t.test("ZooKeeper store: a delete waits for a new session -> the next holder's lock stays", async (tt) => {
    await withProxy(server, tt, async ({ store, proxy, other }) => {
      await lock(store, 'first');
      proxy.refuse();
      await lockWhenFree(other);
      proxy.open();
      await tt.rejects(store.delete('/lock', 0), { code: 'METADATA_BAD_VERSION' });
      tt.same((await other.get('/lock'))?.value, bytes('second'));
    });
  });
}

/** The request arrives, the answer does not, then the connection breaks: what the write reports must agree with what is there. */
async function testLostAnswers(server: ZooKeeperServer): Promise<void> {
  const cases: {
    what: string;
    write: (store: MetadataStore) => Promise<unknown>;
    /** What somebody else does between the cut and the reconnect. */
    meanwhile?: (other: MetadataStore) => Promise<unknown>;
    expected: string;
  }[] = [
    { what: 'create ephemeral', write: (s) => s.put('/new', bytes('mine'), 'absent', { ephemeral: true }), expected: 'done' },
    { what: 'create', write: (s) => s.put('/new', bytes('mine'), 'absent'), expected: 'METADATA_UNAVAILABLE' },
    { what: 'create sequential', write: (s) => s.put('/new-', bytes('mine'), 'absent', { sequential: true }), expected: 'METADATA_UNAVAILABLE' },
    { what: 'replace a version', write: (s) => s.put('/old', bytes('mine'), 0), expected: 'METADATA_UNAVAILABLE' },
    {
      what: 'replace a version, changed twice since',
      write: (s) => s.put('/old', bytes('mine'), 0),
      meanwhile: (o) => o.put('/old', bytes('x'), 1),
      expected: 'METADATA_UNAVAILABLE',
    },
    { what: 'replace any', write: (s) => s.put('/old', bytes('mine'), 'any'), expected: 'done' },
    { what: 'delete any', write: (s) => s.delete('/old', 'any'), expected: 'done' },
    { what: 'delete a version', write: (s) => s.delete('/old', 0), expected: 'METADATA_UNAVAILABLE' },
    { what: 'delete a version that it has not', write: (s) => s.delete('/old', 1), expected: 'METADATA_BAD_VERSION' },
  ];
  for (const { what, write, meanwhile, expected } of cases) {
    await t.test(`ZooKeeper store: answer lost, ${what} -> ${expected}`, async (tt) => {
      await withProxy(server, tt, async ({ store, proxy, other }) => {
        await other.put('/old', bytes('0'), 'absent');
        const before = await state(store);
        proxy.swallowAnswers();
        const writing = write(store).then(
          () => 'done',
          (error: { code?: string }) => String(error.code),
        );
        if (expected !== 'METADATA_BAD_VERSION') await changes(other, before);
        proxy.refuse();
        await meanwhile?.(other);
        proxy.open();
        tt.equal(await writing, expected);
      });
    });
  }

  await t.test('ZooKeeper store: request lost -> tried again after the reconnect, once', async (tt) => {
    await withProxy(server, tt, async ({ store, proxy, other }) => {
      await other.put('/old', bytes('0'), 'absent');
      proxy.silence();
      const writes = Promise.all([
        store.put('/old', bytes('1'), 0),
        store.put('/new', bytes('x'), 'absent'),
        store.put('/live', bytes('x'), 'absent', { ephemeral: true }),
      ]);
      await proxy.dropped();
      proxy.refuse();
      proxy.open();
      tt.strictSame(
        (await writes).map((each) => each.version),
        [1, 0, 0],
      );
      tt.equal((await other.get('/old'))?.version, 1);
    });
  });
}

async function state(store: MetadataStore): Promise<string> {
  return JSON.stringify([await store.children('/'), await store.get('/old')]);
}

async function changes(store: MetadataStore, before: string): Promise<void> {
  while ((await state(store)) === before) await clock.sleep(5);
}

async function testRestarts(server: ZooKeeperServer): Promise<void> {
  await t.test('ZooKeeper store: server killed and started again -> values, session and watches live on', async (tt) => {
    const store = await openZooKeeperStore({ url: `zk://${server.address}/restart`, clock, metadataSessionTimeoutMs: 10_000 });
    await store.put('/kept', bytes('x'), 'absent');
    await store.put('/live', bytes('x'), 'absent', { ephemeral: true });
    const appeared = valueAppears(store, '/later');
    await store.get('/later');
    await server.kill9();
    await reaches(store, 'suspended');
    const waiting = store.put('/while-down', bytes('x'), 'absent');
    await server.restart();
    await reaches(store, 'connected');
    await waiting;
    tt.strictSame((await store.get('/kept'))?.value, bytes('x'));
    tt.equal((await store.get('/live'))?.ownEphemeral, true);
    await store.put('/later', bytes('x'), 'absent');
    await appeared;
    await store.close();
  });

  await t.test(
    'ZooKeeper store: server stopped still (SIGSTOP) past the session time-out -> noticed, operations end, back to work afterwards',
    async (tt) => {
      const store = await openZooKeeperStore({ url: `zk://${server.address}/stopped`, clock, metadataSessionTimeoutMs: sessionMs });
      server.pause();
      // On a busy machine it answers for a moment yet.
      const putUntilRefused = async (): Promise<never> => {
        for (;;) await store.put('/a', bytes('x'), 'any');
      };
      await tt.rejects(putUntilRefused(), { code: 'METADATA_UNAVAILABLE' });
      await tt.rejects(store.get('/a'), { code: 'METADATA_UNAVAILABLE' });
      server.resume();
      await reaches(store, 'connected');
      await store.put('/b', bytes('x'), 'any');
      await store.close();
    },
  );

  await t.test('ZooKeeper store: closed while the server is away -> ends soon, and leaves no socket behind', async (tt) => {
    const store = await openZooKeeperStore({ url: `zk://${server.address}/closing`, clock, metadataSessionTimeoutMs: sessionMs });
    server.pause();
    await store.close();
    server.resume();
    await tt.rejects(store.get('/a'), { code: 'METADATA_CLOSED' });
    const probe = connect({ host: '127.0.0.1', port: server.port });
    await new Promise<void>((resolve) => probe.once('connect', resolve));
    probe.destroy();
  });

  await t.test("ZooKeeper store: a connection -> Nagle's algorithm is off, so requests do not wait for a delayed ACK", async (tt) => {
    const calls = tt.capture(Socket.prototype, 'setNoDelay', Socket.prototype.setNoDelay);
    const store = await openZooKeeperStore({ url: `zk://${server.address}/latency`, clock });
    await store.close();
    tt.ok(calls.args().some(([isEnabled = true]) => isEnabled));
  });
}
