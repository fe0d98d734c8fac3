import { parseTopicName, partitionedTopicOf, type TopicName } from '@daybook/proto';
import { bundlesOf, checkBundle } from '../../../../cluster/policies/bundles.ts';
import { isSystemTopic } from '../../../../cluster/policies/names.ts';
import { topicErrors } from '../../../../common/contract/errors.ts';
import type { Topic } from '../../../../topics/topic/topic.ts';
import { persistent } from '../../../../topics/topic/topic.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { refuseOnScalable } from '../../../shared/scalable-for-client.ts';
import { notSupported } from '../../answer.ts';
import { jobStatus, messageId, shownMessageId, topicStats } from '../../answer-schemas.ts';
import type { Call } from '../../call.ts';
import { atOwner, discards, does, flag, names, notYet, object, query, type Routes, tells, text } from '../../route.ts';
import { deletionOf, deletionQuery } from '../base/incarnations.ts';
import { askPartitions, partitionsOf, type RouteContext, requireNamespace, requireTopic, requireUnreplicated } from '../base/route-context.ts';
import { namesAnswer } from '../base/topic-names.ts';
import { addTopicProperties, propertiesOf, propertiesSchema } from '../base/topic-properties.ts';
import { addExclusiveTerminationRoute } from './exclusive-termination.ts';
import { statsFlags, statsOptions } from './partitioned-topics.ts';
import { addTopicBacklogRoute } from './topic-backlog.ts';

const namespace = '/admin/v2/persistent/:tenant/:namespace';
const one = `${namespace}/:topic`;

/** `/admin/v2/persistent`: topics themselves. Lists are answered by any broker, everything about one topic by its owner. */
export function addTopicRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const at = (call: Call) => broker.cluster.at({ name: call.topic() }, call, { patienceMs: 0 });
  routes
    .at(one, 'tenant admin')
    .put('', does('Creates a topic', { ...atOwner, body: propertiesSchema }), (call) => createTopic(call, context))
    .delete('', discards('Deletes a topic; requires force if it is in use or replicated', { querystring: deletionQuery }), async (call) => {
      const name = call.topic();
      if ((await partitionsOf(context, name)).length > 0) {
        throw new Refused(409, `${name.full} is a partitioned topic, instead of calling delete topic, please call delete-partitioned-topic.`);
      }
      await refuseOnScalable(broker, name, 'Deleting one segment');
      await refuseOnePartition(context, name);
      if (!call.flag('force') && (await broker.topics.exists(name))) await requireUnreplicated(broker, name);
      await broker.admin.deleteTopic(name, deletionOf(call), call);
    });
  routes
    .at(one, 'topic user')
    .get('/stats', tells("Returns a topic's statistics and connected clients", topicStats, { ...atOwner, querystring: query(statsFlags) }), (call) =>
      at(call).call('topic', 'stats', statsOptions(call)),
    )
    .get(
      '/internalStats',
      tells("Returns a topic's ledgers and cursors", object('PersistentTopicInternalStats'), { ...atOwner, querystring: query({ metadata: flag }) }),
      (call) => at(call).call('topic', 'internalStats', { withMetadata: call.flag('metadata') }),
    );
  addTopicActs(routes, context);
  addTopicLists(routes, context);
  addTopicBacklogRoute(routes, context);
  addTopicProperties(routes, context);
  routes.add('*', `${one}/*`, 'topic admin', notYet, async (call) => {
    await requireTopic(broker, call.topic());
    throw notSupported(`${call.method} ${call.parameter('*')} of a topic`);
  });
}

/** Producers would go on using the partition, which would come back without its subscriptions. */
async function refuseOnePartition(context: RouteContext, name: TopicName): Promise<void> {
  const whole = partitionedTopicOf(name);
  if (name.partition !== undefined && name.partition < (await partitionsOf(context, whole)).length)
    throw new Refused(409, `${name.full} is a partition of ${whole.full}, and cannot be deleted alone: truncate it, or delete the whole topic`);
}

function addTopicLists(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const list = async (call: Call, bundle: string | undefined): Promise<object> => {
    const name = call.namespaceName();
    await requireNamespace(broker, name);
    const isWanted = bundle === undefined ? undefined : (topic: TopicName) => broker.topics.bundleOf(topic) === bundle;
    if (call.domain === 'persistent') return broker.topics.listing.withGroups(name, (groups, work) => namesAnswer(groups, work, isWanted));
    return (await broker.admin.liveTopics(name, call)).filter((full) => isWanted?.(parseTopicName(full)) ?? true);
  };
  const all = tells("Lists the full names of a namespace's topics", names, { querystring: query({ bundle: text }) });
  routes
    .at(namespace, 'namespace user')
    .get('', all, (call) => list(call, call.query.bundle))
    .get('/:bundle', tells("Lists the full names of a bundle's topics", names), async (call) => {
      const bundle = call.parameter('bundle');
      if (!/^0x[\da-f]{8}_0x[\da-f]{8}$/i.test(bundle)) throw new Refused(405, 'Method Not Allowed: a topic takes PUT and DELETE; see its /stats');
      checkBundle(bundle, call.namespaceName(), bundlesOf(await requireNamespace(broker, call.namespaceName()), 1));
      return list(call, bundle.toLowerCase());
    });
}

/** What is done to a topic as a whole. */
function addTopicActs(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  // As in Pulsar, a partitioned topic is not found here.
  const load = (call: Call): Promise<Topic> => broker.topics.load(call.topic(), { create: false }, call.caller);
  addExclusiveTerminationRoute(routes, context);
  routes
    .at(one, 'topic admin')
    .post('/terminate', tells('Terminates a topic: it permanently stops accepting messages', messageId), async (call) => {
      const name = call.topic();
      if (name.domain === 'non-persistent') throw new Refused(406, 'Need to provide a persistent topic name');
      if (isSystemTopic(name)) throw new Refused(405, 'Termination of a system topic is not allowed');
      if (name.partition !== undefined) await refuseOnScalable(broker, name, 'Terminating one segment');
      const divided = name.partition === undefined ? await broker.partitionedTopics.find(name) : undefined;
      if (divided?.isDeleting === false && divided.layout === undefined) throw new Refused(405, 'Termination of a partitioned topic is not allowed');
      const last = (await broker.admin.apply(name, { kind: 'terminate' }, call)).at(-1);
      return shownMessageId(last);
    })
    .put('/compaction', does('Starts compaction, which lets readers fetch only the latest message of each key'), (call) =>
      askPartitions(context, call, 'compact', {}),
    )
    .put('/unload', does('Unloads a topic, so that the next broker to open it serves it'), (call) => askPartitions(context, call, 'unload', {}));
  routes
    .add(
      'GET',
      `${one}/compaction`,
      'topic user',
      tells('Returns the compaction status', jobStatus, atOwner),
      async (call) => persistent(await load(call), 'Compaction').compaction.status,
    )
    .add('GET', `${one}/lastMessageId`, 'consumer', tells("Returns the id of a topic's last message", messageId, atOwner), async (call) => {
      const topic = await load(call);
      const { name, lastReadablePosition: lastPosition = topic.lastPosition } = topic;
      const { ledgerId, entryId } = lastPosition;
      if (name.domain === 'non-persistent') throw topicErrors.NOT_PERSISTENT('GetLastMessageId');
      const batchSize = (await persistent(topic, 'Get messages').read(lastPosition))?.message?.metadata.messagesInBatch ?? 0;
      return { ledgerId, entryId, partitionIndex: name.partition ?? -1, batchSize, batchIndex: batchSize - 1 };
    });
}

const numericSuffix = /^(.*)-partition-(?:-?\d+)$/s;

async function createTopic(call: Call, context: RouteContext): Promise<void> {
  const name = call.topic();
  const properties = propertiesOf(call);
  const base = numericSuffix.exec(name.local)?.[1];
  if (base !== undefined) {
    if (await context.broker.topics.exists(name)) throw topicErrors.EXISTS();
    const isPartitioned = (await context.broker.partitionedTopics.find(partitionedTopicOf(name))) !== undefined;
    const rule = isPartitioned
      ? `a number smaller than number of partition of partitioned topic ${base}`
      : `numeric value if there isn't a partitioned topic ${base} created.`;
    throw new Refused(412, `Can't create topic ${name.local} with "-partition-" followed by ${rule}`);
  }
  if (isSystemTopic(name)) throw topicErrors.EXISTS();
  const { topics, scalableTopics } = context.broker;
  await (name.isScalable ? scalableTopics.create(name, 1, properties, call.caller) : topics.create(name, properties));
}
