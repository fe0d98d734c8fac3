import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { LogProperty } from '../../storage/stored-state.ts';

/* Other clusters keep announcing a replicated subscription that was deleted here. Only a later generation creates it again. */

/** The log property that lists them, as JSON. Persisted. */
export const deletedSubscriptionsKey: LogProperty = '#deletedSubscriptions';

type Deletion = readonly [name: string, generation: number];

/** The oldest deletions beyond this are forgotten, which leaves the log's properties room for others. */
const recordBytesMax = 32 * 1024;

/** -1 if no replicated subscription of this name was deleted. */
export function deletedGeneration({ properties }: Pick<ManagedLedger, 'properties'>, name: string): number {
  return deletionsIn(properties).find(([deleted]) => deleted === name)?.[1] ?? -1;
}

/** Must resolve before the cursor is deleted. */
export function recordDeletion(log: ManagedLedger, name: string, generation: number): Promise<void> {
  return log.setProperties((properties) => {
    const others = deletionsIn(properties).filter(([deleted]) => deleted !== name);
    const newest: Deletion = [name, Math.max(generation, deletedGeneration({ properties }, name))];
    let bytes = 0;
    const kept = [newest, ...others].filter((deletion) => {
      bytes += Buffer.byteLength(JSON.stringify(deletion));
      return bytes <= recordBytesMax;
    });
    properties.set(deletedSubscriptionsKey, JSON.stringify(kept));
  });
}

/** Newest first. */
function deletionsIn(properties: ReadonlyMap<string, string>): Deletion[] {
  return JSON.parse(properties.get(deletedSubscriptionsKey) ?? '[]') as Deletion[];
}
