import { type MetadataStore, paths } from '@daybook/metadata';
import { updateKey } from '@daybook/metadata/internal';
import { forEachOf } from '@daybook/runtime';
import { cuttingOverKey } from '../../cluster/policies/auto-creation.js';
import type { Backups } from '../../common/contract/backups.js';
import type { BrokerApi } from '../../common/contract/broker.js';

type Migrations = Backups['migrations'];

const readsAtOnceMax = 32;

/** Stores the plan and progress of `daybook migrate`. Only the command interprets the parts of a record. */
export class MigrationRecords implements Migrations {
  readonly #store: MetadataStore;
  readonly #broker: Pick<BrokerApi, 'directory'>;

  constructor({ store, broker }: { readonly store: MetadataStore; readonly broker: Pick<BrokerApi, 'directory'> }) {
    this.#store = store;
    this.#broker = broker;
  }

  async read(id: string): Promise<Record<string, string>> {
    const parent = paths.record(paths.migrations, id);
    const parts = new Map<string, string>();
    await forEachOf(await this.#store.children(parent), readsAtOnceMax, async (key) => {
      const text = (await this.#store.get(`${parent}/${key}`))?.value.toString();
      if (text) parts.set(key, text);
    });
    return Object.fromEntries(parts);
  }

  async replace(id: string, key: string, { expected, text }: { expected: string; text: string }): Promise<string> {
    let stored = '';
    await updateKey(this.#store, paths.record(paths.record(paths.migrations, id), key), (found) => {
      stored = found?.value.toString() ?? '';
      if (stored !== expected || stored === text) return undefined;
      stored = text;
      return Buffer.from(text);
    });
    return stored;
  }

  setCuttingOver(namespaceName: string, isCuttingOver: boolean): Promise<void> {
    return this.#broker.directory.updateNamespace(namespaceName, ({ [cuttingOverKey]: _before, ...policies }) =>
      isCuttingOver ? { ...policies, [cuttingOverKey]: true } : policies,
    );
  }
}
