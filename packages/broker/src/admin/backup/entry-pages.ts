import { comparePositions } from '@daybook/proto';
import { backupErrors, type EntryPage, type EntryRange } from '../../common/contract/backups.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Work } from '../../common/contract/work.ts';
import { inWorker } from '../../common/workers/in-worker.ts';
import type { CompactedEntry } from '../../features/subscriptions/reading/compacted-entry.ts';
import { storedAtMs } from '../../features/subscriptions/reading/entry-times.ts';
import { stampOfTime } from '../../storage/entry-stamp.ts';
import type { StoredEntry } from '../../storage/managed-ledger-api.ts';
import { isAborted } from '../../storage/visibility.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { createdOf } from './topic-snapshot.ts';

const pageLimits = { entriesMax: 10_000, bytesMax: 2 * 1024 * 1024 };

export async function readPage(work: Work, topic: PersistentTopic, range: EntryRange): Promise<EntryPage> {
  const { log, name } = topic;
  if (createdOf(log) !== range.created) throw topicErrors.NOT_FOUND(name.full);
  const found = await (range.isCompacted ? readCompacted(work, topic, range) : readLog(topic, range));
  const entries = found.filter(({ position }) => comparePositions(position, range.upTo) <= 0);
  const viewMs = range.isCompacted ? await storedByMsOfView(topic) : undefined;
  return {
    entries: entries.filter(({ position }) => !isAborted(log, position)).map((entry) => withTime(entry, viewMs ?? storedAtMs(log, entry))),
    reached: (entries.length === found.length && entries.at(-1)?.position) || range.upTo,
  };
}

/** The time goes with the entry, so that a restore does not renew its TTL and retention. */
function withTime({ position, payload }: StoredEntry, timeMs: number): StoredEntry {
  return { position, payload: Number.isFinite(timeMs) ? Buffer.concat([stampOfTime(timeMs), payload]) : payload };
}

/** Entries that only the view has are older than the log's first. A later time would keep the restored log from expiring. */
async function storedByMsOfView({ log, compaction }: PersistentTopic): Promise<number> {
  const first = await log.readOne(log.next(log.beforeFirst));
  return Math.min(first === undefined ? Number.POSITIVE_INFINITY : storedAtMs(log, first), compaction.last?.endedMs ?? Number.POSITIVE_INFINITY);
}

async function readLog({ log, name, isLoading }: PersistentTopic, { after, upTo }: EntryRange): Promise<StoredEntry[]> {
  if (isLoading && log.countBetween(after, upTo) === 0) return log.restorer.read(after, pageLimits);
  const entriesMax = Math.max(1, Math.min(pageLimits.entriesMax, log.countBetween(after, upTo)));
  const entries = await log.read(after, { ...pageLimits, entriesMax });
  if (log.lastTrimmed !== undefined && comparePositions(after, log.lastTrimmed) < 0) throw backupErrors.TRIMMED(name.full);
  return entries;
}

/** Searches by original position, so the pages of one copy may come from successive compactions. */
async function readCompacted(work: Work, { compaction, name }: PersistentTopic, { after, upTo }: EntryRange): Promise<StoredEntry[]> {
  const page = await compaction.withView((view) => view.read(after, pageLimits));
  // Only truncation removes a view.
  if (page === undefined && comparePositions(after, upTo) < 0) throw backupErrors.TRIMMED(name.full);
  const entries: StoredEntry[] = [];
  for (const entry of page?.entries ?? []) entries.push(await withoutDropped(work, entry));
  return entries;
}

/**
 * Empties the superseded messages of a batch, as compaction does in small ones. They would revive keys whose tombstones
 * are gone. The other messages keep their indexes, which are part of their ids.
 */
async function withoutDropped(work: Work, { entry, droppedIndexes }: CompactedEntry): Promise<StoredEntry> {
  if (droppedIndexes.length === 0) return entry;
  const payload = await inWorker(work, 'withoutMessages', entry.payload, droppedIndexes, Number.POSITIVE_INFINITY);
  return { position: entry.position, payload: payload ?? entry.payload };
}
