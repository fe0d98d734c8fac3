import type { EntryId, LedgerId, Position } from '@daybook/proto';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';

type Properties = Cursor['properties'];

/** Reads a position from the cursor properties `NAME.ledger` and `NAME.entry`. */
export function positionIn(properties: Properties, name: string): Position | undefined {
  const ledgerId = properties.get(`${name}.ledger`);
  return ledgerId === undefined ? undefined : { ledgerId: Number(ledgerId) as LedgerId, entryId: Number(properties.get(`${name}.entry`)) as EntryId };
}

export function withPosition(properties: Properties, name: string, { ledgerId, entryId }: Position): Properties {
  return new Map(properties).set(`${name}.ledger`, BigInt(ledgerId)).set(`${name}.entry`, BigInt(entryId));
}
