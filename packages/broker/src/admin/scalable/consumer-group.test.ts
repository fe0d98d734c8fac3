import t from 'tap';
import type { Layout, LayoutChange } from '../../common/contract/scalable-topics.ts';
import { begun, completed, newLayout } from '../../common/rules/segment-layout.ts';
import { ConsumerGroup, leaseMs, stallMaxMs } from './consumer-group.ts';

const changed = (layout: Layout, ...changes: LayoutChange[]): Layout => changes.reduce((one, change) => completed(begun(one, change, 0), 0), layout);
const split = (segmentId: number): LayoutChange => ({ kind: 'split', segmentId });
const dealt = (group: ConsumerGroup, layout: Layout): string[] =>
  Array.from(group.assignments(layout).values(), ({ segments }) => segments.map((one) => `${one.segmentId}${one.bucketsCount ? '*' : ''}`).join());

t.test('segments are dealt by range, and surplus stream consumers share them up to their buckets', async (t) => {
  const stream = (names: string) => new ConsumerGroup('STREAM', [...names], 0);
  t.same(dealt(stream('ba'), newLayout(3, 0)), ['0,2', '1']);
  t.same(dealt(stream('abc'), newLayout(2, 0)), ['0*', '1', '0*']);
  t.same(dealt(stream('abcde'), newLayout(2, 0)), ['0*', '1*', '0*', '1*', '']);
  t.same(dealt(new ConsumerGroup('CHECKPOINT', [...'abcd'], 0), changed(newLayout(1, 0), split(0))), ['0', '1', '2', '']);
});

t.test('a segment waits for all its ancestors, also behind an empty parent', async (t) => {
  const layout = changed(newLayout(1, 0), split(0), split(1), { kind: 'merge', segmentIds: [4, 2] });
  const group = new ConsumerGroup('STREAM', ['a'], 0);
  const after = (drainedId: number) => group.drainedIds.add(drainedId) && dealt(group, layout)[0];
  t.same([1, 0, 4, 2].map(after), ['0', '3,4,2', '3,2', '3,5']);
});

t.test('a stalled segment is withheld until the stall ends, and the other segments stay with their consumers', async (t) => {
  const layout = changed(newLayout(3, 0), split(0));
  const group = new ConsumerGroup('STREAM', [...'ab'], 0);
  const after = (isStalled, nowMs) => [group.observe(0, { backlog: 1, isStalled }, nowMs), ...dealt(group, layout)];
  t.same(after(true, 0), [false, '0,2', '1']);
  t.same(after(true, stallMaxMs - 1), [false, '0,2', '1']);
  t.same(after(true, stallMaxMs), [true, '2', '1']);
  t.same(after(true, 9 * stallMaxMs), [false, '2', '1']);
  t.same(after(undefined, 9 * stallMaxMs), [true, '0,2', '1'], 'an older broker reports no stalls');
  t.same(after(true, 10 * stallMaxMs), [false, '0,2', '1'], 'the next stall starts anew');
});

t.test('pending acknowledgements keep the controller from withholding a segment, and from assigning a withheld one', async (t) => {
  const layout = changed(newLayout(1, 0), split(0));
  const group = new ConsumerGroup('STREAM', ['a'], 0);
  let nowMs = 0;
  const after = (...reports) =>
    reports.map((progress) => {
      nowMs += stallMaxMs;
      group.observe(0, progress, nowMs);
      return dealt(group, layout).join();
    });
  const stalled = (backlog) => ({ backlog, isStalled: true });
  const pending = (backlog, isStalled) => ({ backlog, isStalled, hasPendingAcks: true });
  t.same(after(pending(9, true), pending(9, true), pending(9, true)), ['0', '0', '0'], 'a long transaction');
  t.same(after(stalled(8), stalled(7), stalled(6)), ['0', '0', '0'], 'short transactions commit between the inspections');
  t.same(after(stalled(6), pending(6, true), stalled(5), pending(5, false)), ['', '', '', ''], 'late acknowledgements, then the consumer closes');
  t.same(after({ backlog: 5 }), ['0'], 'the transaction aborts');
  t.same(after(stalled(5), stalled(5), pending(5, false), { backlog: 0 }), ['0', '', '', '1,2'], 'the next one commits');
});

t.test('a name has one connection, and outlasts it by the grace period', async (t) => {
  const group = new ConsumerGroup('STREAM', ['stored'], 0);
  t.same([group.join('a', 'first', 0), group.join('a', 'first', 0), group.join('a', 'second', 0)], [true, true, false]);
  group.leave('a', 'second', { isFinal: true, nowMs: 0 });
  group.leave('a', 'first', { isFinal: false, nowMs: 500 });
  t.same([group.expire(999, 1000), group.names], [false, ['a', 'stored']]);
  t.same([group.expire(1000, 1000), group.names], [true, ['a']]);
  t.same([group.renew('a', 'first', 1000), group.join('a', 'second', 1000)], [false, true]);
  group.expire(1000 + leaseMs, 1000);
  t.same([group.renew('a', 'second', 1000 + leaseMs), group.names], [false, ['a']], 'silence disconnects');
  t.same([group.expire(2000 + leaseMs, 1000), group.names], [true, []]);
});
