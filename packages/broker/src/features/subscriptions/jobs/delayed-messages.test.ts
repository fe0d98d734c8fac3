import type { EntryId, LedgerId, Position } from '@daybook/proto';
import * as fc from 'fast-check';
import t from 'tap';
import { DelayedMessages, delayTickMs } from './delayed-messages.ts';

const at = (entryId: number, ledgerId = 1): Position => ({ ledgerId: ledgerId as LedgerId, entryId: entryId as EntryId });

t.test('delayed messages: any times, looked at when it says so → each comes once, never early, at most a tick late', async () => {
  const hours = fc.nat(40 * 24 * 3_600_000);
  const delay = fc.oneof(
    fc.nat(3000),
    fc.nat(600_000),
    hours,
    hours.map((ms) => ms * 1000),
  );
  await fc.assert(
    fc.property(
      fc.array(fc.record({ ledger: fc.nat(3), entry: fc.nat(100_000), delay }), { maxLength: 60 }),
      fc.integer({ min: 1, max: 7 }),
      (list, countMax) => {
        const beganMs = 1_800_000_000_123;
        const delayed = new DelayedMessages();
        const dues = new Map<string, number[]>();
        for (const { ledger, entry, delay } of list) {
          delayed.add(at(entry, ledger), beganMs + delay, beganMs);
          const key = `${ledger}:${entry}`;
          dues.set(
            key,
            [...(dues.get(key) ?? []), beganMs + delay].sort((a, b) => a - b),
          );
        }
        let takenCount = 0;
        for (let nowMs = delayed.nextDueMs; nowMs !== undefined; nowMs = Math.max(nowMs, delayed.nextDueMs ?? 0)) {
          for (const { ledgerId, entryId } of delayed.take(nowMs, countMax)) {
            const dueMs = dues.get(`${ledgerId}:${entryId}`)?.shift();
            if (dueMs === undefined || nowMs < dueMs || nowMs >= dueMs + delayTickMs) return false;
            takenCount++;
          }
          if (delayed.nextDueMs === undefined) break;
        }
        return takenCount === list.length && delayed.count === 0 && delayed.bytesCount === 0;
      },
    ),
  );
});

t.test('delayed messages: three million over a day → a few bytes each, out in steps', async (t) => {
  const delayed = new DelayedMessages();
  const count = 3_000_000;
  for (let i = 0; i < count; i++) delayed.add(at(i), ((i * 7919) % 86_400) * 1000 + 1000, 0);
  t.ok(delayed.bytesCount < 8 * count, `${(delayed.bytesCount / count).toFixed(1)} bytes each`);
  t.same(delayed.take(0, 1000), []);
  let takenCount = 0;
  let stepMs = 0;
  while (takenCount < count) {
    const began = process.hrtime.bigint();
    takenCount += delayed.take(86_401_000, 10_000).length;
    stepMs = Math.max(stepMs, Number(process.hrtime.bigint() - began) / 1e6);
  }
  t.comment(`longest step ${stepMs.toFixed(1)} ms, ${(delayed.bytesCount / count).toFixed(1)} bytes left`);
  delayed.take(86_401_000, 1);
  t.same([delayed.count, delayed.bytesCount, delayed.nextDueMs], [0, 0, undefined]);
});
