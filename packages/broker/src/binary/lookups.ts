import type { Command, TopicName } from '@daybook/proto';
import { parseTopicName } from '@daybook/proto';
import type { BrokerApi } from '../contract/broker.js';
import { topicErrors } from '../contract/errors.js';
import { coordinatorsTopic, isCoordinatorTopic, transactionErrors } from '../contract/transactions.js';
import { listenerOf } from '../front-end/listeners.js';
import { partitionsForClient } from '../front-end/partitions-for-client.js';
import type { Peer } from './peer.js';
import { authorized } from './peer.js';

/** Without partitions, a client that wants transactions fails at once and says why. */
function coordinatorsCount({ transactions }: BrokerApi): Promise<number> {
  return transactions.coordinatorsCount().catch((error: unknown) => (transactionErrors.DISABLED.is(error) ? 0 : Promise.reject(error)));
}

async function namespaceOf({ directory }: BrokerApi, { namespaceName }: TopicName): Promise<Record<string, unknown>> {
  const policies = await directory.namespace(namespaceName);
  if (policies === undefined) throw topicErrors.NAMESPACE_NOT_FOUND();
  return policies;
}

export async function lookup(peer: Peer, { requestId, topic, advertisedListenerName }: Command<'LOOKUP'>): Promise<void> {
  const { broker } = peer.parts;
  const { topic: name } = await authorized(peer, isCoordinatorTopic(parseTopicName(topic)) ? 'known' : 'topic user', topic);
  await namespaceOf(broker, name);
  const { brokerId } = await broker.owner(name);
  const addresses = await broker.binaryAddressesOf(brokerId);
  if (addresses === undefined) throw topicErrors.UNAVAILABLE(name.full, `its broker ${brokerId} does not serve the binary protocol`);
  // Only a listener that an operator has configured is known to be reachable. Otherwise the client returns to its service URL.
  const proxyThroughServiceUrl = Object.keys(addresses.listeners).length === 0;
  peer.send('LOOKUP_RESPONSE', {
    ...listenerOf(addresses, advertisedListenerName),
    requestId,
    response: 'Connect',
    authoritative: true,
    proxyThroughServiceUrl,
  });
}

export async function partitionedMetadata(
  peer: Peer,
  { requestId, topic, metadataAutoCreationEnabled = true }: Command<'PARTITIONED_METADATA'>,
): Promise<void> {
  let partitions: number;
  if (topic === coordinatorsTopic.full) partitions = await coordinatorsCount(peer.parts.broker);
  else {
    const { topic: name } = await authorized(peer, 'topic user', topic);
    await namespaceOf(peer.parts.broker, name);
    partitions = await partitionsForClient(peer.parts.broker, name, { mayCreate: metadataAutoCreationEnabled, caller: peer.caller });
  }
  peer.send('PARTITIONED_METADATA_RESPONSE', { requestId, response: 'Success', partitions });
}
