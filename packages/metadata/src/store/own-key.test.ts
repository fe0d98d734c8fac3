import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { MemoryTree } from '../memory/memory-store.ts';
import { deleteOwnKey, watchOwnKey } from './own-key.ts';

t.test('deleteOwnKey: its own → gone; that of another session, another value, none → left alone', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const tree = new MemoryTree();
  const [mine, other] = ['a', 'b'].map((name) => tree.openSession({ clock: new SimClock(queue, { name }) }));
  if (mine === undefined || other === undefined) throw new Error('two sessions');
  const value = Buffer.from('me');
  const left = async () => (await queue.complete(mine.get('/lock')))?.value.toString();
  await queue.complete(deleteOwnKey(mine, '/lock', value));
  await queue.complete(other.put('/lock', value, 'absent', { ephemeral: true }));
  await queue.complete(deleteOwnKey(mine, '/lock', value));
  t.equal(await left(), 'me');
  await queue.complete(deleteOwnKey(other, '/lock', Buffer.from('somebody')));
  t.equal(await left(), 'me');
  await queue.complete(deleteOwnKey(other, '/lock', value));
  t.equal(await left(), undefined);
  await queue.complete(other.put('/lock', value, 'absent', { ephemeral: true }));
  await queue.complete(deleteOwnKey(mine, '/lock'));
  t.equal(await left(), 'me');
  await queue.complete(deleteOwnKey(other, '/lock'));
  t.equal(await left(), undefined);
});

t.test('deleteOwnKey: the key is updated between the read and the delete → deleted', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const store = new MemoryTree().openSession({ clock: new SimClock(queue, { name: 'a' }) });
  await queue.complete(store.put('/key', Buffer.from('old'), 'absent', { ephemeral: true }));
  await queue.complete(Promise.all([deleteOwnKey(store, '/key'), store.put('/key', Buffer.from('new'), 0)]));
  t.equal(await queue.complete(store.get('/key')), undefined);
});

t.test('watchOwnKey: removed or taken while the session lives → told; changed, lost with the session, or stopped → not', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const tree = new MemoryTree();
  const [mine, other] = ['a', 'b'].map((name) => tree.openSession({ clock: new SimClock(queue, { name }) }));
  if (mine === undefined || other === undefined) throw new Error('two sessions');
  const value = Buffer.from('me');
  const put = () => queue.complete(mine.put('/key', value, 'absent', { ephemeral: true }));
  const told: boolean[] = [];
  const happens = async (what: () => Promise<unknown>): Promise<boolean[]> => {
    await queue.complete(what());
    await queue.runFor(10);
    return told.splice(0);
  };
  await put();
  const watch = watchOwnKey(mine, '/key', (isTaken) => told.push(isTaken));
  t.same(await happens(() => mine.put('/key', value, 'any')), []);
  t.same(await happens(() => other.delete('/key', 'any')), [false]);
  t.same(await happens(() => other.put('/key', value, 'absent', { ephemeral: true })), [true]);
  await queue.complete(other.delete('/key', 'any'));
  await put();
  told.length = 0;
  mine.suspend();
  t.same(await happens(() => other.delete('/key', 'any')), [], 'nobody knows now');
  mine.resume();
  await queue.runFor(10);
  t.same(told.splice(0), [false], 'when the store is back');
  watch.stop();
  await put();
  t.same(await happens(() => other.delete('/key', 'any')), []);
});
