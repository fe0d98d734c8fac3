import { topicErrors } from '../../contract/errors.js';
import { listenerOf } from '../../front-end/listeners.js';
import { jsonAnswer, textAnswer } from '../answer.js';
import type { Call } from '../call.js';
import { object, plainText, type Routes, tells } from '../route.js';
import type { RouteContext } from './route-context.js';

const one = '/lookup/v2/topic/:domain/:tenant/:namespace/:topic';

/** `/lookup/v2`: which broker serves a topic. */
export function addLookupRoutes(routes: Routes, { broker }: RouteContext): void {
  const nameOf = (call: Call) => call.topic(call.parameter('domain'));
  routes
    .add('GET', one, 'topic user', tells('Looks up the broker that owns a topic', object('brokerUrl, httpUrl')), async (call) => {
      const name = nameOf(call);
      if ((await broker.directory.namespace(name.namespaceName)) === undefined) throw topicErrors.NAMESPACE_NOT_FOUND();
      const owner = await broker.owner(name);
      const addresses = await broker.binaryAddressesOf(owner.brokerId);
      const { brokerServiceUrl: brokerUrl = '', brokerServiceUrlTls: brokerUrlTls } =
        addresses === undefined ? {} : listenerOf(addresses, call.query.listenerName);
      return jsonAnswer({ brokerUrl, brokerUrlTls, httpUrl: `http://${owner.brokerId}`, nativeUrl: brokerUrl, brokerUrlSsl: brokerUrlTls ?? '' });
    })
    .add('GET', `${one}/bundle`, 'topic admin', tells("Returns a topic's bundle", plainText), (call) =>
      textAnswer(200, broker.bundleOf(nameOf(call))),
    );
}
