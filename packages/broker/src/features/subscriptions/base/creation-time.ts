import type { Cursor } from '../../../storage/managed-ledger-api.js';

/** The cursor property with the time at which a subscription was created on its topic or partition. Persisted. */
export const createdMsKey = 'daybook.createdMs';

export function withCreationTime(properties: Cursor['properties'], wallMs: number): Cursor['properties'] {
  return new Map(properties).set(createdMsKey, BigInt(Math.floor(wallMs)));
}

/** Undefined if an earlier release has created it. */
export function createdMsOf({ properties }: Pick<Cursor, 'properties'>): number | undefined {
  return properties.has(createdMsKey) ? Number(properties.get(createdMsKey)) : undefined;
}
