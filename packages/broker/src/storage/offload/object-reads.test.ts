import { RealClock } from '@daybook/runtime/real';
import t from 'tap';
import { cacheBytesMax, ObjectReads } from './object-reads.ts';
import { writeEntryObject } from './objects/entry-object.ts';
import { MemoryObjectStore } from './objects/testing/memory-store.ts';

const store = new MemoryObjectStore();
const at = (entryId) => ({ ledgerId: 1, entryId });
// Four entries fill a block.
const entries = Array.from({ length: 800 }, (_, id) => ({ position: at(id), payload: Buffer.alloc(64_000, id) }));
const written = await writeEntryObject(store, 'k', { description: {}, batches: [entries] });
const newReads = () => new ObjectReads(store, new RealClock(), new AbortController().signal);

/** Returns the id of the first entry that it could not read correctly. */
async function scan(reads, from, to, onRead = () => {}) {
  let next = from;
  while (next < to) {
    const read = await reads.read(written, at(next), { entriesMax: 2, bytesMax: 1e6 }).catch(() => []);
    if (read.length === 0 || read.some(({ payload }, index) => !payload.equals(entries[next + index].payload))) break;
    next += read.length;
    onRead();
  }
  return next;
}

t.test('one reader → each byte is fetched once, in large requests', async (t) => {
  const reads = newReads();
  let requestsCount = 0;
  store.fault = () => void requestsCount++;
  t.equal(await scan(reads, 0, 800), 800);
  t.equal(reads.totals.fetchedBytes, 800 * 64_008);
  t.ok(requestsCount < 40, `${requestsCount} requests`);
});

t.test('a single entry → one block', async (t) => {
  const reads = newReads();
  t.equal((await reads.read(written, at(402), { entriesMax: 1, bytesMax: 1 }))[0].payload[0], 402 % 256);
  t.equal(reads.totals.fetchedBytes, 4 * 64_008);
});

t.test('many readers → they share the cache without thrashing', async (t) => {
  const reads = newReads();
  const sizes = [];
  const ends = Array.from({ length: 10 }, (_, index) => 80 * (index + 1));
  t.same(await Promise.all(ends.map((end) => scan(reads, end - 80, end, () => sizes.push(reads.cachedBytes)))), ends);
  t.ok(Math.max(...sizes) <= cacheBytesMax);
  t.ok(reads.totals.fetchedBytes < 1.5 * written.bytes);
});

t.test('a damaged block → only its own entries are unreadable', async (t) => {
  store.objects.get('k')[101 * 64_008] ^= 1;
  t.same([await scan(newReads(), 0, 200), await scan(newReads(), 104, 200)], [100, 200]);
});
