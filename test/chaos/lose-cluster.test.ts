// Level: long, alone

import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { temporaryFolder } from '../cluster/processes.ts';
import { loseCluster } from './lose-cluster.ts';

t.setTimeout(240_000);

const options = { timeout: 240_000, skip: withoutZooKeeper };

t.test('cluster: backed up under load, then destroyed -> a restore has every confirmed message and subscription position', options, async (t) => {
  const folder = temporaryFolder();
  t.teardown(folder.remove);
  await t.resolves(loseCluster([folder.path], { log: (line) => t.comment(line) }));
});
