import { metadataErrors } from './errors.ts';
import type { MetadataStore, Watch } from './metadata-store.ts';

/**
 * Deletes an ephemeral key if this session holds it and, when `value` is given, it has that value. After
 * `METADATA_UNAVAILABLE` the outcome is unknown.
 */
export async function deleteOwnKey(store: MetadataStore, path: string, value?: Buffer): Promise<void> {
  const found = await store.get(path);
  if (!found?.ownEphemeral || (value !== undefined && !found.value.equals(value))) return;
  try {
    await store.delete(path, found.version);
  } catch (error) {
    if (metadataErrors.BAD_VERSION.is(error)) return deleteOwnKey(store, path, value);
    if (!metadataErrors.NOT_FOUND.is(error)) throw error;
  }
}

/**
 * Calls `removed` when an ephemeral key of this session is not there any more although the session lives: an operator or a tool has removed it, and others take this
 * process for dead. It may be called more than once, and should put the key again. `isTaken`: another session has it by now.
 */
export function watchOwnKey(store: MetadataStore, path: string, removed: (isTaken: boolean) => void): Watch {
  let isStopped = false;
  const look = async (): Promise<void> => {
    try {
      const found = await store.get(path);
      if (!isStopped && store.session === 'connected' && found?.ownEphemeral !== true) removed(found !== undefined);
    } catch (error) {
      // The watch calls again when the store is back.
      if (!metadataErrors.UNAVAILABLE.is(error) && !metadataErrors.CLOSED.is(error)) throw error;
    }
  };
  const watch = store.watch(path, () => void look());
  // It may have gone since it was put.
  void look();
  return {
    stop: () => {
      isStopped = true;
      watch.stop();
    },
  };
}
