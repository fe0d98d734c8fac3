import { partitionOf, type TopicName } from '@daybook/proto';
import { scalableNameOf } from '@daybook/proto/internal';
import { isSystemTopic } from '../../../../cluster/policies/names.ts';
import { scalingPolicyField } from '../../../../common/config/scaling-policy.ts';
import type { Action } from '../../../../common/contract/admin-calls.ts';
import { topicErrors } from '../../../../common/contract/errors.ts';
import type { Layout, LayoutChange } from '../../../../common/contract/scalable-topics.ts';
import { managedKey } from '../../../../common/contract/scalable-topics.ts';
import type { TopicStats } from '../../../../common/contract/topic-stats.ts';
import { activeSegments, bucketSplits, isConverting, segmentOf } from '../../../../common/rules/segment-layout.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Call } from '../../call.ts';
import { atOwner, discards, does, flag, force, names, object, query, type Routes, tells, text } from '../../route.ts';
import { deletionQuery, unsubscribeAction } from '../base/incarnations.ts';
import { applyTo, askPartitions, patienceMs, type RouteContext, requireNamespace } from '../base/route-context.ts';
import { propertiesOf, propertiesSchema } from '../base/topic-properties.ts';
import { deletePartitioned, statsOptions } from './partitioned-topics.ts';
import { scalableStats, segmentStats } from './scalable-stats.ts';

const namespace = '/admin/v2/scalable/:tenant/:namespace';
export const scalablePath: string = `${namespace}/:topic`;
const subscriptionPath = `${scalablePath}/subscriptions/:subscription`;

/** Pulsar 5's routes for scalable topics. The routes of partitioned topics, such as policies and `explain`, apply to them too. */
export function addScalableTopicRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const { scalableTopics } = broker;
  const layoutOf = (call: Call): Promise<Layout> => scalableTopics.layoutOf(call.topic('topic'));
  const listing = tells("Lists a namespace's scalable topics", names, { querystring: query({ property: text }) });
  const creation = does('Creates a scalable topic', { querystring: query({ numInitialSegments: text }), body: propertiesSchema });
  routes.add('GET', namespace, 'namespace user', listing, async (call) => {
    await requireNamespace(broker, call.namespaceName());
    const filters = call.values('property').map((filter) => filter.split(/=(.*)/s, 2));
    if (filters.some(({ length }) => length < 2)) throw new Refused(412, 'A property filter must be key=value');
    return (await scalableTopics.list(call.namespaceName(), filters as [string, string][])).map(scalableNameOf);
  });
  routes
    .at(scalablePath, 'tenant admin')
    .put('', { ...creation, ...atOwner }, async (call) => {
      const name = call.topic('topic');
      if (isSystemTopic(name)) throw topicErrors.SYSTEM_TOPIC(name.full);
      const segmentsCount = wholeNumber('numInitialSegments', call.query.numInitialSegments ?? '1');
      await broker.admin.createPartitioned({ ...name, isScalable: true }, { partitions: segmentsCount, properties: propertiesOf(call) }, call);
      await broker.replication.remoteTopics.spread(name);
    })
    .delete('', discards('Deletes a scalable topic; requires force if it is in use', { querystring: deletionQuery }), async (call) => {
      // An interrupted deletion can be repeated.
      if ((await broker.partitionedTopics.find(call.topic()))?.layout === undefined) throw topicErrors.NOT_FOUND(call.topic().full);
      return deletePartitioned(call, context);
    });
  routes
    .at(scalablePath, 'topic user')
    .get('', tells("Returns a scalable topic's layout", object('epoch, segments, properties')), async (call) => {
      const [layout, topic] = await Promise.all([layoutOf(call), broker.partitionedTopics.find(call.topic())]);
      return {
        ...shownLayout(call.topic(), layout),
        properties: Object.fromEntries(topic?.properties ?? []),
        autoScalePolicy: topic?.policies?.[scalingPolicyField],
      };
    })
    .get('/stats', tells("Returns a scalable topic's statistics", object('rates, layout, subscriptions')), async (call) => {
      const layout = await layoutOf(call);
      const [segments, { brokerId }] = await Promise.all([askPartitions(context, call, 'stats', statsOptions(call)), broker.owner(call.topic())]);
      return scalableStats({ name: call.topic(), layout, controllerBroker: brokerId, segments });
    })
    .get('/segments/:id/stats', tells("Returns one segment's statistics", object('as for a topic, with producers and terminated')), async (call) => {
      const { segmentId: id, state } = segmentOf(await layoutOf(call), segmentId(call, 'id'));
      const stats = await broker.cluster.at({ name: partitionOf(call.topic(), id) }, call, { patienceMs }).call('topic', 'stats', statsOptions(call));
      return { ...segmentStats(stats), terminated: state === 'SEALED' };
    });
  addChangeRoutes(routes, context);
  addMigrationRoute(routes, context);
  addSubscriptionRoutes(routes, context);
}

function addChangeRoutes(routes: Routes, { broker }: RouteContext): void {
  const change = async (call: Call, how: LayoutChange): Promise<void> => {
    await broker.admin.changeLayout(call.topic('topic'), how, call);
  };
  const rebucket = does('Replaces a segment by one with another number of entry buckets', { querystring: query({ bucketCount: text }) });
  routes
    .at(scalablePath, 'superuser')
    .post('/split/:id', does('Splits a segment in two'), (call) => change(call, { kind: 'split', segmentId: segmentId(call, 'id') }))
    .post('/merge/:id/:other', does('Merges two adjacent segments'), (call) =>
      change(call, { kind: 'merge', segmentIds: [segmentId(call, 'id'), segmentId(call, 'other')] }),
    )
    .post('/rebucket/:id', rebucket, (call) =>
      change(call, { kind: 'rebucket', segmentId: segmentId(call, 'id'), bucketsCount: wholeNumber('bucketCount', call.query.bucketCount) }),
    );
}

function addMigrationRoute(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const migration = does('Makes a partitioned topic scalable; requires force if classic clients are connected', { querystring: force });
  routes.add('POST', `${scalablePath}/migrate`, 'tenant admin', migration, async (call) => {
    const name = call.topic('topic');
    const topic = await broker.partitionedTopics.find(name);
    if (topic === undefined && (await broker.topics.exists(name)))
      throw new Refused(412, `Only a partitioned topic can be migrated, and ${name.full} is not one`);
    // An interrupted migration can be repeated.
    if (topic?.layout !== undefined && !isConverting(topic.layout)) throw new Refused(409, `${scalableNameOf(name)} is already a scalable topic`);
    const partitions = call.flag('force') ? [] : await askPartitions(context, call, 'stats', {});
    if (partitions.some(({ result }) => hasClassicClients(result)))
      throw new Refused(409, `Classic Pulsar clients are connected to ${name.full}, and cannot follow a layout: close them, or use force`);
    await broker.admin.changeLayout(name, 'convert', call);
  });
}

/** WebSocket clients report no version. Of Pulsar 5's clients, stream and checkpoint consumers have no mark but their names, and a reader may have neither. */
function hasClassicClients({ publishers, subscriptions }: TopicStats): boolean {
  const consumers = Object.values(subscriptions).flatMap(({ consumers: all, durable }) =>
    all.filter(({ consumerName, clientVersion }) => !/-seg-\d+$/.test(consumerName) && (durable || !/^Pulsar-Java-v5/.test(clientVersion))),
  );
  return [...publishers, ...consumers].some(({ clientVersion, metadata }) => clientVersion !== '' && !(managedKey in metadata));
}

function addSubscriptionRoutes(routes: Routes, context: RouteContext): void {
  const { broker } = context;
  const onSegments = async (call: Call, action: Action): Promise<void> => {
    await broker.scalableTopics.layoutOf(call.topic('topic'));
    return applyTo(context, call, action);
  };
  const creation = does('Creates a subscription at the start of the active segments, or of all segments if it is the first', {
    querystring: query({ type: text }),
  });
  routes
    .at(subscriptionPath, 'consumer')
    .put('', creation, async (call) => {
      if (!['STREAM', 'QUEUE', undefined].includes(call.query.type)) throw new Refused(412, 'type must be STREAM or QUEUE');
      const name = call.topic('topic');
      const partitions = activeSegments(await broker.scalableTopics.layoutOf(name)).map(({ segmentId: id }) => partitionOf(name, id));
      const start = (await broker.scalableTopics.isFirstSubscription(name, call.subscription())) ? 'earliest' : 'active';
      const create = () => broker.scalableTopics.createSubscription(name, call.subscription(), start, { isStartUnnamed: true });
      await broker.quotas.admitToPartitions({ name, partitions }, call.subscription(), create);
    })
    .delete(
      '',
      discards('Deletes a subscription without consumers from all segments', { querystring: query({ incarnation: text, ifConsumed: flag }) }),
      (call) => onSegments(call, unsubscribeAction(call)),
    )
    .post('/skip-all', discards("Clears a subscription's backlog in all segments"), (call) =>
      onSegments(call, { kind: 'skip', subscription: call.subscription() }),
    )
    .post('/seek', discards('Moves a subscription to a time', { querystring: query({ timestamp: text }) }), (call) =>
      onSegments(call, { kind: 'seek', subscription: call.subscription(), publishTimeMs: wholeNumber('timestamp', call.query.timestamp) }),
    );
}

/** As Pulsar's admin client reads it. */
function shownLayout(name: TopicName, { epoch, nextSegmentId, segments }: Layout): object {
  const shown = segments.map((segment) => {
    const { bucketsCount: _, isRangeUnknown: _unknown, isLegacy, sealedAtEpoch = -1, sealedAtMs = -1, ...fields } = segment;
    const legacyTopicName = isLegacy ? partitionOf(name, segment.segmentId).full : null;
    return [segment.segmentId, { ...fields, sealedAtEpoch, sealedAtMs, legacyTopicName, entryBucketSplits: bucketSplits(segment) }];
  });
  return { epoch, nextSegmentId, segments: Object.fromEntries(shown) };
}

function segmentId(call: Call, parameter: string): number {
  return wholeNumber('A segment id', call.parameter(parameter));
}

function wholeNumber(what: string, given: string | undefined): number {
  if (!/^\d{1,15}$/.test(given ?? '')) throw new Refused(412, `${what} must be a whole number`);
  return Number(given);
}
