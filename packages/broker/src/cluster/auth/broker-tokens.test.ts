import { MemoryTree } from '@daybook/metadata';
import { silentLogger } from '@daybook/runtime';
import { RealClock, RealRandom } from '@daybook/runtime/real';
import t from 'tap';
import { BrokerTokens } from './broker-tokens.ts';

t.test("a broker's token → accepted for two minutes; then the refusal and the log name the clocks", async (t) => {
  let nowMs = 1_800_000_000_000;
  const clock = Object.assign(new RealClock(), { wallMs: () => nowMs });
  const store = new MemoryTree().openSession({ clock });
  t.teardown(() => store.close());
  const warnings = [];
  const logger = { ...silentLogger, warn: (_fields, text) => warnings.push(text) };
  const tokens = new BrokerTokens({ store, clock, random: new RealRandom(), brokerId: 'a:1', logger });
  const token = await tokens.make(undefined);
  nowMs += 119_000;
  t.strictSame(await tokens.read(token), { role: undefined, isBroker: true });
  nowMs += 1_000;
  for (let attempt = 0; attempt < 2; attempt++) await t.rejects(tokens.read(token), { code: 'AUTH_REFUSED', message: /a:1 is 120 s old.*clocks/ });
  t.equal(warnings.length, 1);
  t.match(warnings[0], /clocks/);
});
