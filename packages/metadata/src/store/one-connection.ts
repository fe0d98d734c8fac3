import { metadataErrors } from './errors.ts';
import type { MetadataStore } from './metadata-store.ts';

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
    return await work(withWriteCheck(store, beforeAttempt));
  } catch (error) {
    throw error instanceof Disconnected ? metadataErrors.UNAVAILABLE('the connection was interrupted') : error;
  } finally {
    for (const watch of watches) watch?.stop();
  }
}

/** Gives `work` a {@link sessionView} of the current session. If that is lost, the call rejects with `METADATA_UNAVAILABLE`. */
export async function inOneSession<T>(store: MetadataStore, work: (store: MetadataStore) => Promise<T>): Promise<T> {
  let isLost = false;
  const watch = store.onSession((state) => {
    isLost ||= state === 'lost';
  });
  try {
    return await work(
      sessionView(
        store,
        () => isLost,
        () => metadataErrors.UNAVAILABLE('the session was lost'),
      ),
    );
  } finally {
    watch.stop();
  }
}

/**
 * A view of `store` for work that must end with one session. Once `isLost`, every call rejects with `lostError`, including
 * those that were waiting for a connection. A write that rejects may have been applied.
 */
export function sessionView(store: MetadataStore, isLost: () => boolean, lostError: () => Error): MetadataStore {
  const check = (): undefined => {
    if (isLost()) throw lostError();
  };
  return {
    ...withWriteCheck(store, check),
    get session() {
      return isLost() ? 'lost' : store.session;
    },
    get: async (path) => check() ?? store.get(path).finally(check),
    children: async (path) => check() ?? store.children(path).finally(check),
  };
}

/** `check` replaces a write's own `beforeAttempt`. */
function withWriteCheck(store: MetadataStore, check: () => undefined): MetadataStore {
  return withWrites(store, {
    put: async (path, value, expected, options) => check() ?? store.put(path, value, expected, { ...options, beforeAttempt: check }),
    delete: async (path, expected, options) => check() ?? store.delete(path, expected, { ...options, beforeAttempt: check }),
  });
}

/** A view of `store` that writes in another way. */
export function withWrites(store: MetadataStore, writes: Pick<MetadataStore, 'put' | 'delete'>): MetadataStore {
  return {
    get session() {
      return store.session;
    },
    sessionTimeoutMs: store.sessionTimeoutMs,
    ...(store.ledgerOwnerId !== undefined && { ledgerOwnerId: store.ledgerOwnerId }),
    get: (path) => store.get(path),
    children: (path) => store.children(path),
    ...writes,
    confirmQuorum: async () => store.confirmQuorum?.(),
    dropHistory: async () => store.dropHistory?.(),
    watch: (path, listener) => store.watch(path, listener),
    onSession: (listener) => store.onSession(listener),
    close: () => store.close(),
  };
}
