import { MemoryTree } from '@daybook/metadata';
import { newLedgerInfo } from '@daybook/proto';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { defaultSettings } from '../settings.js';
import { LedgerList } from './ledger-list.js';

t.test('ledger list: a member cannot read split lists → one record until it is upgraded', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const parts = { clock: new SimClock(queue), random: queue.random };
  let isSupported = false;
  const features = { supports: () => isSupported };
  const context = { ...parts, features, store: new MemoryTree().openSession(parts), settings: { ...defaultSettings, ledgersPerRecord: 2 } };
  const list = await queue.complete(LedgerList.read(context, 'a/b/persistent/c'));
  const write = () => queue.complete(list.update((info) => ({ ...info, ledgers: [1, 2, 3, 4, 5].map(newLedgerInfo) }), new AbortController().signal));
  t.same((await write()).older, []);
  isSupported = true;
  t.same((await write()).older, [{ first: 1, last: 2 }]);
});
