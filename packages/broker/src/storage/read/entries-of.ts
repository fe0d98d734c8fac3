import type { Position } from '@daybook/proto';
import { comparePositions } from '@daybook/proto';
import type { ManagedLedger, StoredEntry } from '../managed-ledger-api.ts';

const readLimits = { entriesMax: 1000, bytesMax: 1024 * 1024 };

/** Up to and including `upTo`. */
export async function* entriesOf(log: ManagedLedger, after: Position, upTo: Position): AsyncGenerator<StoredEntry> {
  let position = after;
  while (comparePositions(position, upTo) < 0) {
    const entries = await log.read(position, readLimits);
    if (entries.length === 0) return;
    for (const entry of entries) {
      if (comparePositions(entry.position, upTo) > 0) return;
      yield entry;
      position = entry.position;
    }
  }
}
