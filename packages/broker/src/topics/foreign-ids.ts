import { comparePositions, type Position } from '@daybook/proto';
import { topicErrors } from '../common/contract/errors.js';
import { type Cursor, type ManagedLedger, positionText } from '../storage/managed-ledger-api.js';

/**
 * Throws `TOPIC_FOREIGN_MESSAGE_ID` for an id that the log cannot have issued. Clients also name the entry after a ledger's last one,
 * and entries that have been trimmed. The start of an unknown ledger may be that of an empty one which the log has dropped, so it
 * passes if `cursor` is already beyond it.
 */
export function checkOwnId(log: ManagedLedger, topic: string, id: Position, cursor?: Cursor): void {
  const { beforeFirst, lastConfirmed } = log;
  if (comparePositions(id, beforeFirst) <= 0) return;
  const entriesCount = id.ledgerId === lastConfirmed.ledgerId ? lastConfirmed.entryId + 1 : log.ledger(id.ledgerId)?.entries;
  if (entriesCount !== undefined && id.entryId <= entriesCount) return;
  if (id.entryId <= 0 && cursor !== undefined && comparePositions(id, log.next(cursor.markDelete)) <= 0) return;
  throw topicErrors.FOREIGN_MESSAGE_ID(positionText(id), topic);
}
