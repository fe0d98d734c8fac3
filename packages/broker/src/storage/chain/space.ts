import type { BookieRegistry } from '@daybook/metadata';
import type { ManagedLedgerOptions } from '../managed-ledger-api.ts';

/** Bookies are up, but too few of them take entries, most likely as their disks are full. */
export function isOutOfSpace({ ackQuorumSize }: Pick<ManagedLedgerOptions, 'ackQuorumSize'>, registry: BookieRegistry): boolean {
  const bookies = registry.list();
  return bookies.length >= ackQuorumSize && bookies.filter(({ isWritable }) => isWritable).length < ackQuorumSize;
}

/** A new ledger needs a bookie that is nearly full. Apache bookies do not report that, so they count once they are read-only. */
export function isLowOnSpace({ ensembleSize }: Pick<ManagedLedgerOptions, 'ensembleSize'>, registry: BookieRegistry): boolean {
  const bookies = registry.list();
  if (!bookies.some(({ isWritable, isNearlyFull, isApache }) => isNearlyFull || (isApache && !isWritable))) return false;
  return bookies.filter(({ isWritable, isNearlyFull }) => isWritable && !isNearlyFull).length < ensembleSize;
}
