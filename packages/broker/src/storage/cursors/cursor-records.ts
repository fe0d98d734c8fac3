import { LazyMap } from '@daybook/runtime/internal';
import { managedLedgerErrors } from '../errors.ts';
import { hasTexts, withoutTexts, withTextsOf } from './record-texts.ts';

/** A list of changes ends after so many characters. */
const listLengthMax = 128 * 1024;

/** Values by key that a cursor stores with its acknowledgements. There may be many, so a write carries only the changed ones. */
export class CursorRecords {
  readonly all: LazyMap<string, string> = new LazyMap();
  /** The characters of all keys and values. */
  length: number = 0;
  #changed: Set<string> | undefined;
  #withTextsCount = 0;

  /** Whether any record has users' texts, which must stay out of the metadata. */
  get hasTexts(): boolean {
    return this.#withTextsCount > 0;
  }

  /** False if that changes nothing. */
  set(key: string, value: string | undefined): boolean {
    const old = this.all.get(key);
    if (old === value) return false;
    this.length += lengthOf(key, value) - lengthOf(key, old);
    this.#withTextsCount += Number(hasTexts(value)) - Number(hasTexts(old));
    if (value === undefined) this.all.delete(key);
    else this.all.set(key, value);
    return true;
  }

  noteChange(key: string): void {
    this.#changed ??= new Set();
    this.#changed.add(key);
  }

  /** Applies one list of {@link listOf}. Throws `MANAGED_LEDGER_BAD_CURSOR_STATE`. */
  apply(list: string): void {
    try {
      for (const [key, value] of JSON.parse(list) as [string, string | null][]) this.set(key, value ?? undefined);
    } catch (error) {
      throw managedLedgerErrors.BAD_CURSOR_STATE(`its records: ${(error as Error).message}`);
    }
  }

  /** Takes the texts that were omitted here from an earlier state. */
  addTextsOf(earlier: CursorRecords): void {
    for (const [key, value] of this.all) this.set(key, withTextsOf(value, earlier.all.get(key)));
  }

  /** The keys that have changed since the last call. */
  takeChanged(): Iterable<string> {
    const changed = this.#changed ?? [];
    this.#changed = undefined;
    return changed;
  }

  /** These records as one JSON list; undefined for none. */
  listOf(keys: Iterable<string>, { omitsTexts }: { omitsTexts: boolean }): string | undefined {
    const list = Array.from(keys, (key) => {
      const value = this.all.get(key);
      return [key, value !== undefined && omitsTexts ? withoutTexts(value) : (value ?? null)];
    });
    return list.length === 0 ? undefined : JSON.stringify(list);
  }

  /** These records as JSON lists that each fit into an entry. */
  listsOf(keys: Iterable<string>): string[] {
    const groups: string[][] = [];
    let length = listLengthMax;
    for (const key of keys) {
      if (length >= listLengthMax) {
        groups.push([]);
        length = 0;
      }
      groups.at(-1)?.push(key);
      length += key.length + lengthOf(key, this.all.get(key));
    }
    return groups.flatMap((group) => this.listOf(group, { omitsTexts: false }) ?? []);
  }
}

function lengthOf(key: string, value: string | undefined): number {
  return value === undefined ? 0 : key.length + value.length;
}
