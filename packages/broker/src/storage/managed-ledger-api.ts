import type { BookieGroups } from '@daybook/ledger';
import { comparePositions, type EntryId, type LedgerId, type Position } from '@daybook/proto';
import type { LedgerChain } from './chain/ledger-chain.ts';
import type { BatchPart } from './cursors/batch-acks.ts';
import type { EntryFacts, EntryStamp } from './entry-stamp.ts';
import type { Offload, OffloadedLedger } from './offload/offload-api.ts';
import type { StorageMeter } from './storage-meter.ts';
import type { CursorProperty } from './stored-state.ts';

/** The name of a log begins with its tenant. */
export function tenantOfLog(log: string): string {
  const [tenant = ''] = log.split('/', 1);
  return tenant;
}

/** A cursor with this property stores all of its partly acknowledged batches, however many there are. Persisted. */
export const storesAllBatchesKey: CursorProperty = 'daybook.storesAllBatches';

/**
 * A cursor with this property keeps its position and acknowledgements in trimmed ledgers, whose entries live on in a
 * compacted view. Any other cursor counts trimmed entries as acknowledged. Persisted.
 */
export const keepsTrimmedKey: CursorProperty = 'daybook.keepsTrimmed';

/** Before every entry of every log. */
export const beforeAll = { ledgerId: 0, entryId: -1 } as Position;

/** The position directly before this one, whether or not an entry has it. */
export function justBefore({ ledgerId, entryId }: Position): Position {
  return { ledgerId, entryId: (entryId - 1) as EntryId };
}

/** True if entries after this position have been trimmed. */
export function precedesTrimmed({ lastTrimmed }: Pick<ManagedLedger, 'lastTrimmed'>, position: Position): boolean {
  return lastTrimmed !== undefined && comparePositions(position, lastTrimmed) < 0;
}

export interface SideLogs {
  open(name: string, options: ManagedLedgerOptions): Promise<ManagedLedger>;
  delete(name: string): Promise<void>;
}

export interface LogDescription {
  readonly properties: ReadonlyMap<string, string>;
  readonly isTerminated: boolean;
  /** The notes of each durable cursor, by its name. */
  readonly cursors: ReadonlyMap<string, ReadonlyMap<string, string>>;
}

/** On how many bookies a ledger lies, how many have each entry, and how many of those have synced it when it is acknowledged. */
export interface LedgerPlace {
  ensembleSize: number;
  writeQuorumSize: number;
  ackQuorumSize: number;
  /** Undefined: any bookies. */
  bookieGroups?: BookieGroups | undefined;
  /** The place of a segment in its scalable topic. Its ledgers carry it as a label, for a reconciliation. */
  hashRange?: { readonly start: number; readonly end: number } | undefined;
}

export interface ManagedLedgerOptions extends LedgerPlace {
  /** Roll when any is reached (and `rolloverTimeMinMs` has passed); also when idle. */
  entriesPerLedgerMax: number;
  bytesPerLedgerMax: number;
  rolloverTimeMinMs: number;
  rolloverTimeMaxMs: number;
}

export interface DelayedEntry {
  readonly position: Position;
  readonly dueMs: number;
  /** As stored. */
  readonly bytes: number;
}

/** Called in append order, per run of entries. */
export interface ManagedAppendListener {
  /**
   * Entries `first`..`first + count - 1` of one ledger are durable; they are the oldest `count` appends not yet answered.
   */
  appended(ledgerId: LedgerId, first: EntryId, count: number): void;
  /** These entries are durable, even if they were reported as failed. It is called before anybody can read them. */
  delayed?(entries: readonly DelayedEntry[]): void;
  /** The oldest `count` unanswered appends failed for good (they may exist all the same): publisher gets an error. */
  failed(count: number, error: Error): void;
  /** Another broker owns the log now, or it was closed: nothing more will be answered; close the topic. */
  fenced(error: Error): void;
}

type Extent = 'lastConfirmed' | 'beforeFirst' | 'entriesCount' | 'totalBytes' | 'ledgers' | 'ledger';
type Arithmetic = 'previous' | 'next' | 'countBetween' | 'ordinal' | 'bytesAfter' | 'positionBefore';

/** An endless log made of a chain of ledgers. */
export interface ManagedLedger extends Pick<LedgerChain, Extent | Arithmetic> {
  readonly name: string;
  /** Of appends without an answer. */
  readonly pendingBytes: number;
  /** The part of those that is delayed. */
  readonly pendingDelayedBytes: number;
  /** The cluster's next ledger gets this id or a higher one. */
  nextLedgerIdMin(): Promise<number>;
  /** The last entry that was trimmed: whoever has read it has missed nothing. */
  readonly lastTrimmed: Position | undefined;
  /** The log has never had an earlier ledger. Unknown after a restore, or if a release before 0.8.0 has trimmed it first. */
  readonly firstTrimmedLedgerId: LedgerId | undefined;
  /** Further entries get this time or a later one, also if this broker's clock is behind. It is not stored. */
  stampFrom(timeMs: number): void;
  /** The latest publish time among the trimmed entries. Unknown after a restore, or if a release before 0.7.0 has trimmed them. */
  readonly trimmedPublishTimeMs: number | undefined;
  /** Set once transactions have used the topic. {@link read} ignores it: readers apply `visibility.ts`. */
  visibility?: Visibility;
  readonly offload: Offload;
  /** Only for a log that takes no appends. From its first use until the log is closed, nothing is trimmed. */
  readonly restorer: LogRestorer;
  /** The logs that belong to this one, such as its compacted view. They share its lease. */
  readonly sideLogs: SideLogs;

  /** Set once, before the first append. */
  listen(listener: ManagedAppendListener): void;
  /** True at the byte bound: stop appending (stop reading sockets) until `onDrain`. */
  readonly isFull: boolean;
  /** Appends have timed out, but the current ledger may still store them. */
  readonly hasAppendsInDoubt?: boolean;
  onDrain(task: () => void): void;
  /** Holds for ledgers from now on; the present one makes room for such a one within seconds, when there are bookies for it. */
  options: ManagedLedgerOptions;
  readonly meter: StorageMeter;
  /** The hot path. The payload is copied; `LEDGER_TOO_LARGE` concerns this one alone. While a new ledger is being made, appends wait inside (bounded by the same bound). A ledger that fails is replaced and what was not acknowledged is sent again, in order. With `facts`, the entry gets a stamp. */
  append(payload: Uint8Array, facts?: EntryFacts): void;
  /** Entries after `after` in order, across ledgers, from the tail cache or the bookies: at least one if any is confirmed, else an empty list. */
  read(after: Position, limits: { entriesMax: number; bytesMax: number }): Promise<StoredEntry[]>;
  readOne(position: Position): Promise<StoredEntry | undefined>;
  /** Called (once per registration) when `lastConfirmed` moves beyond `after`, at once if it has already. */
  onAppended(after: Position, task: () => void): { stop(): void };
  /** The exact {@link bytesAfter}, which also corrects that estimate. Inside a ledger, it reads the entry from the bookies. */
  measureBytesAfter(position: Position): Promise<number>;
  /** A durable read position. Creates it at `initial`, with `properties`, when there is none of that name. */
  openCursor(name: string, initial: Position, properties?: ReadonlyMap<string, bigint>): Promise<Cursor>;
  /** A position in memory only; holds nothing back from trimming. */
  openTransientCursor(name: string, initial: Position, properties?: ReadonlyMap<string, bigint>): Cursor;
  /** The durable ones that are open. */
  readonly cursors: ReadonlyMap<string, Cursor>;
  /** After a failure, the cursor is gone until the log is opened again, unless `keepsOnFailure` is set. */
  deleteCursor(name: string, options?: { keepsOnFailure?: boolean }): Promise<void>;
  /** Ledgers with anything after this position are kept, whoever has passed them; undefined: the cursors alone decide. Each trim calls a function. */
  keepAfter: Position | ((isSpaceShort: boolean) => Position | undefined) | undefined;
  /** Drops whole ledgers that every durable cursor has passed, and {@link keepAfter} unless `isForced`. Also runs by itself. */
  trim(options?: TrimOptions): Promise<void>;
  /** If no entry is needed any more, drops all of them now instead of after the next rollover. */
  trimIfConsumed(options?: Pick<TrimOptions, 'isSpaceShort'>): Promise<void>;
  /** Texts kept with the log's record. */
  readonly properties: ReadonlyMap<string, string>;
  /** Durable when it resolves. Rejects with `MANAGED_LEDGER_PROPERTIES_TOO_LARGE`, `MANAGED_LEDGER_FENCED`, `MANAGED_LEDGER_CLOSED`. */
  setProperties(change: (properties: Map<string, string>) => void): Promise<void>;
  /** Closes the current ledger; the next append goes to a new one. */
  roll(): Promise<void>;
  /** The last entry there will ever be; undefined while the log is open for more. */
  readonly terminatedAt: Position | undefined;
  /** Durable when it resolves, with the last entry. Whoever calls it appends nothing from then on, and everything appended was answered. */
  terminate(): Promise<Position>;
  /** Resolves when the current trim ends, even in failure. That trim ignores cursors that open or move back meanwhile. */
  readonly trimInFlight?: Promise<void> | undefined;
  /** What `internalStats` shows (pulsar-api.md 2.7.6), without the topic-level parts. */
  internalStats(): ManagedLedgerStats;
  /** Cursors' states are made durable and written into the metadata, the current ledger is closed. Idempotent. */
  close(): Promise<void>;
  /** Closes and deletes everything. */
  delete(): Promise<void>;
}

/** A log, whether it is open here or not. */
export type ReadableLog = Pick<
  ManagedLedger,
  'lastConfirmed' | 'beforeFirst' | 'ledger' | 'previous' | 'next' | 'countBetween' | 'bytesAfter' | 'read' | 'readOne'
>;

/** A cursor, whether its log is open here or not. Only that of an open log changes. */
export type Acknowledgements = Pick<Cursor, 'name' | 'notes' | 'markDelete' | 'backlog' | 'isAcknowledged' | 'nextUnacknowledged'> &
  Partial<Pick<Cursor, 'watch' | 'records'>>;

export interface RestoredEntry {
  readonly payload: Uint8Array;
  readonly facts: EntryFacts;
}

/** Fills an empty log with the ledgers of a backup, under their original ids. After a rejection the log must be reopened. */
export interface LogRestorer {
  /** The last entry written. */
  readonly last: Position | undefined;
  /** The log takes over how far its source was trimmed, and is no longer terminated. */
  begin(lastTrimmed: Position | undefined): Promise<void>;
  /** Continues the ledger of {@link last}, or finishes that and begins a later one at entry 0. */
  write(ledgerId: LedgerId, entries: Iterable<RestoredEntry>): Promise<void>;
  /** The entries of the unfinished ledger that follow `after`. */
  read(after: Position, limits: { entriesMax: number; bytesMax: number }): Promise<StoredEntry[]>;
  /** Makes the last ledger readable. Until then, reopening the log drops it. */
  finish(): Promise<void>;
}

/** An acknowledged-by-bookies entry as stored: the payload is Pulsar's MessageMetadata + payload. */
export interface StoredEntry {
  readonly position: Position;
  readonly payload: Buffer;
  /** Absent if an older release or a mixed cluster stored the entry. */
  readonly stamp?: EntryStamp;
}

/**
 * What a subscription has consumed: everything up to the mark-delete position plus single entries above it. Changes are in memory at once and durable
 * within a second (also when nothing follows); never silently cut.
 */
export interface Cursor {
  readonly name: string;
  readonly isDurable: boolean;
  /** Every entry up to and including this one is acknowledged. */
  readonly markDelete: Position;
  /** The part of {@link markDelete} that survives a crash. */
  readonly storedMark: Position;
  /** Lets ledgers up to here be trimmed although they are unacknowledged. Not persisted. */
  releasedUpTo: Position | undefined;
  /** Entries not yet acknowledged, up to lastConfirmed. Trimmed ones never count. */
  readonly backlog: number;
  /** The same in messages. With batches it is an estimate, unless {@link countBacklog} has run since the last acknowledgement. */
  readonly backlogMessages: number;
  /** Makes {@link backlogMessages} exact. Stops reading when `isWanted` returns false. */
  countBacklog(isWanted?: () => boolean): Promise<void>;
  /** Returns false when it was acknowledged already, is trimmed, or never existed. */
  acknowledge(position: Position): boolean;
  /** Some messages of a batch of `size`; with the last one the entry is acknowledged. Returns how many were not acknowledged before. */
  acknowledgePart(position: Position, part: BatchPart, size: number): number;
  /** Which messages of a batch of `size` were acknowledged one by one. */
  acknowledgedPart(position: Position, size: number): readonly number[];
  /** The first messages of a batch of `size` that are not acknowledged. */
  unacknowledgedPart(position: Position, size: number, range: { from?: number; countMax: number }): number[];
  /** Everything up to and including `position`. */
  acknowledgeUpTo(position: Position): void;
  /** The confirmed entries in (after, upTo], which no consumer has had. It takes time by the word of the bitmap, not by the entry. */
  acknowledgeUnread(after: Position, upTo: Position): void;
  /** Adds the acknowledgements of another cursor of the same log: all, or those up to a position. */
  acknowledgeLike(other: Cursor, upTo?: Position): void;
  /** Puts an entry back into the backlog: these messages of a batch of `size`, or all of it. */
  unacknowledge(position: Position, indexes: readonly number[] | undefined, size: number): void;
  isAcknowledged(position: Position): boolean;
  /** The first stored entry after this position that is not acknowledged. */
  nextUnacknowledged(after: Position): Position | undefined;
  watch(watcher: CursorWatcher): { stop(): void };
  /** The newest batch of which only some messages are acknowledged. */
  readonly lastPartialBatch: Position | undefined;
  /** Moves the mark (back or forth) and forgets single acknowledgements: seek, skip all. Durable when it resolves. */
  reset(markDelete: Position): Promise<void>;
  /** Resolves once everything acknowledged so far is durable. */
  flush(): Promise<void>;
  readonly properties: ReadonlyMap<string, bigint>;
  /** Durable like acknowledgements: soon, and all at once. */
  setProperties(properties: ReadonlyMap<string, bigint>): void;
  /**
   * Values that are durable like acknowledgements. The string members of a JSON object count as users' texts, and are durable only
   * while a ledger can be written: the next owner finds the names of missing ones in the member `omitted`.
   */
  readonly records: Iterable<readonly [key: string, value: string]> & { readonly size: number; get(key: string): string | undefined };
  setRecord(key: string, value: string | undefined): void;
  /** Resolves once only deleted ledgers have the records that were removed. Rejects with `MANAGED_LEDGER_CURSOR_HISTORY_STAYS`. */
  dropHistory(): Promise<void>;
  /** Stores the properties and the mark in one write. Trimming keeps the entries after the old mark until that write is durable. */
  checkpoint(properties: ReadonlyMap<string, bigint>, upTo: Position): Promise<void>;
  /** Set if the properties are a snapshot. A trim that would stop at this cursor calls `release` first. */
  snapshots: { release(): Promise<void> } | undefined;
  /** Texts that users keep with a durable one. */
  readonly notes: ReadonlyMap<string, string>;
  /** Durable when it resolves. Rejects with `MANAGED_LEDGER_PROPERTIES_TOO_LARGE`. */
  setNotes(notes: ReadonlyMap<string, string>): Promise<void>;
  stats(): CursorStats;
}

/** It is called in the middle of a change, and may only read the cursor. */
export interface CursorWatcher {
  /** Messages from `first` to `last` may have been acknowledged. */
  acknowledged(first: Position, last: Position): void;
  /** Messages may be unacknowledged again, or the cursor has been closed. */
  reset(): void;
}

export interface CursorStats {
  markDeletePosition: Position;
  /** The first of them (10,000 at most). */
  individuallyDeletedRanges: readonly { after: Position; upTo: Position }[];
  individuallyDeletedRangesCount: number;
  properties: ReadonlyMap<string, bigint>;
  cursorLedgerId: LedgerId | undefined;
  cursorLedgerLastEntryId: EntryId;
  lastLedgerSwitchMs: number;
  state: 'Open' | 'NoLedger' | 'Closed';
}

export interface ManagedLedgerStats {
  entriesAddedCounter: number;
  numberOfEntries: number;
  totalBytes: number;
  currentLedgerEntries: number;
  currentLedgerBytes: number;
  lastLedgerCreatedMs: number;
  lastLedgerCreationFailureMs: number | undefined;
  /** Why the last ledger was left, or the next one cannot be made. */
  writeFailure: string | undefined;
  waitingCursorsCount: number;
  pendingAppendsCount: number;
  lastConfirmed: Position;
  state: 'LedgerOpened' | 'ClosingLedger' | 'CreatingLedger' | 'WriteFailed' | 'Fenced' | 'Terminated' | 'Closed';
  ledgers: readonly {
    ledgerId: LedgerId;
    storedIn?: LedgerId;
    entries: number;
    bytes: number;
    isUnderReplicated: boolean;
    offloaded?: OffloadedLedger;
  }[];
  cursors: ReadonlyMap<string, CursorStats>;
  /** Fewer bookies than configured take entries: E of the current ledger and what it should be. */
  ensemble: { size: number; configured: number };
}

/** The stored state of a log that is not open here. */
export interface StoredLog {
  readonly properties: ReadonlyMap<string, string>;
  readonly subscriptions: CursorBacklog[];
  readonly deadLetters: CursorBacklog | undefined;
  /** Those two kinds and the retention cursors, by name. */
  readonly cursors: ReadonlyMap<string, CursorBacklog>;
  readonly isTerminated: boolean;
  /** Undefined without entries. */
  readonly space: StoredSpace | undefined;
  /** Undefined if the log does not exist. Offloaded entries cannot be read. */
  readonly entries: ReadableLog | undefined;
  /** The entries after a position, as the backlog of a cursor with this name; undefined if there are none. */
  after(position: Position, name: string): Acknowledgements | undefined;
}

export interface TrimOptions {
  readonly isForced?: boolean;
  /** A forced trim keeps the entries after this position. */
  readonly upTo?: Position | undefined;
  /** A quota is nearly reached. The log sees for itself whether the bookies are nearly full. */
  readonly isSpaceShort?: boolean;
}

export interface StoredSpace {
  readonly bytes: number;
  /** The last entry of the oldest ledger. */
  readonly oldestLedgerEnd: Position;
  /** When the last entry of that ledger was stored; undefined while a subscription or a dead letter needs the ledger. */
  readonly acknowledgedStoredMs: number | undefined;
}

/** The stored state of a cursor whose log is not open here. */
export interface CursorBacklog extends Acknowledgements {
  readonly properties: ReadonlyMap<string, bigint>;
  /** Its ledger may have records that were removed since. */
  readonly hasLedger: boolean;
  countMessages(): Promise<number>;
}

export function positionText({ ledgerId, entryId }: Position): string {
  return `${ledgerId}:${entryId}`;
}

/** The entries that transactions hide. */
export interface Visibility {
  /** The first entry of the oldest open transaction. Nothing may be delivered from here on. */
  readonly heldFrom: Position | undefined;
  readonly aborted: { has(position: Position): boolean; after(position: Position): Iterable<Position> };
}

export interface OrphanOptions {
  /** Also removes ledgers that were trimmed a moment ago, and rejects if any orphan that may hold messages stays. */
  readonly isComplete?: boolean;
}
