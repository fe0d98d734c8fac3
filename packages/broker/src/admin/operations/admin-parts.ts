import type { BrokerGate } from '../../cluster/auth/gate.js';
import type { RevocationCopies } from '../../cluster/auth/revocation-copies.js';
import type { ClusterCalls } from '../../cluster/calls/cluster-calls.js';
import type { LiveBrokers } from '../../cluster/ownership/live-brokers.js';
import type { StoredDirectory } from '../../cluster/policies/directory.js';
import type { StoredSettings } from '../../cluster/policies/shared-settings.js';
import type { TenantQuotas } from '../../cluster/quotas/tenant-quotas.js';
import type { StoredSchemas } from '../../cluster/schemas/stored-schemas.js';
import type { BrokerContext } from '../../common/broker-context.js';
import type { BrokerCore } from '../../common/contract/broker.js';
import type { Requester } from '../../common/contract/calls.js';
import type { Caller } from '../../common/contract/topic.js';
import type { ManagedLedgers } from '../../storage/managed-ledgers.js';
import type { StoredPartitions } from '../../topics/partitions/partitioned-topics.js';
import type { ServedTopics } from '../../topics/registry/topics.js';
import type { BrokerDiagnosis } from '../diagnosis/broker-diagnosis.js';
import type { ReplicationService } from '../replication/replication-service.js';
import type { ClusterScalableTopics } from '../scalable/cluster-scalable-topics.js';

/** A broker with the services that administration builds on. */
export interface BrokerServices extends BrokerCore {
  readonly cluster: ClusterCalls;
  readonly brokers: Pick<LiveBrokers, 'advertise' | 'binaryAddressesOf' | 'whenGone' | 'strikeOff'>;
  readonly logs: ManagedLedgers;
  readonly revocationCopies: RevocationCopies;
  readonly topics: ServedTopics;
  readonly partitionedTopics: StoredPartitions;
  readonly scalableTopics: ClusterScalableTopics;
  readonly directory: StoredDirectory;
  readonly quotas: TenantQuotas;
  readonly replication: ReplicationService;
  readonly settings: StoredSettings;
  readonly schemas: StoredSchemas;
  readonly diagnosis: BrokerDiagnosis;
  readonly gate: BrokerGate;
}

export interface AdminParts extends BrokerContext {
  readonly broker: BrokerServices;
}

/** Work that a broker resumes has no caller. */
export function callerOf({ caller }: Requester): Caller {
  return caller ?? { role: undefined, address: '' };
}
