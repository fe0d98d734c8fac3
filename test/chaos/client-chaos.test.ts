// Level: long, alone

import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { clientChaos, sentCountMin } from './client-chaos.ts';

const options = { timeout: 300_000, skip: withoutZooKeeper };

t.test(
  'client: brokers are killed and cut off in turn → no call fails, every subscription gets each message, in order, stored once',
  options,
  async (t) => {
    const { problems, sentCount } = await clientChaos({ seconds: 15, log: (line) => t.comment(line) });
    t.same(problems, []);
    t.ok(sentCount > sentCountMin, `${sentCount} messages`);
  },
);
