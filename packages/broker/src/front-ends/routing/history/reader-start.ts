import { decodeMessageIdText, type TopicName } from '@daybook/proto';
import { parseOffsetTime } from '../../../common/codecs/iso-time.ts';
import type { TopicRef } from '../../../common/contract/calls.ts';
import { gapBefore, historyLimits, idBefore } from '../../../common/contract/history.ts';
import type { InitialPosition, MessageIds, SeekTarget } from '../../../common/contract/topic.ts';
import { descendantsOf } from '../../../common/rules/segment-layout.ts';
import { Refused } from '../../shared/error-mapping.ts';
import { type ClientMessageId, parseMessageId } from '../../shared/message-id-text.ts';
import { lastMessages, oldestBefore } from './last-messages.ts';
import type { Order } from './opening-order.ts';
import { numberOf, type RequestContext, StoredTopic } from './stored-topic.ts';

/** A `messageId` that defers to `last` or `startTime`. A broker that would ignore those refuses it. */
const byOption = 'by-option';
/** Separates the cursors of a page from the identity of their topic. */
export const identityMark = ',~';
const noStarts: ReadonlyMap<number, InitialPosition> = new Map();

/** A start that only the topic's owners can turn into positions. */
export type StartSearch =
  { readonly last: number } | { readonly to: SearchedTarget } | { readonly ids: readonly ClientMessageId[]; readonly identity?: string | undefined };
type SearchedTarget = 'earliest' | { readonly publishTimeMs: number };

export interface ReaderStart {
  readonly initial: InitialPosition;
  /** For partitions that do not start at `initial`. A plain topic has the number -1. */
  readonly partitionStarts: ReadonlyMap<number, InitialPosition>;
  readonly search?: StartSearch | undefined;
}

export interface FoundStart {
  /** The id after which each partition starts. One without an id is read from its beginning. */
  readonly ids: Map<number, MessageIds>;
  /** The partitions that have messages after their start. */
  readonly unfinished: number[];
  /** The reader may lack messages that it has asked for. */
  hasMissed: boolean;
  /** Only for `last` on several partitions. */
  order?: Order;
}

/** Throws {@link Refused}. */
export function parseReaderStart({
  messageId,
  last,
  startTime,
}: Partial<Record<'messageId' | 'last' | 'startTime', string | undefined>>): ReaderStart {
  const isDeferred = messageId === byOption && (last ?? startTime) !== undefined;
  if ([isDeferred ? undefined : messageId, last, startTime].filter((text) => text !== undefined).length > 1)
    throw invalid('a reader starts at only one of messageId, last and startTime');
  const searched = (search: StartSearch, initial: InitialPosition = 'earliest'): ReaderStart => ({ initial, partitionStarts: noStarts, search });
  if (last !== undefined) return searched({ last: countIn('last', last) });
  if (startTime !== undefined) return searched({ to: { publishTimeMs: timeIn(startTime) } });
  const [list = '', identity] = messageId?.split(identityMark) ?? [];
  const [first = '', ...others] = listIn(list);
  const initial = startAfter(first);
  if (!messageId?.includes(':')) {
    return { initial, partitionStarts: others.length === 0 ? noStarts : new Map(others.map(partitionStart)) };
  }
  const ids = [initial, ...others.map(startAfter)].flatMap((start) => (typeof start === 'object' ? start.position : []));
  if (ids.length > historyLimits.partitions) throw invalid(`messageId may have at most ${historyLimits.partitions} ids in numbers`);
  return searched({ ids, identity }, initial === 'latest' ? initial : 'earliest');
}

/**
 * One id says nothing about the other partitions of a topic, so they are read from their beginning. `fixesEarliest`: segments that
 * are attached later need their start now, or what was trimmed from them long ago would count as a gap.
 */
export function acrossPartitions(start: ReaderStart, fixesEarliest: boolean): ReaderStart {
  if (fixesEarliest && start.initial === 'earliest' && start.partitionStarts.size === 0)
    return { ...start, search: start.search ?? { to: 'earliest' } };
  if (typeof start.initial !== 'object') return start;
  const id: ClientMessageId = start.initial.position;
  if (id.partition === undefined) return { ...start, initial: 'earliest', search: { ids: [id] } };
  return { initial: 'earliest', partitionStarts: new Map([[id.partition, start.initial], ...start.partitionStarts]) };
}

export async function findStart(context: RequestContext, name: TopicName, search: StartSearch, filter: string | undefined): Promise<FoundStart> {
  const topic = await StoredTopic.of(context, name);
  let found: FoundStart;
  if ('ids' in search) await topic.checkIdentity(search.identity);
  if ('ids' in search) found = await startAfterIds(topic, search.ids);
  else if ('last' in search) found = await startAtLast(topic, search.last, filter, () => StoredTopic.of(context, name));
  else found = await startAt(topic, search.to);
  // A position in a segment means that its ancestors have been read.
  for (const id of topic.layout === undefined ? [] : descendantsOf(topic.layout, found.unfinished)) found.ids.delete(id);
  for (const id of 'ids' in search ? [] : topic.pendingIds) found.ids.delete(id);
  return found;
}

async function startAt(topic: StoredTopic, to: SearchedTarget): Promise<FoundStart> {
  const isPruned = to !== 'earliest' && topic.layout?.prunedSegments?.some(({ publishTimeMaxMs = -1 }) => publishTimeMaxMs >= to.publishTimeMs);
  const found: FoundStart = { ids: new Map(), unfinished: [], hasMissed: isPruned === true };
  await topic.each(topic.parts, async (part) => {
    const start = await topic.call(part, 'startFor', { to });
    if (start !== undefined) found.ids.set(numberOf(part), start.after);
    if (start?.hasLater) found.unfinished.push(numberOf(part));
    if (start?.hasMissed) found.hasMissed = true;
  });
  return found;
}

async function startAfterIds(topic: StoredTopic, given: readonly ClientMessageId[]): Promise<FoundStart> {
  const found: FoundStart = { ids: new Map(), unfinished: [], hasMissed: false };
  const cursors = new Map<TopicRef, MessageIds>();
  for (const [at, id] of (await topic.completeIds(given.map(lastBefore))).entries()) {
    const part = topic.partOf(id);
    const partition = part === undefined ? id.partition : numberOf(part);
    if (partition === undefined) found.hasMissed = topic.parts.length > 0;
    else found.ids.set(partition, id);
    if (part !== undefined && topic.layout !== undefined && given[at]?.written?.isGap) cursors.set(part, id);
  }
  await topic.each([...cursors], async ([part, position]) => {
    if ((await topic.call(part, 'startFor', { to: { position, isInclusive: false } }))?.hasLater) found.unfinished.push(numberOf(part));
  });
  return found;
}

async function startAtLast(topic: StoredTopic, count: number, filter: string | undefined, reread: () => Promise<StoredTopic>): Promise<FoundStart> {
  const { order, ends, grown, isCutShort } = await lastMessages(topic, count, filter);
  const ids = new Map(Array.from(ends, ([partition, end]) => [partition, idBefore(end)]));
  for (const { partition, id, firstChunk } of order.toReversed()) ids.set(partition, idBefore(gapBefore(firstChunk ?? id), id.batchSize));
  const hasMissed = order.length < count && isCutShort;
  const found = { ids, unfinished: [...grown, ...new Set(order.map(({ partition }) => partition))], hasMissed };
  const first: Order = async (partition, entry) => oldestBefore(await reread(), partition, entry, filter);
  return topic.parts.length > 1 ? { ...found, order: order.length > 0 || hasMissed ? order : first } : found;
}

/** Whether messages from this time or id on have been deleted. */
export async function hasGapFrom(context: RequestContext, name: TopicName, to: Exclude<SeekTarget, string>): Promise<boolean> {
  const topic = await StoredTopic.of(context, name);
  if ('publishTimeMs' in to) return (await startAt(topic, to)).hasMissed;
  const part = topic.partOf({ partition: name.partition ?? -1, ...to.position });
  return part === undefined || (await topic.call(part, 'startFor', { to }))?.hasMissed === true;
}

/** For a cursor, the id that precedes it. A message's id stays. */
export function lastBefore(id: ClientMessageId): ClientMessageId {
  if (!id.written?.isGap) return id;
  return { ...idBefore(gapBefore(id)), ...(id.partition !== undefined && { partition: id.partition }) };
}

/** A `+` that was not percent-encoded has become a blank. */
export function listIn(text: string): string[] {
  return text.trim().replaceAll(' ', '+').split(',');
}

export function countIn(name: string, text: string): number {
  const count = /^\d{1,4}$/.test(text) ? Number(text) : 0;
  if (count < 1 || count > historyLimits.messages) throw invalid(`${name} must be a whole number from 1 to ${historyLimits.messages}`);
  return count;
}

function timeIn(text: string): number {
  const timeMs = /^-?\d{1,15}$/.test(text) ? Number(text) : parseOffsetTime(text.replace(' ', '+'));
  if (timeMs === undefined) throw invalid('startTime must be a time with an offset, such as 2026-01-31T12:00:00.5Z, or milliseconds since 1970');
  return timeMs;
}

function startAfter(text: string): InitialPosition {
  if (text === '' || text === 'latest') return 'latest';
  if (text === 'earliest') return 'earliest';
  const id = parseMessageId(text);
  if (id.kind === 'malformed') throw invalid(`messageId must be earliest, latest or a message id: ${id.fault}`);
  return id.kind === 'position' ? { position: id.position, isInclusive: false } : id.kind;
}

function partitionStart(text: string): [partition: number, start: InitialPosition] {
  const start = startAfter(text);
  if (['', 'earliest', 'latest'].includes(text)) throw invalid('messageId may have only message ids after its first comma');
  return [decodeMessageIdText(text).partition, start];
}

function invalid(detail: string): Refused {
  return new Refused(400, `Invalid query params: ${detail}`);
}
