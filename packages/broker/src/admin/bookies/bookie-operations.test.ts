import { startAutoRecovery } from '@daybook/ledger/repair';
import { Departures } from '@daybook/metadata';
import { RealClock, RealRandom } from '@daybook/runtime/real';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { twoBrokers } from '../../front-ends/http/testing/two-brokers.ts';
import { ClusterBookies } from './bookie-operations.ts';

const clock = new RealClock();

async function setUp(t) {
  const two = await twoBrokers(t, { managedLedgerDefaultEnsembleSize: 2, managedLedgerDefaultWriteQuorum: 2, managedLedgerDefaultAckQuorum: 2 });
  const { cluster, store } = two.owner;
  const { client: ledgers, records, pool: bookies } = cluster.bookies.connect();
  t.teardown(() => ledgers.close());
  const departures = new Departures(store, clock);
  return {
    ...two,
    ledgers,
    departures,
    leaving: async () => (await departures.list()).map(({ bookieId }) => bookieId),
    decommission: (id: string, role?: string) => two.call('PUT', `bookies/decommission/${id}`, undefined, role),
    async startRecovery() {
      const recovery = await startAutoRecovery({
        clock,
        random: new RealRandom(),
        store,
        records,
        bookies,
        ledgers,
        registry: cluster.bookies.registry,
        name: 'r',
      });
      t.teardown(() => recovery.close());
      await until(() => recovery.isAuditor);
      return recovery;
    },
  };
}

t.test('closed and open ledgers → their bytes are counted on each bookie that holds them', async (t) => {
  const { call, ledgers } = await setUp(t);
  const options = { ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 3, password: new Uint8Array() };
  const closed = await ledgers.create(options);
  const open = await ledgers.create(options);
  await closed.append(Buffer.alloc(300_000));
  await closed.close();
  // Readers learn of an entry of an open ledger with the next one.
  for (const size of [200_000, 1]) await open.append(Buffer.alloc(size));
  const { bookies, survey } = (await call('GET', 'bookies/storage')).json;
  t.same(
    bookies.map(({ dataBytes }) => Math.round(dataBytes / 10_000)),
    [50, 50, 50],
  );
  t.equal(survey.unmeasuredCount, 0);
  await open.append(Buffer.alloc(1));
  t.equal((await call('GET', 'bookies/storage', undefined, 'admin')).status, 401);
});

t.test('a removal was interrupted after the cookie → repeating it deletes the departure record', async (t) => {
  const { call, leaving, departures } = await setUp(t);
  await departures.begin('b9', 'operator');
  t.match(await call('DELETE', 'bookies/members/b9'), { status: 409, text: /wait until it has left/ });
  await departures.update(await departures.read('b9'), { state: 'left' });
  t.equal((await call('DELETE', 'bookies/members/b9')).status, 204);
  t.same(await leaving(), []);
  t.equal((await call('DELETE', 'bookies/members/b9')).status, 404);
});

t.test('a decommission that could not finish → refused with the cause, and nothing is recorded', async (t) => {
  const { call, ledgers, decommission, leaving, startRecovery, owner } = await setUp(t);
  t.match(await decommission('b1'), { status: 412, text: /not running: start daybook autorecovery/ });
  const { tools } = await startRecovery();
  await tools.settings.setEnabled(false);
  t.match(await decommission('b1'), { status: 412, text: /disabled/ });
  await tools.settings.setEnabled(true);
  t.match(await decommission('b9'), { status: 404, text: /not a member/ });
  t.equal((await decommission('b1', 'admin')).status, 401);
  owner.cluster.bookies.register('b2', { isWritable: false });
  t.match(await decommission('b1'), { status: 412, text: /need 2 writable bookies.*\(b3\)/ });
  owner.cluster.bookies.register('b2');
  t.equal((await call('GET', 'bookies/storage')).json.bookies[0].decommissionRefusal, undefined);
  await ledgers.create({ ensembleSize: 3, writeQuorumSize: 2, ackQuorumSize: 2, password: new Uint8Array() });
  t.match(await decommission('b1'), { status: 412, text: /need 3 writable bookies/ }, 'a ledger that is newer than the last survey counts');
  t.same(await leaving(), []);
});

t.test('decommissions → never more than the cluster can spare, also at once; cancelled and audited', async (t) => {
  const { call, decommission, leaving, startRecovery, changes } = await setUp(t);
  await startRecovery();
  const results = await Promise.all(['b1', 'b2', 'b3'].map((id) => decommission(id)));
  const accepted = ['b1', 'b2', 'b3'].filter((_, index) => results[index].status === 204);
  t.ok(accepted.length <= 1);
  t.same(await leaving(), accepted);
  const [id = 'b1'] = accepted;
  for (let times = 0; times < 2; times++) t.equal((await decommission(id)).status, 204);
  const { bookies } = (await call('GET', 'bookies/storage')).json;
  t.same(bookies.map(({ state, decommissionRefusal }) => `${state} ${/add a bookie/.test(decommissionRefusal)}`).sort(), [
    'leaving false',
    'writable true',
    'writable true',
  ]);
  t.equal((await call('DELETE', `bookies/decommission/${id}`)).status, 204);
  t.equal((await call('DELETE', `bookies/decommission/${id}`)).status, 409);
  t.same(await leaving(), []);
  t.match(
    changes.slice(-2),
    ['PUT', 'DELETE'].map((method) => ({ role: 'root', method, path: `/admin/v2/bookies/decommission/${id}` })),
  );
});

t.test('a standalone → refuses to decommission and to rebalance', async (t) => {
  const operations = new ClusterBookies({ hasOneBookie: true, clock });
  await t.rejects(operations.decommission('b1'), { code: 'STORAGE_STANDALONE' });
  await t.rejects(operations.rebalance(1000), { code: 'STORAGE_STANDALONE' });
});
