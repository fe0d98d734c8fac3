import t from 'tap';
import { Deduplication } from './deduplication.js';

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

t.test('deduplication: more producers than there is room for → those that left first are forgotten', async (t) => {
  const known = new Deduplication(hourMs);
  for (let i = 0; i < 10_100; i++) {
    known.published(`p${i}`, 1n);
    known.disconnected(`p${i}`, i);
  }
  known.published('x'.repeat(1024 * 1024 - 100), 1n);
  known.stored(10_101);
  const names = [...known.snapshot(0).keys()];
  t.ok(names.length < 20, `${names.length} producers`);
  t.ok(names.includes('p10099'));
});
