import { filterProperty } from '../../../common/filters/message-filter.ts';
import type { Cursor, ManagedLedger } from '../../../storage/managed-ledger-api.ts';
import { waitingCursor } from '../../../storage/stored-state.ts';

export type CursorChoice = (cursor: Pick<Cursor, 'notes'>) => boolean;

export function isFiltered({ notes }: Pick<Cursor, 'notes'>): boolean {
  return Boolean(notes.get(filterProperty));
}

/** The share of the entries after a cursor's mark that count as its backlog's size. Those that its filter has rejected, or that have stopped waiting, do not. */
export function backlogShare(log: ManagedLedger, cursor: Cursor): number {
  return isFiltered(cursor) || cursor.name === waitingCursor
    ? cursor.backlog / Math.max(1, log.countBetween(cursor.markDelete, log.lastConfirmed))
    : 1;
}

/** Estimates the size of a backlog, as quotas and statistics count it. */
export function backlogBytesOf(log: ManagedLedger, cursor: Cursor): number {
  return Math.round(log.bytesAfter(cursor.markDelete) * backlogShare(log, cursor));
}
