import type { MetadataStore } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import type { Clock, Logger, Random } from '@daybook/runtime';
import type { ClusterCalls } from '../../cluster/calls/cluster-calls.js';
import type { Ownership } from '../../cluster/ownership/ownership.js';
import type { RateLimit } from '../../cluster/policies/message-rate.js';
import type { StoredRecords } from '../../cluster/policies/named-records.js';
import type { StoredSchemas } from '../../cluster/schemas/stored-schemas.js';
import type { Accounts } from '../../common/contract/accounts.js';
import type { FairBudget } from '../../common/memory/fair-budget.js';
import type { DispatchLimits } from '../../features/subscriptions/reading/subscription-parts.js';
import type { ManagedLedgers } from '../../storage/managed-ledger-api.js';
import type { GroupRatesParts } from '../base/group-rates.js';
import type { TopicHost } from '../base/topic-host.js';
import type { CreationParts } from '../partitions/creation-rules.js';

export interface ServedTopicsParts extends CreationParts {
  brokerId: string;
  clock: Clock;
  random: Random;
  logger: Logger;
  store: MetadataStore;
  cluster: ClusterCalls;
  ledgers: ManagedLedgers;
  ledgerOptions: TopicHost['ledgerOptions'];
  ownership: Ownership;
  resourceGroup: GroupRatesParts['resourceGroup'];
  liveBrokers: GroupRatesParts['liveBrokers'];
  /** Of all topics together; undefined: not limited. */
  publishRate: RateLimit | undefined;
  dispatchRate: RateLimit | undefined;
  schemas: StoredSchemas;
  /** Removes the grants and the schema of a deleted topic. */
  forget(topic: TopicName): Promise<void>;
  redrives: StoredRecords;
  transactions: TopicHost['transactions'];
  replication: TopicHost['replication'];
  limits: DispatchLimits;
  /** How long a producer may be away before deduplication forgets it. */
  producerInactiveMs: number;
  /** How long an idempotency key is remembered. */
  idempotencyWindowMs: number;
  memory: FairBudget;
  accounts: Accounts;
  makeProducerName: () => string;
  /** Clients need permissions. */
  isAuthorizing?: boolean;
  /** Whether a role may consume any topic of a namespace. */
  consumesIn?(namespaceName: string, role: string): Promise<boolean>;
}
