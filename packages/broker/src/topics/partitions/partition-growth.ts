import { type MetadataStore, paths } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import { type Logger, uuid } from '@daybook/runtime';
import { leasedStore } from '../../cluster/ownership/lease.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { changeRecord } from '../../cluster/policies/records.ts';
import type { TenantAccount } from '../../cluster/quotas/tenant-account.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { LastSequenceIds, PartitionedTopic, PartitionedTopics } from '../../common/contract/broker.ts';
import type { TopicRef } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { scalableErrors } from '../../common/contract/scalable-topics.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { managedLedgerErrors } from '../../storage/errors.ts';
import type { ManagedLedgerOptions } from '../../storage/managed-ledger-api.ts';
import type { ManagedLedgers } from '../../storage/managed-ledgers.ts';
import { preparePartitions, withGrowth } from './new-partitions.ts';

import { isUnchanged, topicOfRecord } from './partition-record.ts';

const growthAttemptsMax = 5;
const growthRetryMs = 50;
const formerCountsMax = 32;
const growthPrefix = 'growth-';

interface PlannedGrowth {
  readonly name: TopicName;
  readonly topic: PartitionedTopic;
  readonly partitions: number;
  readonly lastSequenceIds: LastSequenceIds | undefined;
}

export function isGrowth(operationId: string | undefined): boolean {
  return operationId?.startsWith(growthPrefix) === true;
}

export interface GrowthParts extends Pick<BrokerContext, 'clock' | 'random' | 'store'> {
  readonly ledgers: ManagedLedgers;
  readonly ledgerOptions: (policies: Readonly<Policies>) => ManagedLedgerOptions;
  readonly logger: Pick<Logger, 'info'>;
  policies(namespaceName: string): Promise<Policies | undefined>;
  /** Runs `create` within the limits on topics. Each partition counts. */
  admit<T>(name: TopicName, newCount: number, create: () => Promise<T>, caller?: Caller): Promise<T>;
  accountOf(tenant: string): TenantAccount | undefined;
}

interface Records extends Pick<PartitionedTopics, 'find' | 'migratePolicies'> {
  beginOperation(name: TopicName, checked: PartitionedTopic, id: string): Promise<boolean>;
  endOperation(name: TopicName, id: string): Promise<void>;
}

/** Adds partitions to a topic: it prepares their logs, and then raises the count in the record. */
export class PartitionGrowth {
  readonly #parts: GrowthParts;
  readonly #topics: Records;

  constructor(parts: GrowthParts, topics: Records) {
    this.#parts = parts;
    this.#topics = topics;
  }

  async run(name: TopicName, partitions: number, caller: Caller | undefined, lastSequenceIds: LastSequenceIds | undefined): Promise<void> {
    const topic = checkGrowable(name, await this.#topics.find(name));
    if (partitions < topic.partitions) throw topicErrors.FEWER_PARTITIONS(partitions, topic.partitions);
    if (partitions === topic.partitions) return;
    await this.#parts.admit(name, partitions - topic.partitions, async () => {
      for (let attempt = 0; attempt < growthAttemptsMax; attempt++) {
        if (await this.#tryGrow({ name, incarnation: topic.incarnation }, partitions, lastSequenceIds)) return;
        await this.#parts.clock.sleep(growthRetryMs * attempt);
      }
      throw topicErrors.UNAVAILABLE(name.full, 'its subscriptions kept changing while partitions were being added');
    });
    this.#parts.logger.info({ topic: name.full, partitions, before: topic.partitions, caller: caller?.address }, 'partitions added');
  }

  /**
   * False if another operation has come first. A growth takes effect with its last write, so it is never resumed: its plan is
   * an empty key, which every write requires and which the next operation deletes.
   */
  async #tryGrow({ name, incarnation }: TopicRef, partitions: number, lastSequenceIds: LastSequenceIds | undefined): Promise<boolean> {
    const { store, random } = this.#parts;
    await this.#topics.migratePolicies(name);
    const topic = checkGrowable(name, await this.#topics.find(name));
    if (topic.incarnation !== incarnation) throw topicErrors.NOT_FOUND(name.full);
    if (topic.partitions >= partitions) return true;
    const growth = { name, topic, partitions, lastSequenceIds };
    if (isGrowth(topic.operationId)) await this.#topics.endOperation(name, topic.operationId as string);
    const operationId = `${growthPrefix}${uuid(random)}`;
    const lease = paths.operation(operationId);
    await store.put(lease, new Uint8Array(0), 'absent', { ephemeral: true });
    try {
      if (!(await this.#topics.beginOperation(name, topic, operationId))) return false;
      const begun = { ...topic, operationId, growthFence: (topic.growthFence ?? 0) + 1 };
      const leased = leasedStore(store, lease, () => managedLedgerErrors.FENCED(name.full));
      return await this.#addPartitions({ ...growth, topic: begun }, leased);
    } catch (error) {
      if (managedLedgerErrors.FENCED.is(error)) return false;
      throw error;
    } finally {
      await this.#topics.endOperation(name, operationId).catch(() => undefined);
    }
  }

  async #addPartitions({ name, topic, partitions, lastSequenceIds }: PlannedGrowth, leased: MetadataStore): Promise<boolean> {
    const { clock, store, ledgers, ledgerOptions, policies } = this.#parts;
    await preparePartitions(ledgers, {
      name,
      from: topic.partitions,
      to: partitions,
      currentCount: async () => (await this.#topics.find(name))?.partitions ?? 0,
      options: ledgerOptions((await policies(name.namespaceName)) ?? {}),
      store: leased,
      account: this.#parts.accountOf(name.tenant),
    });
    const growths = withGrowth(topic.growths ?? [], topic.partitions, (await lastSequenceIds?.()) ?? new Map());
    const formerCounts = [...(topic.formerCounts ?? []), { partitions: topic.partitions, untilMs: Math.ceil(clock.wallMs()) }].slice(
      -formerCountsMax,
    );
    return changeRecord(store, paths.partitionedTopic(name), ({ operation, ...record }) => {
      const isCurrent = isUnchanged(checkGrowable(name, topicOfRecord(record)), topic) && operation === topic.operationId;
      return isCurrent ? { ...record, ...(growths.length > 0 && { growths }), partitions, hasGrown: true, formerCounts } : undefined;
    });
  }
}

function checkGrowable(name: TopicName, topic: PartitionedTopic | undefined): PartitionedTopic {
  if (topic === undefined || topic.isDeleting) throw topicErrors.NOT_PARTITIONED(name.full);
  if (topic.layout !== undefined) throw scalableErrors.NOT_APPLICABLE('Adding partitions', name.full);
  return topic;
}
