import { RealClock, RealRandom } from '@daybook/runtime/real';
import t from 'tap';
import { MemoryTree } from '../memory/memory-store.ts';
import type { MetadataStore } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';
import { checkLedgerLayout, initialiseCluster } from './cluster.ts';
import { withLedgerStore } from './ledger-store.ts';

const combine = (own: MetadataStore, theirs: MetadataStore | undefined) => withLedgerStore(own, theirs, new RealRandom());
const empty = () => new MemoryTree().openSession({ clock: new RealClock() });

async function cluster() {
  const store = empty();
  await initialiseCluster(store, new RealRandom());
  return store;
}

t.test("ledgers go to BookKeeper's store, and topics to the broker's", async (tt) => {
  const own = empty();
  const theirs = await cluster();
  const store = await combine(own, theirs);
  for (const path of [paths.ledger(1), paths.managedLedger('a')]) await store.put(path, Buffer.from('x'), 'absent');
  tt.strictSame(await own.children('/'), ['daybook', 'managed-ledgers']);
  tt.strictSame(await theirs.children('/'), ['ledgers']);
  tt.equal((await combine(own, theirs)).ledgerOwnerId, store.ledgerOwnerId);
  tt.not((await combine(empty(), theirs)).ledgerOwnerId, store.ledgerOwnerId);
});

t.test('brokers stay with their first BookKeeper cluster', async (tt) => {
  const own = empty();
  const theirs = await cluster();
  const selfContained = await cluster();
  const other = { code: 'CLUSTER_OTHER_LEDGERS' };
  await tt.rejects(combine(own, empty()), { code: 'CLUSTER_NO_BOOKKEEPER' });
  await combine(own, theirs);
  await tt.rejects(combine(own, await cluster()), other);
  await tt.rejects(combine(own, undefined), other);
  await tt.resolves(combine(own, theirs));
  await tt.rejects(combine(selfContained, theirs), other);
  tt.equal(await combine(selfContained, undefined), selfContained);
});

t.test('another ledger layout is refused', async (tt) => {
  const store = empty();
  await store.put(paths.layout, Buffer.from('2\norg.apache.bookkeeper.meta.FlatLedgerManagerFactory:1'), 'absent');
  await tt.rejects(checkLedgerLayout(store), { code: 'CLUSTER_UNKNOWN_LAYOUT' });
});

t.test('a deletion keeps the check that precedes each of its attempts', async (tt) => {
  const theirs = await cluster();
  const store = await combine(empty(), theirs);
  theirs.delete = async (_path, _expected, options) => options?.beforeAttempt();
  const refusal = new Error('the metadata is older');
  await tt.rejects(store.delete(paths.ledger(1), 0, { beforeAttempt: () => Promise.reject(refusal) }), refusal);
});
