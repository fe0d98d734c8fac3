import { comparePositions, type Position } from '@daybook/proto';
import { filterProperty, MessageFilter } from '../../common/filters/message-filter.ts';
import { storedFilterLimits } from '../../common/filters/parse-filter.ts';
import { type Cursor, type ManagedLedger, storesAllBatchesKey } from '../../storage/managed-ledger-api.ts';
import { latestOf } from '../../storage/position-order.ts';
import { withheldPrefix } from '../../storage/stored-state.ts';
import { type FilterSearch, giveBack, unacknowledgedMatches } from './filter-changes.ts';
import { filterIn } from './subscription-filter.ts';

/*
 * A user's token may be narrower for a while. Its filter acknowledges what it rejects, like any other. So a second cursor keeps the
 * acknowledgements from before, and a later token gets back the messages that were due under the earlier filters. Its notes hold the union
 * of those filters.
 */

/** A note of that cursor: the end of the backlog that it keeps stored, as JSON. Later messages stay only as long as others. Persisted. */
const backlogEndKey = 'daybook.backlogEnd';

export function withheldCursorOf(log: ManagedLedger, subscription: string): Cursor | undefined {
  return log.cursors.get(withheldPrefix + subscription);
}

/** For such a cursor with a withheld backlog: the position after which that lies. */
export function withheldAfter(cursor: Pick<Cursor, 'name' | 'markDelete' | 'notes'>): Position | undefined {
  const end = cursor.name.startsWith(withheldPrefix) ? cursor.notes.get(backlogEndKey) : undefined;
  return end !== undefined && comparePositions(cursor.markDelete, JSON.parse(end) as Position) < 0 ? cursor.markDelete : undefined;
}

/** Runs `change`, which gives a user's subscription the filter `next` in place of `present`. Each step can be repeated after a crash. */
export async function withholding(
  search: FilterSearch,
  cursor: Cursor,
  { present, next }: Record<'present' | 'next', MessageFilter | undefined>,
  change: () => Promise<void>,
): Promise<void> {
  const { log } = search;
  const earlier = withheldCursorOf(log, cursor.name);
  const dueBefore = earlier === undefined ? present : filterIn(earlier.notes);
  if (earlier !== undefined && present !== undefined) await giveBack(search, { from: earlier, to: cursor }, rejectedBy(present, dueBefore));
  const due = dueBefore && present && union(dueBefore, present);
  const isNarrower = next !== undefined && (due === undefined || !next.includes(due));
  if (isNarrower) await keepAcknowledgements(search, cursor, due, rejectedBy(next, due));
  await change();
  if (!isNarrower && earlier !== undefined) await log.deleteCursor(earlier.name);
}

async function keepAcknowledgements(search: FilterSearch, cursor: Cursor, due: MessageFilter | undefined, rejected: MessageFilter): Promise<void> {
  const { log } = search;
  let first: Position | undefined;
  let last: Position | undefined;
  for await (const { position } of unacknowledgedMatches(search, cursor, rejected)) {
    first ??= position;
    last = position;
  }
  const withheld = await log.openCursor(withheldPrefix + cursor.name, cursor.markDelete, new Map([[storesAllBatchesKey, 1n]]));
  const notes = new Map<string, string>();
  if (due !== undefined) notes.set(filterProperty, due.text);
  if (last !== undefined) notes.set(backlogEndKey, JSON.stringify(last));
  const isReset = withheld.reset(latestOf(cursor.markDelete, first && log.previous(first)));
  withheld.acknowledgeLike(cursor);
  await Promise.all([isReset, withheld.setNotes(notes)]);
}

/** Matches what `due` accepts and `filter` rejects. */
function rejectedBy(filter: MessageFilter, due: MessageFilter | undefined): MessageFilter {
  return due?.and(filter.negated()) ?? filter.negated();
}

/** Undefined, which accepts everything, if the union is too long to be stored. */
function union(one: MessageFilter, other: MessageFilter): MessageFilter | undefined {
  const both = MessageFilter.anyOf([one, other]);
  return both.text.length <= storedFilterLimits.lengthMax ? both : undefined;
}
