import type { MetadataStore } from '@daybook/metadata';
import type { Clock, Logger, Random } from '@daybook/runtime';
import type { StoredDirectory } from '../../cluster/policies/directory.js';
import type { BrokerApi } from '../../common/contract/broker.js';
import type { Requester } from '../../common/contract/calls.js';
import type { Caller } from '../../common/contract/topic.js';
import type { StoredPartitions } from '../../topics/partitions/partitioned-topics.js';
import type { ServedTopics } from '../../topics/registry/topics.js';
import type { ClusterScalableTopics } from '../scalable/cluster-scalable-topics.js';

export interface AdminParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly store: MetadataStore;
  readonly stop: AbortSignal;
  readonly broker: Omit<BrokerApi, 'directory' | 'partitionedTopics' | 'scalableTopics' | 'topics'> & {
    readonly directory: StoredDirectory;
    readonly partitionedTopics: StoredPartitions;
    readonly scalableTopics: ClusterScalableTopics;
    readonly topics: ServedTopics;
  };
}

/** Work that a broker resumes has no caller. */
export function callerOf({ caller }: Requester): Caller {
  return caller ?? { role: undefined, address: '' };
}
