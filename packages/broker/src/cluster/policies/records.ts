import { deleteKey, type MetadataStore, metadataErrors, paths, type Versioned } from '@daybook/metadata';
import { updateKey } from '@daybook/metadata/internal';
import { parseJson, stringifyJson } from '@daybook/proto';
import { incarnationOf, incarnationStore } from './incarnation.ts';

/** Stored JSON objects; integers beyond 2^53 are bigints. A record that is none was not written by a broker: `METADATA_CORRUPT`. */
export function decodeRecord(path: string, { value }: Versioned): Record<string, unknown> {
  let parsed: unknown;
  try {
    parsed = parseJson(value.toString('utf8'));
  } catch (error) {
    throw metadataErrors.CORRUPT(path, 'it is not valid JSON', { cause: error });
  }
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) throw metadataErrors.CORRUPT(path, 'it is not a JSON object');
  return parsed as Record<string, unknown>;
}

export function encodeRecord(record: unknown): Buffer {
  return Buffer.from(stringifyJson(record), 'utf8');
}

/** Undefined when there is none; an empty value is a mere parent and counts as none. */
export async function readRecord(store: MetadataStore, path: string): Promise<{ record: Record<string, unknown>; version: number } | undefined> {
  const found = await store.get(path);
  if (found === undefined || found.value.length === 0) return undefined;
  return { record: decodeRecord(path, found), version: found.version };
}

/** Creates a record, and the key of its incarnation if it has one; false when there is a record. A mere parent at the path becomes the record. */
export async function createRecord(store: MetadataStore, path: string, record: object): Promise<boolean> {
  const incarnation = incarnationOf(record as Record<string, unknown>);
  if (incarnation !== '') await store.put(paths.incarnation(incarnation), new Uint8Array(0), 'any');
  try {
    await store.put(path, encodeRecord(record), 'absent');
    return true;
  } catch (error) {
    if (!metadataErrors.EXISTS.is(error)) throw error;
  }
  const isCreated = await updateKey(store, path, (found) => (found?.value.length ? undefined : encodeRecord(record)));
  if (!isCreated && incarnation !== '') await deleteKey(store, paths.incarnation(incarnation));
  return isCreated;
}

/**
 * Changes a record by compare-and-set, and keeps its incarnation. A missing record starts as `initial`. False if there is neither,
 * or if `change` returns nothing. If the record is recreated meanwhile, `change` runs again on the new one.
 */
export function changeRecord(
  store: MetadataStore,
  path: string,
  change: (record: Record<string, unknown>) => Record<string, unknown> | undefined,
  initial?: Record<string, unknown>,
): Promise<boolean> {
  let incarnation = '';
  const conflictIfRecreated = async (error: unknown): Promise<never> => {
    // `store` may have a lease of its own.
    const isRecreated = metadataErrors.FENCED.is(error) && incarnationOf((await readRecord(store, path))?.record ?? {}) !== incarnation;
    throw isRecreated ? metadataErrors.BAD_VERSION(path) : error;
  };
  const put: MetadataStore['put'] = (...write) =>
    incarnationStore(store, path, incarnation)
      .put(...write)
      .catch(conflictIfRecreated);
  return updateKey({ get: () => store.get(path), put }, path, (found) => {
    const record = found?.value.length ? decodeRecord(path, found) : initial;
    const changed = record && change(record);
    incarnation = incarnationOf(record ?? {});
    return changed && encodeRecord(incarnation === '' ? changed : { ...changed, incarnation });
  });
}

/** For work on many records, which one corrupt record must not end. */
export function unlessCorrupt(error: unknown): undefined {
  if (!metadataErrors.CORRUPT.is(error)) throw error;
}
