import type { Position } from '@daybook/proto';
import t from 'tap';
import { ReadAheadCache } from './read-ahead-cache.js';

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
  for (const ledgerId of range(0, 500)) for (let first = 0; first < 100; ) first += (await read(ledgerId, first)).length;
  t.ok(cache.bytes > 0 && cache.bytes <= 32 * 1024 * 1024);
  time.ms = 6000;
  cache.sweep();
  t.equal(cache.bytes, 0);
});
