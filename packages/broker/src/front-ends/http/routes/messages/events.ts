import { Refused } from '../../../shared/error-mapping.ts';
import { endId, eventHeaders, eventsType } from '../../../shared/event-request.ts';
import { type Answer, answerWith, noContent } from '../../answer.ts';
import type { Call } from '../../call.ts';
import { type JsonSchema, query, type RouteSchema, type Routes, text } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';

const idLengthMax = 8192;

const described = (description: string): JsonSchema => ({ ...text, description });

/** `token` is left out on purpose: the audit log shows the declared parameters. */
const schema: RouteSchema = {
  summary: 'Reads messages as server-sent events',
  isClientUse: true,
  isReader: true,
  querystring: query({
    startAfter: described("earliest, latest, a message id or an event's id"),
    last: described('starts with so many of the latest messages'),
    startTime: described('starts at this time'),
    filter: text,
  }),
  response: { 200: { type: 'string', contentMediaType: eventsType }, 204: { type: 'null', description: 'the client has seen the end of the topic' } },
};

/** Reading by plain HTTP: docs/reference/rest-api.md#server-sent-events. */
export function addEventRoute(routes: Routes, context: RouteContext): void {
  routes.add('GET', '/topics/:domain/:tenant/:namespace/:topic', 'consumer', schema, (call) => stream(context, call));
}

async function stream({ events }: RouteContext, call: Call): Promise<Answer> {
  const { identity, caller, socket } = call;
  // Such a request has no Origin, so any page could create topics with it.
  if (call.headers['sec-fetch-mode'] === 'no-cors') throw new Refused(403, 'A page must read events with EventSource or fetch');
  const { startAfter, last, startTime, filter } = call.query;
  // An EventSource reconnects to the same URL.
  const resumed = call.headers['last-event-id']?.toString() || undefined;
  const messageId = resumed ?? startAfter;
  if (messageId === endId) return noContent;
  if (messageId !== undefined && messageId.length > idLengthMax) throw new Refused(400, `An event's id has at most ${idLengthMax} characters`);
  if (call.method === 'HEAD') return answerWith(200, eventHeaders);
  const isResumed = resumed !== undefined;
  const parameters = isResumed ? { messageId, filter } : { messageId, filter, last, startTime };
  const writeBody = await events.open({ topic: call.topic(call.parameter('domain')), identity, caller, socket, isResumed, parameters });
  return { ...answerWith(200, eventHeaders), writeBody };
}
