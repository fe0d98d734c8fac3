import { type Cursor, isBrokersCursor } from './managed-ledger-api.ts';

/** Marks a replicator's cursor: earlier releases allowed subscriptions with such names. 0 until an incarnation is drawn. Persisted. */
export const incarnationKey = 'daybook.incarnation';

export function isReplicatorCursor({ properties }: Pick<Cursor, 'properties'>): boolean {
  return properties.has(incarnationKey);
}

export function isSubscriptionCursor(cursor: Pick<Cursor, 'name' | 'properties'>): boolean {
  return !isBrokersCursor(cursor.name) && !isReplicatorCursor(cursor);
}
