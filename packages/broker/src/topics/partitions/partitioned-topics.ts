import { deleteKey, type MetadataStore, paths, type Watch } from '@daybook/metadata';
import { inOneSession } from '@daybook/metadata/internal';
import {
  checkNewTopicName,
  formDecode,
  managedLedgerName,
  parseTopicName,
  partitionedTopicOf,
  partitionOf,
  type TopicName,
  topicNameOf,
  topicNameOfManagedLedger,
} from '@daybook/proto';
import { KeyedSlots } from '@daybook/runtime/internal';
import { isBeingDeleted } from '../../cluster/policies/deletion-mark.ts';
import { incarnationOf, incarnationStore, newIncarnation, unlessFenced } from '../../cluster/policies/incarnation.ts';
import { LiveRecords } from '../../cluster/policies/live-records.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { isOutdated } from '../../cluster/policies/outdated.ts';
import { changeRecord, createRecord, readRecord } from '../../cluster/policies/records.ts';
import { noPolicies, type RevisedPolicies, revised } from '../../cluster/policies/topic-policies.ts';
import type { DeletePartition, LastSequenceIds, PartitionedTopic, PartitionedTopics } from '../../common/contract/broker.ts';
import type { TopicRef } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { KeySiblings } from '../../common/contract/idempotency.ts';
import { quotaErrors } from '../../common/contract/quotas.ts';
import { type DeletedKeys, type HashRange, type Layout, scalableErrors } from '../../common/contract/scalable-topics.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { partitionsMax, type TopicGroup } from '../../common/contract/topic-groups.ts';
import { isCoordinatorTopic, transactionErrors } from '../../common/contract/transactions.ts';
import { hashRangeOf } from '../../common/rules/segment-layout.ts';
import type { SharedPolicies } from '../base/own-policies.ts';
import type { Tombstones } from '../base/tombstones.ts';
import { firstSubscriptionOf } from './first-subscription.ts';
import { copiedPolicies, describePartitions } from './new-partitions.ts';
import { type GrowthParts, PartitionGrowth } from './partition-growth.ts';
import { deletionPrefix, isUnchanged, topicOfRecord } from './partition-record.ts';

export interface StoredPartitionsParts extends GrowthParts {
  /** Removes the grants and the schema of a deleted topic. */
  forget(topic: TopicName, store: MetadataStore): Promise<void>;
  /** Names that clients may not create by connecting, for a while. */
  readonly tombstones: Tombstones;
  olderValuesAmong?(partition: TopicName, keys: DeletedKeys, everywhere?: boolean): Promise<ReadonlySet<string>>;
  readonly siblingKeys?: { of(partition: TopicName): KeySiblings };
  /** A partition of this topic was loaded, or the record has changed while one is. */
  saw?(name: TopicName, topic: PartitionedTopic): void;
}

/**
 * The records of partitioned topics, as Pulsar keeps them. A partition exists because the record says how many there are: so a topic is made, grown and deleted by one
 * write, and whatever stops a broker in between leaves nothing half done that anybody sees. Its log is made when somebody uses it.
 */
export class StoredPartitions implements PartitionedTopics {
  readonly #parts: StoredPartitionsParts;
  /** The records of topics with a partition that is loaded here. */
  readonly #followed: LiveRecords;
  /** On one broker, a tenant's changes run one after another. */
  readonly #turns: KeyedSlots;

  constructor(parts: StoredPartitionsParts) {
    this.#parts = parts;
    this.#turns = new KeyedSlots(parts.clock, { slotsMax: 1 });
    const pathOf = (full: string): string => paths.partitionedTopic(parseTopicName(full));
    this.#followed = new LiveRecords({ ...parts, pathOf, read: async (full) => (await readRecord(parts.store, pathOf(full)))?.record });
  }

  async find(name: TopicName): Promise<PartitionedTopic | undefined> {
    const found = await readRecord(this.#parts.store, paths.partitionedTopic(name));
    return found && topicOfRecord(found.record);
  }

  /** Like {@link find}, without a read while a partition is loaded here. It may miss the latest change. */
  async recent(name: TopicName): Promise<PartitionedTopic | undefined> {
    const record = this.#followed.known(name.full);
    return record?.partitions === undefined ? this.find(name) : topicOfRecord(record);
  }

  /** Undefined unless the name is that of a segment. */
  async hashRangeOf(name: TopicName): Promise<HashRange | undefined> {
    if (name.partition === undefined) return undefined;
    const { layout } = (await this.find(partitionedTopicOf(name))) ?? {};
    return layout && hashRangeOf(layout, name.partition);
  }

  /** Calls with the recent record, soon, and in order after each change; with undefined if there is none, or it is being deleted. All callers share one read. */
  follow(name: TopicName, listener: (topic: PartitionedTopic | undefined) => void): Watch {
    return this.#followed.follow(name.full, (record) =>
      listener(record.partitions === undefined || record.deleted ? undefined : topicOfRecord(record)),
    );
  }

  create(name: TopicName, partitions: number, properties: ReadonlyMap<string, string>, caller?: Caller, layout?: Layout): Promise<void> {
    return this.#create(name, partitions, caller, {
      ...(layout !== undefined && { layout }),
      ...(properties.size > 0 && { properties: Object.fromEntries(properties) }),
    });
  }

  /** For a client that uses a missing topic. */
  createAutomatically(name: TopicName, partitions: number, caller?: Caller, layout?: Layout): Promise<void> {
    return this.#create(name, partitions, caller, { ...(layout !== undefined && { layout }), isAutomatic: true });
  }

  #create(name: TopicName, partitions: number, caller: Caller | undefined, fields: object): Promise<void> {
    return this.#turns.run(name.tenant, async () => {
      checkCount(partitions);
      checkNewTopicName(name);
      const { store, logger, tombstones } = this.#parts;
      await this.#checkCreatable(name);
      const path = paths.partitionedTopic(name);
      const record = {
        partitions,
        deleted: false,
        ...newIncarnation(this.#parts),
        ...fields,
        ...(name.domain === 'persistent' && { policies: {} }),
      };
      // A client that creates the topic automatically must learn that it exists, also at a limit.
      const isCreated = await this.#parts
        .admit(name, partitions, () => createRecord(store, path, record), caller)
        .catch(async (error: unknown) => (isAtLimit(error) && (await this.find(name)) !== undefined ? false : Promise.reject(error)));
      if (!isCreated) throw topicErrors.EXISTS();
      try {
        // Whoever makes a plain topic, or deletes the namespace, looks after their own write, too: one of the two sees the other.
        await this.#checkCreatable(name);
      } catch (error) {
        // A failed read proves no conflict, and clients may already use the topic.
        if (topicErrors.EXISTS.is(error) || topicErrors.NAMESPACE_NOT_FOUND.is(error))
          await deleteKey(incarnationStore(store, path, incarnationOf(record)), path).catch(unlessFenced);
        throw error;
      }
      tombstones.lift(name.full);
      logger.info({ topic: name.full, partitions, caller: caller?.address }, 'partitioned topic created');
    });
  }

  /** To so many partitions, which is nothing when there are as many. `TOPIC_NOT_PARTITIONED`, `TOPIC_FEWER_PARTITIONS`, `TOPIC_PARTITIONS_INVALID`. */
  grow(name: TopicName, partitions: number, caller?: Caller, lastSequenceIds?: LastSequenceIds): Promise<void> {
    return this.#turns.run(name.tenant, async () => {
      checkCount(partitions);
      await new PartitionGrowth(this.#parts, this).run(name, partitions, caller, lastSequenceIds);
    });
  }

  /** Makes a {@link grow} that is in flight on any broker read the partitions' subscriptions again. */
  async fenceGrowth(name: TopicName): Promise<void> {
    let growthFence: number | undefined;
    await changeRecord(this.#parts.store, paths.partitionedTopic(name), (record) => {
      const stored = Number(record.growthFence ?? 0);
      // Concurrent callers share one write.
      growthFence ??= stored + 1;
      return record.deleted || record.layout || stored >= growthFence ? undefined : { ...record, growthFence };
    });
  }

  /** False if the topic has changed since `checked` was read. Partitions are not added until {@link endOperation}. */
  beginOperation(name: TopicName, checked: PartitionedTopic, id: string, terminates = false): Promise<boolean> {
    return changeRecord(this.#parts.store, paths.partitionedTopic(name), (record) => {
      const topic = topicOfRecord(record);
      const isFree = !topic.isDeleting && topic.operationId === undefined && topic.layout?.pending === undefined;
      const layout = terminates && topic.layout !== undefined && { layout: { ...topic.layout, isTerminated: true } };
      return isFree && isUnchanged(topic, checked) ? { ...record, ...layout, operation: id, growthFence: (topic.growthFence ?? 0) + 1 } : undefined;
    });
  }

  /** For a termination that was uncertain when it began. Does nothing after the operation has ended, or without a layout. */
  async terminateLayout(name: TopicName, id: string): Promise<void> {
    await changeRecord(this.#parts.store, paths.partitionedTopic(name), (record) => {
      const { layout, operationId } = topicOfRecord(record);
      return layout !== undefined && operationId === id ? { ...record, layout: { ...layout, isTerminated: true } } : undefined;
    });
  }

  /** Deletes the plan first. For a growth, that refuses its further writes. */
  async endOperation(name: TopicName, id: string): Promise<void> {
    await deleteKey(this.#parts.store, paths.operation(id));
    await changeRecord(this.#parts.store, paths.partitionedTopic(name), ({ operation, ...record }) =>
      // The partitions of a deleted topic must not admit producers again.
      operation === id && !(record.deleted && id.startsWith(deletionPrefix)) ? record : undefined,
    );
  }

  /**
   * Changes a scalable topic's layout by compare-and-set, and returns the result. `change` may run more than once.
   * With `layoutFor`, a partitioned topic becomes scalable.
   */
  async changeLayout(
    { name, incarnation }: TopicRef,
    change: (layout: Layout) => Layout,
    layoutFor?: (topic: PartitionedTopic) => Layout,
  ): Promise<Layout> {
    let layout: Layout | undefined;
    const isChanged = await changeRecord(this.#parts.store, paths.partitionedTopic(name), (record) => {
      const topic = topicOfRecord(record);
      const before = topic.layout ?? layoutFor?.(topic);
      if (before === undefined || topic.isDeleting || topic.incarnation !== incarnation) return undefined;
      layout = change(before);
      if (layout.pending !== undefined && topic.operationId !== undefined) throw scalableErrors.CHANGING();
      return { ...record, partitions: layout.nextSegmentId, layout };
    });
    if (!isChanged || layout === undefined) throw topicErrors.NOT_FOUND(name.full);
    return layout;
  }

  async setProperties(name: TopicName, change: (properties: Map<string, string>) => void): Promise<void> {
    await changeRecord(this.#parts.store, paths.partitionedTopic(name), (record) => {
      const properties = new Map(Object.entries((record.properties ?? {}) as Record<string, string>));
      change(properties);
      return { ...record, properties: Object.fromEntries(properties) };
    });
  }

  async setPolicy(
    name: TopicName,
    key: string,
    value: unknown,
    check?: (after: Readonly<Policies>, before: Readonly<Policies>) => void,
  ): Promise<void> {
    if ((await this.migratePolicies(name)) === undefined) return;
    const isChanged = await changeRecord(this.#parts.store, paths.partitionedTopic(name), (record) => {
      const before = policiesOfRecord(record);
      const after = revised(before, key, value);
      check?.(after.policies, before.policies);
      return { ...record, ...after };
    });
    if (!isChanged) throw topicErrors.NOT_FOUND(name.full);
  }

  async migratePolicies(name: TopicName): Promise<Readonly<Policies> | undefined> {
    const { store, ledgers } = this.#parts;
    const topic = await this.find(name);
    if (topic === undefined || topic.isDeleting || name.domain !== 'persistent') return undefined;
    if (topic.policies !== undefined) return topic.policies;
    // The copies stay on the partitions as exceptions of revision 0, so no partition's policies change.
    let policies = copiedPolicies(await describePartitions(ledgers, name, topic.partitions));
    await changeRecord(store, paths.partitionedTopic(name), (record) => {
      policies = (record.policies as Policies | undefined) ?? policies;
      return { ...record, policies };
    });
    return policies;
  }

  hasLoadedPartition(name: TopicName): boolean {
    return this.#followed.known(name.full) !== undefined;
  }

  /** Resolves when this broker's partitions of the topic apply its stored policies. */
  refreshPolicies(name: TopicName): Promise<void> {
    return this.#followed.refresh(partitionedTopicOf(name).full);
  }

  /** For a topic that is about to open; undefined unless it is a partition. */
  async sharedPoliciesOf(partition: TopicName): Promise<SharedPolicies | undefined> {
    if (partition.partition === undefined) return undefined;
    const name = partitionedTopicOf(partition);
    const found = await readRecord(this.#parts.store, paths.partitionedTopic(name));
    if (found === undefined || found.record.deleted === true) throw topicErrors.NOT_FOUND(partition.full);
    let { layout, operationId, growthFence = 0 } = topicOfRecord(found.record);
    return {
      initial: policiesOfRecord(found.record),
      firstSubscription: firstSubscriptionOf(this.#parts, name),
      get layout() {
        return layout;
      },
      get pendingDeletionId() {
        return operationId?.startsWith(deletionPrefix) ? operationId : undefined;
      },
      olderValuesAmong: async (keys, everywhere) => (await this.#parts.olderValuesAmong?.(partition, keys, everywhere)) ?? new Set(),
      keySiblings: this.#parts.siblingKeys?.of(partition),
      follow: (listener) =>
        this.#followed.follow(name.full, (record) => {
          layout = (record.layout as Layout | undefined) ?? layout;
          // The followed record may be older than the one read above. Each operation raises the fence.
          if (Number(record.growthFence ?? -1) >= growthFence) {
            operationId = record.operation as string | undefined;
            growthFence = Number(record.growthFence);
          }
          // A partition that outlives its topic's record keeps the last policies.
          if (record.partitions !== undefined) listener(policiesOfRecord(record), isOutdated(record));
          if (record.layout !== undefined || record.operation !== undefined) this.#parts.saw?.(name, topicOfRecord(record));
        }),
    };
  }

  /** The topic is gone for everybody at once; then `deletePartition` is called for each partition that holds anything. To be called again when it did not resolve. */
  delete(
    name: TopicName,
    { force, incarnation, operationId }: { force: boolean; incarnation?: string | undefined; operationId?: string },
    deletePartition: DeletePartition,
    caller?: Caller,
  ): Promise<void> {
    return this.#deleting(name, async (store) => {
      if (isCoordinatorTopic(name)) throw transactionErrors.COORDINATOR_TOPIC();
      const { tombstones, logger } = this.#parts;
      // A note for housekeeping first; with the mark nobody finds the topic any more. Whatever stops this then, somebody goes on.
      await store.put(paths.deletedLog(managedLedgerName(name)), new Uint8Array(0), 'any');
      const isMarked = await changeRecord(store, paths.partitionedTopic(name), (record) => {
        if (incarnationOf(record) !== (incarnation ?? incarnationOf(record))) return undefined;
        if (operationId !== undefined && record.operation !== operationId) throw topicErrors.UNAVAILABLE(name.full, 'its deletion was interrupted');
        return { ...record, deleted: true };
      });
      if (!isMarked) throw topicErrors.NOT_FOUND(name.full);
      if (force) tombstones.add(name.full);
      await this.#deleteMarked(name, deletePartition, store);
      logger.info({ topic: name.full, caller: caller?.address }, 'partitioned topic deleted');
    });
  }

  /** Goes on with a deletion that something has stopped, if there is one. To be called by the broker that would serve a topic of this name. */
  finishDeletion(name: TopicName, deletePartition: DeletePartition): Promise<void> {
    return this.#deleting(name, (store) => this.#deleteMarked(name, deletePartition, store));
  }

  /** In a later session, the name of a topic without an incarnation may belong to a new one. */
  #deleting(name: TopicName, work: (store: MetadataStore) => Promise<void>): Promise<void> {
    return inOneSession(this.#parts.store, (store) => this.#turns.run(name.tenant, () => work(store).catch(unlessFenced)));
  }

  /** Stops if the record is unmarked or has changed: another broker has finished, and the name may belong to a new topic. */
  async #deleteMarked(name: TopicName, deletePartition: DeletePartition, view: MetadataStore): Promise<void> {
    const { ledgers } = this.#parts;
    const path = paths.partitionedTopic(name);
    const marked = await readRecord(view, path);
    if (marked?.record.deleted !== true) return;
    const incarnation = incarnationOf(marked.record);
    const store = incarnationStore(view, path, incarnation);
    if (marked.record.operation !== undefined) await deleteKey(view, paths.operation(String(marked.record.operation)));
    const markedVersion = async (): Promise<number | undefined> => {
      const found = await readRecord(view, path);
      return found?.record.deleted === true && incarnationOf(found.record) === incarnation ? found.version : undefined;
    };
    for (const partition of await this.#logsOf(name)) {
      if (name.domain === 'persistent' && !(await ledgers.exists(managedLedgerName(partition)))) continue;
      if ((await markedVersion()) === undefined) return;
      await deletePartition(partition, incarnation).catch((error: unknown) => {
        if (!topicErrors.NOT_FOUND.is(error)) throw error;
      });
    }
    if ((await markedVersion()) === undefined) return;
    await this.#parts.forget(name, store);
    // An operation that ends, or a second mark, changes the version.
    for (let version = await markedVersion(); version !== undefined; version = await markedVersion()) await deleteKey(store, path, version);
    await deleteKey(view, paths.deletedLog(managedLedgerName(name)));
  }

  /** Full names, sorted. */
  async list(namespaceName: string, domain: TopicName['domain']): Promise<string[]> {
    return (await this.recordsIn(namespaceName, domain)).filter(({ topic }) => !topic.isDeleting).map(({ name }) => name.full);
  }

  /** The persistent partitioned topics of a namespace, whether anybody has used their partitions or not. */
  async groupsIn(namespaceName: string): Promise<TopicGroup[]> {
    const found = await this.recordsIn(namespaceName, 'persistent');
    return found.flatMap(({ name, topic }) => (topic.isDeleting ? [] : { name, partitions: topic.partitions, layout: topic.layout }));
  }

  /** Those that somebody began to delete. */
  async deletionsIn(namespaceName: string): Promise<TopicName[]> {
    return (await this.recordsIn(namespaceName, 'persistent')).filter(({ topic }) => topic.isDeleting).map(({ name }) => name);
  }

  /** Calls after each change of one, also when it is made or deleted. */
  watch(name: TopicName, changed: () => void): Watch {
    return this.#parts.store.watch(paths.partitionedTopic(name), changed);
  }

  async recordsIn(namespaceName: string, domain: TopicName['domain']): Promise<{ name: TopicName; topic: PartitionedTopic }[]> {
    const [tenant = '', namespace = ''] = namespaceName.split('/');
    const locals = (await this.#parts.store.children(paths.partitionedTopics(namespaceName, domain))).map(formDecode);
    const found = await Promise.all(
      locals.map(async (local) => {
        if (local === undefined) return [];
        const name = topicNameOf(domain, tenant, namespace, local);
        const topic = await this.find(name);
        return topic === undefined ? [] : [{ name, topic }];
      }),
    );
    return found.flat().sort((a, b) => (a.name.full < b.name.full ? -1 : 1));
  }

  /** Partitions that have a log, also those that an interrupted {@link grow} left. */
  async #logsOf(name: TopicName): Promise<TopicName[]> {
    // Nobody here knows which of them are served.
    if (name.domain === 'non-persistent') return partitionsNamed(name, (await this.find(name))?.partitions ?? 0);
    const parent = `${name.namespaceName}/${name.domain}`;
    const found = await this.#parts.store.children(paths.topicsOfNamespace(name.namespaceName, name.domain));
    const names = found.map((part) => topicNameOfManagedLedger(`${parent}/${part}`));
    return names.filter((one): one is TopicName => one?.partition !== undefined && one.full === partitionOf(name, one.partition).full);
  }

  async #checkCreatable(name: TopicName): Promise<void> {
    const policies = await this.#parts.policies(name.namespaceName);
    if (policies === undefined || policies.deleted === true) throw topicErrors.NAMESPACE_NOT_FOUND();
    if (isBeingDeleted(policies)) throw topicErrors.NAMESPACE_NOT_FOUND(true);
    if (await this.#parts.ledgers.exists(managedLedgerName(name))) throw topicErrors.EXISTS();
  }
}

function policiesOfRecord({ policies = noPolicies.policies, policyRevisions = noPolicies.policyRevisions }: Readonly<Policies>): RevisedPolicies {
  return { policies, policyRevisions } as RevisedPolicies;
}

function partitionsNamed(name: TopicName, count: number): TopicName[] {
  return Array.from({ length: count }, (_, index) => partitionOf(name, index));
}

function isAtLimit(error: unknown): boolean {
  return topicErrors.TOO_MANY_TOPICS.is(error) || quotaErrors.QUOTA_REACHED.is(error);
}

function checkCount(partitions: number): void {
  if (partitions <= 0) throw topicErrors.PARTITIONS_INVALID('more than 0');
  if (partitions > partitionsMax) throw topicErrors.PARTITIONS_INVALID(`less than or equal to ${partitionsMax}`);
}
