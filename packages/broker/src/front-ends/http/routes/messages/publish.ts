import { partitionOf, stringifyJson, type TopicName } from '@daybook/proto';
import { isChangingHands, topicErrors } from '../../../../common/contract/errors.js';
import { ownProducerName } from '../../../../common/contract/users.js';
import { PartitionRouter } from '../../../routing/partition-router.js';
import { Refused } from '../../../shared/error-mapping.js';
import { OwnerDead } from '../../../shared/forward.js';
import { atOwner } from '../../../shared/locate-topic.js';
import { layoutForClient, refuseOnScalable } from '../../../shared/scalable-for-client.js';
import type { Call } from '../../call.js';
import { type GivenMessage, type GivenMessages, givenMessages, routingKeyOfGiven, withScalarsAsText } from '../../given-messages.js';
import { jsonBodyText } from '../../json-body.js';
import type { PublishAnswer, PublishResult } from '../../message-publisher.js';
import { type JsonSchema, type Routes, tells } from '../../route.js';
import { partitionsOf, patienceMs, type RouteContext } from '../base/route-context.js';
import { publishToSegments } from './publish-to-segments.js';

const results: JsonSchema = {
  type: 'object',
  properties: {
    messagePublishResults: {
      type: 'array',
      items: {
        type: 'object',
        properties: {
          messageId: { type: 'string', description: 'ledger:entry:partition; missing when the message is not stored' },
          duplicate: {
            type: 'boolean',
            description: "true: the message was stored before, and was dropped now; with an idempotencyKey, messageId is the original's",
          },
          errorCode: { type: 'integer', description: '0: stored; 1: outcome unknown, retry; 2: refused' },
          errorMsg: { type: 'string' },
          schemaVersion: { type: 'integer' },
        },
      },
    },
    schemaVersion: { type: 'integer' },
  },
};

/** `/topics`: publishing by plain HTTP, for whoever has neither a client nor a WebSocket. */
export function addPublishRoutes(routes: Routes, context: RouteContext): void {
  const publisher = new Publisher(context);
  const body = givenMessages;
  const asSession = async ({ identity }: Call, publish: () => Promise<object>): Promise<object> => {
    const slot = context.broker.accounts.occupy(identity, 'sessions');
    try {
      return publish();
    } finally {
      slot.stop();
    }
  };
  routes
    .at('/topics/:domain/:tenant/:namespace/:topic', 'producer')
    .post('', tells('Publishes messages', results, { body, isClientUse: true }), (call) =>
      asSession(call, () => publisher.publish(call, nameOf(call))),
    )
    .post(
      '/partitions/:partition',
      tells('Publishes messages to one partition', results, {
        body,
        isClientUse: true,
        params: { type: 'object', properties: { partition: { type: 'string', pattern: '^\\d{1,9}$', title: 'whole number' } } },
      }),
      async (call) => {
        await refuseOnScalable(context.broker, nameOf(call), 'Publishing to one segment');
        return asSession(call, () => publisher.publishAt(call, partitionOf(nameOf(call), Number(call.parameter('partition'))), given(call)));
      },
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

class Publisher {
  readonly #context: RouteContext;
  /** For messages without a key: each call begins with another partition. */
  #next = 0;

  constructor(context: RouteContext) {
    this.#context = context;
  }

  async publish(call: Call, name: TopicName): Promise<object> {
    const body = given(call);
    const { broker } = this.#context;
    if (name.partition !== undefined) await refuseOnScalable(broker, name, 'Publishing to one segment');
    const layout = await layoutForClient(broker, name, call.caller);
    if (layout !== undefined) {
      const publishPart = (segment: TopicName, part: GivenMessages) => this.#publishPart(call, segment, part);
      return publishToSegments({ ...this.#context, publishPart }, { name, layout, turn: this.#next++, caller: call.caller }, body);
    }
    const { length: partitions } = await partitionsOf(this.#context, name);
    if (partitions > 0) return this.#spread(call, { name, partitions }, body);
    try {
      return this.publishAt(call, name, body);
    } catch (error) {
      // It was made in this very moment, as its namespace wants new topics to be so.
      if (topicErrors.IS_PARTITIONED.is(error)) return this.publish(call, name);
      throw error;
    }
  }

  async publishAt(call: Call, name: TopicName, body: GivenMessages): Promise<object> {
    const { messagePublishResults, schemaVersion } = await this.#publishPart(call, name, body);
    return { messagePublishResults, schemaVersion };
  }

  /** Messages with a key or sequence id go where other producers send them, the others to each partition in turn. */
  async #spread(call: Call, { name, partitions }: { name: TopicName; partitions: number }, body: GivenMessages): Promise<object> {
    const places = new Map<number, number[]>();
    const { broker } = this.#context;
    const parameters = {
      producerName: ownProducerName(call.caller, body.producerName ?? undefined),
      hashingScheme: 'JavaStringHash',
      isRoundRobin: true,
    } as const;
    const router = new PartitionRouter(parameters, { u32: () => 0 }, (await broker.partitionedTopics.find(name)) ?? {});
    for (const [place, message] of body.messages.entries()) {
      const { sequenceId } = message;
      const routed = {
        partitionKey: routingKeyOfGiven(message, call.caller),
        ownSequenceId: /^\d+$/.test(String(sequenceId)) ? BigInt(String(sequenceId)) : undefined,
      };
      const index =
        (routed.partitionKey ?? routed.ownSequenceId) === undefined
          ? this.#next++ % partitions
          : (router.routeList([routed], partitions)[0] as number);
      if (!places.has(index)) places.set(index, []);
      places.get(index)?.push(place);
    }
    const all: PublishResult[] = [];
    let schemaVersion = -1;
    await Promise.all(
      Array.from(places, async ([index, ofPartition]) => {
        const part = { ...body, messages: ofPartition.map((place) => body.messages[place] as GivenMessage) };
        const answer = await this.#publishPart(call, partitionOf(name, index), part);
        schemaVersion = answer.schemaVersion;
        for (const [at, place] of ofPartition.entries()) all[place] = answer.messagePublishResults[at] as PublishResult;
      }),
    );
    return { messagePublishResults: all, schemaVersion };
  }

  async #publishPart(call: Call, partition: TopicName, body: GivenMessages): Promise<PublishAnswer> {
    const passes = (error: unknown): boolean => isChangingHands(error) || error instanceof OwnerDead;
    const done = await atOwner(
      { ...this.#context, topic: partition, patienceMs, passes },
      () => this.#context.publisher.publish(partition, body, call.caller),
      (brokerId) => this.#publishAtPeer(brokerId, call, partition, body),
    );
    return (done as { result: PublishAnswer }).result;
  }

  /** The owner encodes the messages, because it has the topic's schema policies. */
  async #publishAtPeer(brokerId: string, call: Call, partition: TopicName, body: GivenMessages): Promise<PublishAnswer> {
    const attachments = [Buffer.from(stringifyJson(body))];
    return (await this.#context.peers.call(
      brokerId,
      'publishRest',
      { topic: partition.full, caller: call.caller },
      { attachments },
    )) as PublishAnswer;
  }
}
