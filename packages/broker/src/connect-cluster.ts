import type { AdminParts } from './admin/operations/admin-parts.js';
import { AdminService } from './admin/operations/admin-service.js';
import { ClusterCalls } from './cluster/calls/cluster-calls.js';
import type { BrokerApi, PeerServices } from './common/contract/broker.js';
import type { Cluster } from './common/contract/calls.js';
import { sendCall } from './front-ends/compatibility/peer-transport.js';

/** Joins the calls between brokers to their transport and to the services of this broker. */
export function connectCluster(parts: AdminParts & { readonly broker: BrokerApi }, peersFor: (brokerId: string) => PeerServices): Cluster {
  const { broker } = parts;
  const admin = new AdminService(parts);
  return new ClusterCalls({
    ...parts,
    send: (brokerId, ...call) => sendCall({ peers: peersFor(brokerId), features: broker.features }, brokerId, ...call),
    serve(request, requester) {
      const { service, topic, name, body } = request;
      if (service === 'transaction') return broker.transactions.serve(request as never);
      if (service === 'segment') return broker.scalableTopics.serve(request as never);
      return service === 'group' ? broker.scalableTopics.serve({ topic, ofGroup: name, body } as never) : admin.serve(request, requester);
    },
  });
}
