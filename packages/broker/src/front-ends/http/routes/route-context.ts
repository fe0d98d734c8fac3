import { partitionOf, type TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { Action } from '../../../common/contract/admin-calls.js';
import type { BrokerApi } from '../../../common/contract/broker.js';
import { isChangingHands, topicErrors } from '../../../common/contract/errors.js';
import type { Topic } from '../../../common/contract/topic.js';
import { partitionIndexes } from '../../../common/contract/topic-groups.js';
import type { Peers } from '../../routing/peers/peers.js';
import type { ClientConnections } from '../../shared/client-connections.js';
import { Refused } from '../../shared/error-mapping.js';
import { type ForwardedCall, type Forwarder, onceMoreWithoutOwner } from '../../shared/forward.js';
import { atOwner } from '../../shared/locate-topic.js';
import { findPartitioned } from '../../shared/scalable-for-client.js';
import { type Answer, noContent } from '../answer.js';
import type { Call } from '../call.js';
import type { MessagePublisher } from '../message-publisher.js';
import { answerForAll, eachPartition, forPartition } from './each-partition.js';

/** What routes work with. */
export interface RouteContext {
  broker: BrokerApi;
  clock: Clock;
  clients: ClientConnections;
  forwarder: Forwarder;
  peers: Peers;
  publisher: MessagePublisher;
  /** The broker's `maxMessageSize`. */
  messageBytesMax: number;
  /** The console shows and changes nothing. */
  isConsoleReadOnly?: boolean | undefined;
  /** Begins a graceful shutdown. Undefined if the broker is embedded in another program. */
  shutDown?: (() => void) | undefined;
}

export const patienceMs = 5000;

/** Runs `act` on the broker that serves the topic: here, or by forwarding the call. A topic that is changing hands is waited for a little. */
export function onOwner(context: RouteContext, call: ForwardedCall, name: TopicName, act: () => Promise<Answer>): Promise<Answer> {
  return onceMoreWithoutOwner(async () => {
    const done = await atOwner({ ...context, topic: name, patienceMs, passes: isChangingHands }, act);
    return done.kind === 'here' ? done.result : await context.forwarder.rest(call, done.brokerId);
  });
}

/** Applies an action to the call's topic, whatever its shape. */
export async function applyTo(context: RouteContext, call: Call, action: Action): Promise<Answer> {
  await context.broker.admin.apply(call.topic(), action, call);
  return noContent;
}

/** As {@link onOwner}, for a partitioned topic on the brokers of all its partitions. For reads, and for changes that delete nothing. */
export async function onOwners(context: RouteContext, call: Call, name: TopicName, act: (one: TopicName) => Promise<Answer>): Promise<Answer> {
  const partitions = await partitionsOf(context, name);
  if (partitions.length === 0) return onOwner(context, call, name, () => act(name));
  return answerForAll(
    await eachPartition(context.clock, { name, partitions }, (one) => onOwner(context, forPartition(call, one), one, () => act(one))),
  );
}

/** As {@link onOwners}, for what needs the loaded topic; a missing one is 404. */
export function onTopic(context: RouteContext, call: Call, name: TopicName, act: (topic: Topic) => Promise<Answer> | Answer): Promise<Answer> {
  return onOwners(context, call, name, async (one) => act(await context.broker.topics.load(one, { create: false }, call.caller)));
}

/** As {@link onTopic}, for what a partitioned topic has only in its partitions: 405, with the way out. */
export async function onOneTopic(
  context: RouteContext,
  call: Call,
  name: TopicName,
  act: (topic: Topic) => Promise<Answer> | Answer,
): Promise<Answer> {
  const [first] = await partitionsOf(context, name);
  if (first !== undefined)
    throw new Refused(405, `This is not allowed on a partitioned topic: do it on one of its partitions, such as ${first.full}`);
  return onOwner(context, call, name, async () => act(await context.broker.topics.load(name, { create: false }, call.caller)));
}

/** The partitions or segments of a topic; none for a plain topic. */
export async function partitionsOf({ broker }: RouteContext, name: TopicName): Promise<TopicName[]> {
  const topic = name.partition === undefined ? await findPartitioned(broker, name) : undefined;
  return topic === undefined || topic.isDeleting ? [] : partitionIndexes(topic).map((index) => partitionOf(name, index));
}

/** Refuses `?force=true` unless the broker setting allows it. */
export async function checkForceAllowed({ broker }: RouteContext, kind: 'Namespace' | 'Tenant'): Promise<void> {
  if (await broker.settings.isEnabled(`forceDelete${kind}Allowed`)) return;
  throw new Refused(405, `Broker doesn't allow forced deletion of ${kind.toLowerCase()}s: enable the setting forceDelete${kind}Allowed`);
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
