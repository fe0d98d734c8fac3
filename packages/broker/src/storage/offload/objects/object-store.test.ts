import t from 'tap';
import { openObjectStore } from './open-store.ts';
import { objectStoreConformance } from './testing/conformance.ts';
import { MemoryObjectStore } from './testing/memory-store.ts';

// test/object-storage runs the same cases on S3.
const stores = { memory: new MemoryObjectStore(), folder: await openObjectStore({ folder: `${t.testdir()}/new/folder` }) };
for (const [driver, store] of Object.entries(stores)) {
  for (const [name, run] of Object.entries(objectStoreConformance)) t.test(`${driver}: ${name}`, (t) => t.resolves(run(store)));
}
