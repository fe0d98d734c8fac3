import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { MemoryTree } from '../memory/memory-store.js';
import { paths } from '../store/paths.js';
import { encodeBookieRecord } from './bookie-record.js';
import { checkNoOldMembers } from './old-members.js';

const bookie = (featureLevel) => encodeBookieRecord({ bookieId: 'b', address: 'b:1', httpAddress: '', incarnation: 'i', featureLevel });
const broker = (featureLevel) => Buffer.from(JSON.stringify({ featureLevel }));

t.test('a running member from before the previous release → refused by name, with the remedy', async (t) => {
  const outcome = async (path, record, isBroker) => {
    const store = new MemoryTree().openSession({ clock: new SimClock(new EventQueue({ seed: 1 })) });
    await store.put(path, record, 'absent');
    return checkNoOldMembers(store, { isBroker }).then(
      () => 'starts',
      ({ message }) => message,
    );
  };
  for (const isBroker of [true, false]) {
    t.match(await outcome(paths.availableBookie('b'), bookie(5), isBroker), /^bookie b runs a release before 0.6.0.* Stop all brokers and bookies/);
    t.match(await outcome(paths.readOnlyBookie('b'), bookie(3), isBroker), /^bookie b runs/);
    t.match(await outcome(paths.broker('a:1'), broker(5), isBroker), /^broker a:1 runs/);
    for (const level of [6, 7, 8]) {
      t.equal(await outcome(paths.availableBookie('b'), bookie(level), isBroker), 'starts');
      t.equal(await outcome(paths.broker('a:1'), broker(level), isBroker), 'starts');
    }
  }
  t.match(await outcome(paths.broker('a:1'), broker(undefined), true), /^broker a:1 runs/);
  t.equal(await outcome(paths.broker('a:1'), broker(undefined), false), 'starts', 'a bookie may serve Pulsar');
});
