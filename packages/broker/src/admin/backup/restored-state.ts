import type { EntryId, Position } from '@daybook/proto';
import type { CommittedAck } from '../../common/contract/backups.ts';
import { asNumbers, asText, type CursorState, origin, type RestoredState } from '../../common/contract/backups.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { indexesExcept } from '../../features/subscriptions/base/batch-indexes.ts';
import { startingAt, withBaseline } from '../../features/subscriptions/reading/view-position.ts';
import { acknowledgeRange } from '../../storage/cursors/acknowledge-range.ts';
import { beforeAll, type Cursor, justBefore, keepsTrimmedKey, precedesTrimmed, storesAllBatchesKey } from '../../storage/managed-ledger-api.ts';
import { positionFinder } from '../../storage/read/entry-numbers.ts';
import { stateKinds } from '../../storage/state-kinds.ts';
import { deadLetterCursor, declarations, deduplicationCursor, sideLogNames, stateOfCursor } from '../../storage/stored-state.ts';
import { skipAborted } from '../../storage/visibility.ts';
import { inheritedCursorProperties } from '../../topics/partitions/inherited-state.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';

/** Removes the state of an empty topic that a restore replaces. It closes the topic's features, so the caller unloads the topic. */
export async function clearState({ log, name, features }: PersistentTopic): Promise<void> {
  const reason = topicErrors.BEING_LOADED(name.full);
  for (const feature of features) feature.stop?.(reason);
  for (const feature of features) await feature.close?.(reason);
  const replaced = declarations.filter(({ restore }) => restore === 'replaces' || restore === 'replays');
  // These name the side logs, so they go first.
  await log.setProperties((all) => {
    for (const key of replaced.flatMap(({ logProperties = [] }) => logProperties)) all.delete(key);
  });
  for (const cursor of [...log.cursors.values()]) if (replaced.includes(stateOfCursor(cursor))) await log.deleteCursor(cursor.name);
  for (const side of sideLogNames(log.name, replaced)) await log.sideLogs.delete(side);
}

/** Subscriptions that only the target has were created on the empty topic, so they get all restored messages. */
export async function restoreState(topic: PersistentTopic, { cursors, sequenceIds, isTerminated }: RestoredState): Promise<void> {
  const { log } = topic;
  const nothing = { acknowledged: [], batches: [], properties: [], notes: [] };
  for (const { cursor, restore } of declarations) if (restore === 'replays' && cursor !== undefined) await log.openCursor(cursor, log.beforeFirst);
  const saved = new Set(cursors.map(({ name }) => name));
  const others = [...log.cursors.values()].filter((cursor) => stateOfCursor(cursor).restore === 'merges' && !saved.has(cursor.name));
  for (const { name, notes, properties } of others) {
    const inherited = asText(inheritedCursorProperties({ properties }));
    await restoreCursor(topic, { ...nothing, name, markDelete: origin, notes: [...notes], properties: inherited });
  }
  for (const cursor of cursors) await restoreCursor(topic, cursor);
  const letters = log.cursors.get(deadLetterCursor);
  if (letters !== undefined) for (const ack of cursors.flatMap(({ committed = [] }) => committed)) commit(letters, ack);
  if (sequenceIds.length > 0)
    await restoreCursor(topic, { ...nothing, name: deduplicationCursor, markDelete: positionFinder(log)(log.entriesCount), properties: sequenceIds });
  if (isTerminated) await log.terminate();
}

async function restoreCursor({ log, compaction }: PersistentTopic, state: CursorState): Promise<void> {
  const positionOf = (at: Position): Position => (at.ledgerId < 0 ? beforeAll : at);
  const mark = positionOf(state.markDelete);
  let properties = asNumbers(state.properties);
  if (state.batches.length > 0 || state.committed?.some(({ message }) => message.batchIndexes)) properties.set(storesAllBatchesKey, 1n);
  // A subscription that has read compacted needs the tombstones after its position.
  if (properties.has(keepsTrimmedKey)) properties = withBaseline(properties, mark);
  else if (compaction.last !== undefined && precedesTrimmed(log, mark)) properties = startingAt(log, mark, properties);
  const isNew = !log.cursors.has(state.name);
  const cursor = await log.openCursor(state.name, mark, properties);
  if (!isNew) {
    cursor.setProperties(properties);
    await cursor.reset(mark);
  }
  for (const range of state.acknowledged) {
    const after = positionOf(range[0]);
    const upTo = positionOf(range[1]);
    if (!precedesTrimmed(log, after)) acknowledgeRange(log, cursor, { after, upTo });
    // Trimmed ledgers have no known length, and a saved range lies in one ledger.
    else for (let id = after.entryId + 1; id <= upTo.entryId; id++) cursor.acknowledge({ ledgerId: upTo.ledgerId, entryId: id as EntryId });
  }
  for (const [entry, pending] of state.batches) {
    // Indexes beyond the size count as acknowledged, so the batch's real size is not needed.
    const size = (pending.at(-1) ?? 0) + 2;
    cursor.acknowledgePart(positionOf(entry), indexesExcept(size, pending), size);
  }
  for (const ack of state.committed ?? []) commit(cursor, ack);
  skipAborted(log, cursor);
  for (const [name] of [...cursor.records]) cursor.setRecord(name, undefined);
  for (const [name, record] of state.attempts ?? []) cursor.setRecord(name, JSON.stringify(record));
  for (const [name, record] of state.cancellations ?? []) cursor.setRecord(name, record);
  await cursor.setNotes(new Map(state.notes));
}

function commit(cursor: Cursor, { message, isCumulative }: CommittedAck): void {
  const { ledgerId, entryId, batchIndexes, batchSize = 0 } = message;
  const position = { ledgerId, entryId };
  if (isCumulative) cursor.acknowledgeUpTo(batchIndexes === undefined ? position : justBefore(position));
  if (batchIndexes === undefined) cursor.acknowledge(position);
  else
    cursor.acknowledgePart(position, isCumulative ? { firstCount: (batchIndexes.toSorted((a, b) => b - a)[0] ?? -1) + 1 } : batchIndexes, batchSize);
}

/** Adds idempotency keys whose messages the source had trimmed. The others are found in the restored messages, which must be complete. */
export async function restoreKeys({ log, publishing }: PersistentTopic, lines: string): Promise<void> {
  await log.openCursor(stateKinds.idempotencyKeys.cursor, log.beforeFirst);
  await publishing.repeats.openKeys().addStored(lines);
}
