import type { Random } from '@daybook/runtime';
import type { Cursor } from '../../../storage/managed-ledger-api.js';

/**
 * The incarnation of a subscription on a topic or partition: a cursor property, drawn when it is created and after each step of an
 * operation. A step applies only to the incarnation that was checked, so it is applied once. Persisted, from feature level 5 on.
 */
export const subscriptionIdKey = 'daybook.subscriptionId';

/** 0 if it has none. */
export function subscriptionIdOf({ properties }: Pick<Cursor, 'properties'>): number {
  return Number(properties.get(subscriptionIdKey) ?? 0n);
}

export function withNewSubscriptionId(properties: Cursor['properties'], random: Random): Cursor['properties'] {
  return new Map(properties).set(subscriptionIdKey, BigInt(random.u32() + 1));
}

/** The cursor property of a subscription that a user token has used. Its user is often offline. Persisted. */
export const userMark = 'daybook.user';
