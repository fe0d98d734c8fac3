import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { Handover } from './handover.ts';

t.test('a namespace is unloaded → the backlogs are read, except of topics that have been loaded again', async (t) => {
  const names = ['a', 'b', 'c'].map((name) => parseTopicName(`persistent://public/default/${name}`));
  const read: string[] = [];
  const handover = new Handover({
    ownership: { handOver: async () => {} },
    idleBacklogs: { read: async ({ full }) => void read.push(full) },
    isLoaded: (name) => name === names[1],
    unused: () => names,
    namesIn: () => [],
    unloadIf: async () => true,
  });
  await handover.unload('public/default', undefined);
  t.same(read, [names[0].full, names[2].full]);
});
