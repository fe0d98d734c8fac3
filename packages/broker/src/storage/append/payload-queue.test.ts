// Level: integration, own-process

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { EntryId, LedgerId } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import * as fc from 'fast-check';
import t from 'tap';
import { EntryCache } from '../read/entry-cache.ts';
import { PayloadQueue } from './payload-queue.ts';

const clock = {
  wallMs: () => 0,
  monoMs: () => 0,
  after: () => ({ cancel: () => undefined }),
  endOfTurn: () => undefined,
  sleep: async () => undefined,
};

function filled(cache: EntryCache, queue: PayloadQueue, texts: readonly string[], nowMs = 0): void {
  for (const text of texts) {
    const bytes = Buffer.from(text);
    queue.add(cache.copy(bytes), cache.lastOffset, bytes.length, undefined, nowMs);
  }
}

type Step = { kind: 'add' | 'push' | 'confirm' | 'age'; count: number } | { kind: 'ledger-ends' };
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ kind: fc.constantFrom('add' as const, 'push' as const, 'confirm' as const, 'age' as const), count: fc.nat(5) }),
  fc.record({ kind: fc.constant('ledger-ends' as const) }),
);

t.test('payload queue: any mix of pushes, confirmations, ends of ledgers and time-outs → each append answered once, in order', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 120 }), (steps) => {
      const cache = new EntryCache({ clock, bytesMax: 1 << 20, ageMaxMs: 1000 });
      const queue = new PayloadQueue();
      let added = 0;
      let answered = 0;
      let nowMs = 0;
      const ageOf: number[] = [];
      /** What the present ledger holds, and what it has confirmed. */
      let pushed: string[] = [];
      let confirmed = 0;
      let ledgerId = 1 as LedgerId;
      for (const one of steps) {
        if (one.kind === 'add') {
          for (let i = 0; i < one.count; i++) {
            ageOf.push(nowMs);
            filled(cache, queue, [`m${added++}`], nowMs);
          }
        } else if (one.kind === 'push') {
          for (let i = 0; i < one.count && queue.waitingCount > 0; i++) {
            pushed.push(queue.nextWaiting().toString());
            queue.markPushed();
          }
        } else if (one.kind === 'confirm') {
          const count = Math.min(one.count, queue.pushedCount);
          if (count === 0) continue;
          const { failedBefore } = queue.confirm(ledgerId, confirmed, count);
          const stored = queue.tail.read(ledgerId, confirmed as EntryId, { entriesMax: count, bytesMax: 1 << 20 }) ?? [];
          const seen = stored.map(({ payload }) => payload.toString());
          t.same(seen, pushed.slice(confirmed, confirmed + count), 'what was pushed is what is confirmed');
          confirmed += count;
          for (const text of seen.slice(failedBefore)) t.equal(text, `m${answered++}`, 'answered in order');
        } else if (one.kind === 'age') {
          nowMs += one.count;
          const { count } = queue.failOlder(nowMs, 8);
          t.equal(count, nowMs - (ageOf[answered] ?? nowMs) >= 8 ? ageOf.length - answered : 0, 'all fail with the oldest, so there is no gap');
          answered += count;
        } else {
          queue.requeue();
          pushed = [];
          confirmed = 0;
          ledgerId = (ledgerId + 1) as LedgerId;
        }
        t.equal(queue.unansweredCount, added - answered);
      }
      const rest: string[] = [];
      queue.requeue();
      while (queue.waitingCount > 0) {
        rest.push(queue.nextWaiting().toString());
        queue.markPushed();
        queue.confirm((ledgerId + 1) as LedgerId, rest.length - 1, 1);
      }
      t.same(
        rest,
        Array.from({ length: added - answered }, (_, i) => `m${answered + i}`),
        'the rest is there, in order',
      );
      t.equal(queue.bytes, 0);
    }),
    { numRuns: 300 },
  );
});

t.test('payload queue: empty again after a burst → holds nothing', async () => {
  const cache = new EntryCache({ clock, bytesMax: 1 << 20, ageMaxMs: 1000 });
  const queue = new PayloadQueue();
  filled(
    cache,
    queue,
    Array.from({ length: 5000 }, (_, i) => `m${i}`),
  );
  t.equal(queue.failAll().count, 5000);
  t.same([queue.tail.count, queue.waitingCount, queue.pushedCount, queue.bytes], [0, 0, 0, 0]);
});

t.test('payload queue: large ones pass through, and there is always another → what was stored and dropped is not held', async () => {
  const cache = new EntryCache({ clock, bytesMax: 1 << 20, ageMaxMs: 1000 });
  const queue = new PayloadQueue();
  const payload = Buffer.alloc(1 << 20);
  queue.add(cache.copy(payload), 0, payload.length);
  for (let entryId = 0; entryId < 200; entryId++) {
    queue.add(cache.copy(payload), 0, payload.length);
    queue.markPushed();
    queue.confirm(1 as LedgerId, entryId, 1);
  }
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc');
  // V8 frees array buffers in the background, some time after the collection.
  const isFreed = () => {
    collect();
    return process.memoryUsage().arrayBuffers < 50 << 20;
  };
  await t.resolves(until(isFreed, 'the confirmed payloads are freed', 20_000));
  t.equal(queue.waitingCount, 1);
});

t.test('payload queue: the cache turns over many times while sizes change and appends fail → it serves the newest entries intact', async (t) => {
  const cache = new EntryCache({ clock, bytesMax: 256 * 1024, ageMaxMs: 1000 });
  const queue = new PayloadQueue();
  const written = [];
  for (const length of [300, 50, 4000, 300]) {
    for (let round = 0; round < 20; round++) {
      const texts = Array.from({ length: 211 }, (_, index) => String(written.length + index).padEnd(length + (index % 7)));
      filled(cache, queue, [...texts, 'never stored']);
      for (const _ of texts) queue.markPushed();
      queue.confirm(1, written.length, texts.length);
      written.push(...texts);
      t.equal(queue.failAll().count, 1);
      const first = queue.tail.firstOf(1);
      const read = queue.tail.read(1, first, { entriesMax: written.length, bytesMax: 1 << 20 });
      t.ok(read.map(({ payload }) => payload).join() === written.slice(first).join(), `from entry ${first}`);
    }
  }
});

t.test('payload queue: a slab is evicted while its payload is in flight → it is sent intact, and only later entries are cached', async (t) => {
  const cache = new EntryCache({ clock, bytesMax: 128 * 1024, ageMaxMs: 1000 });
  const queue = new PayloadQueue();
  const texts = ['a', 'b', 'c', 'd', 'e'].map((letter) => letter.repeat(60_000));
  filled(cache, queue, texts.slice(0, 1));
  queue.markPushed();
  queue.confirm(1, 0, 1);
  filled(cache, queue, texts.slice(1));
  for (const text of texts.slice(1)) {
    t.ok(queue.nextWaiting().toString() === text);
    queue.markPushed();
  }
  queue.confirm(1, 1, 4);
  const read = (first) => queue.tail.read(1, first, { entriesMax: 9, bytesMax: 1 << 20 })?.map(({ payload }) => payload.toString().at(-1));
  t.strictSame([0, 1, 2, 3].map(read), [undefined, undefined, undefined, ['d', 'e']]);
});

t.test('payload queue: stalled payloads release their evicted slabs, and are resent intact', async (t) => {
  const cache = new EntryCache({ clock, bytesMax: 256 * 1024, ageMaxMs: 1000 });
  const queue = new PayloadQueue();
  for (const texts of [['a', 'bb'], ['ccc']]) {
    filled(cache, queue, texts);
    queue.markPushed();
    for (let count = 0; count < 9; count++) cache.copy(Buffer.alloc(60_000));
    queue.releaseEvictedSlabs();
  }
  filled(cache, queue, ['cached']);
  queue.releaseEvictedSlabs();
  queue.requeue();
  for (const [text, retainedBytes] of Object.entries({ a: 3, bb: 3, ccc: 3, cached: 65_536 })) {
    t.same([queue.nextWaiting().toString(), queue.nextWaiting().buffer.byteLength], [text, retainedBytes]);
    queue.markPushed();
  }
  queue.confirm(1, 0, 4);
  t.equal(queue.tail.read(1, 3, { entriesMax: 9, bytesMax: 99 })?.[0]?.payload.toString(), 'cached');
});
