import * as fc from 'fast-check';
import t from 'tap';
import { EntryObject, writeEntryObject } from './entry-object.ts';
import { MemoryObjectStore } from './testing/memory-store.ts';

const entry = (ledgerId, entryId, payload) => ({ position: { ledgerId, entryId }, payload: Buffer.from(payload) });
const sample = { description: { log: 'a' }, batches: [[entry(7, 0, 'x'), entry(7, 2, '')], [entry(9, 5, 'yz')]] };
const store = new MemoryObjectStore();

async function readAll(written) {
  const object = await EntryObject.open(store, written);
  await object.verify();
  const entries = [];
  for await (const batch of object.batches()) entries.push(...batch);
  return entries;
}

t.test('entry object: any entries and block size → the same entries back', async (t) => {
  const roundTrip = fc.property(fc.array(fc.uint8Array(), { maxLength: 40 }), fc.nat(100), async (payloads, blockBytesMax) => {
    const entries = payloads.map((payload, index) => entry(2 ** 40 + (index >> 3), index * 3, payload));
    const written = await writeEntryObject(store, 'k', { description: {}, batches: [entries], blockBytesMax });
    return JSON.stringify(await readAll(written)) === JSON.stringify(entries);
  });
  await t.resolves(fc.assert(roundTrip, { seed: 1 }));
});

t.test('entry object: an index larger than the first request → every block is found', async (t) => {
  const entries = Array.from({ length: 3000 }, (_, index) => entry(1, index, 'x'));
  const object = await EntryObject.open(store, await writeEntryObject(store, 'k', { ...sample, batches: [entries], blockBytesMax: 1 }));
  t.ok(entries.every(({ position }, index) => object.blockAt(position) === index));
  t.same(object.description, sample.description);
});

t.test('entry object: the bytes of version 1', async (t) => {
  await writeEntryObject(store, 'k', sample);
  t.equal(
    store.objects.get('k').toString('base64'),
    'REJFTwAAAAEAAAAAAAAAAXgAAAACAAAAAAAAAAAAAAACeXp7ImxvZyI6ImEifQAAAAAAAAAHAAAAAAAAAAAAAAACAAAAEZc0eG8AAAAAAAAACQAAAAAAAAAFAAAAAQAAAAqHJ1EbAAAACwAAAALpV6eiREJFTwAAAAE=',
  );
});

t.test('entry object: any changed byte, truncation, extension or replacement → an error', async (t) => {
  const written = await writeEntryObject(store, 'k', sample);
  await writeEntryObject(store, 'other', { ...sample, description: { log: 'b' } });
  const whole = store.objects.get('k');
  const damaged = [Buffer.concat([whole, Buffer.alloc(1)]), store.objects.get('other')];
  for (const at of whole.keys())
    damaged.push(
      whole.subarray(0, at),
      whole.map((byte, index) => (index === at ? byte ^ 2 : byte)),
    );
  const outcomes = new Set();
  for (const bytes of damaged) {
    store.objects.set('k', bytes);
    outcomes.add(await readAll(written).catch((error) => error.code));
  }
  t.same([...outcomes], ['OBJECT_CORRUPT', 'OBJECT_NEWER_FORMAT']);
});

t.test('entry object: a large description → it opens, and a damaged one is refused without loading it whole', async (t) => {
  const description = { text: 'x'.repeat(9_000_000) };
  const written = await writeEntryObject(store, 'large', { description, batches: [] });
  t.ok((await EntryObject.open(store, written)).description.text === description.text);
  store.objects.get('large')[5_000_000] ^= 1;
  const sizes = [];
  const watched = { get: (key, range) => sizes.push(range.bytes) && store.get(key, range) };
  await t.rejects(EntryObject.open(watched, written), /checksum mismatch/);
  t.equal(Math.max(...sizes), 4 * 1024 * 1024);
  store.objects.delete('large');
});
