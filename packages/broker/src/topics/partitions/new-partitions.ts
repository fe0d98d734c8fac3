import type { MetadataStore } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import { managedLedgerName, partitionOf } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { commonPolicies } from '../../cluster/policies/topic-policies.ts';
import type { TenantAccount } from '../../cluster/quotas/tenant-account.ts';
import type { Growth } from '../../common/contract/broker.ts';
import { replicatorPrefix } from '../../common/contract/replication.ts';
import type { Cursor, LogDescription, ManagedLedgerOptions } from '../../storage/managed-ledger-api.ts';
import type { ManagedLedgers } from '../../storage/managed-ledgers.ts';
import { isBrokersCursor, isSubscriptionCursor } from '../../storage/stored-state.ts';
import { policiesIn, policiesKey } from '../base/log-properties.ts';
import { inheritedCursorProperties, inheritedLogProperties } from './inherited-state.ts';

export interface NewPartitions {
  readonly name: TopicName;
  /** The number of partitions before and after. */
  readonly from: number;
  readonly to: number;
  /** Reads the number of partitions, which another broker may have raised meanwhile. */
  currentCount(): Promise<number>;
  readonly options: ManagedLedgerOptions;
  /** Refuses writes once this growth has been overtaken. Undefined below feature level 5. */
  readonly store: MetadataStore | undefined;
  /** The copied subscriptions count against the tenant's quota. */
  readonly account?: TenantAccount | undefined;
}

/** By partition index; undefined for a partition without a log. */
type Logs = readonly (LogDescription | undefined)[];

const logsAtOnceMax = 16;

export async function describePartitions(ledgers: ManagedLedgers, name: TopicName, count: number): Promise<Logs> {
  const logs: (LogDescription | undefined)[] = Array.from({ length: count });
  await forEachOf(logs.keys(), logsAtOnceMax, async (index) => {
    logs[index] = await ledgers.describe(managedLedgerName(partitionOf(name, index)));
  });
  return logs;
}

/** The policies of a topic that has a copy of them on each partition, as earlier releases store them. */
export function copiedPolicies(logs: Logs): Policies {
  return commonPolicies(logs.map((log) => policiesIn(log?.properties ?? new Map())));
}

/**
 * Gives new partitions the state of their topic before any client can see them: subscriptions, compaction and
 * termination. Safe to repeat after an interruption.
 */
export async function preparePartitions(ledgers: ManagedLedgers, growth: NewPartitions): Promise<void> {
  const { name, from, to, options, account } = growth;
  const logs = await describePartitions(ledgers, name, account === undefined ? from : to);
  const existing = logs.slice(0, from);
  if (existing.every((log) => log === undefined)) return;
  const properties = inheritedLogProperties(existing.flatMap((log) => log?.properties ?? [])).set(policiesKey, '{}');
  const subscriptions = topicWideSubscriptions(existing);
  const inherited = await inheritedProperties(ledgers, name, existing);
  const isTerminated = existing.every((log) => log?.isTerminated);
  const inherits = subscriptions.size > 0 || isTerminated || properties.size > 1;
  const prepareOne = async (index: number): Promise<void> => {
    const logName = managedLedgerName(partitionOf(name, index));
    // An interrupted attempt may have left a log with outdated policies.
    if (!inherits && !(await ledgers.exists(logName))) return;
    const log = await ledgers.open(logName, options, undefined, growth.store);
    log.keepAfter = log.beforeFirst;
    try {
      // A broker that loads the partition after this check fences the writes below.
      if (index < (await growth.currentCount())) return;
      await log.setProperties((all) => {
        for (const [key, value] of properties) all.set(key, value);
      });
      // An interrupted attempt may have copied a subscription that has been deleted since.
      for (const cursor of [...log.cursors.values()])
        if (isSubscriptionCursor(cursor) && !subscriptions.has(cursor.name)) await log.deleteCursor(cursor.name);
      for (const [subscription, notes] of subscriptions) {
        const cursor = await log.openCursor(subscription, log.beforeFirst, inherited.get(subscription));
        if (notes.size > 0) await cursor.setNotes(notes);
      }
      if (isTerminated) await log.terminate();
    } finally {
      await log.close();
    }
  };
  const indexes = Array.from({ length: to - from }, (_, offset) => from + offset);
  const prepare = (): Promise<void> => forEachOf(indexes, logsAtOnceMax, prepareOne);
  if (account === undefined) return prepare();
  // The subscriptions that an earlier attempt has copied count against the quota already.
  const added = logs.slice(from);
  const names = [...subscriptions.keys()];
  await account.addSubscriptions(() => added.reduce((sum, log) => sum + names.filter((one) => !log?.cursors.has(one)).length, 0), prepare);
}

/** The subscriptions of partition 0, as in Pulsar, and those of half the partitions or more: partition 0 may have been deleted. */
function topicWideSubscriptions(logs: Logs): LogDescription['cursors'] {
  const found = new Map<string, { notes: ReadonlyMap<string, string>; count: number }>();
  for (const [name, notes] of logs.flatMap((log) => [...(log?.cursors ?? [])])) {
    const { count = 0, notes: first = notes } = found.get(name) ?? {};
    if (!isBrokersCursor(name) && !name.startsWith(replicatorPrefix)) found.set(name, { notes: first, count: count + 1 });
  }
  const wide = [...found].filter(([name, { count }]) => logs[0]?.cursors.has(name) || count * 2 >= logs.length);
  return new Map(wide.map(([name, { notes }]) => [name, notes]));
}

/** The cursor properties that new partitions take over, by name. These are in the cursors' ledgers, so only one partition is read. */
async function inheritedProperties(ledgers: ManagedLedgers, name: TopicName, logs: Logs): Promise<ReadonlyMap<string, Cursor['properties']>> {
  const index = logs.findIndex((log) => log?.cursors.keys().some((cursor) => !isBrokersCursor(cursor)));
  const cursors = index < 0 ? [] : await ledgers.backlogs(managedLedgerName(partitionOf(name, index)));
  return new Map(cursors.map((cursor) => [cursor.name, inheritedCursorProperties(cursor)]));
}

/** These bound the record of a partitioned topic to about 256 KiB. */
const growthsMax = 4;
const growthBytesMax = 64 * 1024;

/** Records where each deduplicated producer stood when the topic grew from `partitions`. Later producers are preferred. */
export function withGrowth(growths: readonly Growth[], partitions: number, lastSequenceIds: ReadonlyMap<string, bigint>): readonly Growth[] {
  const producers: [string, string][] = [];
  let bytes = 0;
  for (const [producerName, sequenceId] of [...lastSequenceIds].reverse()) {
    const producer: [string, string] = [producerName, String(sequenceId)];
    bytes += Buffer.byteLength(JSON.stringify(producer));
    if (bytes > growthBytesMax) break;
    producers.push(producer);
  }
  return producers.length === 0 ? growths : [...growths, { partitions, producers }].slice(-growthsMax);
}
