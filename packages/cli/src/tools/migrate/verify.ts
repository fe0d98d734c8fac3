import type { StoredEntry } from '@daybook/broker';
import { decodePage, origin, type TopicStart } from '@daybook/broker/backup';
import { loadable } from '@daybook/broker/internal';
import { topicPath } from '@daybook/client';
import type { Position } from '@daybook/proto';
import { cliErrors } from '../../common/errors.ts';
import { positionText } from '../backup/topic-source.ts';
import type { Sides } from './sides.ts';
import { earlier, inspectLog, isAfter, later } from './source-log.ts';
import { readSource, type SourceEntry, type SourceRange } from './source-reader.ts';

export interface Tally {
  /** Equal on both sides. */
  entriesCount: number;
  messagesCount: number;
  /** Entries that the source deleted before they were read again. */
  goneFromSourceCount: number;
  /** Entries that the target deleted after the cut-over. */
  goneFromTargetCount: number;
}

async function* targetEntries(
  { target }: Sides,
  range: SourceRange,
  { created, lastTrimmed, isCompacted: hasView }: TopicStart,
): AsyncGenerator<readonly StoredEntry[], undefined> {
  const { topic, upTo, isCompacted } = range;
  if (isCompacted && !hasView) return;
  for (let after = isCompacted ? range.after : later(range.after, lastTrimmed ?? range.after); isAfter(upTo, after);) {
    const query = new URLSearchParams({ created, after: positionText(after), upTo: positionText(upTo), isCompacted: String(isCompacted) });
    const { entries, reached } = decodePage(await target.calls.bytes('GET', `backup/${topicPath(topic)}/entries?${query}`));
    if (entries.length > 0) yield entries;
    after = reached;
  }
}

/** The target stores an entry with its time, and without a transaction id. Each compaction may rewrite the batches of a view. */
function isSame({ payload, metadata }: SourceEntry, copy: StoredEntry, isCompacted: boolean): boolean {
  if (isCompacted && metadata.messagesInBatch !== undefined) return true;
  return (
    copy.payload.subarray(-payload.length).equals(payload) ||
    Buffer.compare(loadable(payload, false).entry, loadable(copy.payload, false).entry) === 0
  );
}

/** Reads a range from both sides and compares every position and byte. Throws at the first difference. */
export async function verifyRange(sides: Sides, range: SourceRange, tally: Tally, reached: (position: Position) => void): Promise<void> {
  const { topic, isCompacted } = range;
  if (!isAfter(range.upTo, range.after)) return;
  const start = await sides.target.calls.onTopic<TopicStart>('GET', topic, 'start');
  // The target's own ledgers have higher ids, so its trimming proves nothing about entries beyond the copy.
  const trimmedUpTo = start.isLoading ? origin : earlier(start.lastTrimmed ?? origin, sides.record.get('log', topic).end ?? origin);
  const pages = targetEntries(sides, range, start);
  let copies = [] as readonly StoredEntry[];
  let index = 0;
  const differs = (position: Position, how: string): Error => cliErrors.COPY_DIFFERS(topic, `entry ${positionText(position)} ${how}`);
  let sourceStart = origin;
  const onlyOnTarget = async ({ position }: StoredEntry): Promise<void> => {
    if (!isCompacted && isAfter(position, sourceStart)) sourceStart = (await inspectLog(sides.source.calls, topic)).start;
    if (!isCompacted && isAfter(position, sourceStart)) throw differs(position, 'is on Daybook, but not on Pulsar');
    tally.goneFromSourceCount++;
  };
  /** Passes the copies before `position`, which have no original. */
  const skipTo = async (position: Position | undefined): Promise<void> => {
    for (; ; index++) {
      if (index >= copies.length) {
        copies = (await pages.next()).value ?? [];
        index = 0;
      }
      const copy = copies[index];
      if (copy === undefined || (position !== undefined && !isAfter(position, copy.position))) return;
      await onlyOnTarget(copy);
    }
  };
  /** False if `copy` belongs to a later entry. */
  const compare = (entry: SourceEntry, copy: StoredEntry | undefined): boolean => {
    const { position, metadata } = entry;
    if (copy === undefined || isAfter(copy.position, position)) {
      if (isAfter(position, trimmedUpTo)) throw differs(position, 'is on Pulsar, but not on Daybook');
      tally.goneFromTargetCount++;
      return false;
    }
    if (!isSame(entry, copy, isCompacted)) throw differs(position, 'has other bytes on Daybook than on Pulsar');
    tally.entriesCount++;
    if ((metadata.chunkId ?? 0) === 0) tally.messagesCount += metadata.messagesInBatch ?? 1;
    return true;
  };
  for await (const page of readSource(sides, range)) {
    for (const entry of page) {
      const { position } = entry;
      if (index >= copies.length || isAfter(position, (copies[index] as StoredEntry).position)) await skipTo(position);
      if (compare(entry, copies[index])) index++;
    }
    reached((page.at(-1) as SourceEntry).position);
  }
  await skipTo(undefined);
  reached(range.upTo);
}
