import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import type { CursorProperty } from '../../../storage/stored-state.ts';

/** When a subscription was created on its topic or partition. */
export interface Creation {
  readonly wallMs: number;
  /** Every ledger that was created afterwards has at least this id, whatever the brokers' clocks say. */
  readonly nextLedgerId: number;
}

/** The cursor properties that hold it. Persisted. */
export const creationKeys = ['daybook.createdMs', 'daybook.createdBeforeLedger'] as const satisfies CursorProperty[];

export function withCreation(properties: Cursor['properties'], { wallMs, nextLedgerId }: Creation): Cursor['properties'] {
  return new Map(properties).set(creationKeys[0], BigInt(Math.floor(wallMs))).set(creationKeys[1], BigInt(nextLedgerId));
}

/** Undefined if an earlier release has created it. */
export function creationOf({ properties }: Pick<Cursor, 'properties'>): Creation | undefined {
  const [wallMs, nextLedgerId = 0n] = creationKeys.map((key) => properties.get(key));
  return wallMs === undefined ? undefined : { wallMs: Number(wallMs), nextLedgerId: Number(nextLedgerId) };
}
