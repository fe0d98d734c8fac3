import { type MetadataStore, metadataErrors, paths } from '@daybook/metadata';
import { formDecode, isAddressableFreeName, isValidFreeName, nameBytesMax } from '@daybook/proto';
import { directoryErrors } from './errors.ts';
import { changeRecord, readRecord } from './records.ts';

/** These records are named after existing topics and namespaces, so the limit for new names does not apply. */
const keyedByExistingNames: ReadonlySet<string> = new Set([paths.bundlePlaces, paths.redrives, paths.antiAffinity]);

/** JSON objects of one kind, each below its own key. */
export class StoredRecords {
  readonly #store: MetadataStore;
  readonly #parent: string;

  constructor(store: MetadataStore, parent: string) {
    this.#store = store;
    this.#parent = parent;
  }

  async all(): Promise<Record<string, Record<string, unknown>>> {
    const names = (await this.#store.children(this.#parent)).flatMap((part) => formDecode(part) ?? []).sort();
    const found = await Promise.all(names.map(async (name) => [name, await this.get(name)] as const));
    return Object.fromEntries(found.flatMap(([name, record]) => (record === undefined ? [] : [[name, record]])));
  }

  async get(name: string): Promise<Record<string, unknown> | undefined> {
    return isAddressableFreeName(name) ? (await readRecord(this.#store, paths.record(this.#parent, name)))?.record : undefined;
  }

  async set(name: string, record: Record<string, unknown>): Promise<void> {
    if (!keyedByExistingNames.has(this.#parent) && !isValidFreeName(name))
      throw directoryErrors.INVALID(`a name must not be blank or longer than ${nameBytesMax} bytes`);
    await changeRecord(this.#store, paths.record(this.#parent, name), () => record, {});
  }

  /** False when there is none. */
  async delete(name: string): Promise<boolean> {
    if (!isAddressableFreeName(name)) return false;
    try {
      await this.#store.delete(paths.record(this.#parent, name), 'any');
      return true;
    } catch (error) {
      if (metadataErrors.NOT_FOUND.is(error)) return false;
      throw error;
    }
  }
}
