import { type MetadataStore, paths } from '@daybook/metadata';
import { updateKey } from '@daybook/metadata/internal';
import { forEachOf } from '@daybook/runtime';
import { cuttingOverKey } from '../../cluster/policies/auto-creation.ts';
import type { StoredDirectory } from '../../cluster/policies/directory.ts';

const readsAtOnceMax = 32;

/** The plan and progress of `daybook migrate` for each source cluster: texts by key, which only the command interprets. A missing text is empty. */
export class MigrationRecords {
  readonly #store: MetadataStore;
  readonly #broker: { readonly directory: StoredDirectory };

  constructor({ store, broker }: { readonly store: MetadataStore; readonly broker: { readonly directory: StoredDirectory } }) {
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

  /** Stores `text` if the key has the `expected` one. Returns the key's text afterwards. */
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

  /** During a cut-over, clients that would create a topic in the namespace wait, because the source may have it. */
  setCuttingOver(namespaceName: string, isCuttingOver: boolean): Promise<void> {
    return this.#broker.directory.updateNamespace(namespaceName, ({ [cuttingOverKey]: _before, ...policies }) =>
      isCuttingOver ? { ...policies, [cuttingOverKey]: true } : policies,
    );
  }
}
