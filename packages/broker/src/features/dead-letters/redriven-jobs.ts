import type { Position } from '@daybook/proto';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { LogProperty } from '../../storage/stored-state.ts';

/** Spares most topics the search for redriven jobs, and with it a key index. Persisted. */
const redrivenKey: LogProperty = '#redriven';

/** The position after which the log may have redriven jobs. Undefined if it has none. */
export function redrivenAfter({ properties }: ManagedLedger): Position | undefined {
  const stored = properties.get(redrivenKey);
  return stored === undefined ? undefined : (JSON.parse(stored) as Position);
}

/** Call before such a job is stored. */
export async function expectRedriven(log: ManagedLedger): Promise<void> {
  if (log.properties.has(redrivenKey)) return;
  const { ledgerId, entryId } = log.lastConfirmed;
  await log.setProperties((all) => all.getOrInsert(redrivenKey, JSON.stringify({ ledgerId, entryId })));
}
