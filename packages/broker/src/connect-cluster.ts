import type { AdminServiceParts } from './admin/operations/admin-service.ts';
import { AdminService } from './admin/operations/admin-service.ts';
import { ClusterCalls } from './cluster/calls/cluster-calls.ts';
import type { PeerServices } from './common/contract/broker.ts';
import { topicErrors } from './common/contract/errors.ts';
import type { ClusterTransactions } from './features/transactions/cluster-transactions.ts';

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
