import { metadataErrors } from './errors.ts';
import type { MetadataStore } from './metadata-store.ts';

/** Deletes a key, unless it is missing or no longer has the expected version. */
export async function deleteKey(store: MetadataStore, path: string, expected: number | 'any' = 'any'): Promise<void> {
  try {
    await store.delete(path, expected);
  } catch (error) {
    if (!metadataErrors.NOT_FOUND.is(error) && !metadataErrors.BAD_VERSION.is(error)) throw error;
  }
}

/** Like {@link deleteKey}, but also leaves a key that has children. */
export async function deleteEmptyKey(store: MetadataStore, path: string, expected: number | 'any' = 'any'): Promise<void> {
  try {
    await deleteKey(store, path, expected);
  } catch (error) {
    if (!metadataErrors.NOT_EMPTY.is(error)) throw error;
  }
}
