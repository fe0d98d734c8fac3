import { parseTopicName, partitionOf } from '@daybook/proto';
import { atOnce } from '@daybook/runtime/internal';
import t from 'tap';
import { sortedNames } from './topic-groups.ts';

const groupsOf = (counts) => Object.entries(counts).map(([local, partitions]) => ({ name: parseTopicName(local), partitions }));

t.test('topics and partitions → every name once, sorted, in several steps', async (t) => {
  const groups = groupsOf({ b: 2500, 'a-q': 0, a: 1500, 'a-p': 0, c: 0 });
  const names = groups.flatMap(({ name, partitions }) =>
    partitions === 0 ? name : Array.from({ length: partitions }, (_, i) => partitionOf(name, i)),
  );
  t.equal(atOnce(sortedNames(groups)).join(), String(names.map(({ full }) => full).sort()));
  t.ok([...sortedNames(groups)].length >= 4);
  t.same(atOnce(sortedNames([])), []);
});

t.test('more names than fit into memory → refused before any is built', async (t) => {
  const groups = groupsOf(Object.fromEntries(Array.from({ length: 1000 }, (_, index) => [`t${index}`, 10_000])));
  t.throws(() => sortedNames(groups).next(), { code: 'TOPIC_LIST_TOO_LARGE' });
});
