import { Departures, MemoryTree } from '@daybook/metadata';
import { bookieId } from '@daybook/proto';
import { type LogFields, silentLogger } from '@daybook/runtime';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { leaveIfUnwanted } from './bookie-leaving.ts';
import type { PlaceAnswer } from './bookie-place.ts';

const b3 = bookieId('bookie-3');

/** A bookie that was told to end, its place as the test sets it, and the auditor played by the test. */
function ending(place: PlaceAnswer) {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const store = new MemoryTree().openSession({ clock, random: queue.random });
  const departures = new Departures(store, clock);
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (fields: LogFields, text: string) => void warnings.push(`${text} ${JSON.stringify(fields)}`) };
  const state = { place, hasEnded: false };
  void leaveIfUnwanted({ place: { ask: async () => state.place }, departures, bookieId: b3, clock, logger }).then(() => {
    state.hasEnded = true;
  });
  const run = <T>(promise: Promise<T>) => queue.complete(promise);
  return { queue, store, departures, warnings, state, run };
}

t.test('leaving: a restart, or a question without an answer → it ends at once and leaves nothing behind', async (t) => {
  for (const place of [{ is: 'wanted' }, { is: 'absent' }, { is: 'unknown', why: 'forbidden' }] as const) {
    const { queue, departures, state, warnings, run } = ending(place);
    await queue.runFor(10);
    t.ok(state.hasEnded);
    t.same(await run(departures.list()), []);
    t.equal(warnings.length, place.is === 'unknown' ? 1 : 0);
  }
});

t.test('leaving: scaled away → it stays until it has left; nobody at work on it → says so', async (t) => {
  const { queue, departures, state, warnings, run } = ending({ is: 'unwanted' });
  await queue.runFor(60_000);
  t.notOk(state.hasEnded);
  t.match(warnings.join(), /autorecovery is not running/);
  const departure = await run(departures.read(b3));
  if (departure === undefined) throw new Error('it did not write down that it leaves');
  t.equal(departure.reason, 'scale-down');
  await run(departures.update(departure, { state: 'left' }));
  await queue.runFor(2_000);
  t.ok(state.hasEnded);
  t.match(await run(departures.read(b3)), { state: 'left' });
});

t.test('leaving: its place is wanted again → it takes the wish back and ends, to be started anew', async (t) => {
  const { queue, departures, state, run } = ending({ is: 'unwanted' });
  await queue.runFor(5_000);
  t.notOk(state.hasEnded);
  state.place = { is: 'wanted' };
  await queue.runFor(15_000);
  t.ok(state.hasEnded);
  t.same(await run(departures.list()), []);
});

t.test('leaving: stalled → outlasts an API outage, but shuts down once its access is revoked', async (t) => {
  const { queue, state } = ending({ is: 'unwanted' });
  await queue.runFor(5_000);
  state.place = { is: 'unknown', why: 'unreachable' };
  await queue.runFor(120_000);
  t.notOk(state.hasEnded);
  state.place = { is: 'unknown', why: '401', isDenied: true };
  await queue.runFor(15_000);
  t.ok(state.hasEnded);
});

t.test("leaving: the scale-down is cancelled → an operator's departure stays", async (t) => {
  const { queue, departures, state, run } = ending({ is: 'unwanted' });
  await run(departures.begin(b3, 'operator'));
  state.place = { is: 'wanted' };
  await queue.runFor(15_000);
  t.ok(state.hasEnded);
  t.match(await run(departures.read(b3)), { reason: 'operator' });
});

t.test('leaving: the StatefulSet is missing while its volumes grow → the decommission continues', async (t) => {
  const { queue, departures, state, run } = ending({ is: 'unwanted' });
  await queue.runFor(5_000);
  state.place = { is: 'absent' };
  await queue.runFor(3_600_000);
  t.notOk(state.hasEnded);
  t.match(await run(departures.read(b3)), { state: 'leaving' });
});

t.test('leaving: the StatefulSet and the metadata store are gone → shuts down', async (t) => {
  const { queue, store, state, run } = ending({ is: 'unwanted' });
  await queue.runFor(5_000);
  state.place = { is: 'absent' };
  await run(store.close());
  await queue.runFor(60_000);
  t.notOk(state.hasEnded);
  await queue.runFor(90_000);
  t.ok(state.hasEnded);
});
