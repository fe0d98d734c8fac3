import type { MetadataStore } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import type { Logger } from '@daybook/runtime';
import type { ClusterCalls } from '../../cluster/calls/cluster-calls.ts';
import type { Ownership } from '../../cluster/ownership/ownership.ts';
import type { RateLimit } from '../../cluster/policies/message-rate.ts';
import type { StoredSchemas } from '../../cluster/schemas/stored-schemas.ts';
import type { ManagedLedgers } from '../../storage/managed-ledgers.ts';
import type { GroupRatesParts } from '../base/group-rates.ts';
import type { OtherPartitions, TopicServices } from '../base/topic-host.ts';
import type { CreationParts } from '../partitions/creation-rules.ts';

export interface ServedTopicsParts extends TopicServices, CreationParts {
  logger: Logger;
  store: MetadataStore;
  cluster: ClusterCalls;
  features: OtherPartitions['features'];
  ledgers: ManagedLedgers;
  ownership: Ownership;
  resourceGroup: GroupRatesParts['resourceGroup'];
  liveBrokers: GroupRatesParts['liveBrokers'];
  /** Of all topics together; undefined: not limited. */
  publishRate: RateLimit | undefined;
  dispatchRate: RateLimit | undefined;
  schemas: StoredSchemas;
  /** Removes the grants and the schema of a deleted topic. */
  forget(topic: TopicName): Promise<void>;
  /** Clients need permissions. */
  isAuthorizing?: boolean;
  /** Whether a role may consume any topic of a namespace. */
  consumesIn?(namespaceName: string, role: string): Promise<boolean>;
}
