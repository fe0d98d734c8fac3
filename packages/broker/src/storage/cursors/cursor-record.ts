import { cursorOfPagePart, deleteKey, isCursorPart, metadataErrors, nameOfPart, paths, type Versioned } from '@daybook/metadata';
import { decodeManagedCursorInfo, encodeManagedCursorInfo, type LedgerId, type ManagedCursorInfo, type Position, protoErrors } from '@daybook/proto';
import { errorCode } from '@daybook/runtime';
import type { LedgerList } from '../chain/ledger-list.ts';
import { managedLedgerErrors } from '../errors.ts';
import { type LogContext, retryDelay } from '../settings.ts';

export function newCursorInfo(markDelete: Position, nowMs: number): ManagedCursorInfo {
  return {
    cursorLedgerId: undefined,
    markDelete,
    individuallyDeleted: [],
    properties: [],
    lastActiveMs: nowMs,
    batchDeletions: [],
    cursorProperties: [],
  };
}

/** Names and paths of a log's cursors. A name that somebody else spelt in another way is shown as it is. */
export async function cursorsOf(context: Pick<LogContext, 'store'>, log: string): Promise<{ name: string; path: string }[]> {
  return (await cursorKeysOf(context, log)).cursors;
}

/** The same, and the paths of all pages by the name of their cursor. */
export async function cursorKeysOf(
  context: Pick<LogContext, 'store'>,
  log: string,
): Promise<{ cursors: { name: string; path: string }[]; pages: Map<string, string[]> }> {
  const parent = paths.managedLedger(log);
  const parts = await context.store.children(parent);
  const pages = new Map<string, string[]>();
  for (const part of parts) {
    const cursor = cursorOfPagePart(part);
    if (cursor !== undefined) pages.getOrInsert(cursor, []).push(`${parent}/${part}`);
  }
  return { cursors: parts.filter(isCursorPart).map((part) => ({ name: nameOfPart(part) ?? part, path: `${parent}/${part}` })), pages };
}

/** The ledger that a cursor's record names. A record that cannot be read names none. */
export async function cursorLedgerAt(context: Pick<LogContext, 'store'>, path: string): Promise<LedgerId | undefined> {
  const found = await context.store.get(path);
  try {
    return found && decodeManagedCursorInfo(found.value).cursorLedgerId;
  } catch (error) {
    if (!protoErrors.MANAGED_LEDGER_MALFORMED.is(error)) throw error;
    return undefined;
  }
}

/** A cursor's record in the metadata. The owner of the log owns it: that is looked at on every conflict, and by the cursor after every write. */
export class CursorRecord {
  readonly #context: LogContext;
  readonly #list: LedgerList;
  readonly #path: string;
  #info: ManagedCursorInfo;
  #version: number;

  private constructor(context: LogContext, list: LedgerList, found: { path: string; info: ManagedCursorInfo; version: number }) {
    this.#context = context;
    this.#list = list;
    this.#path = found.path;
    this.#info = found.info;
    this.#version = found.version;
  }

  static async read(context: LogContext, list: LedgerList, path: string): Promise<CursorRecord | undefined> {
    const found = await context.store.get(path);
    return found && new CursorRecord(context, list, { path, info: decodeManagedCursorInfo(found.value), version: found.version });
  }

  /** One that exists already is what is returned: an earlier attempt's answer may have been lost. */
  static async create(context: LogContext, list: LedgerList, { path, info }: { path: string; info: ManagedCursorInfo }): Promise<CursorRecord> {
    try {
      const { version } = await context.store.put(path, encodeManagedCursorInfo(info), 'absent');
      return new CursorRecord(context, list, { path, info, version });
    } catch (error) {
      const found = metadataErrors.EXISTS.is(error) ? await CursorRecord.read(context, list, path) : undefined;
      if (found === undefined) throw error;
      return found;
    }
  }

  get info(): ManagedCursorInfo {
    return this.#info;
  }

  /** Reads it again: whoever had the log before may have written it once more. Undefined when it is gone. */
  async reread(): Promise<ManagedCursorInfo | undefined> {
    const found = await this.#context.store.get(this.#path);
    if (found === undefined) return undefined;
    this.#info = decodeManagedCursorInfo(found.value);
    this.#version = found.version;
    return this.#info;
  }

  /**
   * Replaces the record; returns the one it replaced, which is another than {@link info} when a broker that no longer owns the log was the last to write.
   * Tries until `stop`. `MANAGED_LEDGER_FENCED`, `MANAGED_LEDGER_CLOSED`.
   */
  async write(info: ManagedCursorInfo, stop: AbortSignal): Promise<ManagedCursorInfo> {
    const value = encodeManagedCursorInfo(info);
    const delay = retryDelay(this.#context);
    let replaced = this.#info;
    let isUnknown = false;
    for (;;) {
      if (stop.aborted) throw managedLedgerErrors.CLOSED(this.#list.name);
      try {
        if (isUnknown) {
          const now = await this.#stored();
          if (now.version !== this.#version && now.value.equals(value)) {
            this.#version = now.version;
            break;
          }
          // The cursor of a recreated log may have reached the same version.
          if (now.version !== this.#version || !now.value.equals(encodeManagedCursorInfo(replaced))) replaced = await this.#takeOver(now);
        }
        this.#version = (await this.#context.store.put(this.#path, value, this.#version)).version;
        break;
      } catch (error) {
        const code = errorCode(error);
        if (code !== metadataErrors.BAD_VERSION.code && code !== metadataErrors.UNAVAILABLE.code) throw error;
        isUnknown = true;
        if (code === metadataErrors.UNAVAILABLE.code) await this.#context.clock.sleep(delay.nextDelayMs(), stop);
      }
    }
    this.#info = info;
    return replaced;
  }

  remove(): Promise<void> {
    return deleteKey(this.#context.store, this.#path);
  }

  async #stored(): Promise<Versioned> {
    const now = await this.#context.store.get(this.#path);
    if (now === undefined) throw managedLedgerErrors.FENCED(this.#list.name);
    return now;
  }

  async #takeOver(now: Versioned): Promise<ManagedCursorInfo> {
    if (!(await this.#list.isOwned())) throw managedLedgerErrors.FENCED(this.#list.name);
    this.#version = now.version;
    return decodeManagedCursorInfo(now.value);
  }
}
