// Level: integration, alone

import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { killCluster } from './kill-cluster.ts';

t.setTimeout(180_000);

const options = { timeout: 180_000, skip: withoutZooKeeper };

t.test('cluster: a bookie, the owner broker and ZooKeeper killed in turn under load -> nothing acknowledged is lost', options, async (t) => {
  const { problems, acknowledged } = await killCluster((line) => t.comment(line));
  t.same(problems, []);
  t.ok(acknowledged > 1_500, `a real load was there: ${acknowledged} messages were acknowledged`);
});
