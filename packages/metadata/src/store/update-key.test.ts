import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { MemoryTree } from '../memory/memory-store.ts';
import { metadataErrors } from './errors.ts';
import type { Versioned } from './metadata-store.ts';
import { updateKey } from './update-key.ts';

function newStore() {
  const queue = new EventQueue({ seed: 1 });
  return { queue, store: new MemoryTree().openSession({ clock: new SimClock(queue) }) };
}
const increment = (stored: Versioned | undefined): Buffer => Buffer.from(String(Number(stored?.value.toString() ?? 0) + 1));

t.test('updateKey: 100 concurrent updates of a missing key → each counts once', async (t) => {
  const { queue, store } = newStore();
  await queue.complete(Promise.all(Array.from({ length: 100 }, () => updateKey(store, '/count', increment))));
  t.equal((await queue.complete(store.get('/count')))?.value.toString(), '100');
});

t.test('updateKey: the transform returns undefined → nothing is written', async (t) => {
  const { queue, store } = newStore();
  t.equal(await queue.complete(updateKey(store, '/count', () => undefined)), false);
  t.equal(await queue.complete(store.get('/count')), undefined);
});

t.test('updateKey: every write conflicts → CAS_CONTENDED', async (t) => {
  const { queue, store } = newStore();
  store.put = (path) => Promise.reject(metadataErrors.BAD_VERSION(path));
  await t.rejects(queue.complete(updateKey(store, '/count', increment)), { code: 'CAS_CONTENDED' });
});
