import type { Position } from '@daybook/proto';
import { listedStates } from '../../common/contract/jobs.ts';
import { noConsumerStats, noPublisherStats, noSubscriptionStats, noTopicStats } from '../../common/contract/topic-stats.ts';
import type { JsonSchema } from './route.ts';
import { listOf, names, number, objectWith, text } from './route.ts';

/** What answers look like that several routes give, or that programs look into. Those with a title are types of the client library. */

const texts: JsonSchema = { type: 'object', additionalProperties: text };

/** An object like this one; `others` are those of which the example does not say enough. What the example leaves undefined may be missing. */
function like<Example extends object>(example: Example, others: Partial<Record<keyof Example, JsonSchema>> = {}): JsonSchema {
  const properties = Object.entries(example).map(([name, value]): [string, JsonSchema] => [
    name,
    (others as Readonly<Record<string, JsonSchema>>)[name] ?? (typeof value === 'object' ? like(value) : { type: typeof value }),
  ]);
  const missing = Object.entries(example).filter(([, value]) => value === undefined);
  return objectWith(Object.fromEntries(properties), { missing: missing.map(([name]) => name) });
}

const named = (title: string, schema: JsonSchema): JsonSchema => ({ title, ...schema });

const subscriptionStats = named(
  'SubscriptionStats',
  like(noSubscriptionStats, {
    type: { enum: ['None', 'Exclusive', 'Shared', 'Failover', 'Key_Shared'] },
    activeConsumerName: text,
    msgDropRate: number,
    reason: text,
    missedMessages: number,
    keySharedMode: { enum: ['AUTO_SPLIT', 'STICKY'] },
    consumers: listOf(named('ConsumerStats', like(noConsumerStats, { metadata: texts }))),
    subscriptionProperties: texts,
  }),
);

export const topicStats = named(
  'TopicStats',
  like(noTopicStats, {
    oldestBacklogMessageSubscriptionName: text,
    msgDropRate: number,
    publishers: listOf(named('PublisherStats', like(noPublisherStats, { metadata: texts }))),
    subscriptions: { type: 'object', additionalProperties: subscriptionStats },
  }),
);

export const partitionsInfo = objectWith(
  { partitions: { type: 'integer' }, deleted: { type: 'boolean' }, properties: texts, segmentIds: listOf({ type: 'integer' }) },
  { missing: ['properties', 'segmentIds'] },
);

/** Of all partitions together; what only one can say is missing. */
export const partitionedStats = objectWith(
  { ...topicStats.properties, metadata: partitionsInfo, partitions: { type: 'object', additionalProperties: topicStats } },
  { missing: ['oldestBacklogMessageSubscriptionName', 'msgDropRate', 'deduplicationStatus', 'ownerBroker'] },
);

export const messageId = objectWith(
  { ledgerId: { type: 'integer' }, entryId: { type: 'integer' }, partitionIndex: { type: 'integer' }, batchSize: number, batchIndex: number },
  { missing: ['batchSize', 'batchIndex'] },
);

/** An entry's id as Pulsar's admin clients read it. */
export function shownMessageId(position: Position | null | undefined, partitionIndex = -1): object {
  return { ledgerId: position?.ledgerId ?? -1, entryId: position?.entryId ?? -1, partitionIndex, batchSize: 0, batchIndex: -1 };
}

const job = { status: { enum: ['NOT_RUN', 'RUNNING', 'SUCCESS', 'ERROR'] }, lastError: text };
export const jobStatus = objectWith(job);
export const offloadStatus = objectWith({ ...job, bookieBytes: number, offloadedBytes: number, pendingBytes: number });

export const byRole: JsonSchema = { type: 'object', additionalProperties: names };

const reasons: JsonSchema = listOf(named('Reason', objectWith({ code: text, text, wayOut: text }, { missing: ['wayOut'] })));
export const subscriptionReasons = objectWith(
  { topic: text, broker: text, subscription: text, backlog: number, reasons },
  { missing: ['broker', 'subscription', 'backlog'] },
);

const jobState: JsonSchema = { enum: listedStates };
const jobFacts = { key: text, failures: number, reason: text, time: text, consumer: text, text, base64: text, size: number };
const listedJob = objectWith({ id: text, state: jobState, publishTime: text, ...jobFacts }, { missing: Object.keys(jobFacts) });
const jobCounts = objectWith(Object.fromEntries(listedStates.map((state) => [state, number])), { missing: ['dead', 'cancelled'] });
export const jobList: JsonSchema = objectWith(
  { counts: jobCounts, lowerBounds: listOf(jobState), jobs: listOf(listedJob), next: text },
  { missing: ['next'] },
);
