import t from 'tap';
import { explain } from './explain.ts';
import type { Observation, Step } from './program.ts';

/** Returns the situations that excuse a difference in the last step. */
function excuses(earlier: [Step, Observation?][], step: Step, pulsar: Observation, daybook: Observation, partitions?: number): string | undefined {
  const program = { partitions, steps: [...earlier.map(([one]) => one), step] };
  const rows = explain({ program, step, agreed: earlier.map(([, observation = {}]) => observation), pulsar, daybook });
  return rows?.map(({ situation }) => situation).join();
}

const labels = (text: string): string[] => text.split(' ');

t.test('a row for batches excuses only acknowledged messages that Pulsar repeats after an unload', async (t) => {
  const earlier: [Step, Observation?][] = [
    [{ op: 'publish', first: 0, count: 3, batch: 3 }],
    [{ op: 'subscribe', name: 's', batchIndexAcks: true }, { s: labels('0 1 2') }],
    [{ op: 'ack', name: 's', pick: 'one', index: 1 }, { acknowledged: ['1'] }],
  ];
  const all = { s: labels('0 1 2') };
  t.match(excuses(earlier, { op: 'unload' }, all, { s: labels('0 2') }), /^Unloading/);
  t.equal(excuses(earlier, { op: 'reopen', name: 's' }, all, { s: labels('0 2') }), undefined, 'without an unload');
  t.equal(excuses(earlier, { op: 'unload' }, { s: labels('0 2') }, all), undefined, 'Daybook repeats the message');
  t.equal(excuses(earlier, { op: 'unload' }, all, { s: labels('0') }), undefined, 'Daybook also loses one');
  t.equal(excuses(earlier, { op: 'unload' }, all, { s: labels('2 0') }), undefined, 'Daybook also reorders');
  t.equal(excuses(earlier, { op: 'unload' }, all, { s: labels('0 2!value') }), undefined, 'Daybook also corrupts one');
  t.equal(excuses(earlier, { op: 'unload' }, all, { s: labels('0 2'), error: ['HTTP 500'] }), undefined, 'the call also fails');
});

t.test('no row excuses keys that a compacted subscription loses', async (t) => {
  const view = { s: labels('0 1') };
  const earlier: [Step, Observation?][] = [
    [{ op: 'publish', first: 0, count: 2, keys: 'ab' }],
    [{ op: 'compact' }],
    [{ op: 'trim' }, { result: ['0'] }],
    [{ op: 'subscribe', name: 's', readCompacted: true }, view],
  ];
  t.equal(excuses(earlier, { op: 'reopen', name: 's' }, view, { s: ['1'] }), undefined);
  earlier.push([{ op: 'ack', name: 's', pick: 'all' }, { acknowledged: view.s }]);
  t.match(excuses(earlier, { op: 'reopen', name: 's' }, view, {}), /reconnects/, 'they were acknowledged');
  t.equal(excuses(earlier, { op: 'seek', name: 's', to: 'earliest' }, view, {}), undefined, 'a seek makes them due again');
});

t.test('the row for seeks on partitions excuses only the first message that Pulsar loses', async (t) => {
  const earlier: [Step][] = [[{ op: 'publish', first: 0, count: 3 }], [{ op: 'subscribe', name: 's', latest: true }]];
  const seek: Step = { op: 'seek', name: 's', to: 'earliest' };
  const [all, rest, last] = ['0 1 2', '1 2', '2'].map((text) => ({ 's partition 0': labels(text) }));
  t.match(excuses(earlier, seek, rest, all, 3), /several partitions/);
  t.equal(excuses(earlier, seek, rest, all, 1), undefined, 'one partition');
  t.equal(excuses(earlier, seek, all, rest, 3), undefined, 'Daybook loses it');
  t.equal(excuses(earlier, seek, last, all, 3), undefined, 'two are missing');
  t.equal(excuses(earlier, { ...seek, to: 1 }, rest, all, 3), undefined, 'Daybook starts too early');
});
