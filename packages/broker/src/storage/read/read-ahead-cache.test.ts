import type { Position } from '@daybook/proto';
import t from 'tap';
import { ReadAheadCache } from './read-ahead-cache.ts';

const payload = Buffer.alloc(1024);
const range = (from: number, count: number) => Array.from({ length: count }, (_, i) => from + i);

function fixture(unreadableFrom = Number.POSITIVE_INFINITY) {
  const time = { ms: 0 };
  const cache = new ReadAheadCache({ monoMs: () => time.ms });
  const fetches: number[] = [];
  const read = async (ledgerId: number, first: number, bytesMax = 1e6) => {
    const entries = await cache.read({ ledgerId, entryId: first } as Position, { entriesMax: 10, bytesMax }, async ({ entriesMax }) => {
      if (first + entriesMax > unreadableFrom) throw new Error('unreadable');
      fetches.push(entriesMax);
      return range(first, entriesMax).map((entryId) => ({ position: { ledgerId, entryId } as Position, payload }));
    });
    return entries.map(({ position }) => position.entryId);
  };
  return { time, cache, fetches, read };
}

t.test('read-ahead: sequential reads → few fetches, every entry in order; a random read → only what was asked for', async (t) => {
  const { read, fetches } = fixture();
  const seen: number[] = [];
  while (seen.length < 400) seen.push(...(await read(1, seen.length)));
  t.same(seen, range(0, 400));
  t.same(await read(1, 400, 2500), [400, 401]);
  await read(1, 7);
  t.same(fetches, [10, 80, 409, 10]);
});

t.test('read-ahead: an unreadable entry lies ahead → those before it are still read', async (t) => {
  const { read } = fixture(20);
  await read(1, 0);
  t.same(await read(1, 10), range(10, 10));
  await t.rejects(read(1, 20), /unreadable/);
});

t.test('read-ahead: many readers → bounded memory, which is freed when they stop', async (t) => {
  const { read, cache, time } = fixture();
  for (const ledgerId of range(0, 500)) for (let first = 0; first < 100;) first += (await read(ledgerId, first)).length;
  t.ok(cache.bytes > 0 && cache.bytes <= 32 * 1024 * 1024);
  time.ms = 6000;
  cache.sweep();
  t.equal(cache.bytes, 0);
});

t.test('read-ahead: a reader drains large entries → the next fetch is ahead of it, unless that fails or the reader is paced', async (t) => {
  const large = Buffer.alloc(100_000);
  const drain = async (bytesMax, isPrefetchFailing = false) => {
    const cache = new ReadAheadCache({ monoMs: () => 0 });
    const entriesFrom = async (first, limits) =>
      range(first, Math.min(100 - first, limits.entriesMax, Math.floor(limits.bytesMax / large.length))).map((entryId) => ({
        position: { ledgerId: 1, entryId },
        payload: large,
      }));
    const prefetch = isPrefetchFailing ? () => Promise.reject(new Error('unreadable')) : entriesFrom;
    const seen = [];
    let waitsCount = 0;
    const fetch = (limits) => {
      waitsCount++;
      return entriesFrom(seen.length, limits);
    };
    while (seen.length < 100) {
      const entries = await cache.read({ ledgerId: 1, entryId: seen.length }, { entriesMax: 10, bytesMax }, fetch, prefetch);
      seen.push(...entries.map(({ position }) => position.entryId));
    }
    t.strictSame(seen, range(0, 100));
    return waitsCount;
  };
  t.equal(await drain(1e6), 2);
  t.equal(await drain(1e6, true), 10);
  t.equal(await drain(400_000), 25);
});

t.test('read-ahead: a reader slows down → it returns the memory for prefetching, and gets every entry', async (t) => {
  const { cache, time } = fixture();
  const large = Buffer.alloc(16_000);
  const entriesFrom = async (first, { entriesMax }) =>
    range(first, entriesMax).map((entryId) => ({ position: { ledgerId: 1, entryId }, payload: large }));
  const seen = [];
  const heldBytes = [];
  for (const entryId of range(0, 300)) {
    const [entry] = await cache.read(
      { ledgerId: 1, entryId },
      { entriesMax: 1, bytesMax: 1e6 },
      (limits) => entriesFrom(entryId, limits),
      entriesFrom,
    );
    seen.push(entry.position.entryId);
    heldBytes.push(cache.bytes);
    if (entryId >= 100) time.ms += 1000;
    cache.sweep();
  }
  t.same(seen, range(0, 300));
  t.ok(heldBytes[100] > 4_000_000);
  t.ok(Math.max(...heldBytes.slice(107)) <= 512 * 1024);
});
