import type { Topic } from '../../../../topics/topic/topic.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Answer } from '../../answer.ts';
import { messageId, shownMessageId } from '../../answer-schemas.ts';
import type { Call } from '../../call.ts';
import { topicPath } from '../../call.ts';
import { atOwner, discards, type JsonSchema, notYet, oneOf, query, type Routes, tells } from '../../route.ts';
import { applyTo, askPartitions, type RouteContext, singleTopic } from '../base/route-context.ts';
import { messageAnswer, rawMessage, reading } from '../messages/peek.ts';
import { addOffloadRoutes } from './offload.ts';

const wholeNumber: JsonSchema = { type: 'string', pattern: '^-?\\d{1,19}$', title: 'whole number' };

/** What is stored of a topic: found by time or number, and given back. */
export function addStorageRoutes(routes: Routes, context: RouteContext): void {
  routes
    .at(topicPath, 'consumer')
    .get(
      '/messageid/:time',
      tells('Finds the first message published at or after a time', messageId, {
        ...atOwner,
        params: query({ time: wholeNumber }),
      }),
      async (call) => {
        const { name, storage } = await singleTopic(context, call);
        return shownMessageId(await storage.positionAt(Number(call.parameter('time'))), name.partition);
      },
    )
    .get(
      '/examinemessage',
      tells('Returns the nth message from the start or end of a topic', rawMessage, {
        ...atOwner,
        querystring: query({ initialPosition: oneOf('initialPosition', 'latest', 'earliest'), messagePosition: wholeNumber }),
      }),
      (call) => reading(context, call, (topic) => examine(context, topic, call)),
    );
  routes
    .at(topicPath, 'topic admin')
    .post('/trim', tells('Trims ledgers that are no longer needed, immediately', { description: 'done' }), async (call) => {
      await askPartitions(context, call, 'trim', {});
    })
    .delete('/truncate', discards('Truncates a topic: subscriptions continue with the next published message'), (call) =>
      applyTo(context, call, { kind: 'truncate' }),
    );
  // Pulsar's brokers count messages when they are told to, and have no such path otherwise.
  routes.add('GET', `${topicPath}/getMessageIdByIndex`, 'consumer', { ...notYet, summary: 'Not supported: messages have no index' }, () => {
    throw new Refused(404, 'Messages have no index in Daybook: find one by publish time, at messageid/{ms since 1970}');
  });
  addOffloadRoutes(routes, context);
}

async function examine(context: RouteContext, topic: Topic, call: Call): Promise<Answer> {
  const from = call.query.initialPosition === 'earliest' ? 'earliest' : 'latest';
  const found = await topic.storage.examine(from, Math.max(1, Number(call.query.messagePosition ?? 1)));
  if (found === undefined) throw new Refused(412, 'Could not examine messages due to the total message is zero');
  return messageAnswer(context, topic, found, 'Message not found');
}
