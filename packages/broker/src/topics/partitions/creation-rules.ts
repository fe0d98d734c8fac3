import { checkNewTopicName, type TopicName } from '@daybook/proto';
import type { AuditLog } from '../../cluster/audit/audit-log.ts';
import { heartbeatBroker } from '../../cluster/ownership/lookup.ts';
import { cuttingOverKey, type TopicCreation, topicCreation } from '../../cluster/policies/auto-creation.ts';
import { isBeingDeleted } from '../../cluster/policies/deletion-mark.ts';
import { isSystemTopic } from '../../cluster/policies/names.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { effectivePolicies } from '../../cluster/policies/policy-table.ts';
import { topicLimits } from '../../cluster/policies/topic-limits.ts';
import type { CountLimit, CountLimits } from '../../cluster/quotas/count-limits.ts';
import type { StoredCounts } from '../../cluster/quotas/stored-counts.ts';
import type { TenantQuotas } from '../../cluster/quotas/tenant-quotas.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { Tombstones } from '../base/tombstones.ts';
import { topicCountLimit } from '../base/user-limits.ts';
import type { StoredPartitions } from './partitioned-topics.ts';

/** Whether a missing topic may be created, and for whom. */
export type Creation = 'never' | 'automatic' | 'explicit' | 'for-dead-letters';

export interface CreationParts {
  policies: (namespaceName: string) => Promise<Policies | undefined>;
  /** What the broker's settings say now: it holds where nobody sets a policy. */
  brokerPolicies: () => Readonly<Policies>;
  partitioned: StoredPartitions;
  tombstones: Tombstones;
  readonly audit?: Pick<AuditLog, 'created'> | undefined;
  countLimits: CountLimits;
  counts: StoredCounts;
  quotas: Pick<TenantQuotas, 'account' | 'currentAccount'>;
}

type ServedOf = (tenant: string) => readonly { readonly name: TopicName }[];

/** The source of a migration may have this topic, with subscriptions that would miss the messages of a topic created here. */
export function checkNotCuttingOver(name: TopicName, namespace: Readonly<Policies>): void {
  if (namespace[cuttingOverKey] === true && name.domain === 'persistent')
    throw topicErrors.UNAVAILABLE(name.full, 'its namespace is being cut over: finish or abort daybook migrate');
}

/** Decides whether a topic may be created. Where the namespace wants partitions, it creates the partitioned topic instead. */
export class CreationRules {
  readonly #parts: CreationParts;
  readonly #servedOf: ServedOf;

  constructor(parts: CreationParts, servedOf: ServedOf) {
    this.#parts = parts;
    this.#servedOf = servedOf;
  }

  async check(name: TopicName, creation: Creation, caller?: Caller): Promise<void> {
    if (creation === 'never') throw topicErrors.NOT_FOUND(name.full);
    if (heartbeatBroker(name) !== undefined) return;
    checkNewTopicName(name);
    // These do not count against maxTopicsPerNamespace.
    if (creation !== 'explicit' && isSystemTopic(name)) throw topicErrors.SYSTEM_TOPIC(name.full);
    if (creation === 'automatic' && this.#parts.tombstones.has(name.full)) throw topicErrors.RECENTLY_DELETED(name.full);
    const { partitioned } = this.#parts;
    const policies = await this.checkNamespace(name);
    if (await this.isPartitioned(name)) throw creation === 'explicit' ? topicErrors.EXISTS() : topicErrors.IS_PARTITIONED(name.full);
    const rule = creation === 'automatic' ? this.#ruleIn(name, policies) : 'plain';
    if (rule === 'plain') return;
    await partitioned.createAutomatically(name, rule.partitions, caller);
    if (caller !== undefined)
      this.#parts.audit?.created({ caller, action: 'create-topic', target: { topic: name.full, partitions: rule.partitions } });
    throw topicErrors.IS_PARTITIONED(name.full);
  }

  /** Throws if a client may create nothing under this name. */
  async checkAutomatic(name: TopicName): Promise<void> {
    if (isSystemTopic(name)) throw topicErrors.SYSTEM_TOPIC(name.full);
    if (this.#parts.tombstones.has(name.full)) throw topicErrors.RECENTLY_DELETED(name.full);
    this.#ruleIn(name, await this.checkNamespace(name));
  }

  #ruleIn(name: TopicName, namespace: Policies): Exclude<TopicCreation, 'refused'> {
    checkNotCuttingOver(name, namespace);
    const rule = topicCreation(effectivePolicies({ broker: this.#parts.brokerPolicies(), namespace, topic: {} }));
    if (rule === 'refused') throw topicErrors.NOT_CREATED(name.full);
    return rule;
  }

  /** Returns the policies of the topic's namespace, which must exist. */
  async checkNamespace({ namespaceName }: TopicName): Promise<Policies> {
    const policies = await this.#parts.policies(namespaceName);
    if (policies === undefined || policies.deleted === true) throw topicErrors.NAMESPACE_NOT_FOUND();
    if (isBeingDeleted(policies)) throw topicErrors.NAMESPACE_NOT_FOUND(true);
    return policies;
  }

  async isPartitioned(name: TopicName): Promise<boolean> {
    return heartbeatBroker(name) === undefined && (await this.#parts.partitioned.find(name)) !== undefined;
  }

  /** Runs `create`, which adds so many topics or partitions, within `maxTopicsPerNamespace`, the tenant's `maxTopics` and a user's limit. */
  async admit<T>(name: TopicName, newCount: number, create: () => Promise<T>, caller?: Caller): Promise<T> {
    const { brokerPolicies, policies, countLimits, counts, quotas } = this.#parts;
    const { tenant, namespaceName } = name;
    const [namespace = {}, account] = await Promise.all([policies(namespaceName), quotas.currentAccount(tenant)]);
    const { topicsMax } = topicLimits(effectivePolicies({ broker: brokerPolicies(), namespace, topic: {} }));
    const isLiveHere = (one: TopicName): boolean =>
      one.domain === 'non-persistent' && one.partition === undefined && one.namespaceName === namespaceName;
    const count = async (isCounted: (one: TopicName) => boolean): Promise<number> =>
      (await counts.topicsIn(namespaceName, isCounted)) +
      this.#servedOf(tenant).filter((topic) => isLiveHere(topic.name) && isCounted(topic.name)).length;
    const limit: CountLimit = {
      key: `maxTopicsPerNamespace of ${namespaceName}`,
      max: topicsMax === Number.POSITIVE_INFINITY || isSystemTopic(name) ? 0 : topicsMax,
      count: () => count((one) => !isSystemTopic(one)),
      refusal: () => topicErrors.TOO_MANY_TOPICS(topicsMax),
    };
    const admit = (): Promise<T> => countLimits.admit(limit, newCount, () => account?.addTopics(newCount, create) ?? create());
    const ofUser = caller && topicCountLimit(name, caller, count);
    return ofUser === undefined ? admit() : countLimits.admit(ofUser, newCount, admit);
  }
}
