import type { StoredEntry } from '@daybook/broker';
import { backupErrors, origin } from '@daybook/broker/backup';
import { encodePage } from '@daybook/broker/internal';
import { comparePositions, type Position } from '@daybook/proto';
import type { BrokerCalls } from './broker-calls.ts';
import type { Repository, TopicBackup } from './repository.ts';
import { requestBytes } from './topic-writer.ts';

/** Each entry also costs its position and length, and the broker's time. */
const entryOverheadBytes = 128;
/** How often a topic may fall back to the same position. */
const restartsMax = 5;

interface TopicRestore {
  readonly calls: BrokerCalls;
  readonly repository: Repository;
  readonly id: string;
  readonly topic: TopicBackup;
  /** Called once for each segment. */
  count(bytes: number): void;
}

/** The entries up to here are in the compacted view, if anywhere. Backups of release 0.3.0 do not record it. */
export function lastTrimmedOf({ lastTrimmed, segments }: TopicBackup): Position | undefined {
  const inView = segments.findLast(({ kind }) => kind === 'compacted')?.last;
  return inView !== undefined && comparePositions(inView, lastTrimmed ?? origin) > 0 ? inView : lastTrimmed;
}

/** Sends the entries that the topic lacks, and then its subscriptions. A topic that is reopened meanwhile drops its unfinished ledger. */
export async function restoreTopic(restore: TopicRestore): Promise<void> {
  const { calls, repository, id, topic, count } = restore;
  const counted = new Set<string>();
  const countOnce = ({ key, bytes }: { key: string; bytes: number }): void => void (counted.has(key) || (counted.add(key) && count(bytes)));
  let from: Position | undefined = await send(restore, origin, [], false);
  for (let restartsCount = 0; from !== undefined;) {
    const next: Position | undefined = await sendFrom(restore, from, countOnce);
    restartsCount = next !== undefined && comparePositions(next, from) <= 0 ? restartsCount + 1 : 0;
    if (restartsCount > restartsMax) throw backupErrors.LOAD_CONFLICT(topic.name, "it is closed again and again: see the broker's log");
    from = next;
  }
  for (const segment of topic.segments.filter(({ kind }) => kind === 'keys')) {
    for await (const entries of (await repository.read(segment)).batches())
      for (const { payload } of entries) await calls.onTopic('PUT', topic.name, `restore/${id}/keys`, payload);
    count(segment.bytes);
  }
  const { cursors, sequenceIds, isTerminated } = topic;
  await calls.onTopic('PUT', topic.name, `restore/${id}/end`, { cursors, sequenceIds, isTerminated });
}

/** Undefined when all entries are stored, and otherwise the position after which to start again. */
async function sendFrom(
  restore: TopicRestore,
  from: Position,
  count: (segment: { key: string; bytes: number }) => void,
): Promise<Position | undefined> {
  const { repository, topic } = restore;
  let after = from;
  let pending = [] as StoredEntry[];
  let pendingBytes = 0;
  const flush = async (isLast: boolean): Promise<Position | undefined> => {
    const reached = await send(restore, after, pending, isLast);
    after = pending.at(-1)?.position ?? after;
    pending = [];
    pendingBytes = 0;
    return comparePositions(reached, after) < 0 ? reached : undefined;
  };
  for (const segment of topic.segments.filter(({ kind }) => kind !== 'keys')) {
    // A reused segment can begin with entries that the source has trimmed since.
    const skipped = segment.kind !== 'compacted' && comparePositions(topic.start, from) > 0 ? topic.start : from;
    for await (const entries of comparePositions(segment.last, skipped) > 0 ? (await repository.read(segment)).batches() : []) {
      for (const entry of entries) {
        if (comparePositions(entry.position, skipped) <= 0) continue;
        pending.push(entry);
        pendingBytes += entry.payload.length + entryOverheadBytes;
        const restart = pendingBytes >= requestBytes ? await flush(false) : undefined;
        if (restart !== undefined) return restart;
      }
    }
    count(segment);
  }
  return flush(true);
}

function send({ calls, id, topic }: TopicRestore, after: Position, entries: readonly StoredEntry[], isLast: boolean): Promise<Position> {
  return calls.onTopic('PUT', topic.name, `restore/${id}/entries?isLast=${isLast}`, encodePage({ reached: after, entries }));
}
