import { isDeepStrictEqual } from 'node:util';
import type { Watch } from '@daybook/metadata';
import { managedLedgerName, partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { noPolicies, partitionPolicies, type RevisedPolicies, withException } from '../../cluster/policies/topic-policies.ts';
import type { PartitionedTopics } from '../../common/contract/broker.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { KeySiblings } from '../../common/contract/idempotency.ts';
import type { DeletedKeys, Layout } from '../../common/contract/scalable-topics.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { ManagedLedgers } from '../../storage/managed-ledgers.ts';
import { policiesIn, policiesKey, policyRevisionsKey } from './log-properties.ts';

/** Says which subscription of a partitioned or scalable topic is its first. */
export interface FirstSubscription {
  /** Resolves with the first one's name. `name` is being created, and `existing` is one that the asking partition already has. */
  decide(name: string, existing: string | undefined): Promise<string>;
  /** Call it before a subscription is deleted. */
  forget(name: string): Promise<void>;
}

/** The policies of a partition's topic. They are read before the partition opens, so it never acts without them. */
export interface SharedPolicies {
  readonly initial: RevisedPolicies;
  readonly firstSubscription?: FirstSubscription | undefined;
  /** The current one, if the topic is scalable. */
  readonly layout?: Layout | undefined;
  /** The operation that is checking whether the topic can be deleted. No producer is admitted meanwhile. */
  readonly pendingDeletionId?: string | undefined;
  /** Those of the keys that have an older value in an ancestor or a former partition. */
  olderValuesAmong?(keys: DeletedKeys, everywhere?: boolean): Promise<ReadonlySet<string>>;
  readonly keySiblings?: KeySiblings | undefined;
  follow(listener: (shared: RevisedPolicies, isOutdated?: boolean) => void): Watch;
}

/** The topic-level policies of a loaded topic: those in its log, over those of its partitioned topic if it has one. */
export class OwnPolicies {
  /** A change of the partitioned topic's record could not be read. */
  isOutdated = false;
  readonly #log: ManagedLedger;
  readonly #watch: Watch | undefined;
  #shared: RevisedPolicies;

  constructor(log: ManagedLedger, shared: SharedPolicies | undefined, changed: () => void) {
    this.#log = log;
    this.#shared = shared?.initial ?? noPolicies;
    this.#watch = shared?.follow((next, isOutdated = false) => {
      this.isOutdated = isOutdated;
      this.#shared = next;
      changed();
    });
  }

  get values(): Readonly<Policies> {
    return partitionPolicies(storedIn(this.#log.properties), this.#shared);
  }

  /** Rejects with `TOPIC_POLICIES_CHANGED` if the write would replace other policies than `expected`. */
  async set(key: string, value: unknown, expected?: Readonly<Policies>): Promise<void> {
    await this.#log.setProperties((all) => {
      if (expected !== undefined && !isDeepStrictEqual(partitionPolicies(storedIn(all), this.#shared), expected))
        throw topicErrors.POLICIES_CHANGED();
      const { policies, policyRevisions } = withException(storedIn(all), this.#shared, key, value);
      all.set(policiesKey, JSON.stringify(policies));
      if (Object.keys(policyRevisions).length === 0) all.delete(policyRevisionsKey);
      else all.set(policyRevisionsKey, JSON.stringify(policyRevisions));
    });
  }

  stop(): void {
    this.#watch?.stop();
  }
}

/** The topic-level policies of a topic, partition or partitioned topic, read without loading it. */
export async function readOwnPolicies(
  ledgers: Pick<ManagedLedgers, 'describe'>,
  partitioned: { sharedPoliciesOf(partition: TopicName): Promise<SharedPolicies | undefined>; find: PartitionedTopics['find'] },
  name: TopicName,
): Promise<Readonly<Policies>> {
  const whole = await partitioned.find(partitionedTopicOf(name));
  if (whole !== undefined && name.partition === undefined) return whole.policies ?? {};
  const [log, shared] = await Promise.all([ledgers.describe(managedLedgerName(name)), whole && partitioned.sharedPoliciesOf(name)]);
  return partitionPolicies(storedIn(log?.properties ?? new Map()), shared?.initial ?? noPolicies);
}

/** The policies among a log's properties. */
export function storedIn(properties: ReadonlyMap<string, string>): RevisedPolicies {
  return { policies: policiesIn(properties), policyRevisions: JSON.parse(properties.get(policyRevisionsKey) ?? '{}') as Record<string, number> };
}
