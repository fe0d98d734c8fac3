import { type CursorState, origin, type TopicEnd, type TopicStart, type TransactionCut } from '../../common/contract/backups.ts';
import { type TransactionId, transactionIdParts } from '../../common/contract/transactions.ts';
import { justBefore } from '../../storage/managed-ledger-api.ts';
import { earliestOf } from '../../storage/position-order.ts';
import { stateKinds } from '../../storage/state-kinds.ts';

/*
 * A backup records its topics one after another, while transactions go on. It therefore has exactly the transactions of one cut, which
 * lies after every topic's start and before every topic's end: docs/internals/backups.md.
 */

/** Limits the size of a log's record. A position from before so many restores gives a `reset`. */
const sourcesMax = 16;

export function withoutAcknowledgements(cursor: CursorState): CursorState {
  return { ...cursor, markDelete: origin, acknowledged: [], batches: [] };
}

export function committedIn(cut: TransactionCut): (id: TransactionId) => boolean {
  const uncommitted = new Set(cut.flatMap((one) => one.uncommitted));
  return (id) => {
    const [coordinator, number] = transactionIdParts(id);
    return number < (cut[coordinator]?.nextNumber ?? 0) && !uncommitted.has(id);
  };
}

/** Adds the acknowledgements of the cut's transactions to a topic's start, and takes the messages of all others out of its end. */
export function atCut(start: TopicStart, end: TopicEnd, isIncluded: (id: TransactionId) => boolean): { start: TopicStart; end: TopicEnd } {
  const { committed = [] } = end;
  const later = committed.flatMap(({ id, positions }) => (isIncluded(id) ? [] : positions));
  const lastStable = later.reduce((found, position) => earliestOf(found, justBefore(position)), end.lastStable);
  const acks = Map.groupBy(
    committed.flatMap((one) => (isIncluded(one.id) ? one.acks : [])),
    ({ subscription }) => subscription,
  );
  const created = end.cursors?.filter(({ name }) => acks.has(name)) ?? [];
  const cursors = new Map([...created, ...start.cursors].map((cursor) => [cursor.name, cursor]));
  const withAcks = (cursor: CursorState): CursorState => ({
    ...cursor,
    committed: acks.get(cursor.name)?.map(({ message, isCumulative }) => ({ message, isCumulative })),
  });
  const sources = end.sources?.slice(0, sourcesMax).map((source) => ({ ...source, upTo: earliestOf(source.upTo, lastStable) }));
  const properties =
    sources === undefined ? end.properties : [...end.properties, [stateKinds.sources.logProperties[0], JSON.stringify(sources)] as const];
  return {
    start: { ...start, transactionMark: undefined, cursors: Array.from(cursors.values(), withAcks) },
    end: { ...end, lastStable, uncommitted: [...end.uncommitted, ...later], properties },
  };
}
