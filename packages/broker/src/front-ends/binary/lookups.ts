import type { Command, TopicName } from '@daybook/proto';
import { parseTopicName } from '@daybook/proto';
import { topicErrors } from '../../common/contract/errors.ts';
import { checkClassicTopic, lookUpPartitions, lookUpTopic, lookupRule } from '../shared/lookups.ts';
import type { Peer } from './peer.ts';
import { authorized } from './peer.ts';

async function permitted(peer: Peer, topic: string): Promise<TopicName> {
  return (await authorized(peer, lookupRule(parseTopicName(topic)), topic)).topic;
}

export async function lookup(peer: Peer, { requestId, topic, advertisedListenerName }: Command<'LOOKUP'>): Promise<void> {
  const name = await permitted(peer, topic);
  const { brokerId, listener, isAdvertised } = await lookUpTopic(peer.parts.broker, name, advertisedListenerName);
  if (listener === undefined) throw topicErrors.UNAVAILABLE(name.full, `its broker ${brokerId} does not serve the binary protocol`);
  // A client that may not reach the listener returns to its service URL.
  const proxyThroughServiceUrl = !isAdvertised && !peer.parts.relayPaths.isCut(brokerId);
  peer.send('LOOKUP_RESPONSE', { ...listener, requestId, response: 'Connect', authoritative: true, proxyThroughServiceUrl });
}

export async function partitionedMetadata(
  peer: Peer,
  { requestId, topic, metadataAutoCreationEnabled: mayCreate = true }: Command<'PARTITIONED_METADATA'>,
): Promise<void> {
  const name = await permitted(peer, topic);
  await checkClassicTopic(peer.parts.broker, name);
  const partitions = await lookUpPartitions(peer.parts.broker, name, { mayCreate, caller: peer.caller });
  peer.send('PARTITIONED_METADATA_RESPONSE', { requestId, response: 'Success', partitions });
}
