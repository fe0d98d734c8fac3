import type { BrokerGate } from '../../cluster/auth/gate.ts';
import type { RevocationCopies } from '../../cluster/auth/revocation-copies.ts';
import type { ClusterCalls } from '../../cluster/calls/cluster-calls.ts';
import type { LiveBrokers } from '../../cluster/ownership/live-brokers.ts';
import type { StoredDirectory } from '../../cluster/policies/directory.ts';
import type { StoredSettings } from '../../cluster/policies/shared-settings.ts';
import type { TenantQuotas } from '../../cluster/quotas/tenant-quotas.ts';
import type { StoredSchemas } from '../../cluster/schemas/stored-schemas.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { BrokerCore } from '../../common/contract/broker.ts';
import type { Requester } from '../../common/contract/calls.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { ManagedLedgers } from '../../storage/managed-ledgers.ts';
import type { StoredPartitions } from '../../topics/partitions/partitioned-topics.ts';
import type { ServedTopics } from '../../topics/registry/topics.ts';
import type { BrokerDiagnosis } from '../diagnosis/broker-diagnosis.ts';
import type { ReplicationService } from '../replication/replication-service.ts';
import type { ClusterScalableTopics } from '../scalable/cluster-scalable-topics.ts';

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
