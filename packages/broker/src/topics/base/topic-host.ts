import type { Feature } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import type { Logger } from '@daybook/runtime';
import type { AuditLog } from '../../cluster/audit/audit-log.ts';
import type { ClusterCalls } from '../../cluster/calls/cluster-calls.ts';
import type { MessageRate } from '../../cluster/policies/message-rate.ts';
import type { StoredRecords } from '../../cluster/policies/named-records.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import type { TenantAccount } from '../../cluster/quotas/tenant-account.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { Accounts } from '../../common/contract/accounts.ts';
import type { PartitionedTopics } from '../../common/contract/broker.ts';
import type { DeadLetterPublisher } from '../../common/contract/dead-letters.ts';
import type { FairBudget } from '../../common/memory/fair-budget.ts';
import type { ReplicationHost } from '../../features/replication/replication-host.ts';
import type { DispatchLimits } from '../../features/subscriptions/reading/subscription-parts.ts';
import type { TransactionHost } from '../../features/transactions/transaction-host.ts';
import type { ManagedLedgerOptions } from '../../storage/managed-ledger-api.ts';
import type { RecordCache } from '../../storage/records/record-log.ts';
import type { FigureFailures } from './figure-failures.ts';
import type { GroupRate } from './group-rates.ts';
import type { SiblingFilters } from './sibling-filters.ts';

/** A topic that another broker may take away. */
export interface LosableTopic {
  readonly name: TopicName;
  abandon(error: Error): Promise<void>;
}

/** What a broker gives to its topics unchanged. */
export interface TopicServices extends Pick<BrokerContext, 'brokerId' | 'clock' | 'random'> {
  readonly limits: DispatchLimits;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  /** For messages read for subscriptions. */
  readonly memory: FairBudget;
  readonly accounts: Accounts;
  readonly audit?: Pick<AuditLog, 'created'> | undefined;
  readonly transactions: TransactionHost['transactions'];
  /** Lists the topics with a running redrive, so that their next owner loads them. */
  readonly redrives: Pick<StoredRecords, 'set'>;
  /** Undefined where topics run without a broker. */
  readonly replication?: ReplicationHost | undefined;
  /** How messages are stored where these policies hold. */
  ledgerOptions(policies: Readonly<Policies>): ManagedLedgerOptions;
  /** How long a producer may be away before deduplication forgets it. */
  readonly producerInactiveMs: number;
  /** How long an idempotency key is remembered. */
  readonly idempotencyWindowMs: number;
  /** A producer name never used before. */
  makeProducerName(): string;
}

/** How a topic finds and calls others. */
export interface OtherPartitions {
  readonly cluster: Pick<ClusterCalls, 'atEach'>;
  readonly partitioned: Pick<PartitionedTopics, 'find'>;
  readonly features: { supports(feature: Feature): boolean };
}

/** What all topics of a broker share. */
export interface TopicHost extends TopicServices {
  readonly figures: FigureFailures;
  readonly letterbox: DeadLetterPublisher;
  /** Undefined where topics run without a broker. */
  readonly siblingFilters?: SiblingFilters | undefined;
  /** Undefined where topics run without a broker. */
  readonly others?: OtherPartitions | undefined;
  /** Undefined where topics run without a broker. */
  readonly features?: OtherPartitions['features'] | undefined;
  /** What holds where nobody sets a policy. */
  readonly brokerPolicies: Readonly<Policies>;
  /** Of all topics together; undefined: not limited. */
  readonly publishRate: MessageRate | undefined;
  readonly dispatchRate: MessageRate | undefined;
  /** Of the resource group with this name. */
  groupRate(name: unknown): GroupRate | undefined;
  /** Undefined for a tenant without quotas. Its topics get their policies again when its quotas change. */
  accountOf(tenant: string): TenantAccount | undefined;
  readonly recordCache: RecordCache;
  /** Calls the listener with the policies of a namespace, soon, and after each change. */
  followPolicies(namespaceName: string, listener: (policies: Policies) => void): { stop(): void };
  /** Whether what a role publishes to a topic named `...-DLQ` can be dead letters. */
  mayBeDeadLetters?(topic: TopicName, role: string): Promise<boolean>;
  hasSchema(topic: TopicName): Promise<boolean>;
  /** The log cannot be written any more (another broker has it): it has to be abandoned and forgotten. */
  lost(topic: LosableTopic, error: Error): void;
}
