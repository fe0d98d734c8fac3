// Level: long, alone

import t from 'tap';
import { geoChaos } from './geo-chaos.ts';

t.setTimeout(300_000);
t.jobs = 2;

for (const clustersCount of [2, 3])
  t.test(
    `replication: ${clustersCount} clusters are killed and cut off → each stores every message once and in order, a failover skips none`,
    { timeout: 300_000 },
    async (t) => {
      const { problems, ...measured } = await geoChaos({ clustersCount, seconds: 2, partitionSeconds: 1, log: (line) => t.comment(line) });
      t.same(problems, []);
      t.ok(measured.sentCount > 500, JSON.stringify(measured));
    },
  );
