import type { Position } from '@daybook/proto';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import type { CursorProperty } from '../../../storage/stored-state.ts';
import { positionIn, withPosition } from '../base/position-property.ts';

/*
 * A filter is on trial until the subscription acknowledges a message under it. A misspelt filter matches nothing, so the filter
 * that replaces it judges the same messages again.
 */

/** Among the cursor properties: the position after which the filter on trial has rejected messages. Persisted. */
const trialKey: CursorProperty = 'daybook.filterTrial';
const ledgerKey = `${trialKey}.ledger`;

export function filterTrialStart({ properties }: Cursor): Position | undefined {
  return positionIn(properties, trialKey);
}

export function beginFilterTrial(cursor: Cursor, start: Position): void {
  cursor.setProperties(withPosition(cursor.properties, trialKey, start));
}

export function endFilterTrial(cursor: Cursor): void {
  if (cursor.properties.has(ledgerKey)) cursor.setProperties(new Map([...cursor.properties].filter(([key]) => !key.startsWith(trialKey))));
}
