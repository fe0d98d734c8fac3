import { encodeManagedCursorInfo, type ManagedCursorInfo } from '@daybook/proto';
import { storesAllBatchesKey } from '../managed-ledger-api.ts';
import type { LogContext } from '../settings.ts';
import { propertiesOf, storesChanges } from './cursor-changes.ts';
import type { RecoveredCursor } from './cursor-state.ts';

/** As many single acknowledgements as the record takes; those of an entry of a ledger are not bounded. */
const rangesMax = 1000;

/** While each flush writes the whole state, most cursors store only their oldest partly acknowledged batches. */
export function storesAllBatches(context: Pick<LogContext, 'features'>, { properties }: RecoveredCursor): boolean {
  return storesChanges(context) || properties.has(storesAllBatchesKey);
}

/** The record with the whole state in it, apart from users' texts. Undefined if it would be longer than `bytesMax`. */
export function withState(
  context: Pick<LogContext, 'features' | 'settings'>,
  bare: ManagedCursorInfo,
  cursor: RecoveredCursor,
  bytesMax: number = context.settings.cursorInlineBytesMax,
): ManagedCursorInfo | undefined {
  const { acks, records } = cursor;
  const individuallyDeleted = acks.ranges(rangesMax + 1);
  if (individuallyDeleted.length > rangesMax || records.all.size > bytesMax) return undefined;
  const [batchDeletions = [], further] = acks.batches.pages();
  if (further !== undefined && storesAllBatches(context, cursor)) return undefined;
  const state = {
    individuallyDeleted,
    batchDeletions,
    properties: propertiesOf(cursor),
    records: records.listOf(records.all.keys(), { omitsTexts: true }),
  };
  const info = { ...bare, ...state };
  return encodeManagedCursorInfo(info).length <= bytesMax ? info : undefined;
}
