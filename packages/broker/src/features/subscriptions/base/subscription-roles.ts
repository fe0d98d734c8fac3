import { createHash } from 'node:crypto';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import type { CursorProperty } from '../../../storage/stored-state.ts';

/**
 * The roles that have used a subscription: a cursor property with a Bloom filter of their names, so that any number of roles
 * takes the same space. A false match only waives a guard against accidents. Persisted.
 */
export const rolesKey: CursorProperty = 'daybook.roles';
const filterBits = 52;

function bitsOf(role: string): bigint {
  const hashes = createHash('sha256').update(role).digest().subarray(0, 4);
  return hashes.reduce((bits, hash) => bits | (1n << BigInt(hash % filterBits)), 0n);
}

export function isUsedBy({ properties }: Pick<Cursor, 'properties'>, roles: readonly string[]): boolean {
  const filter = properties.get(rolesKey) ?? 0n;
  return roles.map(bitsOf).some((bits) => (filter & bits) === bits);
}

export function withRole(properties: Cursor['properties'], role: string | undefined): Cursor['properties'] {
  return role === undefined ? properties : new Map(properties).set(rolesKey, (properties.get(rolesKey) ?? 0n) | bitsOf(role));
}

export function recordRole(cursor: Cursor, role: string | undefined): void {
  if (role !== undefined && cursor.isDurable && !isUsedBy(cursor, [role])) cursor.setProperties(withRole(cursor.properties, role));
}
