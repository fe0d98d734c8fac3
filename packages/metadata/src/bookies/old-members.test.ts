import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { MemoryTree } from '../memory/memory-store.ts';
import { paths } from '../store/paths.ts';
import { encodeBookieRecord } from './bookie-record.ts';
import { outlastOldMembers } from './old-members.ts';

const bookie = (featureLevel) => encodeBookieRecord({ bookieId: 'b', address: 'b:1', httpAddress: 'b:2', incarnation: 'i', featureLevel });
const broker = (featureLevel) => Buffer.from(JSON.stringify({ featureLevel }));

/** Starts a member beside one registration, which `readyAt` answers for and which expires after `expiryMs`. */
async function start(path, record, { isBroker = true, readyAt = ['a:1', 'b:2'], expiryMs = undefined } = {}) {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const store = new MemoryTree().openSession({ clock });
  await queue.complete(store.put(path, record, 'absent'));
  if (expiryMs !== undefined) clock.after(expiryMs, () => void store.delete(path, 'any'));
  const beganMs = clock.monoMs();
  let reason = '';
  const onWaiting = async ({ message }) => {
    reason = message;
  };
  const waiting = outlastOldMembers(store, { clock, isBroker, isReadyAt: async (address) => readyAt.includes(address), onWaiting });
  const outcome = await queue.complete(waiting.catch(({ message }) => message));
  return { outcome: outcome ?? 'starts', seconds: Math.floor((clock.monoMs() - beganMs) / 1000), reason };
}

t.test('a running member from before the previous release → refused at once by name, with the remedy', async (t) => {
  for (const isBroker of [true, false]) {
    const outcome = /^bookie b runs a release before 0.7.0.* Stop all brokers and bookies/;
    t.match(await start(paths.availableBookie('b'), bookie(6), { isBroker }), { outcome, seconds: 0 });
    t.match(await start(paths.readOnlyBookie('b'), bookie(3), { isBroker }), { outcome, seconds: 0 });
    t.match(await start(paths.broker('a:1'), broker(6), { isBroker }), { outcome: /^broker a:1 runs/, seconds: 0 });
    for (const level of [7, 8, 9]) {
      t.match(await start(paths.availableBookie('b'), bookie(level), { isBroker }), { outcome: 'starts', seconds: 0 });
      t.match(await start(paths.broker('a:1'), broker(level), { isBroker }), { outcome: 'starts', seconds: 0 });
    }
  }
  t.match(await start(paths.broker('a:1'), broker(undefined)), { outcome: /^broker a:1 runs/ });
  t.match(await start(paths.broker('a:1'), broker(undefined), { isBroker: false }), { outcome: 'starts' }, 'a bookie may serve Pulsar');
});

t.test('an old member was killed → the start waits for its session, whatever timeout that had', async (t) => {
  for (const seconds of [5, 120]) {
    const killed = { readyAt: [], expiryMs: seconds * 1000 };
    t.match(await start(paths.availableBookie('b'), bookie(4), killed), { outcome: 'starts', seconds, reason: /registration of bookie b to expire/ });
    t.match(await start(paths.broker('a:1'), broker(undefined), killed), { outcome: 'starts', seconds });
  }
});

t.test('an old member cannot be reached, but outlasts every session → refused', async (t) => {
  const unreachable = { readyAt: [] };
  t.match(await start(paths.broker('a:1'), broker(5), unreachable), { outcome: /^broker a:1 runs/, seconds: 125 });
});
