import type { AdminServiceParts } from './admin/operations/admin-service.js';
import { AdminService } from './admin/operations/admin-service.js';
import { ClusterCalls } from './cluster/calls/cluster-calls.js';
import type { PeerServices } from './common/contract/broker.js';
import { topicErrors } from './common/contract/errors.js';
import type { ClusterTransactions } from './features/transactions/cluster-transactions.js';

/** Joins the calls between brokers to their transport and to the services of this broker. */
export function connectCluster(
  parts: AdminServiceParts & { readonly broker: { readonly transactions: ClusterTransactions } },
  peers: () => PeerServices | undefined,
): ClusterCalls {
  const { broker } = parts;
  const admin = new AdminService(parts);
  return new ClusterCalls({
    ...parts,
    async send(brokerId, request) {
      const transport = peers();
      if (transport === undefined) throw topicErrors.UNAVAILABLE(`a topic of broker ${brokerId}`, 'this broker is still starting');
      return transport.call(brokerId, request);
    },
    serve(request) {
      if (request.service === 'transaction') return broker.transactions.serve(request);
      if (request.service === 'topic') return admin.serveTopic(request);
      return request.service === 'broker' ? admin.serveBroker(request, peers()?.clientCalls) : broker.scalableTopics.serve(request);
    },
  });
}
