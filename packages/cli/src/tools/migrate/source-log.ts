import { type CursorState, origin, type TextPairs } from '@daybook/broker/backup';
import { compactionCursor, deduplicationCursor, replicatedMark } from '@daybook/broker/internal';
import { ClientError, topicPath } from '@daybook/client';
import { comparePositions, type Position, parseJson, parseTopicName } from '@daybook/proto';
import { type BrokerCalls, ignoring } from '../backup/broker-calls.ts';
import type { Subscription } from './record.ts';
import { pathOf } from './sides.ts';

/* What Pulsar's REST API tells about one topic or partition. */

/** Clients wait during a cut-over, and little is left to copy. */
export const cutOverAtOnceMax = 16;

interface InternalStats {
  readonly lastConfirmedEntry: string;
  readonly state: string;
  readonly totalSize: number;
  readonly ledgers: readonly { readonly ledgerId: number; readonly entries: number }[];
  readonly cursors: Readonly<Record<string, LiveCursor>>;
}

interface LiveCursor {
  readonly markDeletePosition: string;
  readonly readPosition: string;
  /** The cursor has read every entry, and waits for the next. */
  readonly waitingReadOp?: boolean;
  readonly individuallyDeletedMessages?: string;
  readonly properties?: Readonly<Record<string, number | bigint>>;
}

/** The topic's record in Pulsar's metadata, which can be read without loading the topic. */
export interface StoredLog {
  readonly creationDate?: string;
  /** The entries of the last one are missing. */
  readonly ledgers?: readonly { readonly ledgerId: number; readonly entries?: number }[];
  readonly terminatedPosition?: Position;
  readonly properties?: Readonly<Record<string, string>>;
}

export interface SourceStats {
  readonly publishers?: readonly { readonly clientVersion?: string; readonly accessMode?: string }[];
  readonly replication?: Readonly<Record<string, { readonly inboundConnection?: string }>>;
  readonly subscriptions?: Readonly<Record<string, SubscriptionStats>>;
  readonly ongoingTxnCount?: number;
  readonly committedTxnCount?: number;
}

interface SubscriptionStats {
  readonly isDurable?: boolean;
  readonly isReplicated?: boolean;
  readonly consumers?: readonly unknown[];
  readonly msgBacklog?: number;
  readonly subscriptionProperties?: Readonly<Record<string, string>>;
}

export interface SourceLog {
  readonly isAbsent: boolean;
  /** With the entries of the last one, which Pulsar reports as 0. */
  readonly ledgers: InternalStats['ledgers'];
  /** Before the first retained entry. */
  readonly start: Position;
  /** The last retained entry, which may be a marker. */
  readonly last: Position;
  readonly bytes: number;
  readonly isCompacted: boolean;
  readonly isTerminated: boolean;
  readonly cursors: ReadonlyMap<string, LiveCursor>;
}

const noLog: SourceLog = {
  isAbsent: true,
  ledgers: [],
  start: origin,
  last: origin,
  bytes: 0,
  isCompacted: false,
  isTerminated: false,
  cursors: new Map(),
};

export const isAfter = (one: Position, other: Position): boolean => comparePositions(one, other) > 0;
export const earlier = (one: Position, other: Position): Position => (isAfter(one, other) ? other : one);
export const later = (one: Position, other: Position): Position => (isAfter(one, other) ? one : other);

export function positionIn(text: string): Position {
  const [ledgerId, entryId] = text.split(':').map(Number);
  return { ledgerId, entryId } as Position;
}

function withEntriesUpTo(ledgers: StoredLog['ledgers'] = [], last: Position): SourceLog['ledgers'] {
  return ledgers.map(({ ledgerId, entries = 0 }) => ({ ledgerId, entries: ledgerId === last.ledgerId ? last.entryId + 1 : entries }));
}

function lastIn(ledgers: SourceLog['ledgers']): Position {
  const filled = ledgers.findLast(({ entries }) => entries > 0);
  return filled === undefined ? origin : ({ ledgerId: filled.ledgerId, entryId: filled.entries - 1 } as Position);
}

/** A partition that nobody has used yet has no log, like a deleted topic. */
export async function inspectLog(calls: BrokerCalls, topic: string): Promise<SourceLog> {
  const body = await calls.bytes('GET', `${topicPath(topic)}/internalStats`).catch(ignoring(404));
  if (body === undefined) return noLog;
  // Sequence ids need 64 bits.
  const stats = parseJson(body.toString()) as unknown as InternalStats;
  const ledgers = withEntriesUpTo(stats.ledgers, positionIn(stats.lastConfirmedEntry));
  const cursors = new Map(Object.entries(stats.cursors));
  return {
    isAbsent: false,
    ledgers,
    start: { ledgerId: ledgers[0]?.ledgerId ?? -1, entryId: -1 } as Position,
    last: lastIn(ledgers),
    bytes: stats.totalSize,
    isCompacted: cursors.has(compactionCursor),
    isTerminated: stats.state === 'Terminated',
    cursors,
  };
}

/** Pulsar lists the cursor of a durable subscription under its form-encoded name. */
export function cursorOf({ cursors }: SourceLog, subscription: string): LiveCursor | undefined {
  return cursors.get(new URLSearchParams({ '': subscription }).toString().slice(1)) ?? cursors.get(subscription);
}

export function entriesAfter({ ledgers }: SourceLog, { ledgerId, entryId }: Position): number {
  return ledgers.reduce(
    (sum, one) => sum + (one.ledgerId > ledgerId ? one.entries : one.ledgerId === ledgerId ? Math.max(0, one.entries - entryId - 1) : 0),
    0,
  );
}

/** Undefined if the topic does not exist. */
export async function storedLog(calls: BrokerCalls, topic: string): Promise<StoredLog | undefined> {
  try {
    return await calls.json<StoredLog>('GET', `${topicPath(topic)}/internal-info`);
  } catch (error) {
    if (!(error instanceof ClientError) || error.status !== 500) return ignoring(404)(error);
    // Pulsar responds with 500 for a missing topic too.
    const listed = await calls.json<string[]>('GET', `namespaces/${pathOf(parseTopicName(topic).namespaceName)}/topics?mode=PERSISTENT`);
    if (listed.includes(topic)) throw error;
    return undefined;
  }
}

/** The last retained entry of a topic whose termination is stored. Until then, writes can complete. */
export function finalPositionOf(stored: StoredLog | undefined): Position | undefined {
  return stored?.terminatedPosition && lastIn(withEntriesUpTo(stored.ledgers, stored.terminatedPosition));
}

export function createdMsOf(stored: StoredLog | undefined): number | undefined {
  return Date.parse(stored?.creationDate ?? '') || undefined;
}

/** Pulsar has closed the topic for good, because its namespace or cluster is marked as migrated. */
export const isMigrated = (stored: StoredLog | undefined): boolean =>
  stored?.terminatedPosition !== undefined && stored.properties?.migrated === 'true';

export async function statsOf(calls: BrokerCalls, topic: string): Promise<SourceStats> {
  return (await calls.json<SourceStats>('GET', `${topicPath(topic)}/stats?subscriptionBacklogSize=false`).catch(ignoring(404))) ?? {};
}

export async function unloadLog(calls: BrokerCalls, topic: string): Promise<void> {
  await calls.json('PUT', `${topicPath(topic)}/unload`).catch(ignoring(404));
}

function durableIn({ subscriptions = {} }: SourceStats): [string, SubscriptionStats][] {
  return Object.entries(subscriptions).filter(([name, { isDurable }]) => isDurable !== false && name !== compactionCursor);
}

export function subscriptionsIn(stats: SourceStats): Subscription[] {
  return durableIn(stats).map(([name, { isReplicated, subscriptionProperties }]) => ({
    name,
    properties: isReplicated ? [[replicatedMark, '1']] : [],
    notes: Object.entries(subscriptionProperties ?? {}),
  }));
}

/** The subscriptions and readers that have a consumer. */
export function consumedIn({ subscriptions = {} }: SourceStats): string[] {
  return Object.entries(subscriptions).flatMap(([name, { consumers = [] }]) => (consumers.length > 0 && name !== compactionCursor ? name : []));
}

/** Producers, replicators from other clusters, and consumers of durable subscriptions. */
export function clientsCountIn(stats: SourceStats): number {
  const replicators = Object.values(stats.replication ?? {}).filter(({ inboundConnection }) => inboundConnection);
  return durableIn(stats).reduce((sum, [, { consumers = [] }]) => sum + consumers.length, (stats.publishers?.length ?? 0) + replicators.length);
}

/**
 * The positions in a copy that ends at `end`. Pulsar deletes a migrated topic's subscriptions once they have no backlog, so a missing
 * one has acknowledged everything.
 */
export function cursorsOf(subscriptions: readonly Subscription[], log: SourceLog, end: Position): CursorState[] {
  const positionOf = (name: string, isAtStart: boolean): Pick<CursorState, 'markDelete' | 'acknowledged'> => {
    const live = cursorOf(log, name);
    if (live === undefined) return { markDelete: isAtStart ? origin : later(end, log.start), acknowledged: [] };
    const ranges = (live.individuallyDeletedMessages ?? '').matchAll(/\((\d+:-?\d+)\.\.(\d+:-?\d+)]/g);
    return {
      markDelete: positionIn(live.markDeletePosition),
      acknowledged: Array.from(ranges, ([, from = '', to = '']) => [positionIn(from), positionIn(to)]),
    };
  };
  const cursors: CursorState[] = subscriptions.map(({ isAtStart = false, ...one }) => ({ ...one, ...positionOf(one.name, isAtStart), batches: [] }));
  const snapshot = log.cursors.get(deduplicationCursor);
  if (snapshot === undefined) return cursors;
  // Daybook adds the sequence ids of the entries after Pulsar's snapshot.
  const properties: TextPairs = Object.entries(snapshot.properties ?? {}).map(([producer, sequenceId]) => [producer, String(sequenceId)]);
  return [
    ...cursors,
    { name: deduplicationCursor, markDelete: positionIn(snapshot.markDeletePosition), acknowledged: [], batches: [], properties, notes: [] },
  ];
}
