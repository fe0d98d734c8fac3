import { casLoop } from '@daybook/runtime';
import { metadataErrors } from './errors.ts';
import type { MetadataStore, Versioned } from './metadata-store.ts';

/**
 * Updates or creates a key by compare-and-set. Resolves to whether it wrote, and rejects with `CAS_CONTENDED` when conflicts do not end.
 *
 * `transform` gets undefined for a missing key and runs again after each conflict. It returns undefined to leave the key as it is.
 */
export async function updateKey(
  store: Pick<MetadataStore, 'get' | 'put'>,
  path: string,
  transform: (stored: Versioned | undefined) => Uint8Array | undefined,
): Promise<boolean> {
  const { isChanged } = await casLoop<{ stored?: Versioned | undefined; bytes?: Uint8Array }, number | 'absent'>({
    target: {
      name: path,
      read: () => store.get(path).then((stored) => ({ value: { stored }, version: stored?.version ?? 'absent' })),
      write: async ({ bytes }, version) => (await store.put(path, bytes as Uint8Array, version)).version,
      isConflict: (error) => metadataErrors.BAD_VERSION.is(error) || metadataErrors.EXISTS.is(error),
    },
    transform: ({ stored }) => {
      const bytes = transform(stored);
      return bytes && { bytes };
    },
  });
  return isChanged;
}
