import type { Cursor } from '../../storage/managed-ledger-api.ts';
import type { CursorProperty } from '../../storage/stored-state.ts';

/**
 * The cursor property that carries a subscription's time without consumers across unloads. It is a duration, so no two clocks are
 * compared, and an outage does not count. Persisted.
 */
const unusedMsKey: CursorProperty = 'daybook.unusedMs';

export function storedUnusedMs({ properties }: Pick<Cursor, 'properties'>): number {
  return Number(properties.get(unusedMsKey) ?? 0n);
}

export function storeUnusedMs(cursor: Cursor, unusedMs: number): void {
  if (unusedMs === 0 && !cursor.properties.has(unusedMsKey)) return;
  const properties = new Map(cursor.properties).set(unusedMsKey, BigInt(Math.floor(unusedMs)));
  if (unusedMs === 0) properties.delete(unusedMsKey);
  cursor.setProperties(properties);
}
