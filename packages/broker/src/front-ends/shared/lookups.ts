import { parseTopicName, partitionedTopicOf, type TopicName } from '@daybook/proto';
import { scalableNameOf } from '@daybook/proto/internal';
import { eachInSteps, inSlices } from '@daybook/runtime/internal';
import type { BrokerApi } from '../../admin/broker-api.ts';
import { isSystemTopic } from '../../cluster/policies/names.ts';
import type { Listener } from '../../common/contract/broker.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Rule } from '../../common/contract/gate.ts';
import { scalableErrors } from '../../common/contract/scalable-topics.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { TopicGroup } from '../../common/contract/topic-groups.ts';
import { coordinatorsTopic, isCoordinatorTopic, transactionErrors } from '../../common/contract/transactions.ts';
import type { Work } from '../../common/contract/work.ts';
import { listenerOf } from './listeners.ts';
import { partitionsForClient } from './partitions-for-client.ts';

/* The lookups of Pulsar's clients. The binary protocol and HTTP differ only in how they encode the results. */

/** Every client may find the transaction coordinators, without a grant on their topic. */
export function lookupRule(name: TopicName): Rule {
  return isCoordinatorTopic(name) ? 'known' : 'topic user';
}

export interface TopicAddress {
  readonly brokerId: string;
  /** Undefined if the broker does not serve the binary protocol. */
  readonly listener: Listener | undefined;
  /** An operator has advertised the listener, so clients can reach it. */
  readonly isAdvertised: boolean;
}

export async function lookUpTopic(broker: BrokerApi, name: TopicName, listenerName: string | undefined): Promise<TopicAddress> {
  await checkNamespace(broker, name.namespaceName);
  const { brokerId } = await broker.owner(name);
  const addresses = await broker.brokers.binaryAddressesOf(brokerId);
  return { brokerId, listener: addresses && listenerOf(addresses, listenerName), isAdvertised: Object.keys(addresses?.listeners ?? {}).length > 0 };
}

/** The refusal of a client that would route messages without the layout. */
export function needsLayout(name: TopicName): Error {
  return scalableErrors.NOT_APPLICABLE(
    "Using a classic Pulsar client, instead of Pulsar's v5 client or WebSocket,",
    scalableNameOf(partitionedTopicOf(name)),
  );
}

/** Throws for a scalable topic and its segments. Pulsar 5's client looks up the former partitions of a converted topic by their classic names. */
export async function checkClassicTopic(broker: BrokerApi, name: TopicName): Promise<void> {
  const { layout } = (await broker.partitionedTopics.recent(partitionedTopicOf(name))) ?? {};
  const isFormerPartition = layout?.segments.some(({ segmentId, isLegacy }) => isLegacy && segmentId === name.partition);
  if (name.isScalable || (layout !== undefined && !isFormerPartition)) throw needsLayout(name);
}

/** 0 for a plain topic. See {@link partitionsForClient}. */
export async function lookUpPartitions(broker: BrokerApi, name: TopicName, options: { mayCreate: boolean; caller: Caller }): Promise<number> {
  if (name.full === coordinatorsTopic.full) {
    // Without partitions, a client that wants transactions fails at once and says why.
    return broker.transactions.coordinatorsCount().catch((error: unknown) => (transactionErrors.DISABLED.is(error) ? 0 : Promise.reject(error)));
  }
  await checkNamespace(broker, name.namespaceName);
  return partitionsForClient(broker, name, options);
}

/**
 * Calls `use` as `TopicListing.withGroups` does, without the topics that classic clients cannot use. `nonPersistent` asks every broker
 * for the non-persistent topics that it serves.
 */
export async function lookUpTopics<T>(
  broker: BrokerApi,
  { namespaceName, mode = 'PERSISTENT' }: { namespaceName: string; mode: string | undefined },
  nonPersistent: () => Promise<readonly string[]>,
  use: (groups: readonly TopicGroup[], work: Work) => Promise<T>,
): Promise<T> {
  const live = new Set(mode === 'PERSISTENT' ? [] : await nonPersistent());
  function* visible(stored: readonly TopicGroup[]): Generator<void, TopicGroup[]> {
    const groups: TopicGroup[] = [];
    const add = (group: TopicGroup): unknown =>
      group.layout !== undefined || isSystemTopic(group.name) || isCoordinatorTopic(group.name) || groups.push(group);
    yield* eachInSteps(mode === 'NON_PERSISTENT' ? [] : stored, 2000, add);
    yield* eachInSteps(live, 500, (full) => add({ name: parseTopicName(full), partitions: 0 }));
    return groups;
  }
  return broker.topics.listing.withGroups(namespaceName, async (stored, work) => use(await inSlices(work.clock, work.owner, visible(stored)), work));
}

export async function checkNamespace({ directory }: BrokerApi, namespaceName: string): Promise<void> {
  if ((await directory.namespace(namespaceName)) === undefined) throw topicErrors.NAMESPACE_NOT_FOUND();
}
