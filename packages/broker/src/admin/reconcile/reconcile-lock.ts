import { deleteOwnKey, type MetadataStore, metadataErrors, paths } from '@daybook/metadata';
import { reconcileErrors } from './errors.ts';

/** Rejects with `RECONCILE_RUNNING` while another process has the lock. */
export async function lock(store: MetadataStore): Promise<void> {
  try {
    await store.put(paths.rollback.lock, Buffer.alloc(0), 'absent', { ephemeral: true });
  } catch (error) {
    if (!metadataErrors.EXISTS.is(error)) throw error;
    await checkLock(store);
  }
}

export async function checkLock(store: MetadataStore): Promise<void> {
  if ((await store.get(paths.rollback.lock))?.ownEphemeral !== true) throw reconcileErrors.RUNNING();
}

/** Never rejects, because the lock also ends with the session. */
export async function unlock(store: MetadataStore): Promise<void> {
  await deleteOwnKey(store, paths.rollback.lock, Buffer.alloc(0)).catch(() => undefined);
}
