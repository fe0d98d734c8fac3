import { decodeMessageIdText, type TopicName } from '@daybook/proto';
import { parseOffsetTime } from '../../../common/codecs/iso-time.js';
import { gapBefore, historyLimits, idBefore } from '../../../common/contract/history.js';
import type { InitialPosition, MessageIds, SeekTarget } from '../../../common/contract/topic.js';
import { descendantsOf } from '../../../common/rules/segment-layout.js';
import { Refused } from '../../shared/error-mapping.js';
import { type ClientMessageId, parseMessageId } from '../../shared/message-id-text.js';
import { lastMessages, oldestBefore } from './last-messages.js';
import type { Order } from './opening-order.js';
import { type Asker, numberOf, StoredTopic } from './stored-topic.js';

/** A `messageId` that defers to `last` or `startTime`. A broker that would ignore those refuses it. */
const byOption = 'by-option';
const noStarts: ReadonlyMap<number, InitialPosition> = new Map();

/** A start that only the topic's owners can turn into positions. */
export type StartSearch = { readonly last: number } | { readonly publishTimeMs: number } | { readonly ids: readonly ClientMessageId[] };

export interface ReaderStart {
  readonly initial: InitialPosition;
  /** For partitions that do not start at `initial`. A plain topic has the number -1. */
  readonly partitionStarts: ReadonlyMap<number, InitialPosition>;
  readonly search?: StartSearch | undefined;
}

export interface FoundStart {
  readonly partitionStarts: ReadonlyMap<number, InitialPosition>;
  /** Only for `last` on several partitions. */
  readonly order?: Order;
  /** The reader may lack messages that it has asked for. */
  readonly hasMissed?: boolean;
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
  if (startTime !== undefined) return searched({ publishTimeMs: timeIn(startTime) });
  const [first = '', ...others] = listIn(messageId ?? '');
  const initial = startAfter(first);
  if (!messageId?.includes(':')) {
    return { initial, partitionStarts: others.length === 0 ? noStarts : new Map(others.map(partitionStart)) };
  }
  const ids = [initial, ...others.map(startAfter)].flatMap((start) => (typeof start === 'object' ? start.position : []));
  if (ids.length > historyLimits.partitions) throw invalid(`messageId may have at most ${historyLimits.partitions} ids in numbers`);
  return searched({ ids }, initial === 'latest' ? initial : 'earliest');
}

/** One id says nothing about the other partitions of a topic, so they are read from their beginning. */
export function acrossPartitions(start: ReaderStart): ReaderStart {
  if (typeof start.initial !== 'object') return start;
  const id: ClientMessageId = start.initial.position;
  if (id.partition === undefined) return { ...start, initial: 'earliest', search: { ids: [id] } };
  return { initial: 'earliest', partitionStarts: new Map([[id.partition, start.initial], ...start.partitionStarts]) };
}

/** A partition that gets no start here is read from its beginning. */
export async function findStart(asker: Asker, name: TopicName, search: StartSearch, filter: string | undefined): Promise<FoundStart> {
  const topic = await StoredTopic.of(asker, name);
  const starts = new Map<number, MessageIds>();
  const unfinished: number[] = [];
  const place = async (partition: number, to: Exclude<SeekTarget, string>): Promise<void> => {
    const part = topic.parts.find((one) => numberOf(one) === partition);
    const found = part && (await topic.call(part, 'startFor', { to }));
    if (found !== undefined) starts.set(partition, found.after);
    if (found?.hasLater) unfinished.push(partition);
  };
  let more: Omit<FoundStart, 'partitionStarts'> = {};
  if ('publishTimeMs' in search) await topic.each(topic.parts, (part) => place(numberOf(part), search));
  else if ('ids' in search) {
    const gaps = new Set<number>();
    for (const [at, id] of (await topic.completeIds(search.ids.map(lastBefore))).entries()) {
      const part = topic.partOf(id);
      const partition = part === undefined ? id.partition : numberOf(part);
      if (partition === undefined) more = { hasMissed: topic.parts.length > 0 };
      else starts.set(partition, id);
      if (partition !== undefined && topic.layout !== undefined && search.ids[at]?.written?.isGap) gaps.add(partition);
    }
    await topic.each([...gaps], (partition) => place(partition, { position: starts.get(partition) as MessageIds, isInclusive: false }));
  } else {
    const { order, ends, grown, isCutShort } = await lastMessages(topic, search.last, filter);
    for (const [partition, end] of ends) starts.set(partition, idBefore(end));
    for (const { partition, id, firstChunk } of order.toReversed()) starts.set(partition, idBefore(gapBefore(firstChunk ?? id), id.batchSize));
    unfinished.push(...grown, ...new Set(order.map(({ partition }) => partition)));
    const first: Order = async (partition, entry) => oldestBefore(await StoredTopic.of(asker, name), partition, entry, filter);
    const hasMissed = order.length < search.last && isCutShort;
    more = { hasMissed, ...(topic.parts.length > 1 && { order: order.length > 0 || hasMissed ? order : first }) };
  }
  // A position in a segment means that its ancestors have been read.
  for (const id of topic.layout === undefined ? [] : descendantsOf(topic.layout, unfinished)) starts.delete(id);
  return { ...more, partitionStarts: new Map(Array.from(starts, ([partition, position]) => [partition, { position, isInclusive: false }])) };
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
