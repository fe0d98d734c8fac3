import t from 'tap';
import { Deduplication } from './deduplication.ts';

const hourMs = 3_600_000;

t.test('deduplication: negative sequence ids, which metadata has as huge ones → before 0, not behind everything', async (t) => {
  const known = new Deduplication(hourMs);
  known.found('p', BigInt.asUintN(64, -4n), 0);
  t.same([known.isDuplicate('p', -4n), known.isDuplicate('p', -3n), known.lastSequenceId('p')], [true, false, -4n]);
});

t.test('deduplication: what the log has not confirmed → a duplicate, and in no snapshot', async (t) => {
  const known = new Deduplication(hourMs);
  known.begin(2);
  known.published('p', 5n);
  known.published('p', 6n);
  known.stored(3);
  t.ok(known.isDuplicate('p', 6n));
  t.same([...known.snapshot(0)], [['p', 5n]]);
  known.stored(1);
  t.same([...known.snapshot(0)], [['p', 6n]]);
});

t.test('deduplication: a producer is away for too long → forgotten; a connected one never is', async (t) => {
  const known = new Deduplication(hourMs);
  for (const name of ['gone', 'back', 'stays']) known.published(name, 1n);
  known.stored(3);
  known.disconnected('gone', 1000);
  known.disconnected('back', 1000);
  known.connected('back', hourMs);
  t.same([...known.snapshot(hourMs + 999).keys()].sort(), ['back', 'gone', 'stays']);
  known.connected('gone', hourMs + 1000);
  t.equal(known.lastSequenceId('gone'), undefined);
  t.same([...known.snapshot(100 * hourMs).keys()].sort(), ['back', 'stays']);
});

t.test('deduplication: more producers than there is room for → those that left first are forgotten, connected ones last', async (t) => {
  const known = new Deduplication(hourMs);
  known.published('connected', 1n);
  for (let i = 0; i < 12_000; i++) {
    known.published(`p${i}`, 1n);
    known.disconnected(`p${i}`, i);
  }
  t.same(
    ['connected', 'p0', 'p2000', 'p11999'].map((name) => known.isDuplicate(name, 1n)),
    [true, false, true, true],
  );
});

t.test('deduplication: a user floods the topic with names → only that user loses any, and memory is bounded', async (t) => {
  const known = new Deduplication(hourMs);
  for (const name of ['copier', 'user/ann/phone']) {
    known.published(name, 1n);
    known.disconnected(name, 0);
  }
  for (let i = 0; i < 100; i++) known.published(`user/bob/${i}`.padEnd(30_000, 'n'), 1n);
  known.stored(102);
  const names = [...known.snapshot(0).keys()];
  t.same(names.slice(0, 2), ['copier', 'user/ann/phone']);
  t.ok(names.length < 40, `${names.length} producers`);
});
