import { deleteKey, type MetadataStore, metadataErrors, paths } from '@daybook/metadata';
import { sessionView, withWrites } from '@daybook/metadata/internal';
import { DaybookError, type Random, uuid } from '@daybook/runtime';
import { managedLedgerErrors } from '../../storage/errors.ts';

export interface BundleName {
  readonly namespaceName: string;
  readonly range: string;
}

interface LeaseParts {
  readonly store: MetadataStore;
  readonly random: Random;
  /** A persistent key stays after a crash, until the bundle's next owner revokes it. */
  readonly isEphemeral: boolean;
  /** Whether this broker still uses the lease with this key. */
  isInUse(key: string): boolean;
  /** The store has refused a write, because the key is gone. */
  onRevoked(lease: Lease): void;
}

/**
 * The right to change the metadata of a bundle's topics. It is a key with a name that is never used again, and the
 * store checks with each write that the key exists. The next owner deletes it, so a former owner cannot write even before
 * it learns of its loss.
 */
export class Lease {
  /** The path of the bundle's ownership record. */
  readonly bundle: string;
  readonly key: string;
  /** Once the lease has ended, every call rejects with `MANAGED_LEDGER_FENCED`. */
  readonly store: MetadataStore;
  readonly #parts: LeaseParts;
  #hasEnded = false;

  private constructor(parts: LeaseParts, { namespaceName, range }: BundleName) {
    this.#parts = parts;
    this.bundle = paths.bundleOwner(namespaceName, range);
    this.key = `${paths.leases(namespaceName)}/${range}_${uuid(parts.random)}`;
    const view = sessionView(parts.store, () => this.#hasEnded, lostError);
    this.store = leasedStore(view, this.key, () => {
      if (!this.#hasEnded) parts.onRevoked(this);
      return lostError();
    });
  }

  /**
   * Creates a lease and then revokes those that overlap it, including the lease on a bundle that has been split. Of two
   * brokers that do this at once, at least one sees the other's key.
   */
  static async acquire(parts: LeaseParts, name: BundleName): Promise<Lease> {
    const { store, isInUse } = parts;
    const lease = new Lease(parts, name);
    await store.put(lease.key, new Uint8Array(0), 'absent', { ephemeral: parts.isEphemeral });
    const parent = paths.leases(name.namespaceName);
    const keys = (await store.children(parent)).filter((other) => overlap(name.range, other)).map((other) => `${parent}/${other}`);
    // Under the new lease, so that a claim that has itself been overtaken leaves the winner alone.
    const revoke = (key: string): Promise<void> => deleteKey(lease.store, key);
    await Promise.all(keys.filter((key) => key !== lease.key && !isInUse(key)).map(revoke));
    return lease;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Takes effect at once. If the key cannot be deleted, it goes with the session or with the next claim. */
  async end(): Promise<void> {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const { store } = this.#parts;
    if (store.session === 'connected') await deleteKey(store, this.key).catch(() => undefined);
  }
}

/** A view whose writes require the key `lease`, and reject with `fenced()` without it. */
export function leasedStore(store: MetadataStore, lease: string, fenced: () => Error): MetadataStore {
  const onFailure = (error: unknown): never => {
    throw metadataErrors.FENCED.is(error) ? fenced() : error;
  };
  return withWrites(store, {
    put: (path, value, expected, options) => store.put(path, value, expected, { ...options, lease }).catch(onFailure),
    delete: (path, expected) => store.delete(path, expected, { lease }).catch(onFailure),
  });
}

function lostError(): Error {
  return new DaybookError(managedLedgerErrors.FENCED.code, 'later', 'this broker no longer owns the topic: try again');
}

/** Both names start with `lower_upper`, and the upper hash belongs to the next bundle. */
function overlap(first: string, second: string): boolean {
  const [lower = 0, upper = 0] = first.split('_').map(Number);
  const [otherLower = 0, otherUpper = 0] = second.split('_').map(Number);
  return lower < otherUpper && otherLower < upper;
}
