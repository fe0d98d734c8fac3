import { hasPartitionMark, type TopicName } from '@daybook/proto';
import { inSlices, mapInSteps } from '@daybook/runtime/internal';
import { isSystemTopic } from '../../../cluster/policies/names.js';
import { topicErrors } from '../../../common/contract/errors.js';
import { Refused } from '../../shared/error-mapping.js';
import { checkClassicTopic, lookUpPartitions } from '../../shared/lookups.js';
import { type Answer, jsonAnswer, noContent, Unreadable } from '../answer.js';
import { partitionedStats, partitionsInfo } from '../answer-schemas.js';
import type { Call } from '../call.js';
import { isJsonObject } from '../json-body.js';
import { discards, does, flag, type JsonSchema, names, object, query, type Routes, tells } from '../route.js';
import { slicedJsonAnswer } from '../sliced-json.js';
import { eachPartition, forPartition, type PartitionResult } from './each-partition.js';
import { deletionOf, deletionQuery } from './incarnations.js';
import { togetherOf } from './partitioned-stats.js';
import { onOwner, partitionsOf, type RouteContext, requireNamespace, requireUnreplicated } from './route-context.js';
import { lastMessageId, topicActs } from './topic-acts.js';
import { statsFlags } from './topic-stats-options.js';

const namespace = '/admin/v2/persistent/:tenant/:namespace';
const one = `${namespace}/:topic`;

const countSchema: JsonSchema = {
  description: 'the body must be a number of partitions, or {"partitions": 4, "properties": {"name": "text"}}',
  anyOf: [
    { type: 'integer' },
    {
      type: 'object',
      properties: { partitions: { type: 'integer' }, properties: { type: ['object', 'null'], additionalProperties: { type: 'string' } } },
    },
  ],
};

/** `/admin/v2/persistent/.../partitions`: topics that are divided. Any broker answers; what concerns the partitions is done at their brokers. */
export function addPartitionedTopicRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const { partitionedTopics } = broker;
  routes
    .add('GET', `${namespace}/partitioned`, 'namespace user', tells("Lists a namespace's partitioned topics", names), async (call) => {
      await requireNamespace(broker, call.namespaceName());
      return jsonAnswer(await partitionedTopics.list(call.namespaceName(), call.domain));
    })
    .add(
      'GET',
      `${one}/partitions`,
      'topic user',
      tells("Returns a topic's number of partitions", partitionsInfo, {
        querystring: query({ checkAllowAutoCreation: flag }),
        isLookup: true,
      }),
      async (call) => {
        const name = call.topic();
        // Pulsar's clients set this flag, and its admin client does not.
        if (call.flag('checkAllowAutoCreation')) await checkClassicTopic(broker, name);
        const partitions = await lookUpPartitions(broker, name, { mayCreate: call.flag('checkAllowAutoCreation'), caller: call.caller });
        const { properties, layout } = (partitions > 0 ? await partitionedTopics.find(name) : undefined) ?? {};
        const segmentIds = layout?.segments.map(({ segmentId }) => segmentId);
        return jsonAnswer({ partitions, deleted: false, segmentIds, ...(properties?.size && { properties: Object.fromEntries(properties) }) });
      },
    )
    .add(
      'PUT',
      `${one}/partitions`,
      'tenant admin',
      does('Creates a partitioned topic, also in its remote clusters', { body: countSchema, querystring: query({ createLocalTopicOnly: flag }) }),
      (call) => createPartitioned(call, context),
    )
    .add(
      'POST',
      `${one}/partitions`,
      'tenant admin',
      does('Adds partitions; the body is the new total', { body: countSchema, querystring: query({ updateLocalTopicOnly: flag }) }),
      (call) => {
        const name = call.topic();
        const { partitions } = asked(call);
        return onOwner(context, call, name, async () => {
          await broker.admin.grow(name, partitions, call);
          if (!call.flag('updateLocalTopicOnly')) await context.broker.replication.remoteTopics.spread(name);
          return noContent;
        });
      },
    )
    .add('POST', `${one}/createMissedPartitions`, 'tenant admin', does('Has no effect: partitions are never missing'), async (call) => {
      const name = call.topic();
      if ((await partitionsOf(context, name)).length === 0) throw new Refused(404, `Topic ${name.full} does not exist`);
      return noContent;
    })
    .add(
      'DELETE',
      `${one}/partitions`,
      'tenant admin',
      discards('Deletes a partitioned topic; requires force if it is in use or replicated', { querystring: deletionQuery }),
      (call) => deletePartitioned(call, context),
    );
  addPartitionedStats(routes, context);
  routes.add(
    'POST',
    `${one}/terminate/partitions`,
    'topic admin',
    tells('Terminates all partitions of a topic', object('the last MessageId, by partition')),
    (call) => terminatePartitioned(call, context),
  );
}

async function terminatePartitioned(call: Call, context: RouteContext): Promise<Answer> {
  const refusal = 'Termination of a non-partitioned topic is not allowed using partitioned-terminate, please use terminate commands';
  if ((await partitionsOf(context, call.topic())).length === 0) throw new Refused(405, refusal);
  const positions = await context.broker.admin.apply(call.topic(), { kind: 'terminate' }, call);
  const partitions = await partitionsOf(context, call.topic());
  return jsonAnswer(Object.fromEntries(positions.map((position, at) => [partitions[at]?.partition ?? at, lastMessageId(position)])));
}

function addPartitionedStats(routes: Routes, context: RouteContext): void {
  const querystring = query({ perPartition: flag, ...statsFlags });
  const missing = (call: Call) => new Refused(404, `Partitioned Topic ${call.topic().full} not found`);
  const byName = (answers: readonly PartitionAnswer[]) => Object.fromEntries(answers.map(({ partition, answer }) => [partition.full, answer]));
  const largeAnswer = (call: Call, value: object) => inSlices(context.clock, call.topic().tenant, slicedJsonAnswer(value, 2));
  routes
    .add(
      'GET',
      `${one}/partitioned-stats`,
      'topic user',
      tells('Returns aggregated and per-partition statistics', partitionedStats, { querystring }),
      async (call) => {
        const stats = await askEach(context, call, 'stats', missing(call));
        const partitions = call.query.perPartition?.toLowerCase() === 'false' ? {} : byName(stats);
        const together = await inSlices(context.clock, call.topic().tenant, togetherOf(stats.map(({ answer }) => answer)));
        return largeAnswer(call, { ...together, metadata: { partitions: stats.length, deleted: false }, partitions });
      },
    )
    .add(
      'GET',
      `${one}/internal-info`,
      'topic user',
      tells('Returns the stored ledger and cursor metadata of a topic, or of each partition', object('ManagedLedgerInfo')),
      async (call) => {
        const name = call.topic();
        if ((await partitionsOf(context, name)).length > 0) {
          return largeAnswer(call, { version: 0, partitions: byName(await askEach(context, call, 'internal-info', missing(call))) });
        }
        return onOwner(context, call, name, async () =>
          topicActs['internal-info'](await context.broker.topics.load(name, { create: false }, call.caller), call, context.broker),
        );
      },
    )
    .add(
      'GET',
      `${one}/partitioned-internalStats`,
      'topic user',
      tells('Returns the ledgers and cursors of each partition', object('by partition')),
      async (call) => {
        const stats = await askEach(context, call, 'internalStats', missing(call));
        return largeAnswer(call, { metadata: { partitions: stats.length, deleted: false }, partitions: byName(stats) });
      },
    );
}

interface PartitionAnswer {
  readonly partition: TopicName;
  readonly answer: Record<string, unknown>;
}

/** The same question to each partition, at its broker; all have to answer. `refusal` when the topic has none. */
export async function askEach(context: RouteContext, call: Call, what: keyof typeof topicActs, refusal: Refused): Promise<PartitionAnswer[]> {
  const partitions = await partitionsOf(context, call.topic());
  if (partitions.length === 0) throw refusal;
  return askPartitions(context, call, what, partitions);
}

export async function askPartitions(
  context: RouteContext,
  call: Call,
  what: keyof typeof topicActs,
  partitions: readonly TopicName[],
): Promise<PartitionAnswer[]> {
  const name = call.topic();
  const results = await eachPartition(context.clock, { name, partitions }, (partition) =>
    onOwner(context, { ...forPartition(call, partition, what), body: Buffer.alloc(0), method: 'GET' }, partition, async () =>
      topicActs[what](await context.broker.topics.load(partition, { create: false }, call.caller), call, context.broker),
    ),
  );
  const parse = (result: PartitionResult): PartitionAnswer => {
    if ('error' in result) throw result.error;
    return { partition: result.partition, answer: JSON.parse(result.text) as Record<string, unknown> };
  };
  return inSlices(context.clock, name.tenant, mapInSteps(results, 10, parse));
}

async function createPartitioned(call: Call, context: RouteContext): Promise<Answer> {
  const name = call.topic();
  const topic = asked(call);
  if (hasPartitionMark(name.local)) throw new Refused(412, "Partitioned Topic Name should not contain '-partition-'");
  if (isSystemTopic(name)) throw topicErrors.EXISTS();
  return onOwner(context, call, name, async () => {
    await context.broker.admin.createPartitioned(name, topic, call);
    if (!call.flag('createLocalTopicOnly')) await context.broker.replication.remoteTopics.spread(name);
    return noContent;
  });
}

export async function deletePartitioned(call: Call, context: RouteContext): Promise<Answer> {
  const name = call.topic();
  const { broker } = context;
  const force = call.flag('force');
  if ((await broker.partitionedTopics.find(name)) === undefined) {
    if (!(await broker.topics.exists(name))) throw new Refused(404, `Topic ${name.full} not found.`);
    throw new Refused(409, `${name.full} is a non-partitioned topic. Instead of calling delete-partitioned-topic please call delete.`);
  }
  if (!force && (await partitionsOf(context, name)).length > 0) await requireUnreplicated(broker, name);
  await broker.admin.deletePartitioned(name, deletionOf(call), call).catch((error: unknown) => {
    throw topicErrors.IN_USE.is(error) ? new Refused(412, 'Topic has active producers/subscriptions') : error;
  });
  return noContent;
}

/** How many partitions the body wants, and with which properties. */
function asked(call: Call): { partitions: number; properties: ReadonlyMap<string, string> } {
  const body = call.json();
  const partitions = isJsonObject(body ?? undefined) ? (body as { partitions?: number }).partitions : body;
  if (typeof partitions !== 'number') throw new Unreadable(String(countSchema.description));
  const properties = isJsonObject(body ?? undefined) ? (body as { properties?: Record<string, string> | null }).properties : undefined;
  return { partitions, properties: new Map(Object.entries(properties ?? {})) };
}
