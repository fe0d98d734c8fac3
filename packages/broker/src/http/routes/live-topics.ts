import { forwardedHeader } from '../../front-end/forward.js';
import type { Call } from '../call.js';
import { askBroker, type RouteContext } from './route-context.js';

/** Names of a namespace's non-persistent topics. Only the broker that serves one knows of it: so all are asked. */
export async function liveTopics(
  context: Pick<RouteContext, 'broker' | 'forwarder'>,
  call: Pick<Call, 'headers' | 'identity'>,
  name: string,
): Promise<string[]> {
  const { broker } = context;
  const own = broker.topics.live(name);
  if (call.headers[forwardedHeader] !== undefined) return own;
  const url = `/admin/v2/non-persistent/${name}`;
  const others = (await broker.liveBrokers()).filter((brokerId) => brokerId !== broker.brokerId);
  const answers = await Promise.all(others.map((brokerId) => askBroker<string[]>(context, call, { url, brokerId })));
  return [...own, ...answers.flat()].sort();
}
