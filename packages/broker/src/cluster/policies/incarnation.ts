import { type MetadataStore, metadataErrors, paths } from '@daybook/metadata';
import { withWrites } from '@daybook/metadata/internal';
import { type Random, uuid } from '@daybook/runtime';

/*
 * Versions restart at 0 when a record is recreated, so a name and a version do not identify it. Its incarnation id does.
 * Each id has a key that the store checks with every write, and that is deleted atomically with the record.
 */

type Fields = Readonly<Record<string, unknown>>;

/** The field to add to a new record. */
export function newIncarnation({ random }: { random: Random }): { incarnation: string } {
  return { incarnation: uuid(random) };
}

/** Empty for a record that was created without one. */
export function incarnationOf({ incarnation }: Fields): string {
  return typeof incarnation === 'string' ? incarnation : '';
}

/** A view of `store` whose writes reject with `METADATA_FENCED` once the record at `path` with this id has been deleted. */
export function incarnationStore(store: MetadataStore, path: string, incarnation: string): MetadataStore {
  if (incarnation === '') return store;
  const lease = paths.incarnation(incarnation);
  const guarded = <T>(write: () => Promise<T>): Promise<T> =>
    write().catch(async (error: unknown) => {
      if (!metadataErrors.FENCED.is(error) || !(await store.get(path))?.value.includes(incarnation)) throw error;
      // Release 0.4.0 restores a record without its key.
      await store.put(lease, new Uint8Array(0), 'any');
      return write();
    });
  return withWrites(store, {
    put: (target, value, expected, options) => guarded(() => store.put(target, value, expected, { ...options, lease })),
    delete: (target, expected) => guarded(() => store.delete(target, expected, { lease, endsLease: target === path })),
  });
}

/** For a deletion through {@link incarnationStore}, which is fenced when another broker has finished it. */
export function unlessFenced(error: unknown): void {
  if (!metadataErrors.FENCED.is(error)) throw error;
}
