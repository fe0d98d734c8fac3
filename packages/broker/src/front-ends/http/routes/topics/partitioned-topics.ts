import { hasPartitionMark } from '@daybook/proto';
import { inSlices } from '@daybook/runtime/internal';
import { isSystemTopic } from '../../../../cluster/policies/names.ts';
import type { StatsOptions } from '../../../../common/contract/admin-calls.ts';
import { topicErrors } from '../../../../common/contract/errors.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { checkClassicTopic, lookUpPartitions } from '../../../shared/lookups.ts';
import { Unreadable } from '../../answer.ts';
import { partitionedStats, partitionsInfo, shownMessageId } from '../../answer-schemas.ts';
import type { Call } from '../../call.ts';
import { isJsonObject } from '../../json-body.ts';
import { atOwner, discards, does, flag, type JsonSchema, names, object, query, type Routes, tells } from '../../route.ts';
import { largeAnswer } from '../../sliced-json.ts';
import { deletionOf, deletionQuery } from '../base/incarnations.ts';
import {
  askPartitions,
  type PartitionResult,
  partitionsOf,
  type RouteContext,
  requireNamespace,
  requireUnreplicated,
} from '../base/route-context.ts';
import { togetherOf } from './partitioned-stats.ts';

const namespace = '/admin/v2/persistent/:tenant/:namespace';
const one = `${namespace}/:topic`;

export const statsFlags: Record<keyof StatsOptions, JsonSchema> = { excludePublishers: flag, excludeConsumers: flag, getEarliestTimeInBacklog: flag };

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
      return partitionedTopics.list(call.namespaceName(), call.domain);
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
        return { partitions, deleted: false, segmentIds, ...(properties?.size && { properties: Object.fromEntries(properties) }) };
      },
    );
  routes
    .at(one, 'tenant admin')
    .put(
      '/partitions',
      does('Creates a partitioned topic, also in its remote clusters', {
        ...atOwner,
        body: countSchema,
        querystring: query({ createLocalTopicOnly: flag }),
      }),
      (call) => createPartitioned(call, context),
    )
    .post(
      '/partitions',
      does('Adds partitions; the body is the new total', { ...atOwner, body: countSchema, querystring: query({ updateLocalTopicOnly: flag }) }),
      async (call) => {
        await broker.admin.grow(call.topic(), asked(call).partitions, call);
        if (!call.flag('updateLocalTopicOnly')) await broker.replication.remoteTopics.spread(call.topic());
      },
    )
    .post('/createMissedPartitions', does('Has no effect: partitions are never missing'), async (call) => {
      const name = call.topic();
      if ((await partitionsOf(context, name)).length === 0) throw new Refused(404, `Topic ${name.full} does not exist`);
    })
    .delete(
      '/partitions',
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

async function terminatePartitioned(call: Call, context: RouteContext): Promise<object> {
  const refusal = 'Termination of a non-partitioned topic is not allowed using partitioned-terminate, please use terminate commands';
  if ((await partitionsOf(context, call.topic())).length === 0) throw new Refused(405, refusal);
  const positions = await context.broker.admin.apply(call.topic(), { kind: 'terminate' }, call);
  const partitions = await partitionsOf(context, call.topic());
  return Object.fromEntries(positions.map((position, at) => [partitions[at]?.partition ?? at, shownMessageId(position)]));
}

function addPartitionedStats(routes: Routes, context: RouteContext): void {
  const querystring = query({ perPartition: flag, ...statsFlags });
  const requirePartitioned = async (call: Call): Promise<void> => {
    if ((await partitionsOf(context, call.topic())).length === 0) throw new Refused(404, `Partitioned Topic ${call.topic().full} not found`);
  };
  const byName = (all: readonly PartitionResult<object>[]) => Object.fromEntries(all.map(({ partition, result }) => [partition.full, result]));
  routes
    .at(one, 'topic user')
    .get('/partitioned-stats', tells('Returns aggregated and per-partition statistics', partitionedStats, { querystring }), async (call) => {
      await requirePartitioned(call);
      const stats = await askPartitions(context, call, 'stats', statsOptions(call));
      const partitions = call.query.perPartition?.toLowerCase() === 'false' ? {} : byName(stats);
      const together = await inSlices(context.clock, call.topic().tenant, togetherOf(stats.map(({ result }) => result)));
      return largeAnswer(context, call.topic().tenant, { ...together, metadata: { partitions: stats.length, deleted: false }, partitions });
    })
    .get(
      '/internal-info',
      tells('Returns the stored ledger and cursor metadata of a topic, or of each partition', object('ManagedLedgerInfo')),
      async (call) => {
        const all = await askPartitions(context, call, 'internalInfo', {});
        const [first] = all;
        return first?.partition.full === call.topic().full
          ? first.result
          : largeAnswer(context, call.topic().tenant, { version: 0, partitions: byName(all) });
      },
    )
    .get('/partitioned-internalStats', tells('Returns the ledgers and cursors of each partition', object('by partition')), async (call) => {
      await requirePartitioned(call);
      const stats = await askPartitions(context, call, 'internalStats', { withMetadata: call.flag('metadata') });
      return largeAnswer(context, call.topic().tenant, { metadata: { partitions: stats.length, deleted: false }, partitions: byName(stats) });
    });
}

export function statsOptions(call: Call): StatsOptions {
  return Object.fromEntries(Object.keys(statsFlags).map((name) => [name, call.flag(name)]));
}

async function createPartitioned(call: Call, context: RouteContext): Promise<void> {
  const name = call.topic();
  const topic = asked(call);
  if (hasPartitionMark(name.local)) throw new Refused(412, "Partitioned Topic Name should not contain '-partition-'");
  if (isSystemTopic(name)) throw topicErrors.EXISTS();
  await context.broker.admin.createPartitioned(name, topic, call);
  if (!call.flag('createLocalTopicOnly')) await context.broker.replication.remoteTopics.spread(name);
}

export async function deletePartitioned(call: Call, context: RouteContext): Promise<void> {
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
}

/** How many partitions the body wants, and with which properties. */
function asked(call: Call): { partitions: number; properties: ReadonlyMap<string, string> } {
  const body = call.json();
  const partitions = isJsonObject(body ?? undefined) ? (body as { partitions?: number }).partitions : body;
  if (typeof partitions !== 'number') throw new Unreadable(String(countSchema.description));
  const properties = isJsonObject(body ?? undefined) ? (body as { properties?: Record<string, string> | null }).properties : undefined;
  return { partitions, properties: new Map(Object.entries(properties ?? {})) };
}
