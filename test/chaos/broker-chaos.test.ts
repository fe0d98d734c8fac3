// Level: long, alone

import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { brokerChaos } from './broker-chaos.ts';

t.setTimeout(300_000);

const options = { timeout: 300_000, skip: withoutZooKeeper };

t.test(
  'brokers: members killed in turn while consumers of every type come and go -> every subscription gets all of it, no backlog stays',
  options,
  async (t) => {
    const { problems, acknowledged } = await brokerChaos({ seconds: 15, faultEverySeconds: 5, log: (line) => t.comment(line) });
    t.same(problems, []);
    t.ok(acknowledged > 500, `a real load was there: ${acknowledged} messages were acknowledged`);
  },
);
