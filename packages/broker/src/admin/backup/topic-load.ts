import { comparePositions, encodeMessage, entryPayloadBytesMax } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { inSlices, mapInSteps } from '@daybook/runtime/internal';
import { backupErrors, type LoadStatus, origin } from '../../common/contract/backups.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { quotaErrors } from '../../common/contract/quotas.ts';
import type { MessageFacts } from '../../common/contract/topic.ts';
import { propertiesCountFault } from '../../common/rules/message-limits.ts';
import { allAccepted, type EncodedMessage, publishAll } from '../../common/rules/publish-all.ts';
import { isReplicated, vouched } from '../../features/replication/inbound/source-position.ts';
import { EntryDelivery } from '../../features/subscriptions/base/decoded-entry.ts';
import { unstamped } from '../../storage/entry-stamp.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { entriesOf } from '../../storage/read/entries-of.ts';
import { positionFinder } from '../../storage/read/entry-numbers.ts';
import { deduplicationCursor } from '../../storage/stored-state.ts';
import { loadedKey, loadingKey } from '../../topics/base/log-properties.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';

/** The value of {@link loadingKey}. Persisted. */
export interface LoadMark {
  readonly id: string;
  readonly startedMs: number;
  /** The entries that the topic had before. Undefined until its producers have been disconnected. */
  readonly earlierCount?: number;
  /** The topic's policies apply to the entries of an import, but not to those of a restore. */
  readonly isImport?: boolean;
  /** The entries keep their positions. */
  readonly keepsIds?: boolean;
  /** Only release 0.4.0 wrote it. */
  readonly note?: string;
}

/** For an entry that is not a message. */
const noFacts: MessageFacts = { producerName: '', sequenceId: 0n, publishTimeMs: 0 };

export function markOf({ properties }: ManagedLedger): LoadMark | undefined {
  const text = properties.get(loadingKey);
  return text === undefined ? undefined : (JSON.parse(text) as LoadMark);
}

export function statusOf(log: ManagedLedger): LoadStatus {
  const mark = markOf(log);
  if (mark === undefined) return { id: log.properties.get(loadedKey), isLoading: false, startedMs: 0, entriesCount: log.entriesCount };
  const { id, startedMs, earlierCount = log.entriesCount, note } = mark;
  return { id, isLoading: true, startedMs, entriesCount: log.entriesCount - earlierCount, ...(note !== undefined && { note }) };
}

export function unfinishedRestoreText(id: string): string {
  return `it is being restored: continue that restore with --id ${id}, or delete the topic`;
}

/** Throws unless this load has begun on the topic. */
export function earlierCountOf({ log, name }: PersistentTopic, id: string): number {
  const mark = markOf(log);
  if (mark?.id !== id || mark.earlierCount === undefined) throw backupErrors.LOAD_CONFLICT(name.full, 'this restore or import is no longer running');
  return mark.earlierCount;
}

/** Stores entries so that `beforeCount` others precede them. */
export async function appendAt(clock: Clock, topic: PersistentTopic, beforeCount: number, given: readonly Buffer[]): Promise<void> {
  const { log, name } = topic;
  const mark = markOf(log);
  const isImport = mark?.isImport === true;
  if (mark?.keepsIds) throw backupErrors.LOAD_CONFLICT(name.full, unfinishedRestoreText(mark.id));
  const entries = await inSlices(
    clock,
    name.tenant,
    mapInSteps(given, 100, (entry) => loadable(entry, isImport)),
  );
  if (beforeCount > log.entriesCount) throw backupErrors.LOAD_CONFLICT(name.full, 'earlier entries are missing');
  const positionOf = positionFinder(log);
  let storedCount = 0;
  if (beforeCount < log.entriesCount) {
    for await (const { payload } of entriesOf(log, positionOf(beforeCount), positionOf(beforeCount + entries.length)))
      if (!payload.equals((entries[storedCount++] as EncodedMessage).entry))
        throw backupErrors.LOAD_CONFLICT(name.full, 'it already has other entries in this place');
  }
  if (storedCount === entries.length) return;
  const outcomes = await publishAll(topic, {
    options: {
      caller: { role: undefined, address: '' },
      producerName: undefined,
      forwards: isImport ? 'import' : 'restore',
      limitsEachMessage: true,
    },
    messages: (producer) => allAccepted(producer, entries.slice(storedCount)),
    encode: (message) => message,
    stopsAtError: true,
    clock,
  });
  const error = outcomes.find((outcome) => outcome instanceof Error);
  if (error === undefined) return;
  if (quotaErrors.STORAGE_QUOTA_REACHED.is(error)) throw error;
  // Failed entries may be stored all the same. Only recovery tells how many.
  topic.lose(error);
  throw topicErrors.UNAVAILABLE(name.full, error.message, { cause: error });
}

/** Removes the transaction id, which is unique only within one cluster: recovery would attribute the entry to a transaction of this one. */
export function loadable(given: Buffer, isImport: boolean): EncodedMessage {
  const { payload: entry, stamp } = unstamped({ position: origin, payload: given });
  const storedAtMs = isImport ? undefined : stamp?.storedAtMs;
  if (entry.length > entryPayloadBytesMax) throw topicErrors.TOO_LARGE(entry.length, entryPayloadBytesMax);
  const tooCostly = isImport ? propertiesCountFault(entry) : undefined;
  if (tooCostly !== undefined) throw tooCostly;
  const { message } = new EntryDelivery({ position: origin, payload: entry });
  if (message === undefined) return { entry, facts: { ...noFacts, storedAtMs } };
  const { transactionMostBits, transactionLeastBits, ...metadata } = message.metadata;
  // A load addresses entries by their number, so it cannot drop a marker as other producers do.
  if (isImport && metadata.markerType !== undefined) throw backupErrors.INVALID('an entry is a marker, not a message');
  const isTransactional = (transactionMostBits ?? transactionLeastBits) !== undefined;
  const loaded = {
    entry: isTransactional ? encodeMessage({ ...message, metadata }) : entry,
    facts: { ...metadata, markerType: undefined, storedAtMs },
  };
  // As it will be stored, because a resumed import compares the two.
  return isImport && isReplicated(metadata) ? vouched(loaded.entry, loaded.facts, undefined) : loaded;
}

/** Keeps imported sequence ids from suppressing the messages of live producers with the same names. */
export async function hideFromDeduplication(log: ManagedLedger, earlierCount: number): Promise<void> {
  const cursor = log.cursors.get(deduplicationCursor);
  if (cursor === undefined || comparePositions(cursor.markDelete, positionFinder(log)(earlierCount)) < 0) return;
  cursor.acknowledgeUpTo(log.lastConfirmed);
  await cursor.flush();
}
