import t from 'tap';
import { mergesPartitions } from './partition-options.ts';

t.test('partitions are merged on a terminal or on request', async (t) => {
  t.equal(mergesPartitions({}, true), true);
  t.equal(mergesPartitions({}, false), false);
  t.equal(mergesPartitions({ json: true }, true), false);
  t.equal(mergesPartitions({ partitions: true }, true), false);
  t.equal(mergesPartitions({ mergePartitions: true, json: true }, false), true);
});
