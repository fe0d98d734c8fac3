import { decoding, Malformed, protoErrors } from './errors.ts';
import { type LedgerId, ledgerId, type Position } from './ids.ts';
import type { KeyValue } from './message/metadata.ts';
import { MessageFormat } from './message-format.ts';

/*
 * Records of managed ledgers and their cursors; fields of a later version are kept in `unknown`. All decoders throw `PROTO_MANAGED_LEDGER_MALFORMED`.
 */

/** One ledger of the chain. */
export interface LedgerInfo {
  readonly ledgerId: LedgerId;
  /** Undefined while the ledger is open. */
  readonly entries: number | undefined;
  /** Bytes of all payloads. */
  readonly size: number | undefined;
  /** When it was closed; 0 while it is open. */
  readonly timestampMs: number | undefined;
  /** The broker's stamp of its last entry; undefined while it is open, and if an older release closed it. */
  readonly lastStamp?:
    | {
        readonly storedAtMs: number;
        readonly messagesCount: number;
        readonly publishTimeMaxMs: number;
        readonly hasChunks: boolean;
        /** Whether the ledger has delayed entries; undefined if that was not recorded. */
        readonly hasDelays?: boolean | undefined;
      }
    | undefined;
  /** Of a ledger that was restored from a backup: the original's id, which its entries keep in their positions. */
  readonly restoredId?: LedgerId | undefined;
  readonly unknown?: Uint8Array;
}

/** Ledgers of the chain that a record of their own lists: all of it from `first` to `last`. */
export interface LedgerRange {
  readonly first: LedgerId;
  readonly last: LedgerId;
}

export interface ManagedLedgerInfo {
  /** In the order of the chain; the newest of it, when `older` is not empty. */
  readonly ledgers: readonly LedgerInfo[];
  readonly terminatedPosition: Position | undefined;
  readonly properties: readonly KeyValue[];
  /** The log is gone, and its ledgers and records are being removed. */
  readonly isDeleting: boolean;
  /** In order, all before `ledgers`. */
  readonly older: readonly LedgerRange[];
  /** What `older` has before this ledger was trimmed; undefined: nothing of it. */
  readonly firstLedgerId: LedgerId | undefined;
  /** The last entry that was trimmed; undefined: none was, as far as this record knows. */
  readonly lastTrimmed: Position | undefined;
  /** The latest publish time up to the end of that ledger. It is outdated unless the ledger is that of `lastTrimmed`. */
  readonly trimmedTime?: { readonly ledgerId: LedgerId; readonly publishTimeMaxMs: number } | undefined;
  /** The first ledger that the log has ever had. It is set by the first trim, unless a release before 0.8.0 has made that. */
  readonly firstTrimmedLedgerId?: LedgerId | undefined;
  readonly unknown?: Uint8Array;
}

/** A log without anything. */
export const emptyManagedLedgerInfo: ManagedLedgerInfo = {
  ledgers: [],
  terminatedPosition: undefined,
  properties: [],
  isDeleting: false,
  older: [],
  firstLedgerId: undefined,
  lastTrimmed: undefined,
};

export function newLedgerInfo(id: LedgerId): LedgerInfo {
  return { ledgerId: id, entries: undefined, size: undefined, timestampMs: 0 };
}

const ledgerFormat = new MessageFormat<Omit<ManagedLedgerInfo, 'isDeleting'> & { isDeleting: true | undefined }>('records', 'ManagedLedgerInfo');

export function encodeManagedLedgerInfo(info: ManagedLedgerInfo): Buffer {
  return ledgerFormat.encode({ ...info, isDeleting: info.isDeleting || undefined });
}

export function decodeManagedLedgerInfo(bytes: Uint8Array): ManagedLedgerInfo {
  return decodeRecord('ManagedLedgerInfo', () => {
    const info = ledgerFormat.decode(bytes);
    return { ...info, isDeleting: info.isDeleting === true };
  });
}

/** Acknowledged entries above the mark: `lower` is excluded, `upper` included. An entry id of -1 is before the first. */
export interface MessageRange {
  readonly lower: Position;
  readonly upper: Position;
}

export interface LongProperty {
  readonly name: string;
  readonly value: bigint;
}

/** Which messages of a batch are still to be acknowledged: one bit each, words of 64. */
export interface BatchDeletion {
  readonly position: Position;
  readonly deleteSet: readonly bigint[];
}

/** Acknowledged entries of a ledger: bit n of the 64-bit words stands for entry n. */
export interface EntryBitmap {
  readonly ledgerId: LedgerId;
  readonly words: readonly bigint[];
}

/** What a cursor has acknowledged. */
interface CursorState {
  readonly individuallyDeleted: readonly MessageRange[];
  readonly properties: readonly LongProperty[];
  readonly batchDeletions: readonly BatchDeletion[];
  readonly records?: string | undefined;
  readonly unknown?: Uint8Array;
}

/** Where in the metadata a cursor's state is: `count` pages with this id, and then the tail. */
export interface CursorPages {
  readonly id: string;
  readonly count: number;
  readonly tail: Uint8Array;
}

export interface ManagedCursorInfo extends CursorState {
  /** The ledger that holds the state, or beside {@link pages} the texts of its records. Without either, the state is in this record. */
  readonly cursorLedgerId: LedgerId | undefined;
  readonly pages?: CursorPages | undefined;
  /** Undefined: not in this record. */
  readonly markDelete: Position | undefined;
  readonly lastActiveMs: number | undefined;
  readonly cursorProperties: readonly KeyValue[];
}

type StoredCursorInfo = Omit<ManagedCursorInfo, 'cursorLedgerId' | 'markDelete' | 'pages'> & {
  cursorLedgerId: number;
  pages?: (CursorPages & { textsLedgerId?: LedgerId | undefined }) | undefined;
  markDeleteLedgerId: Position['ledgerId'] | undefined;
  markDeleteEntryId: Position['entryId'] | undefined;
};
const cursorFormat = new MessageFormat<StoredCursorInfo>('records', 'ManagedCursorInfo');

const inRecord = -1;
/** A reader that knows no pages refuses this location, so it cannot take the record for the whole state. */
const inPages = -2;

export function encodeManagedCursorInfo({ cursorLedgerId, markDelete, pages, ...info }: ManagedCursorInfo): Buffer {
  const location =
    pages === undefined
      ? { cursorLedgerId: cursorLedgerId ?? inRecord }
      : { cursorLedgerId: inPages, pages: { ...pages, textsLedgerId: cursorLedgerId } };
  return cursorFormat.encode({ ...info, ...location, markDeleteLedgerId: markDelete?.ledgerId, markDeleteEntryId: markDelete?.entryId });
}

export function decodeManagedCursorInfo(bytes: Uint8Array): ManagedCursorInfo {
  return decodeRecord('ManagedCursorInfo', () => {
    const { cursorLedgerId, markDeleteLedgerId, markDeleteEntryId, pages, ...info } = cursorFormat.decode(bytes);
    if (pages === undefined ? cursorLedgerId < inRecord : cursorLedgerId !== inPages) throw new Malformed('the location of the state is missing');
    if ((markDeleteLedgerId === undefined) !== (markDeleteEntryId === undefined)) throw new Malformed('a position is not complete');
    const markDelete = markDeleteLedgerId === undefined ? undefined : ({ ledgerId: markDeleteLedgerId, entryId: markDeleteEntryId } as Position);
    checkPositions(info, markDelete);
    if (pages === undefined) return { ...info, cursorLedgerId: cursorLedgerId === inRecord ? undefined : ledgerId(cursorLedgerId), markDelete };
    const { textsLedgerId, ...rest } = pages;
    return { ...info, cursorLedgerId: textsLedgerId, pages: rest, markDelete };
  });
}

/** From entry 0 of the ledger on, the lengths of a gap and of a run of entries alternate. */
export interface EntryRuns {
  readonly ledgerId: LedgerId;
  readonly lengths: readonly number[];
}

export interface CursorChanges {
  /** In a ledger: the last entry of the whole state that the changes follow. */
  readonly stateEntryId?: number | undefined;
  readonly acknowledged: readonly EntryRuns[];
  /** The entry's properties replace the earlier ones. */
  readonly hasProperties?: boolean | undefined;
}

/** What a cursor says about itself: an entry of its ledger. */
export interface CursorPosition extends CursorState {
  readonly markDelete: Position;
  readonly bitmaps: readonly EntryBitmap[];
  readonly recordsFrom?: number | undefined;
  /** Set if the entry has only what has changed. */
  readonly changes?: CursorChanges | undefined;
}

const positionFormat = new MessageFormat<Omit<CursorPosition, 'markDelete'> & Position>('records', 'CursorPosition');

export function encodeCursorPosition({ markDelete, ...state }: CursorPosition): Buffer {
  return positionFormat.encode({ ...state, ...markDelete });
}

export function decodeCursorPosition(bytes: Uint8Array): CursorPosition {
  return decodeRecord('PositionInfo', () => {
    const { ledgerId, entryId, ...state } = positionFormat.decode(bytes);
    const markDelete = { ledgerId, entryId };
    checkPositions(state, markDelete);
    return { ...state, markDelete };
  });
}

function checkPositions({ individuallyDeleted, batchDeletions }: CursorState, markDelete: Position | undefined): void {
  const isWrong = (position: Position): boolean => position.entryId < -1;
  if (
    (markDelete !== undefined && isWrong(markDelete)) ||
    individuallyDeleted.some(({ lower, upper }) => isWrong(lower) || isWrong(upper)) ||
    batchDeletions.some(({ position }) => isWrong(position))
  ) {
    throw new Malformed('an entry id is below -1');
  }
}

function decodeRecord<T>(record: string, decode: () => T): T {
  return decoding((detail) => protoErrors.MANAGED_LEDGER_MALFORMED(record, detail), decode);
}
