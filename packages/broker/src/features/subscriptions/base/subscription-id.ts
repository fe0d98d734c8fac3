import type { Random } from '@daybook/runtime';
import { filterProperty } from '../../../common/filters/message-filter.ts';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import type { CursorProperty } from '../../../storage/stored-state.ts';

/**
 * The incarnation of a subscription on a topic or partition: a cursor property, drawn when it is created and after each step of an
 * operation. A step applies only to the incarnation that was checked, so it is applied once. Persisted, from feature level 5 on.
 */
export const subscriptionIdKey: CursorProperty = 'daybook.subscriptionId';

/** 0 if it has none. */
export function subscriptionIdOf({ properties }: Pick<Cursor, 'properties'>): number {
  return Number(properties.get(subscriptionIdKey) ?? 0n);
}

export function withNewSubscriptionId(properties: Cursor['properties'], random: Random): Cursor['properties'] {
  return new Map(properties).set(subscriptionIdKey, BigInt(random.u32() + 1));
}

/** The cursor property of a subscription that a user token has used. Its user is often offline. Persisted. */
export const userMark: CursorProperty = 'daybook.user';

export function markAsUsers(cursor: Cursor): void {
  if (cursor.isDurable && !cursor.properties.has(userMark)) cursor.setProperties(new Map(cursor.properties).set(userMark, 1n));
}

/** The cursor property of a subscription whose first consumer may choose any filter: its creator, or the first one of a replicated copy. Persisted. */
export const awaitsFilterKey: CursorProperty = 'daybook.awaitsFilter';

/** Whether it is a user's subscription that has a filter, or is about to get one. */
export function hasUsersFilter(cursor: Pick<Cursor, 'properties' | 'notes'>): boolean {
  const { properties } = cursor;
  return properties.has(userMark) && (properties.has(awaitsFilterKey) || Boolean(cursor.notes.get(filterProperty)));
}
