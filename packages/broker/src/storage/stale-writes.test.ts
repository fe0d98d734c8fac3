import { MemoryTree, metadataErrors, paths } from '@daybook/metadata';
import { decodeManagedCursorInfo, newLedgerInfo } from '@daybook/proto';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { LedgerList } from './chain/ledger-list.ts';
import { CursorRecord } from './cursors/cursor-record.ts';
import { defaultSettings } from './settings.ts';

const name = 'a/b/persistent/c';
const { signal } = new AbortController();
const unavailable = () => Promise.reject(metadataErrors.UNAVAILABLE('test'));

function test(title, body) {
  t.test(title, (t) => {
    const queue = new EventQueue({ seed: 1 });
    const parts = { clock: new SimClock(queue), random: queue.random };
    return queue.complete(body(t, { ...parts, store: new MemoryTree().openSession(parts), settings: { ...defaultSettings, ledgersPerRecord: 2 } }));
  });
}

async function createLog(context, ...ledgerIds) {
  const list = await LedgerList.read(context, name);
  await list.replaceLedgers(ledgerIds.map(newLedgerInfo), signal);
  return list;
}

test('a recreated log has the version that a former owner knows → its write is fenced', async (t, context) => {
  const former = await createLog(context, 1, 2);
  await context.store.delete(paths.managedLedger(name), 'any');
  const current = await createLog(context, 3);
  await t.rejects(former.dropBefore(2, undefined, signal), { code: 'MANAGED_LEDGER_FENCED' });
  t.ok(await current.isOwned());
});

test('a cursor is recreated while a former owner retries a write → the retry is fenced', async (t, context) => {
  const { store } = context;
  const path = `${paths.managedLedger(name)}/s`;
  const infoAt = (ledgerId) => ({ ...decodeManagedCursorInfo(Buffer.from([8, 1])), markDelete: { ledgerId, entryId: 0 } });
  const former = await CursorRecord.create(context, await createLog(context, 1, 2), { path, info: infoAt(1) });
  const { put } = store;
  store.put = async () => {
    store.put = put;
    for (const key of [path, paths.managedLedger(name)]) await store.delete(key, 'any');
    await CursorRecord.create(context, await createLog(context, 3), { path, info: infoAt(3) });
    return unavailable();
  };
  await t.rejects(former.write(infoAt(2), signal), { code: 'MANAGED_LEDGER_FENCED' });
});

test('a log is created with more ledgers than one record takes → it does not fence itself', async (t, context) => {
  t.equal((await (await createLog(context, 1, 2, 3, 4, 5)).ledgers()).length, 5);
});

test('a record of older ledgers cannot be deleted → the trim still succeeds', async (t, context) => {
  const list = await createLog(context, 1, 2, 3, 4, 5);
  context.store.delete = unavailable;
  await list.dropBefore(5, undefined, signal);
  t.same(await list.ledgers(), [newLedgerInfo(5)]);
});
