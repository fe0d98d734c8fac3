import type { TopicName } from '@daybook/proto';
import { type ForwardedCall, type Forwarder, forwardedHeader, textOfDone } from '../shared/forward.js';

/** Publishes one partition's share of a REST call through the public route of an older broker. */
export async function publishAtLegacyOwner(
  forwarder: Forwarder,
  brokerId: string,
  call: ForwardedCall,
  { partition }: TopicName,
  body: Buffer,
): Promise<unknown> {
  const { [forwardedHeader]: _, ...headers } = call.headers;
  const [path = '', ...query] = call.url.split('?');
  const url = [`${path.replace(/\/+$/, '')}/partitions/${partition}`, ...query].join('?');
  return JSON.parse(await textOfDone(await forwarder.rest({ method: 'POST', url, headers, body, identity: call.identity }, brokerId)));
}
