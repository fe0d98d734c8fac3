import { type MetadataStore, paths } from '@daybook/metadata';
import { type Clock, type Metrics, type Random, uuid } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import { changeRecord, createRecord, readRecord } from '../../cluster/policies/records.ts';
import type { CompletedBackup } from '../../common/contract/backups.ts';

/** The value of `paths.backups`. Persisted. */
interface HistoryRecord {
  /** Not the BookKeeper instance id, which clusters that share their bookies have in common. */
  readonly clusterId: string;
  readonly last?: CompletedBackup & { readonly completedMs: number };
}

/** While the metadata store is unavailable, a scrape reports the last known value after this time. */
const scrapeWaitMaxMs = 250;

/** The cluster's identity in its backups, and its last successful backup. */
export class BackupHistory {
  readonly #parts: { readonly store: MetadataStore; readonly clock: Clock; readonly random: Random };

  constructor(parts: { readonly store: MetadataStore; readonly clock: Clock; readonly random: Random }) {
    this.#parts = parts;
  }

  /** Created on first use. */
  async clusterId(): Promise<string> {
    for (;;) {
      const found = await this.#read();
      if (found !== undefined) return found.clusterId;
      await createRecord(this.#parts.store, paths.backups, { clusterId: uuid(this.#parts.random) });
    }
  }

  /** Returns the backup that was recorded before. */
  async record(backup: CompletedBackup): Promise<CompletedBackup | undefined> {
    const { store, clock, random } = this.#parts;
    const previous = (await this.#read())?.last;
    await changeRecord(store, paths.backups, (record) => ({ ...record, last: { ...backup, completedMs: clock.wallMs() } }), {
      clusterId: uuid(random),
    });
    return previous;
  }

  /** Undefined before the first backup. */
  async last(): Promise<HistoryRecord['last']> {
    return (await this.#read())?.last;
  }

  addMetrics(metrics: Metrics): void {
    let seconds: number | undefined;
    let reading: Promise<unknown> | undefined;
    const refresh = async (): Promise<void> => {
      seconds = Math.floor(((await this.last())?.completedMs ?? 0) / 1000);
    };
    metrics.computedGauge({
      name: 'daybook_backup_last_success_timestamp_seconds',
      help: 'When the last backup of this cluster completed; 0 if there has been none.',
      collect: async (set) => {
        reading ??= Promise.allSettled([refresh()]).then(() => (reading = undefined));
        await within(this.#parts.clock, scrapeWaitMaxMs, reading);
        if (seconds !== undefined) set(seconds, {});
      },
    });
  }

  async #read(): Promise<HistoryRecord | undefined> {
    return (await readRecord(this.#parts.store, paths.backups))?.record as HistoryRecord | undefined;
  }
}
