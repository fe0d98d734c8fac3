import type { Features } from '@daybook/metadata/internal';
import type { PeerServices } from '../../common/contract/broker.js';
import type { CallRequest, Requester } from '../../common/contract/calls.js';
import { topicErrors } from '../../common/contract/errors.js';

/** Sends a call in the form that every broker of the cluster understands. Releases 0.3.0 and 0.4.0 have a message for each service. */
export async function sendCall(
  { peers, features }: { peers: PeerServices; features: Features },
  brokerId: string,
  request: CallRequest,
  { callOlder }: Requester,
): Promise<unknown> {
  const { service, name, topic, body } = request;
  if (service === 'transaction') return peers.callTransactions(brokerId, request as never);
  if (service === 'segment') return peers.callSegment(brokerId, request as never);
  if (service === 'group') return peers.callSegment(brokerId, { topic, ofGroup: name, body } as never);
  const refusal = features.refusal('adminCalls');
  if (refusal === undefined && peers.callAdmin !== undefined) return peers.callAdmin(brokerId, request);
  // REST has no form for the step of a stored operation.
  if (callOlder !== undefined && (body as { step?: unknown }).step === undefined) return callOlder(brokerId, request);
  throw refusal ?? topicErrors.UNSUPPORTED("Administration of another broker's topics without a front end");
}
