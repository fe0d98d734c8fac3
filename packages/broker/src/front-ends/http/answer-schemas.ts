import { jobStates } from '../../common/contract/jobs.js';
import { noConsumerStats, noPublisherStats, noSubscriptionStats, noTopicStats } from '../../common/contract/topic-stats.js';
import type { JsonSchema } from './route.js';

/** What answers look like that several routes give, or that programs look into. Those with a title are types of the client library. */

const text: JsonSchema = { type: 'string' };
const number: JsonSchema = { type: 'number' };
const texts: JsonSchema = { type: 'object', additionalProperties: text };

/** An object that has all of these, but for those that may be missing. */
function all(properties: Readonly<Record<string, JsonSchema>>, { missing = [] }: { readonly missing?: readonly string[] } = {}): JsonSchema {
  return { type: 'object', properties, required: Object.keys(properties).filter((name) => !missing.includes(name)) };
}

/** An object like this one; `others` are those of which the example does not say enough. What the example leaves undefined may be missing. */
function like<Example extends object>(example: Example, others: Partial<Record<keyof Example, JsonSchema>> = {}): JsonSchema {
  const properties = Object.entries(example).map(([name, value]): [string, JsonSchema] => [
    name,
    (others as Readonly<Record<string, JsonSchema>>)[name] ?? (typeof value === 'object' ? like(value) : { type: typeof value }),
  ]);
  const missing = Object.entries(example).filter(([, value]) => value === undefined);
  return all(Object.fromEntries(properties), { missing: missing.map(([name]) => name) });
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
    consumers: { type: 'array', items: named('ConsumerStats', like(noConsumerStats, { metadata: texts })) },
    subscriptionProperties: texts,
  }),
);

export const topicStats = named(
  'TopicStats',
  like(noTopicStats, {
    oldestBacklogMessageSubscriptionName: text,
    msgDropRate: number,
    publishers: { type: 'array', items: named('PublisherStats', like(noPublisherStats, { metadata: texts })) },
    subscriptions: { type: 'object', additionalProperties: subscriptionStats },
  }),
);

export const partitionsInfo = all(
  { partitions: { type: 'integer' }, deleted: { type: 'boolean' }, properties: texts, segmentIds: { type: 'array', items: { type: 'integer' } } },
  { missing: ['properties', 'segmentIds'] },
);

/** Of all partitions together; what only one can say is missing. */
export const partitionedStats = all(
  { ...topicStats.properties, metadata: partitionsInfo, partitions: { type: 'object', additionalProperties: topicStats } },
  { missing: ['oldestBacklogMessageSubscriptionName', 'msgDropRate', 'deduplicationStatus', 'ownerBroker'] },
);

export const messageId = all(
  { ledgerId: { type: 'integer' }, entryId: { type: 'integer' }, partitionIndex: { type: 'integer' }, batchSize: number, batchIndex: number },
  { missing: ['batchSize', 'batchIndex'] },
);

const job = { status: { enum: ['NOT_RUN', 'RUNNING', 'SUCCESS', 'ERROR'] }, lastError: text };
export const jobStatus = all(job);
export const offloadStatus = all({ ...job, bookieBytes: number, offloadedBytes: number, pendingBytes: number });

export const byRole: JsonSchema = { type: 'object', additionalProperties: { type: 'array', items: text } };

const reasons: JsonSchema = { type: 'array', items: named('Reason', all({ code: text, text, wayOut: text }, { missing: ['wayOut'] })) };
export const subscriptionReasons = all(
  { topic: text, broker: text, subscription: text, backlog: number, reasons },
  { missing: ['broker', 'subscription', 'backlog'] },
);

const jobState: JsonSchema = { enum: jobStates };
const listedJob = all(
  { id: text, key: text, state: jobState, failures: number, reason: text, publishTime: text, time: text, consumer: text },
  { missing: ['key', 'reason', 'time', 'consumer'] },
);
export const jobList: JsonSchema = all({
  counts: all(Object.fromEntries(jobStates.map((state) => [state, number]))),
  lowerBounds: { type: 'array', items: jobState },
  jobs: { type: 'array', items: listedJob },
});
export const cancelledJob: JsonSchema = all({ state: { enum: ['waiting', 'running', 'finished'] } });
