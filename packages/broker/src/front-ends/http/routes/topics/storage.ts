import type { Position } from '@daybook/proto';
import type { Topic } from '../../../../common/contract/topic.js';
import { Refused } from '../../../shared/error-mapping.js';
import type { Answer } from '../../answer.js';
import { messageId } from '../../answer-schemas.js';
import type { Call } from '../../call.js';
import { atOwner, discards, type JsonSchema, notYet, oneOf, type Routes, tells } from '../../route.js';
import { applyTo, askPartitions, type RouteContext, singleTopic } from '../base/route-context.js';
import { messageAnswer, rawMessage, reading } from '../messages/peek.js';
import { addOffloadRoutes } from './offload.js';

const one = '/admin/v2/persistent/:tenant/:namespace/:topic';
const wholeNumber: JsonSchema = { type: 'string', pattern: '^-?\\d{1,19}$', title: 'whole number' };

/** What is stored of a topic: found by time or number, and given back. */
export function addStorageRoutes(routes: Routes, context: RouteContext): void {
  routes
    .add(
      'GET',
      `${one}/messageid/:time`,
      'consumer',
      tells('Finds the first message published at or after a time', messageId, {
        ...atOwner,
        params: { type: 'object', properties: { time: wholeNumber } },
      }),
      async (call) => {
        const { name, storage } = await singleTopic(context, call);
        const position = await storage.positionAt(Number(call.parameter('time')));
        return { ...shown(position), partitionIndex: name.partition ?? -1, batchSize: 0, batchIndex: -1 };
      },
    )
    .add(
      'GET',
      `${one}/examinemessage`,
      'consumer',
      tells('Returns the nth message from the start or end of a topic', rawMessage, {
        ...atOwner,
        querystring: {
          type: 'object',
          properties: { initialPosition: oneOf('initialPosition', 'latest', 'earliest'), messagePosition: wholeNumber },
        },
      }),
      (call) => reading(context, call, (topic) => examine(context, topic, call)),
    )
    .add(
      'POST',
      `${one}/trim`,
      'topic admin',
      tells('Trims ledgers that are no longer needed, immediately', { description: 'done' }),
      async (call) => {
        await askPartitions(context, call, 'trim', {});
      },
    )
    .add('DELETE', `${one}/truncate`, 'topic admin', discards('Truncates a topic: subscriptions continue with the next published message'), (call) =>
      applyTo(context, call, { kind: 'truncate' }),
    );
  addIndex(routes);
  addOffloadRoutes(routes, context);
}

async function examine(context: RouteContext, topic: Topic, call: Call): Promise<Answer> {
  const from = call.query.initialPosition === 'earliest' ? 'earliest' : 'latest';
  const found = await topic.storage.examine(from, Math.max(1, Number(call.query.messagePosition ?? 1)));
  if (found === undefined) throw new Refused(412, 'Could not examine messages due to the total message is zero');
  return messageAnswer(context, topic, found, 'Message not found');
}

/** Pulsar's brokers count messages when they are told to, and have no such path otherwise. */
function addIndex(routes: Routes): void {
  routes.add('GET', `${one}/getMessageIdByIndex`, 'consumer', { ...notYet, summary: 'Not supported: messages have no index' }, () => {
    throw new Refused(404, 'Messages have no index in Daybook: find one by publish time, at messageid/{ms since 1970}');
  });
}

function shown({ ledgerId, entryId }: Position): Position {
  return { ledgerId, entryId };
}
