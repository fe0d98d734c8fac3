import { entryId, ledgerId } from '@daybook/proto';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { AppendBudget } from '../append/append-budget.ts';
import { BacklogPacer } from './backlog-pacer.ts';

const whole = { kib: 1024, tookMs: 0 };

function world(yieldMaxMs = 4) {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const appends = new AppendBudget(1e9);
  const pacer = new BacklogPacer(clock, appends, yieldMaxMs);
  async function read({ bytesMax = 1024 * 1024, fetchMs = 0 } = {}) {
    const startMs = clock.monoMs();
    const entries = pacer.read('acme/shop/persistent/t', { entriesMax: 1, bytesMax }, async (limits) => {
      if (fetchMs > 0) await clock.sleep(fetchMs);
      return [{ position: { ledgerId: ledgerId(1), entryId: entryId(0) }, payload: Buffer.alloc(limits.bytesMax) }];
    });
    const [entry] = await queue.complete(entries);
    return { kib: (entry?.payload.length ?? 0) / 1024, tookMs: Math.round(clock.monoMs() - startMs) };
  }
  return { queue, clock, appends, pacer, read };
}

t.test('a slice waits for the appends in flight, but not for later ones', async (t) => {
  const { queue, clock, appends, read } = world();
  appends.add(appends.shareOf('public'), 1000);
  t.same(await read(), { kib: 256, tookMs: 0 });
  clock.after(1, () => appends.add(appends.shareOf('public'), 1000));
  clock.after(2, () => appends.remove(appends.shareOf('public'), 1000));
  t.same(await read(), { kib: 256, tookMs: 2 });
  t.equal(queue.pendingCount, 0);
});

t.test('a stuck append costs a bounded wait, and soon none', async (t) => {
  const { appends, read } = world();
  appends.add(appends.shareOf('public'), 1000);
  await read();
  t.same(await read(), { kib: 256, tookMs: 4 });
  t.same(await read({ fetchMs: 100 }), { kib: 256, tookMs: 100 });
  t.same(await read(), whole);
});

t.test('small reads do not wait', async (t) => {
  const { appends, read } = world();
  appends.add(appends.shareOf('public'), 1000);
  for (let i = 0; i < 5; i++) t.same(await read({ bytesMax: 1024 }), { kib: 1, tookMs: 0 });
});

t.test('no pacing without producers, with heavy ones, or when turned off', async (t) => {
  t.same(await world().read(), whole);
  const heavy = world();
  heavy.appends.add(heavy.appends.shareOf('public'), 1000);
  await heavy.read();
  heavy.appends.add(heavy.appends.shareOf('public'), 100_000);
  heavy.appends.remove(heavy.appends.shareOf('public'), 100_000);
  t.same(await heavy.read(), whole);
  const off = world(0);
  off.appends.add(off.appends.shareOf('public'), 1000);
  t.same(await off.read(), whole);
});

t.test("a tenant's reads start 64 at a time, even behind stuck ones, and another tenant's do not wait", async (t) => {
  const { queue, clock, pacer } = world();
  const startsMs = { acme: [], other: [] };
  const beginMs = clock.monoMs();
  const read = (tenant) =>
    pacer.read(`${tenant}/shop/persistent/t`, { entriesMax: 1, bytesMax: 1 }, async () => {
      startsMs[tenant].push(Math.round(clock.monoMs() - beginMs));
      await clock.sleep(5000);
      return [];
    });
  await queue.complete(Promise.all([...Array(65).fill('acme'), 'other'].map(read)));
  t.same(startsMs, { acme: [...Array(64).fill(0), 100], other: [0] });
});
