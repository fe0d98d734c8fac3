import type { EntryId, LedgerId, Position } from '@daybook/proto';
import type { Cursor } from '../../../storage/managed-ledger-api.js';

/*
 * A filter is on trial until the subscription acknowledges a message under it. A misspelt filter matches nothing, so the filter
 * that replaces it judges the same messages again.
 */

/** Cursor properties: the position after which the filter on trial has rejected messages. Persisted. */
const ledgerKey = 'daybook.filterTrial.ledger';
const entryKey = 'daybook.filterTrial.entry';

export function filterTrialStart({ properties }: Cursor): Position | undefined {
  if (!properties.has(ledgerKey)) return undefined;
  return { ledgerId: Number(properties.get(ledgerKey)) as LedgerId, entryId: Number(properties.get(entryKey)) as EntryId };
}

export function beginFilterTrial(cursor: Cursor, { ledgerId, entryId }: Position): void {
  cursor.setProperties(new Map(cursor.properties).set(ledgerKey, BigInt(ledgerId)).set(entryKey, BigInt(entryId)));
}

export function endFilterTrial(cursor: Cursor): void {
  if (cursor.properties.has(ledgerKey))
    cursor.setProperties(new Map([...cursor.properties].filter(([key]) => key !== ledgerKey && key !== entryKey)));
}
