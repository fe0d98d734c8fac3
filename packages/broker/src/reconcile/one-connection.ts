import type { MetadataStore } from '@daybook/metadata';
import { reconcileErrors } from './errors.js';

/** Gives `work` a store that refuses writes after a disconnect, because the metadata may have been replaced again meanwhile. */
export async function onOneConnection<T>(store: MetadataStore, work: (store: MetadataStore) => Promise<T>): Promise<T> {
  let isInterrupted = false;
  const interrupt = (): void => {
    isInterrupted = true;
  };
  const beforeAttempt = (): undefined => {
    if (isInterrupted) throw reconcileErrors.INTERRUPTED();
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
  } finally {
    for (const watch of watches) watch?.stop();
  }
}
