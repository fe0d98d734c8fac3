import { entryId, ledgerId, type Position } from '@daybook/proto';
import { messageIdForms, parseAnyMessageId } from '@daybook/proto/browser';
import { topicErrors } from '../../../../common/contract/errors.ts';
import { idBefore } from '../../../../common/contract/history.ts';
import type { BacklogAnalysis, InitialPosition, MessageIds, SeekTarget } from '../../../../common/contract/topic.ts';
import { persistent } from '../../../../topics/topic/topic.ts';
import { hasGapFrom } from '../../../routing/history/reader-start.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { type Answer, noContent, notSupported, Unreadable } from '../../answer.ts';
import type { Call } from '../../call.ts';
import { topicPath } from '../../call.ts';
import { isJsonObject, type JsonValue } from '../../json-body.ts';
import { atOwner, discards, does, flag, type JsonSchema, names, notYet, object, query, type Routes, tells, text } from '../../route.ts';
import { deletionQuery, unsubscribeAction } from '../base/incarnations.ts';
import { applyTo, askPartitions, mergedAnswer, type RouteContext, singleTopic } from '../base/route-context.ts';
import { propertiesSchema, textsOf } from '../base/topic-properties.ts';

const one = `${topicPath}/subscription/:subscription`;

const startSchema: JsonSchema = {
  description: `the position must be "latest", "earliest", {"ledgerId":...,"entryId":...} or ${messageIdForms}`,
  anyOf: [
    { type: ['string', 'null'] },
    // Numbers are looked at later: they may have 64 bits.
    { type: 'object', properties: { ledgerId: {}, entryId: {}, partitionIndex: {}, batchIndex: {}, excluded: {}, properties: propertiesSchema } },
  ],
};

/** One in a path: nothing is found for anything else. */
function wholeNumber(unit: string): JsonSchema {
  return { type: 'string', pattern: '^-?\\d{1,19}$', title: 'whole number', description: unit };
}

/** `/admin/v2/persistent/.../subscription`: answered by the topic's owner. */
export function addSubscriptionRoutes(routes: Routes, context: RouteContext): void {
  routes.add('GET', `${topicPath}/subscriptions`, 'consumer', tells("Lists a topic's subscriptions", names), async (call) =>
    mergedAnswer(await askPartitions(context, call, 'subscriptions', {}), (all) => all),
  );
  routes
    .at(one, 'consumer')
    .put(
      '',
      does('Creates a subscription at the position in the body; by default at the end, or at the beginning if it is the first', {
        querystring: query({ replicated: flag }),
        body: startSchema,
      }),
      (call) => createSubscription(call, context),
    )
    .delete('', discards('Deletes a subscription; requires force if it has consumers', { querystring: deletionQuery }), (call) =>
      applyTo(context, call, unsubscribeAction(call)),
    );
  addPlaceRoutes(routes, context);
  addReplayRoute(routes, context);
  addBacklogRoutes(routes, context);
  routes.add('*', `${one}/*`, 'consumer', notYet, async (call) => {
    const subscription = call.subscription();
    const all = await askPartitions(context, call, 'subscriptions', {});
    if (!all.some(({ result }) => result.includes(subscription))) throw topicErrors.SUBSCRIPTION_NOT_FOUND(subscription, call.topic().full);
    throw notSupported(`${call.method} ${call.parameter('*')} of a subscription`);
  });
}

/** Where a subscription goes on: further on, or back. */
function addPlaceRoutes(routes: Routes, context: RouteContext): void {
  const skipSummary = 'Skips the message or entry with that id, or a number of entries; with exact=true a number of messages, also inside a batch';
  const byAge = { params: query({ seconds: wholeNumber('s') }) };
  routes
    .at(one, 'consumer')
    .post('/skip_all', discards("Clears a subscription's backlog"), (call) =>
      applyTo(context, call, { kind: 'skip', subscription: call.subscription() }),
    )
    .post('/skip/:what', discards(skipSummary, { ...atOwner, querystring: query({ exact: flag }) }), async (call) => {
      const what = skipped(call.parameter('what'));
      const topic = await singleTopic(context, call);
      await persistent(topic, 'Skip messages').storage.skip(
        call.subscription(),
        typeof what === 'number' && call.flag('exact') ? { messagesCount: what } : what,
        call.caller,
      );
    })
    .post(
      '/resetcursor/:time',
      discards('Resets a subscription to a publish time', { params: query({ time: wholeNumber('ms since 1970') }) }),
      async (call) => {
        const to = { publishTimeMs: Number(call.parameter('time')) };
        await applyTo(context, call, { kind: 'seek', subscription: call.subscription(), ...to });
        return resetAnswer(context, call, to);
      },
    )
    .post('/resetcursor', discards('Resets a subscription to a message, or to just after it', { ...atOwner, body: startSchema }), async (call) => {
      const to = requiredPosition(call.json());
      const topic = await singleTopic(context, call);
      await persistent(topic, 'Reset-cursor').seek(call.subscription(), to, call.caller);
      return resetAnswer(context, call, to);
    })
    .post('/expireMessages/:seconds', discards("Expires a subscription's messages older than the given age", byAge), (call) =>
      expire(call, context, call.subscription()),
    )
    .post('/expireMessages', discards("Expires a subscription's messages up to a message id", { ...atOwner, body: startSchema }), async (call) => {
      const to = requiredPosition(call.json(), 'before');
      const topic = await singleTopic(context, call);
      if (to !== 'earliest')
        await persistent(topic, 'Expire messages').storage.expire(
          call.subscription(),
          to === 'latest' ? topic.lastPosition : to.position,
          call.caller,
        );
    });
  routes.add(
    'POST',
    `${topicPath}/all_subscription/expireMessages/:seconds`,
    'topic admin',
    discards('Expires messages older than the given age on all subscriptions', byAge),
    (call) => expire(call, context, undefined),
  );
}

/** Pulsar's clients expect 204, so a header tells of a gap. */
async function resetAnswer({ broker }: RouteContext, call: Call, to: SeekTarget): Promise<Answer> {
  const hasGap = typeof to === 'object' && (await hasGapFrom({ broker, caller: call.caller }, call.topic(), to));
  return hasGap ? { ...noContent, headers: { 'daybook-gap': 'true' } } : noContent;
}

function addReplayRoute(routes: Routes, context: RouteContext): void {
  const summary = 'Delivers the messages from a publish time (ms since 1970) or from a message id on again, and skips none';
  const schema = does(summary, { ...atOwner, querystring: query({ timestamp: text, messageId: text }) });
  routes.add(
    'POST',
    `${one}/replay`,
    'consumer',
    { ...schema, response: { ...schema.response, 200: object('{"gap":true}: some of these messages have been deleted') } },
    async (call) => {
      const { timestamp, messageId } = call.query;
      const subscription = call.subscription();
      const position = timestamp === undefined ? messageNamed(messageId ?? '') : undefined;
      const isByTime = messageId === undefined && /^\d{1,15}$/.test(timestamp ?? '');
      if (position === undefined && !isByTime)
        throw new Refused(400, `Specify either timestamp, in ms since 1970, or messageId, as ${messageIdForms}`);
      const to: SeekTarget = position === undefined ? { publishTimeMs: Number(timestamp) } : { position, isInclusive: true };
      if ('position' in to) await (await singleTopic(context, call)).storage.replay(subscription, to, call.caller);
      else await applyTo(context, call, { kind: 'seek', subscription, ...to, isReplay: true });
      return (await hasGapFrom({ broker: context.broker, caller: call.caller }, call.topic(), to)) ? { gap: true } : undefined;
    },
  );
}

/** How much is before a subscription. */
function addBacklogRoutes(routes: Routes, context: RouteContext): void {
  routes
    .add(
      'PUT',
      `${topicPath}/backlogSize`,
      'topic user',
      tells('Returns the backlog size in bytes after a message', { type: 'number' }, { body: startSchema }),
      async (call) => {
        const start = initialPosition(call.json());
        const from = typeof start === 'string' ? start : { ...start, isInclusive: false };
        return mergedAnswer(await askPartitions(context, call, 'bytesFrom', { from }), (bytes) => bytes);
      },
    )
    .add(
      'POST',
      `${one}/analyzeBacklog`,
      'consumer',
      tells("Counts a subscription's backlog, optionally from a given message", object('entries, messages'), { ...atOwner, body: startSchema }),
      async (call) => {
        const body = call.json();
        const from = body === undefined || body === null ? undefined : initialPosition(body);
        const { storage } = await singleTopic(context, call);
        return analysisJson(await storage.analyzeBacklog(call.subscription(), from));
      },
    );
}

/** There are no filters, which could reject or postpone some of it. */
function analysisJson({ entries, messages, first, last, isAborted }: BacklogAnalysis): Record<string, unknown> {
  const id = (position: Position | undefined) => position && `${position.ledgerId}:${position.entryId}`;
  return {
    entries,
    messages,
    filterRejectedEntries: 0,
    filterAcceptedEntries: entries,
    filterRescheduledEntries: 0,
    filterRejectedMessages: 0,
    filterAcceptedMessages: messages,
    filterRescheduledMessages: 0,
    aborted: isAborted,
    firstMessageId: id(first),
    lastMessageId: id(last),
  };
}

function createSubscription(call: Call, context: RouteContext): Promise<void> {
  const subscription = call.subscription();
  const body = call.json();
  const properties = isJsonObject(body) && isJsonObject(body.properties) ? [...textsOf(body.properties)] : undefined;
  return applyTo(context, call, {
    kind: 'subscribe',
    subscription,
    initial: initialPosition(body),
    isStartUnnamed: body === undefined || body === null || (isJsonObject(body) && body.ledgerId === undefined),
    isReplicated: call.flag('replicated'),
    properties,
  });
}

/** Nothing, `"latest"`, `"earliest"`, or a message id; `excluded` begins after the message instead of with it. */
function initialPosition(body: JsonValue | undefined, side?: Side): InitialPosition {
  if (body === undefined || body === null) return 'latest';
  if (body === 'latest' || body === 'earliest') return body;
  const named = typeof body === 'string' ? messageNamed(body, side) : undefined;
  if (named !== undefined) return { position: named, isInclusive: true };
  if (!isJsonObject(body)) throw new Unreadable(String(startSchema.description));
  if (body.ledgerId === undefined && body.entryId === undefined) return 'latest';
  const ledger = long(body.ledgerId, 'ledgerId');
  const entry = long(body.entryId, 'entryId');
  if (ledger < 0n) return 'earliest';
  if (ledger > safeMax || entry > safeMax) return 'latest';
  const position = { ledgerId: ledgerId(ledger), entryId: entryId(entry < 0n ? -1n : entry) };
  const batchIndex = Number(long(body.batchIndex ?? -1, 'batchIndex'));
  return { position: batchIndex < 0 ? position : { ...position, batchIndexes: [batchIndex] }, isInclusive: body.excluded !== true };
}

/** Pulsar's admin clients send these, or the response of `lastMessageId`. */
const positionFields = ['ledgerId', 'entryId', 'partitionIndex', 'batchIndex', 'batchSize', 'excluded', 'properties'];

/** For requests that skip messages, where a missing or mistyped id must not mean `"latest"`. */
function requiredPosition(body: JsonValue | undefined, side?: Side): InitialPosition {
  if (body === undefined || body === null)
    throw new Refused(400, 'The request entity cannot be empty: expected a message id {"ledgerId":...,"entryId":...}');
  if (!isJsonObject(body)) return initialPosition(body, side);
  if (body.ledgerId === undefined) throw new Unreadable(String(startSchema.description));
  const unknown = Object.keys(body).find((name) => !positionFields.includes(name));
  if (unknown !== undefined) throw new Unreadable(`a position has no field ${unknown.slice(0, 60)}: its fields are ${positionFields.join(', ')}`);
  return initialPosition(body);
}

function expire(call: Call, context: RouteContext, subscription: string | undefined): Promise<void> {
  const ageSeconds = Number(call.parameter('seconds'));
  if (ageSeconds < 0) throw new Refused(412, 'The expiry time must be 0 seconds or more');
  return applyTo(context, call, { kind: 'expire', subscription, publishTimeMs: context.clock.wallMs() - ageSeconds * 1000 });
}

/** How many messages, or the id of one. */
function skipped(text: string): MessageIds | number {
  const what = /^\d{1,15}$/.test(text) ? Number(text) : messageNamed(text, 'before');
  if (what === undefined || what === 0)
    throw new Refused(400, `Specify the messages: skip/COUNT skips the oldest unacknowledged ones, and skip/ID takes ${messageIdForms}`);
  return what;
}

/** Which message a cursor stands for. A request that discards takes the one before it. */
type Side = 'before' | 'after';

function messageNamed(text: string, side: Side = 'after'): MessageIds | undefined {
  const id = parseAnyMessageId(text);
  if (id?.isGap && side === 'before') return idBefore({ ...id, index: id.batchIndex });
  return id && { ledgerId: id.ledgerId, entryId: id.entryId, ...(id.batchIndex >= 0 && { batchIndexes: [id.batchIndex] }) };
}

const safeMax = BigInt(Number.MAX_SAFE_INTEGER);

function long(value: JsonValue | undefined, name: string): bigint {
  const number = typeof value === 'number' && Number.isInteger(value) ? BigInt(value) : typeof value === 'bigint' ? value : undefined;
  if (number === undefined) throw new Unreadable(`${name} must be a whole number`);
  if (BigInt.asIntN(64, number) !== number) throw new Unreadable(`${name} is beyond 64 bits`);
  return number;
}
