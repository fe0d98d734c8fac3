import type { World } from '../world.ts';

export interface Work {
  entriesRead: number;
  bytesWritten: number;
}

/** Counts what the bookies do, until the result is called. */
export function countWork({ cluster }: World): () => Work {
  const work = { entriesRead: 0, bytesWritten: 0 };
  const bookies = [...cluster.bookies.bookies.values()];
  for (const bookie of bookies) {
    const read = bookie.read.bind(bookie);
    const store = bookie.store.bind(bookie);
    bookie.read = (request) => {
      const reply = read(request);
      work.entriesRead += reply.entries.length;
      return reply;
    };
    bookie.store = (batch) => {
      work.bytesWritten += batch.bytes.length;
      return store(batch);
    };
  }
  return () => {
    for (const bookie of bookies) for (const method of ['read', 'store']) Reflect.deleteProperty(bookie, method);
    return work;
  };
}
