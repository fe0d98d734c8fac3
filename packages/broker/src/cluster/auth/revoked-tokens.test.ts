import { MemoryTree, paths } from '@daybook/metadata';
import { silentLogger } from '@daybook/runtime';
import { RealClock } from '@daybook/runtime/real';
import t, { type Test } from 'tap';
import { tokenOf } from '../../front-ends/shared/testing/tokens.ts';
import { RevokedTokens } from './revoked-tokens.ts';
import { factsOfToken, idOfToken } from './tokens.ts';

/** Each call of `start` is a broker that has just started. */
function cluster(t: Test, nowS: number) {
  const clock = Object.assign(new RealClock(), { wallMs: () => nowS * 1000 });
  const store = new MemoryTree().openSession({ clock });
  t.teardown(() => store.close());
  const start = async () => {
    const revoked = new RevokedTokens({ store, clock, logger: silentLogger }, () => {});
    await revoked.start();
    revoked.close();
    return revoked;
  };
  return { store, start };
}

t.test('a broker whose clock is past the expiry revokes another token → the first stays revoked', async (t) => {
  const { start } = cluster(t, 1_000_000);
  const revoked = await start();
  await revoked.add('first', 100);
  await revoked.add('second', 2_000_000);
  await revoked.add('second', 0);
  const restarted = await start();
  t.same([restarted.has('first', 100), restarted.has('other', 100)], [true, false]);
  t.strictSame(await restarted.list(), { second: 2_000_000 }, 'revoking again does not shorten it');
});

t.test('a long list → drops the entries that expired first, and still refuses their tokens', async (t) => {
  const { store, start } = cluster(t, 1_000_000);
  const entries = Array.from({ length: 1000 }, (_, index) => [`id-${index}`, 100 + index]);
  await store.put(paths.revokedTokens, Buffer.from(JSON.stringify(Object.fromEntries(entries))), 'absent');
  await (await start()).add('new', 2_000_000);
  t.notMatch(String((await store.get(paths.revokedTokens))?.value), /"id-[01]"/);
  const restarted = await start();
  t.ok(entries.every(([id, expiresAtS]) => restarted.has(id, expiresAtS)));
  t.same([restarted.has('other', 102), restarted.has('other')], [false, false]);
  t.strictSame(await restarted.list(), { new: 2_000_000 });
});

t.test('a token whose jti is empty or a number → is revoked by the id that brokers give it', async (t) => {
  for (const jti of ['', 7]) {
    const token = await tokenOf('a', { jti });
    t.equal((await factsOfToken(token))?.id, idOfToken(token));
  }
});
