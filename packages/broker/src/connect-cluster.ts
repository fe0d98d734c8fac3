import type { AdminParts } from './admin/operations/admin-parts.js';
import { AdminService } from './admin/operations/admin-service.js';
import { ClusterCalls } from './cluster/calls/cluster-calls.js';
import type { BrokerApi, PeerServices } from './common/contract/broker.js';
import type { Cluster } from './common/contract/calls.js';

/** Joins the calls between brokers to their transport and to the services of this broker. */
export function connectCluster(parts: AdminParts & { readonly broker: BrokerApi }, peersFor: (brokerId: string) => PeerServices): Cluster {
  const { broker } = parts;
  const admin = new AdminService(parts);
  return new ClusterCalls({
    ...parts,
    async send(brokerId, request) {
      const { service, topic, name, body } = request;
      const peers = peersFor(brokerId);
      if (service === 'transaction') return peers.callTransactions(brokerId, request as never);
      if (service === 'segment') return peers.callSegment(brokerId, request as never);
      return service === 'group' ? peers.callSegment(brokerId, { topic, ofGroup: name, body } as never) : peers.callAdmin(brokerId, request);
    },
    serve(request) {
      const { service, topic, name, body } = request;
      if (service === 'transaction') return broker.transactions.serve(request as never);
      if (service === 'segment') return broker.scalableTopics.serve(request as never);
      return service === 'group'
        ? broker.scalableTopics.serve({ topic, ofGroup: name, body } as never)
        : admin.serve(request, { caller: request.caller });
    },
  });
}
