import { comparePositions, type Position } from '@daybook/proto';
import { topicErrors } from '../../common/contract/errors.ts';
import { type Cursor, type ManagedLedger, positionText } from '../../storage/managed-ledger-api.ts';

/** Whether the log can have issued an id. Clients also name the entry after a ledger's last one, and entries that have been trimmed. */
export function isOwnId(log: ManagedLedger, id: Position): boolean {
  const { beforeFirst, lastConfirmed } = log;
  if (comparePositions(id, beforeFirst) <= 0) return true;
  const entriesCount = id.ledgerId === lastConfirmed.ledgerId ? lastConfirmed.entryId + 1 : log.ledger(id.ledgerId)?.entries;
  return entriesCount !== undefined && id.entryId <= entriesCount;
}

/** Like {@link checkOwnId}, for an id that must name a message. One before the first ledger passes only if the log has trimmed that far. */
export function checkOwnMessageId(log: ManagedLedger, topic: string, id: Position): void {
  const isTrimmed = log.lastTrimmed !== undefined && id.ledgerId <= log.lastTrimmed.ledgerId;
  const isBeforeLog = id.ledgerId < log.beforeFirst.ledgerId;
  if (isBeforeLog ? !isTrimmed : !isOwnId(log, id)) throw topicErrors.FOREIGN_MESSAGE_ID(positionText(id), topic);
}

/**
 * Throws `TOPIC_FOREIGN_MESSAGE_ID` for an id that the log cannot have issued. The start of an unknown ledger may be that of an empty
 * one which the log has dropped, so it passes if `cursor` is already beyond it.
 */
export function checkOwnId(log: ManagedLedger, topic: string, id: Position, cursor?: Cursor): void {
  if (isOwnId(log, id)) return;
  if (id.entryId <= 0 && cursor !== undefined && comparePositions(id, log.next(cursor.markDelete)) <= 0) return;
  throw topicErrors.FOREIGN_MESSAGE_ID(positionText(id), topic);
}
