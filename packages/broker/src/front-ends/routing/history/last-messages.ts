import { comparePositions, type Position } from '@daybook/proto';
import { gapAfter, gapBefore, historyLimits } from '../../../common/contract/history.ts';
import type { ScanCursor } from '../../../common/contract/scan.ts';
import { type Cursors, cursorsAt, HistoryWalk, type Walked } from './history-walk.ts';
import { numberOf, type StoredTopic } from './stored-topic.ts';

export interface LastMessages {
  /** The oldest is the first. */
  readonly order: readonly Walked[];
  /** Everything after these places is newer than those messages. */
  readonly ends: Cursors;
  /** The partitions that have entries after their place in `ends`. */
  readonly grown: readonly number[];
  readonly isCutShort: boolean;
}

/**
 * The newest messages of a topic. A walk sees each partition at another moment, and none of the entries that are being written. So the
 * first walk only picks a newest message, and the second takes the messages up to it, whose order is final by then.
 */
export async function lastMessages(topic: StoredTopic, count: number, filter: string | undefined): Promise<LastMessages> {
  const hasSeveral = topic.parts.length > 1;
  const first = new HistoryWalk(topic, { filter });
  const found = await first.take(hasSeveral ? 1 : count);
  const newest = found.at(-1);
  if (!hasSeveral || newest === undefined) return { order: found, ends: first.ends, grown: [], isCutShort: first.isCutShort };
  const from = await lastCut(topic, first, newest);
  const second = new HistoryWalk(topic, { filter }, { from });
  const order = await second.take(count);
  const ends = new Map(second.ends);
  const grown = [...from].filter(([partition, cut]) => isBefore(cut, ends.get(partition) ?? cut));
  for (const [partition, cut] of grown) ends.set(partition, cut);
  return { order, ends, grown: grown.map(([partition]) => partition), isCutShort: second.isCutShort };
}

/** The messages behind an open transaction will reach the reader. So it starts before them, and no page of older messages has them too. */
async function lastCut(topic: StoredTopic, { held, ends }: HistoryWalk, newest: Walked): Promise<Cursors> {
  if (held !== undefined && held.heldAtMs <= newest.storedAtMs) return cursorsAt(topic, held.partition, held.end, held.heldAtMs);
  const cut = new Map(await cursorsAt(topic, newest.partition, gapAfter(newest.id), newest.storedAtMs));
  // What the first walk has seen is older, whatever the clocks say.
  for (const [partition, end] of ends) if (!isBefore(end, cut.get(partition) ?? end)) cut.set(partition, end);
  return cut;
}

/** The oldest message that precedes this entry in any partition, if at most a page of them does. */
export async function oldestBefore(topic: StoredTopic, partition: number, entry: Position, filter: string | undefined): Promise<Walked | undefined> {
  const own = topic.parts.find((part) => numberOf(part) === partition);
  const timeMs = own && (await topic.call(own, 'storedAtMs', entry));
  if (typeof timeMs !== 'number') return undefined;
  const from = await cursorsAt(topic, partition, gapBefore(entry), timeMs);
  return (await new HistoryWalk(topic, { filter }, { from }).take(historyLimits.messages))[0];
}

function isBefore(one: ScanCursor, other: ScanCursor): boolean {
  return (comparePositions(one, other) || one.index - other.index) < 0;
}
