import type { ClusterBackups } from './backup/cluster-backups.ts';
import type { ClusterBookies } from './bookies/bookie-operations.ts';
import type { BrokerServices } from './operations/admin-parts.ts';
import type { ClusterAdmin } from './operations/cluster-admin.ts';
import type { ClusterErasure } from './operations/erasure.ts';

/** Everything that the front ends need from a broker; implemented by `broker.ts`. */
export interface BrokerApi extends BrokerServices {
  readonly admin: ClusterAdmin;
  readonly backups: ClusterBackups;
  readonly bookieOperations: ClusterBookies;
  readonly erasure: ClusterErasure;
}
