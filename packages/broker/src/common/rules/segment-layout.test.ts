import { parseTopicName } from '@daybook/proto';
import { segmentText, wholeMurmur3 } from '@daybook/proto/internal';
import t from 'tap';
import type { Layout, LayoutChange } from '../contract/scalable-topics.ts';
import { activeSegments, begun, bucketSplits, completed, migratingLayout, newLayout, pruned, readableSegments } from './segment-layout.ts';

const after = (layout: Layout, ...changes: LayoutChange[]) => changes.reduce((before, change) => completed(begun(before, change, 1), 2), layout);
const split = (segmentId: number): LayoutChange => ({ kind: 'split', segmentId });
const merge = (one: number, other: number): LayoutChange => ({ kind: 'merge', segmentIds: [one, other] });
const shown = (layout: Layout) =>
  activeSegments(layout).map((segment) => `${segmentText(parseTopicName('t'), segment).split('/').at(-1)} x${segment.bucketsCount}`);

t.test("hashes and names are Pulsar's", async (t) => {
  const hashes = ['', 'a', 'key-0', 'zürich'].map((key) => wholeMurmur3(Buffer.from(key)).toString(16));
  t.same(hashes, ['0', '3c2569b2', 'e337f8bf', '4aafd109']);
  t.match(parseTopicName('topic://t/n/orders'), { full: 'persistent://t/n/orders', isScalable: true });
  t.match(parseTopicName('segment://t/n/orders/0000-7fff-12'), { full: 'persistent://t/n/orders-partition-12', partition: 12, isScalable: true });
  for (const name of ['topic://t/n/a-partition-1', 'segment://t/n/orders', 'segment://t/n/orders/0-7fff-1', 'segment://t/n/a/0000-7fff-1/x'])
    t.throws(() => parseTopicName(name), { code: 'PROTO_TOPIC_NAME_INVALID' });
});

t.test('ranges, ids, epochs and buckets follow each change', async (t) => {
  t.same(shown(newLayout(3, 0)), ['0000-5554-0 x1', '5555-aaa9-1 x1', 'aaaa-ffff-2 x1']);
  const layout = after(newLayout(1, 0), split(0), split(1), merge(2, 4));
  t.same([layout.epoch, shown(layout)], [3, ['0000-3fff-3 x1', '4000-ffff-5 x3']]);
  t.same(activeSegments(layout).map(bucketSplits), [[], [21_845, 43_690]]);
  t.match(layout.segments[4], { state: 'SEALED', parentIds: [1], childIds: [5], createdAtEpoch: 2, sealedAtEpoch: 3 });
  t.same(shown(completed(migratingLayout(2, 0), 0)), ['0000-7fff-2 x2', '8000-ffff-3 x2']);
});

t.test('invalid changes name their cause', async (t) => {
  const layout = after(newLayout(3, 0), split(0));
  t.throws(() => after(layout, split(0)), /segment 0 is sealed/);
  t.throws(() => after(layout, split(9)), /no segment 9/);
  for (const change of [merge(3, 1), merge(1, 1)]) t.throws(() => after(layout, change), /not adjacent/);
  t.throws(() => after(layout, { kind: 'rebucket', segmentId: 1, bucketsCount: 0.5 }), /1 to 1024 entry buckets/);
  t.throws(() => begun(begun(layout, split(1), 0), split(2), 0), { code: 'SCALABLE_CHANGING' });
  t.throws(() => after(newLayout(256, 0), split(0)), /at most 256 active/);
  t.throws(() => pruned(layout, 1), /is active/);
});

t.test('a segment is readable once all its ancestors are drained, also behind an empty parent', async (t) => {
  const layout = after(newLayout(1, 0), split(0), split(1));
  const readable = (of: Layout, ...drained: number[]) => readableSegments(of, (id) => drained.includes(id)).map(({ segmentId }) => segmentId);
  t.same([readable(layout, 1), readable(layout, 0), readable(layout, 0, 1), readable(pruned(layout, 0))], [[0], [1, 2], [3, 4, 2], [1, 2]]);
});

t.test('a layout remembers the latest publish time of all pruned segments', async (t) => {
  let layout = newLayout(1, 0);
  for (let round = 0; round < 100; round++) {
    const left = 3 * round + 1;
    const right = 3 * round + 2;
    layout = after(layout, split(3 * round), merge(left, right));
    for (const id of [3 * round, left, right]) layout = pruned(layout, id, { publishTimeMaxMs: id === 0 ? 5000 : 10 });
  }
  t.equal(layout.prunedSegments.length, 256);
  t.equal(Math.max(...layout.prunedSegments.map(({ publishTimeMaxMs }) => publishTimeMaxMs)), 5000);
});
