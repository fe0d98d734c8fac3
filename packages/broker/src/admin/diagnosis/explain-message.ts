import { comparePositions, type Position } from '@daybook/proto';
import { bytesText, durationText } from '@daybook/runtime/internal';
import type { AgeLimits } from '../../cluster/policies/ageing.ts';
import type { MessageRef } from '../../common/contract/dead-letters.ts';
import type { Reason } from '../../common/contract/explanation.ts';
import { withheldAfter } from '../../features/subscriptions/withheld-messages.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import {
  compactionCursor,
  deadLetterCursor,
  isReplicatorCursor,
  isSubscriptionCursor,
  stateOfCursor,
  withheldPrefix,
} from '../../storage/stored-state.ts';
import { stateOf, waitingAfter } from '../../topics/base/retention-rule.ts';
import { counted } from './findings.ts';

const namedMax = 10;

/** What keeps a stored entry. A ledger is trimmed as a whole, so a cursor that has passed the entry may still keep it. */
export function explainMessage(
  log: ManagedLedger,
  position: Position,
  { retention }: AgeLimits,
  nowMs: number,
  batch?: MessageRef['batch'],
): Reason[] {
  const cursors = [...log.cursors.values()].filter(({ isDurable }) => isDurable);
  const behind = cursors.filter((cursor) => !cursor.isAcknowledged(position));
  const reasons: Reason[] = [];
  const add = (applies: boolean, code: string, text: string, wayOut?: string): void => void (applies && reasons.push({ code, text, wayOut }));
  const state = stateOf(log, position, nowMs - retention.ageMs);
  const owed = state === 'owed' ? behind.filter(isSubscriptionCursor) : [];
  const done = owed.filter((cursor) => batch !== undefined && cursor.acknowledgedPart(position, batch.size).includes(batch.index));
  const owing = owed.filter((cursor) => !done.includes(cursor));
  add(owing.length > 0, 'unacknowledged', `it is in the backlog of ${namesOf(owing)}`, 'consume it, clear the backlog or delete the subscription');
  add(
    done.length > 0,
    'batch',
    `it is acknowledged by ${namesOf(done)}, but others of its batch are unacknowledged`,
    'consume the rest of the batch',
  );
  const withheld = behind.filter(withheldAfter).map(({ name }) => ({ name: name.slice(withheldPrefix.length) }));
  const narrower = `a narrower token withholds this or an earlier message from ${namesOf(withheld)}`;
  add(state === 'withheld', 'withheld', narrower, 'widen the token, clear the backlog or delete the subscription');
  const isLetter = behind.some(({ name }) => name === deadLetterCursor);
  add(isLetter, 'pending-dead-letter', 'it is a pending dead letter', 'move it back, consume it or truncate the topic');
  add(behind.some(isReplicatorCursor), 'replication', 'it has not reached every remote cluster');
  const isUncompacted = behind.some(({ name }) => name === compactionCursor);
  add(isUncompacted, 'compaction', 'it has not been compacted yet');
  const awaitsSnapshot = behind.some((cursor) => stateOfCursor(cursor).fullDisk === 'passes when full');
  add(awaitsSnapshot, 'deduplication', 'deduplication needs it until its next snapshot');
  if (reasons.length > 0) return reasons;
  if (retention.isDefault && state === 'waiting') {
    add(true, 'no-subscription', 'it waits for a subscription that is due it', 'consume it, or set a retention or a TTL');
    return reasons;
  }
  const isPassed = retention.isDefault === true && state === 'passed-over';
  const passed = 'it lies in a range that a subscription has passed over, which the default retention keeps for seven days whatever its size';
  add(isPassed, 'passed-over', passed, 'replay the subscription to receive it, or truncate the topic');
  add(!isPassed && retention.ageMs > 0, 'retention', retentionText(retention), 'lower the retention policy, or truncate the topic');
  const waiting = retention.isDefault ? waitingAfter(log) : undefined;
  const isBehindWaiting =
    waiting !== undefined && log.countBetween(waiting, log.lastConfirmed) > 0 && log.next(waiting).ledgerId <= position.ledgerId;
  add(isBehindWaiting, 'ledger', 'ledgers are deleted whole and in order, and this or an earlier one has messages that wait for a subscription');
  const isLast = log.lastConfirmed.ledgerId === position.ledgerId;
  const held = cursors
    .filter(isSubscriptionCursor)
    .filter(({ markDelete, backlog }) => backlog > 0 && log.next(markDelete).ledgerId <= position.ledgerId);
  add(held.length > 0, 'ledger', `ledgers are deleted whole and in order, and this or an earlier one has a backlog of ${namesOf(held)}`);
  add(
    reasons.length === 0,
    'trimming',
    `it is deleted with its ledger${isLast ? ', once that is closed' : ', unless a backup or export holds the topic'}`,
  );
  return reasons;
}

export function isStored(log: ManagedLedger, position: Position): boolean {
  return (
    comparePositions(position, log.beforeFirst) > 0 &&
    comparePositions(position, log.lastConfirmed) <= 0 &&
    comparePositions(log.next({ ...position, entryId: position.entryId - 1 } as Position), position) === 0
  );
}

function namesOf(cursors: readonly Pick<Cursor, 'name'>[]): string {
  const names = cursors.slice(0, namedMax).map(({ name }) => name);
  return `${names.join(', ')}${cursors.length > namedMax ? ` and ${counted(cursors.length - namedMax, 'other')}` : ''}`;
}

function retentionText({ ageMs, bytes, isDefault }: AgeLimits['retention']): string {
  const time = Number.isFinite(ageMs) ? `for ${durationText(ageMs)}` : 'without a time limit';
  const size = Number.isFinite(bytes) ? `, up to ${bytesText(bytes)} per partition` : '';
  return `the ${isDefault ? 'default retention keeps consumed messages' : 'retention policy keeps messages'} ${time}${size}`;
}
