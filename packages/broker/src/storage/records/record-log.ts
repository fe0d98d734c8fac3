import type { EntryId, Position } from '@daybook/proto';
import { type RecentValues, recentValues } from '@daybook/runtime/internal';
import { AwaitedAppends } from '../append/awaited-appends.ts';
import { managedLedgerErrors } from '../errors.ts';
import { justBefore, type ManagedLedger, positionText } from '../managed-ledger-api.ts';

/** The filters and pages that a broker keeps in memory, for all its topics together. */
export type RecordCache = RecentValues<Buffer>;

const cacheBytesMax = 64 * 1024 * 1024;
const cachedEntryOverheadBytes = 256;

export function newRecordCache(): RecordCache {
  return recentValues(cacheBytesMax);
}

export interface RecordLogParts {
  readonly topicLog: ManagedLedger;
  readonly name: string;
  readonly cache: RecordCache;
  /** A ledger is closed after this time at the latest, so that it can go when its records have expired. */
  readonly rolloverMs: number;
}

/** The log beside a topic's own that holds runs of records. It is opened when it is first needed. */
export class RecordLog {
  /** The first entry that a stored snapshot names. Without one, nothing is trimmed. */
  keptFrom: Position | undefined;
  readonly #parts: RecordLogParts;
  #opening: Promise<AwaitedAppends> | undefined;
  #isClosed = false;

  constructor(parts: RecordLogParts) {
    this.#parts = parts;
  }

  /** Resolves with the position of the first entry. */
  async append(entries: readonly Buffer[]): Promise<Position> {
    const open = await this.#open();
    const positions = await Promise.all(entries.map((entry) => open.append(entry)));
    const first = positions[0] as Position;
    for (const [index, entry] of entries.entries()) this.#remember(first, index, entry);
    return first;
  }

  cached(first: Position, index: number): Buffer | undefined {
    return this.#parts.cache.get(cacheKey(first, index));
  }

  /** The entry that is `index` entries after `first`. Undefined if its ledger is gone. */
  async read(first: Position, index: number): Promise<Buffer | undefined> {
    const { log } = await this.#open();
    let position = first;
    for (let left = index; ;) {
      const ledger = log.ledger(position.ledgerId);
      if (ledger === undefined) return undefined;
      if (position.entryId + left < ledger.entries) {
        const entry = await log.readOne({ ledgerId: position.ledgerId, entryId: (position.entryId + left) as EntryId });
        return entry && this.#remember(first, index, entry.payload);
      }
      left -= ledger.entries - position.entryId;
      const next = log.next({ ledgerId: position.ledgerId, entryId: (ledger.entries - 1) as EntryId });
      if (next.ledgerId === position.ledgerId) return undefined;
      position = next;
    }
  }

  /** A later append creates the log again. */
  async delete(): Promise<void> {
    const { topicLog, name } = this.#parts;
    await this.#closeLog();
    this.keptFrom = undefined;
    await topicLog.sideLogs.delete(name);
  }

  /** Never rejects. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#closeLog();
  }

  async #closeLog(): Promise<void> {
    const opening = this.#opening;
    this.#opening = undefined;
    const open = await opening?.catch(() => undefined);
    open?.giveUp();
    await open?.log.close().catch(() => {});
  }

  /** The copy does not keep the larger buffer alive that an entry may be a part of. */
  #remember(first: Position, index: number, entry: Buffer): Buffer {
    const copy = Buffer.allocUnsafeSlow(entry.length);
    copy.set(entry);
    this.#parts.cache.set(cacheKey(first, index), copy, { size: copy.length + cachedEntryOverheadBytes });
    return copy;
  }

  #open(): Promise<AwaitedAppends> {
    const { topicLog, name, rolloverMs } = this.#parts;
    if (this.#isClosed) return Promise.reject(managedLedgerErrors.CLOSED(name));
    if (this.#opening !== undefined) return this.#opening;
    const forget = (): void => {
      if (this.#opening === opening) this.#opening = undefined;
    };
    const options = { ...topicLog.options, bytesPerLedgerMax: 16 * 1024 * 1024, rolloverTimeMinMs: 0, rolloverTimeMaxMs: rolloverMs };
    const opening = topicLog.sideLogs.open(name, options).then((log) => {
      log.keepAfter = () => (this.keptFrom === undefined ? log.beforeFirst : justBefore(this.keptFrom));
      return new AwaitedAppends(log, forget);
    });
    opening.catch(forget);
    this.#opening = opening;
    return opening;
  }
}

function cacheKey(first: Position, index: number): string {
  return `${positionText(first)}+${index}`;
}
