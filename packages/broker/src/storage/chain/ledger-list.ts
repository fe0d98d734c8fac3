import { deleteKey, metadataErrors, paths, type Versioned } from '@daybook/metadata';
import {
  decodeManagedLedgerInfo,
  emptyManagedLedgerInfo,
  encodeManagedLedgerInfo,
  type LedgerId,
  type LedgerInfo,
  type LedgerRange,
  type ManagedLedgerInfo,
  newLedgerInfo,
} from '@daybook/proto';
import { errorCode } from '@daybook/runtime';
import { managedLedgerErrors } from '../errors.ts';
import { type LogContext, retryDelay } from '../settings.ts';
import type { ChainLedger } from './ledger-chain.ts';

type ListContext = Pick<LogContext, 'store' | 'clock' | 'random' | 'settings'>;

/**
 * The record of a log's ledgers. Its version is the ownership: whoever wrote last owns the log, and everybody else finds out at their next write, which
 * fails with `MANAGED_LEDGER_FENCED`, for good.
 *
 * One value has room for some 40,000 ledgers. So the oldest ones move to records of their own, which never change: first such a record is written, then the
 * log's own one that names it.
 */
export class LedgerList {
  readonly name: string;
  readonly #context: ListContext;
  #info: ManagedLedgerInfo;
  /** As found in the store; undefined when we have written since, as it then holds exactly what `#info` encodes to. */
  #found: Buffer | undefined;
  #version: number | 'absent';
  #turn: Promise<unknown> | undefined;

  private constructor(context: ListContext, name: string, found: { value: Buffer; version: number } | undefined) {
    this.#context = context;
    this.name = name;
    this.#info = found === undefined ? emptyManagedLedgerInfo : decodeManagedLedgerInfo(found.value);
    this.#found = found?.value;
    this.#version = found?.version ?? 'absent';
  }

  static async read(context: ListContext, name: string): Promise<LedgerList> {
    return new LedgerList(context, name, await context.store.get(paths.managedLedger(name)));
  }

  /** The log's own record. */
  get info(): ManagedLedgerInfo {
    return this.#info;
  }

  /** There is no record. One without ledgers, or with the mark of a deletion, is what something left of a log that is gone. */
  get isAbsent(): boolean {
    return this.#version === 'absent';
  }

  get exists(): boolean {
    return this.#info.ledgers.length > 0 && !this.#info.isDeleting;
  }

  /** All ledgers in order, also those in other records. */
  async ledgers(): Promise<LedgerInfo[]> {
    const { older, ledgers, firstLedgerId = 0 } = this.#info;
    if (older.length === 0) return [...ledgers];
    const lists = await Promise.all(older.map((range) => this.#readOlder(range)));
    return [...lists.flat().filter(({ ledgerId }) => ledgerId >= firstLedgerId), ...ledgers];
  }

  /** Whether the log has this ledger, with as few reads as that takes. */
  async names(ledgerId: LedgerId): Promise<boolean> {
    const { older, ledgers, firstLedgerId = 0 } = this.#info;
    if (ledgers.some((ledger) => ledger.ledgerId === ledgerId)) return true;
    const range = older.find(({ first, last }) => ledgerId >= first && ledgerId <= last && ledgerId >= firstLedgerId);
    return range !== undefined && (await this.#readOlder(range)).some((ledger) => ledger.ledgerId === ledgerId);
  }

  /** Whether nobody has written since we did. */
  async isOwned(): Promise<boolean> {
    const version = this.#version;
    const now = await this.#context.store.get(paths.managedLedger(this.name));
    const isSame = this.#isLastKnown(now);
    if (isSame || (this.#turn === undefined && version === this.#version)) return isSame;
    // A write of our own overlapped the read, and looks like somebody else's.
    await this.#turn;
    return this.isOwned();
  }

  /**
   * Compare-and-set of `change(info)`, one after another. While the store cannot be reached it goes on trying until `stop` aborts, and settles what an
   * unanswered write did. Rejects with `MANAGED_LEDGER_FENCED` when somebody else wrote, `MANAGED_LEDGER_CLOSED` when stopped.
   */
  update(change: (info: ManagedLedgerInfo) => ManagedLedgerInfo, stop: AbortSignal): Promise<ManagedLedgerInfo> {
    const result = (this.#turn ?? Promise.resolve()).then(() => this.#write(change(this.#info), stop));
    const turn = result
      .catch(() => undefined)
      .then(() => {
        if (this.#turn === turn) this.#turn = undefined;
      });
    this.#turn = turn;
    return result;
  }

  /** Takes out everything before a ledger, and notes what that had; records of older ones that nobody needs then are removed. */
  async dropBefore(
    ledgerId: LedgerId,
    trimmed: Pick<ManagedLedgerInfo, 'lastTrimmed' | 'trimmedTime' | 'firstTrimmedLedgerId'> | undefined,
    stop: AbortSignal,
  ): Promise<void> {
    let dropped: LedgerRange[] = [];
    await this.update((info) => {
      const older = info.older.filter(({ last }) => last >= ledgerId);
      dropped = info.older.slice(0, info.older.length - older.length);
      const ledgers = info.ledgers.filter((ledger) => ledger.ledgerId >= ledgerId);
      return { ...info, ledgers, older, firstLedgerId: older.length > 0 ? ledgerId : undefined, ...trimmed };
    }, stop);
    // The caller must learn that the list has changed. A record that remains is deleted with the log.
    await Promise.allSettled(dropped.map((range) => deleteKey(this.#context.store, paths.olderLedgers(this.name, range))));
  }

  /** Replaces all ledgers, including those in records of older ones. */
  async replaceLedgers(ledgers: readonly LedgerInfo[], stop: AbortSignal): Promise<void> {
    // A record of older ledgers would create the log's own record as its parent, and the write would then conflict.
    if (this.isAbsent && ledgers.length > this.#context.settings.ledgersPerRecord) await this.update((info) => info, stop);
    const { older } = this.#info;
    const { older: now } = await this.update((info) => ({ ...info, ledgers, older: [], firstLedgerId: undefined, isDeleting: false }), stop);
    for (const range of older)
      if (!now.some(({ first, last }) => first === range.first && last === range.last))
        await deleteKey(this.#context.store, paths.olderLedgers(this.name, range));
  }

  /** The log's own record, once nothing is below it any more. */
  async remove(): Promise<void> {
    if (this.#version === 'absent') return;
    try {
      await this.#context.store.delete(paths.managedLedger(this.name), this.#version);
    } catch (error) {
      if (errorCode(error) !== metadataErrors.NOT_FOUND.code) throw error;
    }
    this.#version = 'absent';
  }

  async #readOlder(range: LedgerRange): Promise<readonly LedgerInfo[]> {
    const path = paths.olderLedgers(this.name, range);
    const found = await this.#context.store.get(path);
    if (found !== undefined) return decodeManagedLedgerInfo(found.value).ledgers;
    // It goes after its ledgers.
    if (this.#info.isDeleting) return [];
    throw metadataErrors.CORRUPT(path, 'it is missing, although the log references it');
  }

  async #write(changed: ManagedLedgerInfo, stop: AbortSignal): Promise<ManagedLedgerInfo> {
    const path = paths.managedLedger(this.name);
    const { info, moved } = lightened(changed, this.#context.settings.ledgersPerRecord);
    const value = encodeManagedLedgerInfo(info);
    const delay = retryDelay(this.#context);
    let isUnknown = false;
    for (;;) {
      if (stop.aborted) throw managedLedgerErrors.CLOSED(this.name);
      try {
        if (await this.#checkBeforeWrite(isUnknown ? value : undefined)) break;
        for (const ledgers of moved) await this.#writeOlder(ledgers);
        const { version } = await this.#context.store.put(path, value, this.#version);
        this.#version = version;
        break;
      } catch (error) {
        const code = errorCode(error);
        if (code === metadataErrors.BAD_VERSION.code || code === metadataErrors.EXISTS.code) {
          throw managedLedgerErrors.FENCED(this.name, { cause: error });
        }
        if (code !== metadataErrors.UNAVAILABLE.code) throw error;
        isUnknown = true;
        await this.#context.clock.sleep(delay.nextDelayMs(), stop);
      }
    }
    this.#info = info;
    this.#found = undefined;
    return info;
  }

  /** One that is there already says the same: the ledgers are closed, and the name says which ones they are. */
  async #writeOlder(ledgers: readonly LedgerInfo[]): Promise<void> {
    const path = paths.olderLedgers(this.name, rangeOf(ledgers));
    try {
      await this.#context.store.put(path, encodeManagedLedgerInfo({ ...emptyManagedLedgerInfo, ledgers }), 'absent');
    } catch (error) {
      if (!metadataErrors.EXISTS.is(error)) throw error;
    }
  }

  /** Compares the value too, because the versions of a deleted and recreated log restart at 0. */
  #isLastKnown(stored: Versioned | undefined): boolean {
    if (stored === undefined) return this.#version === 'absent';
    return stored.version === this.#version && stored.value.equals(this.#found ?? encodeManagedLedgerInfo(this.#info));
  }

  /**
   * Throws `MANAGED_LEDGER_FENCED` if a recreated log has reached our version. Returns whether the `unanswered` write was
   * applied. No other broker writes the same bytes, because each owner's list names a ledger of its own.
   */
  async #checkBeforeWrite(unanswered: Buffer | undefined): Promise<boolean> {
    if (this.#version === 'absent' && unanswered === undefined) return false;
    const now = await this.#context.store.get(paths.managedLedger(this.name));
    if (now?.version === this.#version && !this.#isLastKnown(now)) throw managedLedgerErrors.FENCED(this.name);
    const expected = this.#version === 'absent' ? 0 : this.#version + 1;
    if (now?.version !== expected || !unanswered?.equals(now.value)) return false;
    this.#version = now.version;
    return true;
  }
}

/** Moves the oldest ledgers out, `count` at a time, as long as more than twice as many are left. */
function lightened(info: ManagedLedgerInfo, count: number): { info: ManagedLedgerInfo; moved: LedgerInfo[][] } {
  const moved: LedgerInfo[][] = [];
  let { ledgers } = info;
  for (; ledgers.length > 2 * count; ledgers = ledgers.slice(count)) moved.push(ledgers.slice(0, count));
  return { info: moved.length === 0 ? info : { ...info, ledgers, older: [...info.older, ...moved.map(rangeOf)] }, moved };
}

function rangeOf(ledgers: readonly LedgerInfo[]): LedgerRange {
  return { first: (ledgers[0] as LedgerInfo).ledgerId, last: (ledgers.at(-1) as LedgerInfo).ledgerId };
}

/** Names of all logs that have a record, those that are being deleted included. */
export async function* logNames({ store, clock, stop }: Pick<LogContext, 'store' | 'clock' | 'stop'>): AsyncGenerator<string> {
  let count = 0;
  for (const tenant of await store.children(paths.managedLedgers)) {
    for (const namespace of await store.children(`${paths.managedLedgers}/${tenant}`)) {
      const parent = `${tenant}/${namespace}/persistent`;
      for (const topic of await store.children(`${paths.managedLedgers}/${parent}`)) {
        // A store in this very process answers without a pause, and others want their turn.
        if (++count % 50 === 0) await clock.sleep(1, stop);
        if (stop.aborted) return;
        yield `${parent}/${topic}`;
      }
    }
  }
}

/* What changes in a record. */

export function chainLedger({ ledgerId, restoredId, entries = 0, size = 0, timestampMs = 0, lastStamp }: LedgerInfo): ChainLedger {
  const ids = restoredId === undefined ? { ledgerId } : { ledgerId: restoredId, storedIn: ledgerId };
  return { ...ids, entries, bytes: size, closedAtMs: timestampMs, lastStamp };
}

/** A restore was still writing this ledger. It is not part of the chain. */
export function isUnfinished({ restoredId, entries }: LedgerInfo): boolean {
  return restoredId !== undefined && entries === undefined;
}

/** Writes down how a ledger ended (one without entries is taken out) and, with `next`, which one follows. */
export function withEnd(info: ManagedLedgerInfo, end: ChainLedger | undefined, next: LedgerId | undefined): ManagedLedgerInfo {
  const ledgers: LedgerInfo[] = [];
  for (const ledger of info.ledgers) {
    if (ledger.ledgerId !== end?.ledgerId) ledgers.push(ledger);
    else if (end.entries > 0)
      ledgers.push({ ...ledger, entries: end.entries, size: end.bytes, timestampMs: end.closedAtMs, lastStamp: end.lastStamp });
  }
  if (next !== undefined) ledgers.push(newLedgerInfo(next));
  return { ...info, ledgers };
}

export function without(info: ManagedLedgerInfo, gone: ReadonlySet<LedgerId>): ManagedLedgerInfo {
  return { ...info, ledgers: info.ledgers.filter((ledger) => !gone.has(ledger.ledgerId)) };
}

export function propertiesOf(info: ManagedLedgerInfo): Map<string, string> {
  return new Map(info.properties.map(({ key, value }) => [key, value]));
}

/** All texts of a log together, or of a cursor: they share a value of the metadata store with its ledgers, or positions, which need their room for ever. */
export const propertiesBytesMax = 256 * 1024;

export function withProperties(info: ManagedLedgerInfo, change: (properties: Map<string, string>) => void): ManagedLedgerInfo {
  const changed = propertiesOf(info);
  change(changed);
  const properties = Array.from(changed, ([key, value]) => ({ key, value }));
  checkProperties(properties, info.properties);
  return { ...info, properties };
}

/** `MANAGED_LEDGER_PROPERTIES_TOO_LARGE`, unless there are less of them than before. */
export function checkProperties(properties: ManagedLedgerInfo['properties'], before: ManagedLedgerInfo['properties']): void {
  const bytes = bytesOf(properties);
  if (bytes > propertiesBytesMax && bytes >= bytesOf(before)) throw managedLedgerErrors.PROPERTIES_TOO_LARGE(bytes, propertiesBytesMax);
}

function bytesOf(properties: ManagedLedgerInfo['properties']): number {
  return encodeManagedLedgerInfo({ ...emptyManagedLedgerInfo, properties }).length;
}
