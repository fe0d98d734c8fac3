import { entryId, type Position } from '@daybook/proto';
import type { ManagedLedger } from '../managed-ledger-api.ts';

/** Finds the log's current entries by their numbers, counted from 1. Number 0 is the position before the first. */
export function positionFinder(log: ManagedLedger): (number: number) => Position {
  const ledgers = log.ledgers();
  return (number) => {
    let rest = number;
    for (const { ledgerId, entries } of rest > 0 ? ledgers : []) {
      if (rest <= entries) return { ledgerId, entryId: entryId(rest - 1) };
      rest -= entries;
    }
    return number === 0 ? log.beforeFirst : log.lastConfirmed;
  };
}
