import { type Position, partitionedTopicOf, type TopicName } from '@daybook/proto';
import { directoryErrors } from '../../cluster/policies/errors.ts';
import type { Action } from '../../common/contract/admin-calls.ts';
import type { PartitionedTopic } from '../../common/contract/broker.ts';
import { type Requester, resultsOf } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { LayoutChange } from '../../common/contract/scalable-topics.ts';
import { partitionRefs } from '../../common/contract/topic-groups.ts';
import type { AdminParts } from './admin-parts.ts';
import { liveTopics, partitionDeleter } from './deletions.ts';
import { checkTag, requireTags } from './incarnation-tags.ts';
import { checkRequest } from './loss-checks.ts';
import { Operations } from './operations.ts';
import { isAlreadyDone } from './outcomes.ts';

export interface NewPartitionedTopic {
  readonly partitions: number;
  readonly properties: ReadonlyMap<string, string>;
}

export interface Deletion {
  readonly force: boolean;
  /** Deletes only the incarnation with this tag. Any other rejects with `TOPIC_OTHER_INCARNATION`, or as not found. */
  readonly tag?: string | undefined;
  /** A topic with unconsumed messages rejects with `TOPIC_UNCONSUMED`. */
  readonly ifConsumed?: boolean;
}

/** Operations on whole topics, namespaces and tenants, which any broker serves: docs/internals/administration.md. */
export class ClusterAdmin {
  readonly operations: Operations;
  readonly #parts: AdminParts;

  constructor(parts: AdminParts) {
    this.#parts = parts;
    this.operations = new Operations(parts);
  }

  /**
   * Applies an action to a plain topic, a partition, or all partitions or segments of a topic. For `terminate`, it resolves
   * with the last position of each.
   */
  async apply(name: TopicName, action: Action, requester: Requester = {}): Promise<(Position | null)[]> {
    const { cluster, partitionedTopics, quotas, topics } = this.#parts.broker;
    checkRequest(action);
    if (action.kind === 'unsubscribe' && action.tag !== undefined) requireTags(name);
    const plain = action.kind === 'subscribe' ? Promise.resolve({ name }) : topics.refTo(name);
    const [topic] = await Promise.all([name.partition === undefined ? partitionedTopics.find(name) : undefined, plain.catch(() => {})]);
    if (topic?.isDeleting === false) {
      const run = (): Promise<(Position | null)[]> => this.operations.run(name, topic, action, requester);
      if (action.kind !== 'subscribe') return run();
      return quotas.admitToPartitions({ name, partitions: partitionRefs(name, topic).map((one) => one.name) }, action.subscription, run);
    }
    try {
      return [await cluster.at(await plain, requester).call('topic', 'apply', { action })];
    } catch (error) {
      // The call has created it with partitions, as its namespace asks.
      if (topic === undefined && topicErrors.IS_PARTITIONED.is(error)) return this.apply(name, action, requester);
      throw error;
    }
  }

  /** A partition of the topic is loaded here, and this is its current record. */
  notice(name: TopicName, topic: PartitionedTopic): void {
    if (topic.layout !== undefined) this.#parts.broker.scalableTopics.notice(name);
    this.operations.notice(name, topic);
  }

  /** `convert` makes a partitioned topic scalable. */
  async changeLayout(name: TopicName, change: LayoutChange | 'convert', { caller }: Requester = {}): Promise<void> {
    const { partitionedTopics, scalableTopics } = this.#parts.broker;
    const topic = await partitionedTopics.find(name);
    if (topic === undefined) throw topicErrors.NOT_FOUND(name.full);
    if (topic.operationId !== undefined) await this.operations.complete(name);
    await this.operations.changeLayout<unknown>(name, () =>
      change === 'convert' ? scalableTopics.migrate(name, caller) : scalableTopics.change(name, change, caller, topic.incarnation),
    );
  }

  /** Scalable if the name says so. Call it at the owner of the name, which may be refusing automatic creation. */
  async createPartitioned(name: TopicName, { partitions, properties }: NewPartitionedTopic, requester: Requester = {}): Promise<void> {
    const { partitionedTopics, scalableTopics } = this.#parts.broker;
    await partitionedTopics.finishDeletion(name, partitionDeleter(this.#parts, requester));
    await (name.isScalable ? scalableTopics : partitionedTopics).create(name, partitions, properties, requester.caller);
  }

  async grow(name: TopicName, partitions: number, requester: Requester = {}): Promise<void> {
    await this.operations.complete(name);
    await this.#parts.broker.partitionedTopics.grow(name, partitions, requester.caller, () => this.#lastSequenceIds(name, requester));
  }

  /** A plain topic or one partition. */
  async deleteTopic(name: TopicName, { force, tag, ifConsumed }: Deletion, requester: Requester = {}): Promise<void> {
    if (tag !== undefined) requireTags(name);
    const topic = await this.#parts.broker.topics.refTo(name);
    checkTag(tag, `Topic ${name.full}`, topic);
    await this.#parts.broker.cluster.at(topic, requester).call('topic', 'delete', { force, ifConsumed });
  }

  /** `TOPIC_IN_USE` unless forced. */
  async deletePartitioned(name: TopicName, { force, tag, ifConsumed }: Deletion, requester: Requester = {}): Promise<void> {
    const { cluster, partitionedTopics } = this.#parts.broker;
    if (tag !== undefined) requireTags(name);
    const topic = await partitionedTopics.find(name);
    if (topic === undefined) throw topicErrors.NOT_FOUND(name.full);
    checkTag(tag, `Topic ${name.full}`, topic);
    const checked = (force && !ifConsumed) || topic.isDeleting ? [] : partitionRefs(name, topic);
    const counts = resultsOf(await cluster.atEach(checked, requester).call('connectionsCount', () => ({ ifConsumed })));
    const count = counts.reduce((sum, one) => sum + one, 0);
    if (count > 0 && !force) throw topicErrors.IN_USE(count);
    const isConditional = ifConsumed && name.domain === 'persistent' && !topic.isDeleting;
    await cluster.at({ name, incarnation: topic.incarnation }, requester).call('topic', 'deletePartitioned', { force, ifConsumed: isConditional });
  }

  /** If forced, with all its topics. After a failure, the brokers complete the deletion. */
  async deleteNamespace(name: string, { force, tag }: Deletion, requester: Requester = {}): Promise<void> {
    const { directory } = this.#parts.broker;
    const incarnation = await directory.incarnationOf(name);
    if (incarnation === undefined) throw directoryErrors.NAMESPACE_NOT_FOUND();
    checkTag(tag, `Namespace ${name}`, { incarnation });
    if (force) await this.operations.namespaces.delete({ kind: 'deleteNamespace', name, incarnation }, requester);
    else await directory.deleteNamespace(name, incarnation);
  }

  /** If forced, with all its namespaces. */
  async deleteTenant(name: string, requester: Requester = {}, { force, tag }: Deletion = { force: true }): Promise<void> {
    const { directory } = this.#parts.broker;
    const incarnation = await directory.incarnationOf(name);
    if (incarnation === undefined) throw directoryErrors.TENANT_NOT_FOUND(name);
    checkTag(tag, `Tenant ${name}`, { incarnation });
    if (force) await this.operations.namespaces.delete({ kind: 'deleteTenant', name, incarnation }, requester);
    else await directory.deleteTenant(name, incarnation);
  }

  /** False only if the topic is missing, or none of its partitions has ever stored a message. */
  async mayHaveMessages(given: TopicName): Promise<boolean> {
    const { cluster, partitionedTopics } = this.#parts.broker;
    const name = partitionedTopicOf(given);
    const topic = await partitionedTopics.find(name);
    // The check of a termination changes nothing, and returns the last position.
    const action = { kind: 'terminate' } as const;
    const outcomes = await cluster.atEach(topic ? partitionRefs(name, topic) : [{ name }]).call('check', () => ({ action }));
    return outcomes.some((one) => ('error' in one ? !isAlreadyDone(one.error) : one.result[1] >= 0));
  }

  /** The full names of a namespace's non-persistent topics, sorted. */
  liveTopics(namespaceName: string, requester: Requester = {}): Promise<string[]> {
    return liveTopics(this.#parts, namespaceName, requester);
  }

  /** The highest sequence id of each deduplicated producer over all partitions. */
  async #lastSequenceIds(name: TopicName, requester: Requester): Promise<ReadonlyMap<string, bigint>> {
    const { cluster, partitionedTopics } = this.#parts.broker;
    const topic = name.domain === 'persistent' ? await partitionedTopics.find(name) : undefined;
    const results = resultsOf(await cluster.atEach(topic ? partitionRefs(name, topic) : [], requester).call('lastSequenceIds', () => ({})));
    const highest = new Map<string, bigint>();
    for (const [producerName, text] of results.flatMap((ids) => Object.entries(ids))) {
      const id = BigInt(text);
      if (id >= (highest.get(producerName) ?? id)) highest.set(producerName, id);
    }
    return highest;
  }
}
