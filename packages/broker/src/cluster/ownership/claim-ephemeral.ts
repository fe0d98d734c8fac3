import { deleteKey, deleteOwnKey, type MetadataStore, metadataErrors, paths, type Versioned } from '@daybook/metadata';
import type { Clock } from '@daybook/runtime';
import { encodeRecord } from '../policies/records.ts';

const noBytes = Buffer.alloc(0);
const unlockRetryMs = 500;
/** The takeover locks that each session holds or has yet to release. */
const locksInUse = new WeakMap<MetadataStore, Set<string>>();

interface Takeover {
  readonly clock: Clock;
  isAbandoned(holder: Buffer): Promise<boolean>;
}

/**
 * Creates an ephemeral key. Resolves to undefined if this session holds it, and otherwise to its holder's record.
 *
 * Another session's key is replaced if `isAbandoned` says so, unless another broker is already replacing it. Omit
 * `takeover` for a key named after this broker, which only its previous process can hold.
 */
export async function claimEphemeral(
  store: MetadataStore,
  path: string,
  record: Record<string, unknown>,
  takeover?: Takeover,
): Promise<Buffer | undefined> {
  const value = encodeRecord(record);
  const replace = async (): Promise<Buffer | undefined> => {
    for (;;) {
      const other = await createOrRead(store, path, value);
      if (other === undefined || (await takeover?.isAbandoned(other.value)) === false) return other?.value;
      await deleteKey(store, path, other.version);
    }
  };
  if (takeover === undefined) return replace();
  const holder = (await createOrRead(store, path, value))?.value;
  if (holder === undefined || !(await takeover.isAbandoned(holder))) return holder;
  // A recreated key starts at version 0 again, so without a lock a slower broker would delete the winner's key.
  const lock = paths.record(paths.takeoverLocks, path);
  const inUse = locksInUse.get(store) ?? new Set();
  if (inUse.has(lock)) return holder;
  locksInUse.set(store, inUse.add(lock));
  try {
    return (await createOrRead(store, lock, noBytes)) === undefined ? await replace() : holder;
  } finally {
    await unlock(store, takeover.clock, lock);
  }
}

/** Retries in the background, because a session can outlast an outage, and its lock would keep other brokers from taking over. */
async function unlock(store: MetadataStore, clock: Clock, lock: string): Promise<void> {
  try {
    await deleteOwnKey(store, lock, noBytes);
    locksInUse.get(store)?.delete(lock);
  } catch {
    if (store.session !== 'closed') clock.after(unlockRetryMs, () => void unlock(store, clock, lock));
  }
}

/** Undefined if this session holds the key, also after a lost response. */
async function createOrRead(store: MetadataStore, path: string, value: Uint8Array): Promise<Versioned | undefined> {
  for (;;) {
    try {
      await store.put(path, value, 'absent', { ephemeral: true });
      return undefined;
    } catch (error) {
      if (!metadataErrors.EXISTS.is(error)) throw error;
    }
    const found = await store.get(path);
    if (found !== undefined) return found.ownEphemeral ? undefined : found;
  }
}
