import { lookUpTopic } from '../../../shared/lookups.ts';
import type { Call } from '../../call.ts';
import { object, plainText, query, type Routes, tells, text } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';

const one = '/lookup/v2/topic/:domain/:tenant/:namespace/:topic';

/** `/lookup/v2`: which broker serves a topic. */
export function addLookupRoutes(routes: Routes, { broker }: RouteContext): void {
  const nameOf = (call: Call) => call.topic(call.parameter('domain'));
  const looksUp = tells('Looks up the broker that owns a topic', object('brokerUrl, httpUrl'), {
    querystring: query({ listenerName: text }),
    isLookup: true,
  });
  routes
    .add('GET', one, 'topic user', looksUp, async (call) => {
      const listenerName = call.query.listenerName || call.headers['x-pulsar-listenername']?.toString();
      const { brokerId, listener } = await lookUpTopic(broker, nameOf(call), listenerName);
      const { brokerServiceUrl: brokerUrl = '', brokerServiceUrlTls: brokerUrlTls } = listener ?? {};
      return { brokerUrl, brokerUrlTls, httpUrl: `http://${brokerId}`, nativeUrl: brokerUrl, brokerUrlSsl: brokerUrlTls ?? '' };
    })
    .add('GET', `${one}/bundle`, 'topic admin', tells("Returns a topic's bundle", plainText), (call) => broker.topics.bundleOf(nameOf(call)));
}
