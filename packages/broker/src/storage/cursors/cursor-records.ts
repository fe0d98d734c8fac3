import { LazyMap } from '@daybook/runtime/internal';
import { managedLedgerErrors } from '../errors.ts';

/** A list of changes ends after so many characters. */
const listLengthMax = 128 * 1024;

/** Texts by key that a cursor stores with its acknowledgements. There may be many, so a write carries only the changed ones. */
export class CursorRecords {
  readonly all: LazyMap<string, string> = new LazyMap();
  /** The characters of all keys and values. */
  length: number = 0;
  #changed: Set<string> | undefined;

  /** False if that changes nothing. */
  set(key: string, value: string | undefined): boolean {
    const old = this.all.get(key);
    if (old === value) return false;
    this.length += lengthOf(key, value) - lengthOf(key, old);
    if (value === undefined) this.all.delete(key);
    else this.all.set(key, value);
    return true;
  }

  noteChange(key: string): void {
    this.#changed ??= new Set();
    this.#changed.add(key);
  }

  /** Applies one list of {@link takeLists}. Throws `MANAGED_LEDGER_BAD_CURSOR_STATE`. */
  apply(list: string): void {
    try {
      for (const [key, value] of JSON.parse(list) as [string, string | null][]) this.set(key, value ?? undefined);
    } catch (error) {
      throw managedLedgerErrors.BAD_CURSOR_STATE(`its records: ${(error as Error).message}`);
    }
  }

  /** JSON lists of all records, or of those that have changed since the last call. */
  takeLists(which: 'all' | 'changed'): string[] {
    const lists: string[] = [];
    let [list, length]: [unknown[], number] = [[], 0];
    for (const key of which === 'all' ? this.all.keys() : (this.#changed ?? [])) {
      const value = this.all.get(key);
      list.push([key, value ?? null]);
      length += key.length + lengthOf(key, value);
      if (length < listLengthMax) continue;
      lists.push(JSON.stringify(list));
      list = [];
      length = 0;
    }
    this.#changed = undefined;
    return list.length === 0 ? lists : [...lists, JSON.stringify(list)];
  }
}

function lengthOf(key: string, value: string | undefined): number {
  return value === undefined ? 0 : key.length + value.length;
}
