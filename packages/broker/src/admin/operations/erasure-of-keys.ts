import type { Position } from '@daybook/proto';
import type { Work } from '../../common/contract/work.ts';
import { entriesOfLog, entriesOfView, hasTombstone, liveKeys, type StoredValue, StoredValues } from '../../features/compaction/stored-keys.ts';
import { positionText } from '../../storage/managed-ledger-api.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import type { LaterKeys } from '../scalable/later-keys.ts';

/** The erasure of a compacted log. It covers the tombstones up to a position in that log, and up to a time in the others. */
export interface KeyErasure {
  readonly topic: PersistentTopic;
  readonly work: Work;
  readonly laterKeys: LaterKeys | undefined;
  readonly upTo: Position;
  readonly startedAtMs: number;
}

/** Removes from the view the values that other logs of the topic have replaced. */
export async function dropReplacedValues({ topic: { compaction }, work, laterKeys }: KeyErasure): Promise<void> {
  if (laterKeys === undefined) return;
  const own = await compaction.withView(async (view) => ({ upTo: view.upTo, live: await liveKeys(work, view) }));
  if (own === undefined || own.live.size === 0) return;
  const keys = new Set<string>();
  for await (const { key, replacesBeforeMs } of laterKeys()) if ((own.live.get(key) ?? Number.POSITIVE_INFINITY) < replacesBeforeMs) keys.add(key);
  own.live.clear();
  if (keys.size > 0) await compaction.catchUp({ keys, upTo: own.upTo });
}

/** Rejects if the log or its view still has a value that a tombstone has deleted. */
export async function checkNoDeletedValue(erasure: KeyErasure): Promise<void> {
  const { topic, work, upTo } = erasure;
  const { log, compaction } = topic;
  if (await hasTombstone(work, entriesOfLog(log, compaction.last?.upTo ?? log.beforeFirst, upTo)))
    throw new Error('an open transaction keeps a tombstone from being compacted');
  const inLog = await deletedAmong(await StoredValues.in(work, entriesOfLog(log, log.beforeFirst, upTo)), erasure);
  if (inLog !== undefined)
    throw new Error(
      `a retention or a backlog keeps the deleted value in message ${positionText(inLog.position)}: the message's explanation says which`,
    );
  const inView = await compaction.withView(async (view) => deletedAmong(await StoredValues.in(work, entriesOfView(view)), erasure));
  if (inView !== undefined)
    throw new Error(`a deleted value may stay in the batch ${positionText(inView.position)}, which is encrypted or too large to be rewritten`);
}

async function deletedAmong({ deleted, first, unreadable }: StoredValues, { laterKeys, startedAtMs }: KeyErasure): Promise<StoredValue | undefined> {
  if (deleted !== undefined || laterKeys === undefined || (first.size === 0 && unreadable === undefined)) return deleted;
  for await (const { key, isTombstone, storedAtMs, replacesBeforeMs } of laterKeys()) {
    const value = isTombstone && storedAtMs <= startedAtMs ? (first.get(key) ?? unreadable) : undefined;
    if (value !== undefined && value.storedAtMs < replacesBeforeMs) return value;
  }
  return undefined;
}
