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
  /** A value that stays in the view, and whose key has a newer one in another partition. */
  readonly doubtful?: StoredValue | undefined;
}

/** Removes from the view the values that other logs of the topic have replaced. Resolves with one that stays although they may have. */
export async function dropReplacedValues({ topic: { compaction }, work, laterKeys }: KeyErasure): Promise<StoredValue | undefined> {
  if (laterKeys === undefined) return undefined;
  const own = await compaction.withView(async (view) => ({ upTo: view.upTo, live: await liveKeys(work, view) }));
  if (own === undefined || own.live.size === 0) return undefined;
  const keys = new Set<string>();
  const doubtful = new Map<string, StoredValue>();
  for await (const { key, replaces } of laterKeys()) {
    const value = own.live.get(key);
    if (value === undefined) continue;
    const replacement = replaces(value.storedAtMs);
    if (replacement === 'certain') keys.add(key);
    else if (replacement === 'possible') doubtful.set(key, value);
  }
  own.live.clear();
  if (keys.size > 0) await compaction.catchUp({ keys, upTo: own.upTo });
  return doubtful.entries().find(([key]) => !keys.has(key))?.[1];
}

/** Rejects if the log or its view still has a value that a tombstone has deleted, or that a move of its key may have replaced. */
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
  if (erasure.doubtful !== undefined)
    throw new Error(
      `the key of message ${positionText(erasure.doubtful.position)} has a newer value in another partition: publish a tombstone for that key and then its value again`,
    );
}

async function deletedAmong({ deleted, first, unreadable }: StoredValues, { laterKeys, startedAtMs }: KeyErasure): Promise<StoredValue | undefined> {
  if (deleted !== undefined || laterKeys === undefined || (first.size === 0 && unreadable === undefined)) return deleted;
  for await (const { key, isTombstone, storedAtMs, replaces } of laterKeys()) {
    const value = isTombstone && storedAtMs <= startedAtMs ? (first.get(key) ?? unreadable) : undefined;
    if (value !== undefined && replaces(value.storedAtMs) === 'certain') return value;
  }
  return undefined;
}
