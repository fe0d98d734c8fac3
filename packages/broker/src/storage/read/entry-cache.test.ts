import assert from 'node:assert';
import type { EntryId, LedgerId } from '@daybook/proto';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import * as fc from 'fast-check';
import t from 'tap';
import { PayloadQueue } from '../append/payload-queue.ts';
import { EntryCache } from './entry-cache.ts';

const ledgerId = 7 as LedgerId;
const everything = { entriesMax: 1000, bytesMax: 1 << 30 };

function put(cache: EntryCache, appends: PayloadQueue, at: number, payload: Buffer, ledger = ledgerId): void {
  const slab = cache.copy(payload);
  appends.add(slab, cache.lastOffset, payload.length);
  appends.markPushed();
  appends.confirm(ledger, at, 1);
}

function texts(appends: PayloadQueue, first: number, limits = everything, ledger = ledgerId): string[] | undefined {
  return appends.tail.read(ledger, first as EntryId, limits)?.map(({ payload }) => payload.toString());
}

t.test('tail cache: entries of several ledgers → runs from any of them, within the limits', async () => {
  const { clock } = { clock: new SimClock(new EventQueue({ seed: 1 })) };
  const cache = new EntryCache({ clock, bytesMax: 1 << 20, ageMaxMs: 1000 });
  const appends = new PayloadQueue();
  for (let i = 3; i < 8; i++) put(cache, appends, i, Buffer.from(`a${i}`));
  for (let i = 0; i < 2; i++) put(cache, appends, i, Buffer.from(`b${i}`), 9 as LedgerId);
  t.same(texts(appends, 3), ['a3', 'a4', 'a5', 'a6', 'a7']);
  t.same(texts(appends, 6), ['a6', 'a7']);
  t.same(texts(appends, 4, { entriesMax: 2, bytesMax: 100 }), ['a4', 'a5']);
  t.same(texts(appends, 4, { entriesMax: 9, bytesMax: 1 }), ['a4'], 'at least one');
  t.equal(texts(appends, 2), undefined);
  t.equal(texts(appends, 8), undefined);
  t.same(texts(appends, 1, everything, 9 as LedgerId), ['b1']);
  appends.tail.dropBefore(9 as LedgerId);
  t.equal(texts(appends, 7), undefined);
  t.same(texts(appends, 0, everything, 9 as LedgerId), ['b0', 'b1']);
});

t.test('entry cache: more than its bytes → the oldest go, of all logs; views already given stay right', async () => {
  const clock = new SimClock(new EventQueue({ seed: 1 }));
  const cache = new EntryCache({ clock, bytesMax: 4 * 64 * 1024, ageMaxMs: 1000 });
  const one = new PayloadQueue();
  const two = new PayloadQueue();
  put(cache, one, 0, Buffer.alloc(1000, 1));
  const [kept] = one.tail.read(ledgerId, 0 as EntryId, everything) ?? [];
  for (let i = 0; i < 400; i++) put(cache, two, i, Buffer.alloc(1000, 2));
  t.ok(cache.bytes <= 4 * 64 * 1024);
  t.equal(one.tail.count, 0, 'the log that wrote first holds nothing any more');
  t.equal(texts(two, 0), undefined);
  t.ok((texts(two, 399) ?? []).length === 1);
  t.same(kept?.payload, Buffer.alloc(1000, 1));
});

t.test('entry cache: nothing written for longer than the age → holds nothing', async () => {
  const queue = new EventQueue({ seed: 1 });
  const cache = new EntryCache({ clock: new SimClock(queue), bytesMax: 1 << 20, ageMaxMs: 1000 });
  const appends = new PayloadQueue();
  put(cache, appends, 0, Buffer.from('x'));
  for (let i = 0; i < 3; i++) {
    cache.sweep();
    await queue.runFor(900);
  }
  t.equal(cache.bytes, 0);
  t.equal(appends.tail.count, 0);
});

t.test('entry cache: a payload larger than a slab → one of its own', async () => {
  const cache = new EntryCache({ clock: new SimClock(new EventQueue({ seed: 1 })), bytesMax: 8 << 20, ageMaxMs: 1000 });
  const appends = new PayloadQueue();
  put(cache, appends, 0, Buffer.alloc(5 << 20, 3));
  put(cache, appends, 1, Buffer.from('y'));
  t.equal(appends.tail.read(ledgerId, 0 as EntryId, everything)?.length, 2);
});

t.test('entry cache: a steady load → the buffers of evicted slabs are reused, within the limit', async (t) => {
  const cache = new EntryCache({ clock: new SimClock(new EventQueue({ seed: 1 })), bytesMax: 4 * 64 * 1024, ageMaxMs: 1000 });
  const appends = new PayloadQueue();
  const buffers = new Set();
  for (let i = 0; i < 1000; i++) {
    const slab = cache.copy(Buffer.alloc(1000));
    buffers.add(slab.bytes);
    appends.add(slab, cache.lastOffset, 1000);
    appends.markPushed();
    appends.confirm(ledgerId, i, 1);
  }
  t.equal(buffers.size, 4);
  put(cache, appends, 1000, Buffer.alloc(200_000));
  t.ok(cache.bytes <= 4 * 64 * 1024);
});

t.test('entry cache: logs append, confirm, resend and read while slabs are reused → no payload ever changes', async (t) => {
  const step = fc.record({
    log: fc.nat(2),
    kind: fc.constantFrom('add', 'add', 'add', 'push', 'confirm', 'resend'),
    bytes: fc.constantFrom(0, 10, 20_000, 40_000, 65_536, 70_000),
  });
  let readCount = 0;
  await fc.assert(
    fc.property(fc.array(step, { minLength: 100, maxLength: 200 }), (steps) => {
      const cache = new EntryCache({ clock: new SimClock(new EventQueue({ seed: 1 })), bytesMax: 4 * 64 * 1024, ageMaxMs: 1000 });
      const logs = [0, 1, 2].map(() => ({ appends: new PayloadQueue(), payloads: [], confirmed: 0 }));
      const handedOut = [];
      for (const [number, { log: index, kind, bytes }] of steps.entries()) {
        const log = logs[index];
        const { appends, payloads } = log;
        if (kind === 'add') {
          payloads.push(Buffer.alloc(bytes, number));
          appends.add(cache.copy(payloads.at(-1)), cache.lastOffset, bytes);
        } else if (kind === 'resend') appends.requeue();
        else if (kind === 'push') {
          for (; appends.waitingCount > 0; appends.markPushed())
            assert.ok(appends.nextWaiting().equals(payloads[log.confirmed + appends.pushedCount]));
        } else if (kind === 'confirm' && appends.pushedCount > 0) {
          const count = appends.pushedCount;
          appends.confirm(ledgerId, log.confirmed, count);
          log.confirmed += count;
        }
        for (const { position, payload } of appends.tail.read(ledgerId, appends.tail.firstOf(ledgerId), everything) ?? [])
          handedOut.push([payload, payloads[position.entryId]]);
      }
      readCount += handedOut.length;
      return handedOut.every(([payload, expected]) => payload.equals(expected));
    }),
    { seed: 25, numRuns: 100 },
  );
  t.ok(readCount > 1000);
});

t.test('entry cache: an entry in a slab that was about to expire → stays for the full age', async (t) => {
  for (const fillsSlab of [false, true]) {
    let nowMs = 0;
    const cache = new EntryCache({ clock: { monoMs: () => nowMs }, bytesMax: 1 << 20, ageMaxMs: 1000 });
    const appends = new PayloadQueue();
    put(cache, appends, 0, Buffer.from('old'));
    cache.sweep();
    nowMs = 1001;
    put(cache, appends, 1, Buffer.from('new'));
    if (fillsSlab) put(cache, appends, 2, Buffer.alloc(100_000));
    cache.sweep();
    t.equal(texts(appends, 1)?.[0], 'new');
    nowMs = 2002;
    cache.sweep();
    t.same([texts(appends, 1), cache.bytes], [undefined, 0]);
  }
});

t.test('tail cache: large entries → their buffers are reused within the limit, and what was read keeps its bytes', async (t) => {
  const bytesMax = 4 << 20;
  const cache = new EntryCache({ clock: new SimClock(new EventQueue({ seed: 1 })), bytesMax, ageMaxMs: 1000 });
  const appends = new PayloadQueue();
  const buffers = new Set<ArrayBufferLike>();
  const payloadOf = (at: number) => Buffer.alloc(70_000 + ((at * 37_123) % 190_000), at);
  const read = Array.from({ length: 500 }, (_, at) => {
    put(cache, appends, at, payloadOf(at));
    buffers.add(cache.copy(Buffer.alloc(0)).bytes.buffer);
    assert(cache.bytes <= bytesMax);
    return appends.tail.read(ledgerId, at as EntryId, everything)?.[0]?.payload;
  });
  t.ok(read.every((payload, at) => payload?.equals(payloadOf(at))));
  t.ok(buffers.size < 100, `${buffers.size} buffers`);
});
