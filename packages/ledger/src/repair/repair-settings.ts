import { deleteKey, type MetadataStore, metadataErrors, paths, type Watch } from '@daybook/metadata';
import { type PlacementFacts, updatePlacementFacts } from '@daybook/metadata/internal';
import { decodeCheckTime, decodeDelaySeconds, encodeCheckTime } from './repair-format.ts';

/** Checks that the auditor runs now and then; when they ran last is written down, so that a new auditor does not begin again. */
export type PeriodicCheck = 'all-ledgers' | 'placement' | 'replicas';

export const periodicChecks: readonly PeriodicCheck[] = ['all-ledgers', 'placement', 'replicas'];

export interface RecoveryDelay {
  seconds: number;
  /** Rises with each write: the same value written again asks for an audit. */
  version: number;
}

const timePaths: Readonly<Record<PeriodicCheck, string>> = {
  'all-ledgers': paths.checkAllLedgersTime,
  placement: paths.placementCheckTime,
  replicas: paths.replicasCheckTime,
};

const noBytes = Buffer.alloc(0);

/** What operators set for the whole cluster, and what its auditors remember. */
export class RepairSettings {
  readonly #store: MetadataStore;

  constructor(store: MetadataStore) {
    this.#store = store;
  }

  async isEnabled(): Promise<boolean> {
    return (await this.#store.get(paths.autoRecoveryDisabled)) === undefined;
  }

  /** Idempotent. Switched off, no audit and no repair begins; what is being copied may end. */
  async setEnabled(isEnabled: boolean): Promise<void> {
    try {
      if (isEnabled) await this.#store.delete(paths.autoRecoveryDisabled, 'any');
      else await this.#store.put(paths.autoRecoveryDisabled, noBytes, 'absent');
    } catch (error) {
      if (!metadataErrors.NOT_FOUND.is(error) && !metadataErrors.EXISTS.is(error)) throw error;
    }
  }

  watchEnabled(listener: () => void): Watch {
    return this.#store.watch(paths.autoRecoveryDisabled, listener);
  }

  /** What the configuration of a process says: taken over when that is new, so that it does not undo at each start what an operator has set since. */
  async configureDelay(seconds: number, { inherits = false } = {}): Promise<void> {
    const configured = await this.#store.get(paths.configuredRecoveryDelay);
    if (configured?.value.toString() === String(seconds) && (await this.#store.get(paths.lostBookieRecoveryDelay)) !== undefined) return;
    // Joining an Apache cluster must not shorten the delay that its operator chose.
    const inherited = inherits && configured === undefined ? await this.readDelay() : undefined;
    await this.setDelay(Math.max(seconds, inherited?.seconds ?? 0));
    await this.#store.put(paths.configuredRecoveryDelay, Buffer.from(String(seconds)), 'any');
  }

  /** How long a single lost bookie is waited for; undefined when nobody has said. */
  async readDelay(): Promise<RecoveryDelay | undefined> {
    const found = await this.#store.get(paths.lostBookieRecoveryDelay);
    return found && { seconds: decodeDelaySeconds(found.value) ?? 0, version: found.version };
  }

  async setDelay(seconds: number): Promise<void> {
    await this.#store.put(paths.lostBookieRecoveryDelay, Buffer.from(String(seconds)), 'any');
  }

  /** Asks the auditor for an audit now, whatever delay is running: writes the same delay again. */
  async triggerAudit(): Promise<void> {
    await this.setDelay((await this.readDelay())?.seconds ?? 0);
  }

  watchDelay(listener: () => void): Watch {
    return this.#store.watch(paths.lostBookieRecoveryDelay, listener);
  }

  /** When the check ended last, milliseconds since the epoch. */
  async readCheckTime(check: PeriodicCheck): Promise<number | undefined> {
    const found = await this.#store.get(timePaths[check]);
    return found && decodeCheckTime(found.value);
  }

  async writeCheckTime(check: PeriodicCheck, ms: number): Promise<void> {
    await this.#store.put(timePaths[check], encodeCheckTime(ms), 'any');
  }

  writeMisplaced(misplaced: PlacementFacts['misplaced']): Promise<void> {
    return updatePlacementFacts(this.#store, () => ({ misplaced }));
  }

  /** Makes the check due at once. */
  forgetCheckTime(check: PeriodicCheck): Promise<void> {
    return deleteKey(this.#store, timePaths[check]);
  }

  watchCheckTimes(listener: () => void): Watch {
    const watches = Object.values(timePaths).map((path) => this.#store.watch(path, listener));
    return {
      stop: () => {
        for (const watch of watches) watch.stop();
      },
    };
  }
}
