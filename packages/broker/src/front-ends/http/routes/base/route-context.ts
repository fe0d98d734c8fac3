import { isDeepStrictEqual } from 'node:util';
import type { TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { BrokerApi } from '../../../../admin/broker-api.ts';
import type { Action, BrokerCalls, TopicCalls } from '../../../../common/contract/admin-calls.ts';
import type { TenantInfo } from '../../../../common/contract/broker.ts';
import { type BodyOf, type ResultOf, resultsOf, type TopicRef } from '../../../../common/contract/calls.ts';
import { isChangingHands, topicErrors } from '../../../../common/contract/errors.ts';
import { partitionRefs } from '../../../../common/contract/topic-groups.ts';
import type { Topic } from '../../../../topics/topic/topic.ts';
import type { PresenceRooms } from '../../../presence/presence-rooms.ts';
import type { ClientConnections } from '../../../shared/client-connections.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { EventService } from '../../../shared/event-request.ts';
import { type Forwarder, onceMoreWithoutOwner } from '../../../shared/forward.ts';
import { atOwner } from '../../../shared/locate-topic.ts';
import { findPartitioned } from '../../../shared/scalable-for-client.ts';
import { type Answer, answerWith } from '../../answer.ts';
import type { Call } from '../../call.ts';
import type { MessagePublisher } from '../../message-publisher.ts';
import { type Routes, wrapping } from '../../route.ts';

/** What routes work with. */
export interface RouteContext {
  broker: BrokerApi;
  clock: Clock;
  clients: ClientConnections;
  forwarder: Forwarder;
  publisher: MessagePublisher;
  presence: PresenceRooms;
  events: EventService;
  /** The broker's `maxMessageSize`. */
  messageBytesMax: number;
  /** The console shows and changes nothing. */
  isConsoleReadOnly?: boolean | undefined;
  /** Begins a graceful shutdown. Undefined if the broker is embedded in another program. */
  shutDown?: (() => void) | undefined;
}

/** How long a request waits for a topic that is changing owners. */
export const patienceMs = 5000;
/** A broker or bookie that is this slow is shown without its numbers. */
export const answerWaitMs = 3000;

/** Forwards the requests of routes with `ownerOf`, unless this broker is that owner. */
export function forwardingToOwners(routes: Routes, context: RouteContext): Routes {
  return wrapping(routes, (handler, { ownerOf }) => {
    if (ownerOf === undefined) return handler;
    return (call) =>
      onceMoreWithoutOwner(async () => {
        const done = await atOwner({ ...context, topic: ownerOf(call), patienceMs, passes: isChangingHands }, async () => handler(call));
        return done.kind === 'here' ? done.result : await forwardTo(context, call, done.brokerId);
      });
  });
}

export async function forwardTo({ forwarder }: RouteContext, call: Call, brokerId: string): Promise<Answer> {
  const { status, headers, body } = await forwarder.rest(call, brokerId);
  return answerWith(status, headers, body);
}

/** Loads a plain topic or a partition at its owner. A partitioned topic is refused with status 405. */
export async function singleTopic(context: RouteContext, call: Call, name: TopicName = call.topic()): Promise<Topic> {
  const [first] = await partitionsOf(context, name);
  if (first !== undefined)
    throw new Refused(405, `This is not allowed on a partitioned topic: do it on one of its partitions, such as ${first.full}`);
  return context.broker.topics.load(name, { create: false }, call.caller);
}

/** Applies an action to the call's topic, whatever its shape. */
export async function applyTo(context: RouteContext, call: Call, action: Action): Promise<void> {
  await context.broker.admin.apply(call.topic(), action, call);
}

/** The partitions or segments of a topic; none for a plain topic. */
export async function partitionsOf({ broker }: RouteContext, name: TopicName): Promise<TopicName[]> {
  return (await dividedRefs(broker, name)).map((partition) => partition.name);
}

async function dividedRefs(broker: BrokerApi, name: TopicName): Promise<TopicRef[]> {
  const topic = name.partition === undefined ? await findPartitioned(broker, name) : undefined;
  return topic === undefined || topic.isDeleting ? [] : partitionRefs(name, topic);
}

/** The partitions or segments of the call's topic, or the topic itself, in their present incarnation. */
export async function targetsOf({ broker }: RouteContext, call: Call, name: TopicName = call.topic()): Promise<TopicRef[]> {
  const partitions = await dividedRefs(broker, name);
  if (partitions.length > 0) return partitions;
  // A topic that is loaded here is served at once, also without the metadata store. For a missing one, its owner names the cause.
  if (broker.topics.isLoaded(name)) return [{ name }];
  return [await broker.topics.refTo(name).catch((error: unknown) => (topicErrors.NOT_FOUND.is(error) ? { name } : Promise.reject(error)))];
}

export interface PartitionResult<T> {
  readonly partition: TopicName;
  readonly result: T;
}

/**
 * Makes a call at each of `only`, or else of {@link targetsOf}, and throws the first error. A partition that lacks the subscription or the dead letters
 * in question is left out, unless all of them do.
 */
export async function askPartitions<N extends keyof TopicCalls>(
  context: RouteContext,
  call: Call,
  name: N,
  body: BodyOf<TopicCalls[N]> | ((partition: TopicName) => BodyOf<TopicCalls[N]>),
  only?: readonly TopicRef[],
): Promise<PartitionResult<ResultOf<TopicCalls[N]>>[]> {
  const targets = only ?? (await targetsOf(context, call));
  const bodyFor = (partition: TopicName): BodyOf<TopicCalls[N]> => (body instanceof Function ? body(partition) : body);
  const outcomes = await context.broker.cluster.atEach(targets, call, { patienceMs }).call(name, bodyFor);
  const isUnconcerned = (error: unknown): boolean => topicErrors.SUBSCRIPTION_NOT_FOUND.is(error) || topicErrors.NO_DEAD_LETTERS.is(error);
  const hasResult = outcomes.some((outcome) => 'result' in outcome);
  resultsOf(outcomes.filter((outcome) => 'error' in outcome && !(hasResult && isUnconcerned(outcome.error))));
  return outcomes.flatMap((outcome, at) => ('result' in outcome ? { partition: (targets[at] as TopicRef).name, result: outcome.result } : []));
}

/** Shows one value if all partitions agree, the union if they have lists, and otherwise each value under `partitions`. */
export function mergedAnswer<T>(
  results: readonly PartitionResult<T>[],
  shown: (result: T) => unknown,
  answerOf?: (value: unknown) => Answer,
): unknown {
  const values = results.map(({ result }) => shown(result));
  if (values.every((value) => isDeepStrictEqual(value, values[0]))) return answerOf === undefined ? values[0] : answerOf(values[0]);
  if (values.every(Array.isArray)) return [...new Set(values.flat())];
  return { partitions: Object.fromEntries(results.map(({ partition }, at) => [partition.full, values[at] ?? null])) };
}

/** Asks every live broker for a report. `silent` names the other brokers that have refused, or have not responded in time. */
export async function askBrokers<N extends keyof BrokerCalls>(
  { broker }: RouteContext,
  call: Call,
  name: N,
  body: BodyOf<BrokerCalls[N]>,
): Promise<{ results: Map<string, ResultOf<BrokerCalls[N]>>; silent: string[] }> {
  const brokerIds = await broker.liveBrokers();
  const outcomes = await broker.cluster.everywhere(call, { brokerIds, timeoutMs: answerWaitMs }).call(name, body);
  resultsOf(outcomes.filter(({ brokerId }) => brokerId === broker.brokerId));
  const results = new Map(outcomes.flatMap((outcome) => ('result' in outcome ? [[outcome.brokerId, outcome.result] as const] : [])));
  return { results, silent: brokerIds.filter((brokerId) => !results.has(brokerId)) };
}

/** Refuses `?force=true` unless the broker setting allows it. */
export async function checkForceAllowed({ broker }: RouteContext, kind: 'Namespace' | 'Tenant'): Promise<void> {
  if (await broker.settings.isEnabled(`forceDelete${kind}Allowed`)) return;
  throw new Refused(405, `Broker doesn't allow forced deletion of ${kind.toLowerCase()}s: enable the setting forceDelete${kind}Allowed`);
}

export async function requireCluster({ directory }: BrokerApi, call: Call): Promise<Record<string, unknown>> {
  const record = await directory.cluster(call.parameter('cluster'));
  if (record === undefined) throw new Refused(404, 'Cluster does not exist');
  return record;
}

export async function requireTenant({ directory }: BrokerApi, call: Call): Promise<TenantInfo> {
  const info = await directory.tenant(call.tenant());
  if (info === undefined) throw new Refused(404, 'Tenant does not exist');
  return info;
}

export async function requireNamespace(broker: Pick<BrokerApi, 'directory'>, namespaceName: string): Promise<Record<string, unknown>> {
  const policies = await broker.directory.namespace(namespaceName);
  if (policies === undefined) throw new Refused(404, 'Namespace does not exist');
  return policies;
}

/** Deleting a replicated topic drops what has not reached the other clusters yet. */
export async function requireUnreplicated({ directory }: BrokerApi, name: TopicName): Promise<void> {
  const clusters = await directory.remoteClustersOf(name);
  if (clusters.length > 0)
    throw new Refused(412, `${name.full} is replicated to ${clusters.join(', ')}: deleting it needs force, and affects only this cluster`);
}

export async function requireTopic(broker: BrokerApi, name: TopicName): Promise<void> {
  if (!(await broker.topics.exists(name)) && (await broker.partitionedTopics.find(name)) === undefined) throw topicErrors.NOT_FOUND(name.full);
}
