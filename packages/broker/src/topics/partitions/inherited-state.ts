import { compactionKey, compactionWantedKey } from '../../features/compaction/compaction.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import { cursorPropertiesWhere, logPropertiesWhere } from '../../storage/stored-state.ts';

/* What a new partition or segment takes over from the others, in a growth, a split, a merge or a reconciliation. */

/** From the properties of those logs. The first one that has a property decides. */
export function inheritedLogProperties(logs: readonly ReadonlyMap<string, string>[]): Map<string, string> {
  const inherited = new Map(logs.toReversed().flatMap((properties) => [...logPropertiesWhere(properties, 'split', 'inherits')]));
  if (logs.some((properties) => properties.has(compactionKey))) inherited.set(compactionWantedKey, '');
  return inherited;
}

export function inheritedCursorProperties({ properties }: Pick<Cursor, 'properties'>): Map<string, bigint> {
  return cursorPropertiesWhere(properties, 'split', 'inherits');
}
