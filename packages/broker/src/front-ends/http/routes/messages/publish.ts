import type { Watch } from '@daybook/metadata';
import { partitionOf, type TopicName } from '@daybook/proto';
import { Refused } from '../../../shared/error-mapping.ts';
import { clientTarget, type GuardedSession, SessionRights, watchToken } from '../../../shared/session-rights.ts';
import type { Call } from '../../call.ts';
import { type GivenMessages, givenMessages, withScalarsAsText } from '../../given-messages.ts';
import { jsonBodyText } from '../../json-body.ts';
import type { PublishAnswer } from '../../message-publisher.ts';
import { integer, type JsonSchema, listOf, query, type Routes, tells, text } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';

const result: JsonSchema = {
  type: 'object',
  properties: {
    messageId: { type: 'string', description: 'ledger:entry:partition; missing when the message is not stored' },
    duplicate: {
      type: 'boolean',
      description: "true: the message was stored before, and was dropped now; with an idempotencyKey, messageId is the original's",
    },
    errorCode: { type: 'integer', description: '0: stored; 1: outcome unknown, retry; 2: refused' },
    errorMsg: text,
    schemaVersion: integer,
  },
};
const results: JsonSchema = { type: 'object', properties: { messagePublishResults: listOf(result), schemaVersion: integer } };

/** A request that takes longer, as under a rate limit, ends when its caller is revoked. */
const unwatchedMs = 200;

/** `/topics`: publishing by plain HTTP, for whoever has neither a client nor a WebSocket. */
export function addPublishRoutes(routes: Routes, context: RouteContext): void {
  const { broker, publisher, clock } = context;
  const body = givenMessages;
  const publish = async (call: Call, name: TopicName): Promise<PublishAnswer> => {
    const slot = broker.accounts.occupy(call.identity, 'sessions');
    const { caller, identity } = call;
    const dismissal = new AbortController();
    const session: GuardedSession = { caller, close: (_code, reason) => dismissal.abort(reason) };
    const watches: Watch[] = [slot];
    const timer = clock.after(unwatchedMs, () => {
      watches.push(watchToken(broker.gate, session, identity), new SessionRights(broker.gate, session, identity, [['producer', clientTarget(name)]]));
    });
    try {
      return await publisher.publish(name, given(call), { caller, dismissal: dismissal.signal });
    } finally {
      timer.cancel();
      for (const watch of watches) watch.stop();
    }
  };
  routes
    .at('/topics/:domain/:tenant/:namespace/:topic', 'producer')
    .post('', tells('Publishes messages', results, { body, isClientUse: true }), (call) => publish(call, nameOf(call)))
    .post(
      '/partitions/:partition',
      tells('Publishes messages to one partition', results, {
        body,
        isClientUse: true,
        params: query({ partition: { type: 'string', pattern: '^\\d{1,9}$', title: 'whole number' } }),
      }),
      (call) => publish(call, partitionOf(nameOf(call), Number(call.parameter('partition')))),
    );
}

function nameOf(call: Call): TopicName {
  return call.topic(call.parameter('domain'));
}

function given(call: Call): GivenMessages {
  const body = call.json<GivenMessages>();
  if (body === undefined || body === null) throw new Refused(400, String(givenMessages.description));
  if ([body, ...body.messages].some((part) => 'txnId' in part && part.txnId !== null))
    throw new Refused(400, 'REST publishing does not support transactions: remove txnId, or publish over WebSocket');
  const isKeyLike = (name: string): boolean => /^(x-)?idempoten/i.test(name);
  const misspelt = new Set<string>();
  for (const message of body.messages) for (const name in message) if (name !== 'idempotencyKey') misspelt.add(name);
  const ignored = [...Object.keys(call.headers), ...Object.keys(call.query), ...Object.keys(body), ...misspelt].find(isKeyLike);
  if (ignored !== undefined) throw new Refused(400, `${ignored.slice(0, 60)} would have no effect there: give each message an "idempotencyKey"`);
  return withScalarsAsText(body, () => jsonBodyText(call.headers['content-type'], call.body) ?? '');
}
