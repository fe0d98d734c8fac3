import { metadataErrors } from './errors.js';
import type { MetadataStore } from './metadata-store.js';

/** Not a metadata error, so that no retry loop inside `work` repeats the write. */
class Disconnected extends Error {}

/**
 * Gives `work` a store that refuses writes after a disconnect, because the metadata may have been replaced meanwhile.
 * The call then rejects with `METADATA_UNAVAILABLE`. This check replaces a write's own `beforeAttempt`.
 */
export async function onOneConnection<T>(store: MetadataStore, work: (store: MetadataStore) => Promise<T>): Promise<T> {
  let isInterrupted = false;
  const interrupt = (): void => {
    isInterrupted = true;
  };
  const beforeAttempt = (): undefined => {
    if (isInterrupted) throw new Disconnected();
  };
  const watches = [store.onSession(interrupt), store.onLedgerSession?.(interrupt)];
  try {
    return await work({
      get session() {
        return store.session;
      },
      sessionTimeoutMs: store.sessionTimeoutMs,
      ...(store.ledgerOwnerId !== undefined && { ledgerOwnerId: store.ledgerOwnerId }),
      get: (path) => store.get(path),
      children: (path) => store.children(path),
      put: async (path, value, expected, options) => beforeAttempt() ?? store.put(path, value, expected, { ...options, beforeAttempt }),
      delete: async (path, expected) => beforeAttempt() ?? store.delete(path, expected, { beforeAttempt }),
      confirmQuorum: async () => store.confirmQuorum?.(),
      watch: (path, listener) => store.watch(path, listener),
      onSession: (listener) => store.onSession(listener),
      close: () => store.close(),
    });
  } catch (error) {
    throw error instanceof Disconnected ? metadataErrors.UNAVAILABLE('the connection was interrupted') : error;
  } finally {
    for (const watch of watches) watch?.stop();
  }
}
