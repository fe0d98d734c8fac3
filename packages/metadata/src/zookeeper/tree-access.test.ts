// Level: integration

import { RealClock } from '@daybook/runtime/real';
import { until, withoutZooKeeper } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { readAccessState } from '../store/access-state.ts';
import { paths } from '../store/paths.ts';
import { ZooKeeperServer } from './zookeeper-server.ts';
import { openZooKeeperStore, setTreeOpen, TreeAccess, type ZooKeeperStore } from './zookeeper-store.ts';

const clock = new RealClock();
const logger = { info: () => {}, warn: () => {} };
const value = Buffer.from('x');
const refused = { code: 'METADATA_NOT_ALLOWED' };
const first = 'daybook:first';
const second = 'daybook:second';

/** An open tree with a cluster in it. */
async function openTree(t: Test, url: string) {
  const connect = async (credentials?: string) => {
    const store = await openZooKeeperStore({ url, clock, credentials });
    t.teardown(() => store.close());
    return store;
  };
  const member = async (credentials?: string) => {
    const store = await connect(credentials);
    void new TreeAccess({ store, clock, logger, credentials, pauseMs: 100 }).run();
    return store;
  };
  const stranger = await connect();
  for (const path of [paths.instanceId, paths.ledger(7), paths.brokerKey]) await stranger.put(path, value, 'absent');
  return { connect, member, stranger };
}

const blockedBy = (store: ZooKeeperStore, cause: RegExp) => until(async () => cause.test((await readAccessState(store)).obstacle ?? ''));
const closed = (store: ZooKeeperStore) => until(async () => (await readAccessState(store)).isClosed === true);

t.test('an open tree', { skip: withoutZooKeeper }, async (t) => {
  const server = await ZooKeeperServer.start({ tickMs: 500 });
  t.teardown(() => server.stop());

  await t.test('members that lack the credentials → it closes when the last of them has gone', async (t) => {
    const { connect, member, stranger } = await openTree(t, `zk://${server.address}/rolling`);
    const older = await connect(first);
    await older.put(paths.broker('old:8080'), value, 'absent', { ephemeral: true });
    await stranger.put(`${paths.cookies}/b1`, value, 'absent');
    const own = await member(first);
    const without = await member();
    const other = await member(second);
    await blockedBy(own, /^broker old:8080 has no/);
    await older.close();
    await blockedBy(own, /^a member has no/);
    await without.close();
    await blockedBy(own, /different/);
    await other.close();
    await blockedBy(own, /no bookie/);
    t.ok(await stranger.get(paths.ledger(7)));
    await own.put(`${paths.availableBookies}/b1`, value, 'absent', { ephemeral: true });
    await closed(own);
    await own.put(paths.ledger(8), value, 'absent');
    for (const id of [7, 8]) await t.rejects(stranger.delete(paths.ledger(id), 'any'), refused);
  });

  await t.test('opened by an operator → it closes with the next credentials', async (t) => {
    const { connect, member, stranger } = await openTree(t, `zk://${server.address}/rotated`);
    const before = await member(first);
    await closed(before);
    await setTreeOpen(await connect(first), first, true);
    const after = await member(second);
    t.ok(await stranger.get(paths.ledger(7)));
    await before.close();
    await closed(after);
    await t.rejects(connect(first), refused);
  });

  await t.test("a URL without a path → Daybook's keys close, and those of other applications stay", async (t) => {
    const { member, stranger } = await openTree(t, `zk://${server.address}`);
    for (const path of ['/other/key', '/admin/delete_topics/kafka', paths.tenant('early')]) await stranger.put(path, value, 'absent');
    const own = await member(first);
    await closed(own);
    await own.put(paths.tenant('later'), value, 'absent');
    for (const path of [paths.ledger(7), paths.brokerKey, paths.tenant('early'), paths.tenant('later')])
      await t.rejects(stranger.get(path), refused, path);
    await t.resolves(stranger.put('/other/key', value, 'any'));
    await t.resolves(stranger.put('/another', value, 'absent'));
    await t.resolves(stranger.delete('/admin/delete_topics/kafka', 'any'));
    await t.resolves(stranger.put('/admin/reassign_partitions', value, 'absent'));
  });
});
