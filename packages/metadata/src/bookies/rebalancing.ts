import { deleteKey } from '../store/delete-key.ts';
import { metadataErrors } from '../store/errors.ts';
import type { MetadataStore, Watch } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';

/** In bytes per second. */
export const rebalanceRateDefault = 20_000_000;

/** An operator's wish that old ledgers move to bookies that have less, and how far that is. */
export interface Rebalancing {
  state: 'running' | 'done';
  bytesPerSecond: number;
  ledgersMoved: number;
  bytesMoved: number;
  /** Unknown until the auditor has looked at all ledgers. */
  bytesLeft?: number;
}

/** One for the whole cluster, in the metadata: the next auditor goes on with it. */
export class RebalancingRecord {
  readonly #store: MetadataStore;

  constructor(store: MetadataStore) {
    this.#store = store;
  }

  async read(): Promise<(Rebalancing & { version: number }) | undefined> {
    const found = await this.#store.get(paths.rebalancing);
    return found && { ...(JSON.parse(found.value.toString()) as Rebalancing), version: found.version };
  }

  /** Begins, or goes on with another speed. */
  async start(bytesPerSecond: number): Promise<void> {
    const fresh: Rebalancing = { state: 'running', bytesPerSecond, ledgersMoved: 0, bytesMoved: 0 };
    await this.#store.put(paths.rebalancing, Buffer.from(JSON.stringify(fresh)), 'any');
  }

  /** Ends it, and forgets what was: ledgers that were moved stay where they are. */
  stop(): Promise<void> {
    return deleteKey(this.#store, paths.rebalancing);
  }

  /** The new version; undefined when it was started again or stopped since `version`. */
  async update(progress: Rebalancing, version: number): Promise<number | undefined> {
    const { state, bytesPerSecond, ledgersMoved, bytesMoved, bytesLeft } = progress;
    try {
      const value = Buffer.from(JSON.stringify({ state, bytesPerSecond, ledgersMoved, bytesMoved, bytesLeft }));
      return (await this.#store.put(paths.rebalancing, value, version)).version;
    } catch (error) {
      if (!metadataErrors.BAD_VERSION.is(error)) throw error;
      return undefined;
    }
  }

  watch(listener: () => void): Watch {
    return this.#store.watch(paths.rebalancing, listener);
  }
}
