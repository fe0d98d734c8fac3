import type { TopicName } from '@daybook/proto';
import { managedLedgerName, partitionOf } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { compactionKey, compactionWantedKey } from '../compaction/compaction.js';
import type { Growth } from '../contract/broker.js';
import type { LogDescription, ManagedLedgerOptions, ManagedLedgers } from '../managed-ledger/managed-ledger-api.js';
import { isBrokersCursor } from '../managed-ledger/managed-ledger-api.js';
import { policiesIn, policiesKey } from './log-properties.js';

export interface NewPartitions {
  readonly name: TopicName;
  /** The number of partitions before and after. */
  readonly from: number;
  readonly to: number;
  readonly options: ManagedLedgerOptions;
}

const readAtOnceMax = 16;

/**
 * Gives new partitions the state of their topic before any client can see them: policies, subscriptions, compaction
 * and termination. Safe to repeat after an interruption.
 */
export async function preparePartitions(ledgers: ManagedLedgers, { name, from, to, options }: NewPartitions): Promise<void> {
  const logOf = (index: number): string => managedLedgerName(partitionOf(name, index));
  const existing: (LogDescription | undefined)[] = Array.from({ length: from });
  await forEachOf(existing.keys(), readAtOnceMax, async (index) => {
    existing[index] = await ledgers.describe(logOf(index));
  });
  const [first] = existing;
  if (first === undefined) return;
  const properties = new Map([[policiesKey, JSON.stringify(topicWidePolicies(existing))]]);
  if (first.properties.has(compactionKey) || first.properties.has(compactionWantedKey)) properties.set(compactionWantedKey, '');
  for (let index = from; index < to; index++) {
    const log = await ledgers.open(logOf(index), options);
    try {
      await log.setProperties((all) => {
        for (const [key, value] of properties) all.set(key, value);
      });
      for (const [subscription, notes] of first.cursors) {
        if (isBrokersCursor(subscription)) continue;
        const cursor = await log.openCursor(subscription, log.beforeFirst);
        if (notes.size > 0) await cursor.setNotes(notes);
      }
      if (existing.every((one) => one?.isTerminated)) await log.terminate();
    } finally {
      await log.close();
    }
  }
}

/** The policies that every partition sets, each with its most common value. A policy of a single partition does not spread. */
function topicWidePolicies(partitions: readonly (LogDescription | undefined)[]): Record<string, unknown> {
  const all = partitions.map((log) => policiesIn(log?.properties ?? new Map()));
  const fields = Object.keys(all[0] ?? {}).filter((field) => all.every((policies) => field in policies));
  return Object.fromEntries(fields.map((field) => [field, JSON.parse(mostCommon(all.map((policies) => JSON.stringify(policies[field]))))]));
}

function mostCommon(texts: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const text of texts) counts.set(text, (counts.get(text) ?? 0) + 1);
  return [...counts].reduce((best, one) => (one[1] > best[1] ? one : best))[0];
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
