// Level: long, alone

import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { loseBookie } from './lose-bookie.ts';

t.test(
  'repair: one of four bookies is killed for good -> all copies are back in bounded time, open ledgers too',
  { skip: withoutZooKeeper, timeout: 180_000 },
  async (t) => {
    const { problems, entriesCopied } = await loseBookie({
      closedLedgers: 10,
      entriesPerLedger: 300,
      log: (line) => t.comment(line),
    });
    t.same(problems, []);
    t.ok(entriesCopied >= 300, `${entriesCopied} entries were copied`);
  },
);
