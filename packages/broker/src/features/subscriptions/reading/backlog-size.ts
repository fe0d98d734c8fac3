import { filterProperty } from '../../../common/filters/message-filter.ts';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import { waitingCursor } from '../../../storage/stored-state.ts';

export type CursorChoice = (cursor: Cursor) => boolean;

export function isFiltered({ notes }: Pick<Cursor, 'notes'>): boolean {
  return Boolean(notes.get(filterProperty));
}

/** Whether only a share of the entries after its mark counts as its backlog's size: not those that its filter has rejected, or that have stopped waiting. */
export function countsByShare(cursor: Pick<Cursor, 'name' | 'notes'>): boolean {
  return isFiltered(cursor) || cursor.name === waitingCursor;
}
