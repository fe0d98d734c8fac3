import type { ClusterBackups } from './backup/cluster-backups.js';
import type { ClusterBookies } from './bookies/bookie-operations.js';
import type { BrokerServices } from './operations/admin-parts.js';
import type { ClusterAdmin } from './operations/cluster-admin.js';
import type { ClusterErasure } from './operations/erasure.js';

/** Everything that the front ends need from a broker; implemented by `broker.ts`. */
export interface BrokerApi extends BrokerServices {
  readonly admin: ClusterAdmin;
  readonly backups: ClusterBackups;
  readonly bookieOperations: ClusterBookies;
  readonly erasure: ClusterErasure;
}
