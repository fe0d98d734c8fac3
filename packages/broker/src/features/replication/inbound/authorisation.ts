import type { Watch } from '@daybook/metadata';
import { isAddressableName } from '@daybook/proto';
import type { BrokerGate } from '../../../cluster/auth/gate.ts';
import { passes } from '../../../cluster/auth/passes.ts';
import type { StoredDirectory } from '../../../cluster/policies/directory.ts';
import type { BrokerCore } from '../../../common/contract/broker.ts';
import type { Identity } from '../../../common/contract/gate.ts';
import { rolesOf } from '../../../common/contract/gate.ts';
import { claimedSource } from './source-position.ts';

type Authority = Pick<BrokerCore, 'clusterName'> & { readonly directory: StoredDirectory; readonly gate: BrokerGate };

/** Starts the refusal of a replicator that has reached another cluster than it means. The sender recognises it. */
const wrongClusterText = 'Wrong cluster';

/** Undefined if a client may act as the replicator of a cluster: that is registered, and the client is a superuser or has one of its `replicatorRoles`. */
export async function whyNotReplicator(broker: Authority, identity: Identity, cluster: string): Promise<string | undefined> {
  const { clusterName, directory, gate } = broker;
  if (cluster === clusterName) return 'its cluster has the same clusterName as this one';
  const record = isAddressableName(cluster) ? await directory.cluster(cluster) : undefined;
  if (record === undefined) return 'its cluster is not registered here under that name';
  const roles = identity.user === undefined ? rolesOf(identity) : [];
  if (Array.isArray(record.replicatorRoles) && record.replicatorRoles.some((role) => roles.includes(role))) return undefined;
  return (await passes(gate, 'superuser', identity, {})) ? undefined : "its role is not in its cluster's replicatorRoles";
}

/** Pulsar may know this cluster by any name, or share its name. So only Daybook's replicators are checked, whose names end in an incarnation. */
export function wrongCluster(clusterName: string, producerName: string, isAuthorised: boolean): string | undefined {
  const target = /-->([^@]+)@/.exec(producerName)?.[1];
  if (target === undefined) return undefined;
  if (claimedSource(producerName) === clusterName)
    return `${wrongClusterText}: the replicator of ${clusterName} has reached its own cluster, or another with the same clusterName`;
  return isAuthorised && target !== clusterName ? `${wrongClusterText}: the replicator for ${target} has reached cluster ${clusterName}` : undefined;
}

/** Calls `changed` when {@link whyNotReplicator} no longer agrees with `wasAllowed`. */
export function watchReplicationRight(broker: Authority, identity: Identity, cluster: string, wasAllowed: boolean, changed: () => void): Watch {
  // After a failed read, the store calls the listener again.
  const check = (): void =>
    void whyNotReplicator(broker, identity, cluster).then(
      (whyNot) => (whyNot === undefined) === wasAllowed || changed(),
      () => {},
    );
  const watch = isAddressableName(cluster) ? broker.directory.watchCluster(cluster, check) : { stop: () => {} };
  check();
  return watch;
}
