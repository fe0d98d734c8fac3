// Level: integration, alone

import t from 'tap';
import { killStandalone } from './kill-standalone.ts';

t.setTimeout(60_000 + Number(process.env.DAYBOOK_KILL_ROUNDS ?? 6) * 15_000);
const rounds = Number(process.env.DAYBOOK_KILL_ROUNDS ?? 6);

t.test(`standalone: killed ${rounds} times under load -> nothing acknowledged is lost`, { timeout: 60_000 + rounds * 15_000 }, async (t) => {
  const { problems, acknowledged } = await killStandalone({ rounds, log: (line) => t.comment(line) });
  t.same(problems, []);
  t.ok(acknowledged > rounds * 100, `a real load was there: ${acknowledged} messages were acknowledged`);
});
