import { paths } from '@daybook/metadata';
import {
  decodeManagedCursorInfo,
  encodeManagedCursorInfo,
  type ManagedCursorInfo,
  managedLedgerName,
  partitionedTopicOf,
  partitionOf,
  type TopicName,
  topicNameOfManagedLedger,
} from '@daybook/proto';
import { changeRecord, readRecord } from '../../cluster/policies/records.ts';
import type { PartitionedTopic } from '../../common/contract/broker.ts';
import { replicatorPrefix } from '../../common/contract/replication.ts';
import type { Layout } from '../../common/contract/scalable-topics.ts';
import { activeSegments, completed, legacyLayout, type RecoveredSegment, withRecovered } from '../../common/rules/segment-layout.ts';
import { propertiesOf, withProperties } from '../../storage/chain/ledger-list.ts';
import { hashRangeOfLedger } from '../../storage/chain/next-ledger.ts';
import { cursorsOf, newCursorInfo } from '../../storage/cursors/cursor-record.ts';
import { beforeAll } from '../../storage/managed-ledger-api.ts';
import { compactedLogNames, isBrokersCursor, stateOfCursorProperty } from '../../storage/stored-state.ts';
import { inheritedLogProperties } from '../../topics/partitions/inherited-state.ts';
import { topicOfRecord } from '../../topics/partitions/partition-record.ts';
import type { FoundLedger, LedgerActions, MetadataActions } from './ledger-actions.ts';
import { readList, replaceLedgers, updateList } from './reconcile-log.ts';

/** A partition or segment that has ledgers on the bookies. */
export interface FoundPartition extends RecoveredSegment {
  /** The older metadata lacked its log, and it has messages. */
  readonly isRecreated: boolean;
  /** It got a ledger after the copy was taken. */
  readonly isUsed: boolean;
}

export interface FoundTopic {
  readonly name: TopicName;
  /** Ascending. */
  readonly partitions: FoundPartition[];
}

/** The partitioned and scalable topics that these logs belong to. */
export function partitionedTopicsIn(run: LedgerActions, byLog: ReadonlyMap<string, readonly FoundLedger[]>): FoundTopic[] {
  const topics = new Map<string, FoundTopic>();
  for (const log of byLog.keys()) {
    const partition = topicNameOfManagedLedger(log);
    if (partition?.partition === undefined || partition.tenant === 'pulsar') continue;
    const name = partitionedTopicOf(partition);
    const newer = [log, ...compactedLogNames(log)].flatMap((one) => byLog.get(one) ?? []).filter(({ ledgerId }) => ledgerId >= run.firstPendingId);
    const hashRange = newer.map(({ record }) => hashRangeOfLedger(record)).findLast((range) => range !== undefined);
    const topic = topics.get(name.full) ?? { name, partitions: [] };
    topic.partitions.push({ segmentId: partition.partition, hashRange, isRecreated: run.decisions.has(log, 'created'), isUsed: newer.length > 0 });
    topics.set(name.full, topic);
  }
  for (const { partitions } of topics.values()) partitions.sort((a, b) => a.segmentId - b.segmentId);
  return [...topics.values()];
}

/** Gives recreated partitions and segments a place in their topic in which later messages of a key replace earlier ones. */
export async function reconcilePartitions(run: MetadataActions, found: FoundTopic): Promise<void> {
  const { store } = run;
  const record = (await readRecord(store, paths.partitionedTopic(found.name)))?.record;
  if (record === undefined && (await store.get(paths.managedLedger(managedLedgerName(found.name)))) !== undefined) return;
  const stored = record && topicOfRecord(record);
  if (stored?.layout !== undefined) return restoreSegments(run, found, stored.layout);
  // The topic was created as a scalable one, or converted, since the copy was taken.
  const firstSegmentId = found.partitions.find(({ hashRange }) => hashRange !== undefined)?.segmentId ?? -1;
  const isScalable =
    firstSegmentId >= (stored?.partitions ?? 0) && found.partitions.some((one) => one.isRecreated && one.segmentId >= firstSegmentId);
  const partitions = found.partitions.filter(({ segmentId }) => !isScalable || segmentId < firstSegmentId);
  const count = await restorePartitions(run, { name: found.name, partitions }, stored);
  if (isScalable) await restoreSegments(run, found, legacyLayout(count, run.clock.wallMs()));
}

/** Returns the number of partitions. */
async function restorePartitions(run: MetadataActions, { name, partitions }: FoundTopic, stored: PartitionedTopic | undefined): Promise<number> {
  const before = stored?.partitions ?? 0;
  const added = partitions.filter(({ segmentId }) => segmentId >= before);
  const recreated = added.filter(({ isRecreated }) => isRecreated).map(({ segmentId }) => segmentId);
  const count = Math.max(before, (recreated.at(-1) ?? -1) + 1);
  // A growth also moves keys between the old partitions, so it counts even if the new ones have no messages.
  if (count === 0 || !added.some(({ isUsed, isRecreated }) => isUsed || isRecreated)) return count;
  const indexes = [...new Array(count).keys()];
  await inherit(run, name, { from: indexes.slice(0, before), to: indexes.slice(before) });
  await coverPartition(run, name, count - 1, { hasGrown: true });
  return count;
}

/** Consumers would not see a partition beyond the count, and could create a plain topic under the partitioned one's name. */
export async function coverPartition(run: MetadataActions, topic: TopicName, index: number, fields: { hasGrown?: true } = {}): Promise<void> {
  const { store, result } = run;
  const path = paths.partitionedTopic(topic);
  const before = Number((await readRecord(store, path))?.record.partitions ?? 0);
  if (index >= before) result.partitionCounts.set(topic.full, Math.max(index + 1, result.partitionCounts.get(topic.full) ?? 0));
  const raise = (record: Record<string, unknown>) => ({ ...record, ...fields, partitions: Math.max(Number(record.partitions), index + 1) });
  if (await run.beforeWrite()) await changeRecord(store, path, raise, { partitions: 0, deleted: false });
}

/** The layout is written last, so that a repeated run prepares the same segments. The controller terminates the sealed ones. */
async function restoreSegments(run: MetadataActions, { name, partitions }: FoundTopic, stored: Layout): Promise<void> {
  const nowMs = run.clock.wallMs();
  // The children of a change that was under way may have messages by now, so their parents must take no more.
  const known = completed(stored, nowMs);
  const knownIds = new Set(known.segments.map(({ segmentId }) => segmentId));
  const unknown = partitions.filter(({ segmentId }) => !knownIds.has(segmentId));
  // A segment without messages on the bookies may have some in tiered storage, and then needs its place among the others.
  const recovered = unknown.some(({ isRecreated }) => isRecreated) ? unknown.filter(({ isRecreated, isUsed }) => isRecreated || isUsed) : [];
  const layout = recovered.length === 0 ? known : withRecovered(known, recovered, nowMs);
  if (layout === stored) return;
  const storedIds = new Set(stored.segments.map(({ segmentId }) => segmentId));
  await inherit(run, name, {
    from: [...activeSegments(stored), ...recovered].map(({ segmentId }) => segmentId),
    to: layout.segments.map(({ segmentId }) => segmentId).filter((id) => !storedIds.has(id)),
  });
  run.result.partitionCounts.delete(name.full);
  if (recovered.length > 0) run.result.recoveredSegments.set(name.full, recovered.length);
  const change = (record: Record<string, unknown>) => ({ ...record, partitions: layout.nextSegmentId, layout });
  if (await run.beforeWrite()) await changeRecord(run.store, paths.partitionedTopic(name), change, { partitions: 0, deleted: false });
}

/** Passes subscriptions and properties on, as a growth or a split does. */
async function inherit(run: MetadataActions, name: TopicName, { from, to }: { from: readonly number[]; to: readonly number[] }): Promise<void> {
  const logOf = (index: number): string => managedLedgerName(partitionOf(name, index));
  const { subscriptions, properties } = await inheritanceOf(run, from.map(logOf));
  if (subscriptions.size + properties.size === 0 || !(await run.beforeWrite())) return;
  for (const log of to.map(logOf)) {
    const list = await readList(run, log);
    if (list.info.isDeleting) continue;
    if (!list.exists) await replaceLedgers(run, list, { listed: [], old: [], added: [] });
    const addMissing = (all: Map<string, string>): void => {
      for (const [key, value] of properties) all.getOrInsert(key, value);
    };
    if (properties.size > 0) await updateList(run, list, (info) => withProperties(info, addMissing));
    for (const [subscription, info] of subscriptions) {
      const path = paths.cursor(log, subscription);
      // The cursors of a recreated log have only their names.
      const isKept = !run.decisions.has(log, 'created') && (await run.store.get(path)) !== undefined;
      if (!isKept && (await run.beforeWrite())) await run.store.put(path, encodeManagedCursorInfo(info), 'any');
    }
  }
}

interface Inheritance {
  /** At the earliest message. */
  readonly subscriptions: ReadonlyMap<string, ManagedCursorInfo>;
  readonly properties: ReadonlyMap<string, string>;
}

async function inheritanceOf(run: MetadataActions, logs: readonly string[]): Promise<Inheritance> {
  const subscriptions = new Map<string, ManagedCursorInfo>();
  const ofLogs: ReadonlyMap<string, string>[] = [];
  for (const log of logs) {
    const list = await readList(run, log);
    if (!list.exists) continue;
    ofLogs.push(propertiesOf(list.info));
    for (const { name, path } of await cursorsOf(run, log)) {
      if (subscriptions.has(name) || isBrokersCursor(name) || name.startsWith(replicatorPrefix)) continue;
      const stored = await run.store.get(path);
      if (stored === undefined) continue;
      const info = decodeManagedCursorInfo(stored.value);
      const properties = info.properties.filter((property) => stateOfCursorProperty(property.name)?.split === 'inherits');
      subscriptions.set(name, { ...newCursorInfo(beforeAll, run.clock.wallMs()), properties, cursorProperties: info.cursorProperties });
    }
  }
  return { subscriptions, properties: inheritedLogProperties(ofLogs) };
}
