import { comparePositions, type Position } from '@daybook/proto';
import { beforeAll, type Cursor, keepsTrimmedKey, type ManagedLedger, precedesTrimmed } from '../../../storage/managed-ledger-api.ts';
import type { CursorProperty } from '../../../storage/stored-state.ts';

/* The cursor properties of a subscription that reads compacted. They are durable together with its acknowledgements. Persisted. */

/** Its *baseline*: it cannot have seen a key that was deleted up to this position, so it gets only later tombstones. */
const baselineLedgerKey: CursorProperty = 'daybook.baselineLedger';
const baselineEntryKey: CursorProperty = 'daybook.baselineEntry';
/** Releases 0.3.0 to 0.5.0 set this while a cursor had not finished the view. */
const owesViewKey: CursorProperty = 'daybook.readsCompacted';
const viewKeys: readonly string[] = [keepsTrimmedKey, owesViewKey, baselineLedgerKey, baselineEntryKey];

type Properties = ReadonlyMap<string, bigint>;

/** Undefined until the subscription has read compacted since it was created or moved. */
export function baselineOf({ properties }: Pick<Cursor, 'properties'>): Position | undefined {
  const ledgerId = properties.get(baselineLedgerKey);
  return ledgerId === undefined ? undefined : ({ ledgerId: Number(ledgerId), entryId: Number(properties.get(baselineEntryKey)) } as Position);
}

export function withBaseline(properties: Properties, { ledgerId, entryId }: Position): Map<string, bigint> {
  return new Map(properties).set(keepsTrimmedKey, 1n).set(baselineLedgerKey, BigInt(ledgerId)).set(baselineEntryKey, BigInt(entryId));
}

/** The properties of a cursor that starts afresh at `mark`. */
export function startingAt(log: ManagedLedger, mark: Position, properties: Properties = new Map()): Map<string, bigint> {
  const fresh = new Map([...properties].filter(([key]) => !viewKeys.includes(key)));
  return precedesTrimmed(log, mark) ? fresh.set(keepsTrimmedKey, 1n) : fresh;
}

/** The compacted view has entries for it that the log has lost, and which its backlog therefore does not count. */
export function awaitsView(log: ManagedLedger, { properties, markDelete }: Cursor): boolean {
  return properties.has(keepsTrimmedKey) && precedesTrimmed(log, markDelete);
}

/** The subscription is read without compaction, so trimmed entries count as acknowledged again. */
export function leaveView(cursor: Cursor): void {
  if (cursor.properties.has(keepsTrimmedKey)) cursor.setProperties(new Map([...cursor.properties].filter(([key]) => !viewKeys.includes(key))));
}

/** Migrates a cursor that 0.3.0 left before the end of the view: it starts again at the beginning, as it did there. */
export function migrateViewPosition(log: ManagedLedger, cursor: Cursor): void {
  const { properties, markDelete } = cursor;
  if (properties.get(owesViewKey) !== 1n) return;
  cursor.setProperties(new Map([...properties].filter(([key]) => key !== owesViewKey)));
  if (precedesTrimmed(log, markDelete) || comparePositions(markDelete, log.beforeFirst) > 0) return;
  cursor.setProperties(startingAt(log, beforeAll, properties));
  // A failure closes the log, and its next owner repeats this.
  if (cursor.properties.has(keepsTrimmedKey)) cursor.reset(beforeAll).catch(() => undefined);
}
