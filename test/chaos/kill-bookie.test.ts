// Level: long, alone

import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { killBookie } from './kill-bookie.ts';

/** `DAYBOOK_KILL_ROUNDS=20 TAP_TIMEOUT=0 node test/chaos/kill-bookie.test.ts` for a long run. */
const rounds = Number(process.env.DAYBOOK_KILL_ROUNDS ?? 4);

t.test(
  'bookie: killed again and again while ledgers are written and deleted, collected and compacted -> nothing acknowledged is lost or doubled, space comes back',
  { skip: withoutZooKeeper, timeout: 60_000 + rounds * 60_000 },
  async (t) => {
    const { problems, acknowledged, deletedLedgers, killsWhileCompacting } = await killBookie({ rounds, log: (line) => t.comment(line) });
    t.same(problems, []);
    t.ok(acknowledged > rounds * 500, `a real load was there: ${acknowledged} entries were acknowledged, ${deletedLedgers} ledgers deleted`);
    t.comment(`killed in the middle of a compaction: ${killsWhileCompacting} of ${rounds} rounds`);
  },
);
