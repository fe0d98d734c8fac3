import { bookieId } from '@daybook/proto';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { MemoryTree } from '../memory/memory-store.ts';
import { paths } from '../store/paths.ts';
import { Departures } from './departures.ts';

const b1 = bookieId('b1');

function world() {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const store = new MemoryTree().openSession({ clock, random: queue.random });
  return { store, clock, departures: new Departures(store, clock), run: <T>(promise: Promise<T>) => queue.complete(promise) };
}

t.test('departures: asked twice, and by an operator after a scale-down → one wish, the operator’s holds', async (t) => {
  const { departures, run } = world();
  await run(departures.begin(b1, 'scale-down'));
  await run(departures.begin(b1, 'scale-down'));
  t.match(await run(departures.read(b1)), { state: 'leaving', reason: 'scale-down', version: 0 });
  await run(departures.begin(b1, 'operator'));
  await run(departures.begin(b1, 'scale-down'));
  t.match(await run(departures.read(b1)), { state: 'leaving', reason: 'operator' });
  await run(departures.cancel(b1));
  await run(departures.cancel(b1));
  t.same(await run(departures.list()), []);
});

t.test('departures: taken back, or changed, while somebody writes its progress → the progress is dropped', async (t) => {
  const { departures, run } = world();
  await run(departures.begin(b1, 'scale-down'));
  const [seen] = await run(departures.list());
  if (seen === undefined) throw new Error('it is not listed');
  t.ok(await run(departures.update(seen, { state: 'leaving' })));
  t.notOk(await run(departures.update(seen, { state: 'left' })), 'the version is old');
  const now = await run(departures.read(b1));
  await run(departures.cancel(b1));
  t.notOk(now === undefined || (await run(departures.update(now, { state: 'left' }))));
  t.equal(await run(departures.read(b1)), undefined);
});

t.test('departures: a record written by hand → an operator wants the bookie to leave', async (t) => {
  const { departures, store, run } = world();
  for (const value of ['', 'yes', '7', 'null']) {
    await run(store.put(paths.departure(b1), Buffer.from(value), 'any'));
    t.match(await run(departures.read(b1)), { state: 'leaving', reason: 'operator' }, value);
  }
});

t.test('departures: a draining mark of release 0.1.0 → an operator’s departure, which can be cancelled', async (t) => {
  const { store, departures, run } = world();
  const mark = () => run(store.put('/daybook/draining-bookies/b1', Buffer.alloc(0), 'absent'));
  await mark();
  t.match(await run(departures.list()), [{ bookieId: b1, state: 'leaving', reason: 'operator' }]);
  t.same(await run(store.children(paths.drainingBookies)), []);
  await mark();
  await run(departures.cancel(b1));
  t.same(await run(departures.list()), []);
});

t.test('departures: ended late, by a removal that was retried → a later departure of that id stays', async (t) => {
  const { departures, clock, run } = world();
  const leave = async () => {
    await departures.begin(b1, 'operator');
    await departures.update(await departures.read(b1), { state: 'left' });
    return departures.read(b1);
  };
  const first = await run(leave());
  await run(departures.end(first));
  t.equal(await run(departures.read(b1)), undefined);
  await run(clock.sleep(1000));
  const second = await run(leave());
  t.equal(second.version, first.version);
  await run(departures.end(first));
  t.same(await run(departures.read(b1)), second);
});

t.test('departures: a scale-down is taken back → its progress is no obstacle, but the wish of an operator is', async (t) => {
  const { departures, run } = world();
  for (const isTakenOver of [false, true]) {
    await run(departures.begin(b1, 'scale-down'));
    const seen = await run(departures.read(b1));
    await run(isTakenOver ? departures.begin(b1, 'operator') : departures.update(seen, { state: 'leaving' }));
    await run(departures.end(seen));
    t.equal((await run(departures.read(b1)))?.reason, isTakenOver ? 'operator' : undefined);
  }
});
