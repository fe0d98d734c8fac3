import { atOnce } from '@daybook/runtime/internal';
import t from 'tap';
import { sumOfHistories, TrafficHistory } from './traffic-history.ts';

const stepMs = 900_000;
const samplesOf = (backlogs: Record<string, number>) => new Map(Object.entries(backlogs));

function recorder(ringsMax: number) {
  const history = new TrafficHistory({ stepMs, ringsMax });
  return {
    record: (step: number, backlogs: Record<string, number>) => atOnce(history.record(step * stepMs, samplesOf(backlogs))),
    read: (backlogs: Record<string, number>) => atOnce(history.read(samplesOf(backlogs))).backlog,
  };
}

t.test('history: steady, changing and vanishing keys → each has its past, of an hour at most', async (t) => {
  const { record, read } = recorder(2);
  t.same(read({ a: 5 }), [5]);
  record(0, { a: 5, steady: 7, gone: 3 });
  record(1, { a: 6, steady: 7 });
  t.same(
    [read({ a: 8 }), read({ steady: 7 }), read({ gone: 0 }), read({ a: 8, steady: 7 })],
    [
      [5, 6, 8],
      [7, 7, 7],
      [3, 0, 0],
      [12, 13, 15],
    ],
  );
  record(4, { a: 9, steady: 7 });
  t.same(read({ a: 9 }), [6, 9, 9, 9, 9], 'missed steps are filled');
});

t.test('history: more changing keys than rings → those beyond have no past, until an idle hour frees a ring', async (t) => {
  const { record, read } = recorder(1);
  record(0, {});
  record(1, { a: 1, b: 1 });
  t.same([read({ a: 1 }), read({ b: 1 })], [[0, 1, 1], [1]]);
  for (let step = 2; step <= 7; step++) record(step, { a: 1, b: step });
  t.same(
    [read({ a: 1 }), read({ b: 7 }).slice(-3)],
    [
      [1, 1, 1, 1, 1],
      [6, 7, 7],
    ],
  );
});

t.test('histories of brokers with different uptimes → are aligned at the present', async (t) => {
  const of = (backlog: number[]) => ({ stepMs, rateIn: backlog, rateOut: backlog, backlog });
  t.same(sumOfHistories([of([10]), of([1, 2, 3])]), of([1, 2, 13]));
});

t.test('history: messages of missed steps → are spread over them', async (t) => {
  const history = new TrafficHistory({ stepMs, ringsMax: 1 });
  atOnce(history.record(0, new Map()));
  history.count('a', 3600, 1800);
  atOnce(history.record(2 * stepMs, new Map()));
  history.count('a', 900, 0);
  t.same(atOnce(history.read(samplesOf({ a: 0 }))), { stepMs, rateIn: [0, 2, 2, 1], rateOut: [0, 1, 1, 0], backlog: [0, 0, 0, 0] });
});

t.test('history: a forgotten key → has no past, and its ring is free', async (t) => {
  const history = new TrafficHistory({ stepMs, ringsMax: 1 });
  atOnce(history.record(0, samplesOf({})));
  atOnce(history.record(stepMs, samplesOf({ deleted: 4 })));
  history.count('deleted', 1, 1);
  history.forget('deleted');
  atOnce(history.record(2 * stepMs, samplesOf({ next: 2 })));
  t.same(atOnce(history.read(samplesOf({ deleted: 0, next: 2 }))).backlog, [0, 0, 2, 2]);
});
