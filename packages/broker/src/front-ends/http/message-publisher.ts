import { MessageEncoder, parseJson, parseTopicName, type TopicName } from '@daybook/proto';
import { withIdempotencyDigest } from '@daybook/proto/internal';
import { DaybookError } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.js';
import { idempotencyDigest, idempotencyKeyFault } from '../../common/contract/idempotency.js';
import type { Caller, Topic, TopicProducer } from '../../common/contract/topic.js';
import { type EncodedMessage, type Published, publishAll } from '../../common/rules/publish-all.js';
import type { RoutingParts } from '../routing/local-owner.js';
import type { Handlers } from '../routing/peers/peer-messages.js';
import { type GivenMessages, type Publishable, readMessages, schemaFor } from './given-messages.js';

export interface PublishResult {
  readonly messageId?: string;
  readonly duplicate?: true;
  readonly errorCode: number;
  readonly errorMsg?: string;
  readonly schemaVersion: number;
}

export interface PublishAnswer {
  readonly messagePublishResults: readonly PublishResult[];
  readonly schemaVersion: number;
  /** The indexes of the messages that a terminated topic or a sealed segment has refused. Clients do not see this field. */
  readonly terminatedIndexes?: readonly number[];
}

const timeoutMs = 30_000;

/** Publishes the messages of REST requests to topics of this broker. A message that fails concerns no other. */
export class MessagePublisher {
  /** For requests that came in at other brokers. */
  readonly service: Handlers = {
    publishRest: ({ topic, caller }, [body]) => this.publish(parseTopicName(topic), parseJson(String(body)) as GivenMessages, caller),
  };
  readonly #parts: RoutingParts;
  /** Requests with one producer name run one after another, because only one producer can have the name. */
  readonly #turns = new Map<string, Promise<unknown>>();

  constructor(parts: RoutingParts) {
    this.#parts = parts;
  }

  async publish(name: TopicName, body: GivenMessages, caller: Caller): Promise<PublishAnswer> {
    const topic = await this.#parts.broker.topics.load(name, { create: true }, caller);
    const publishing = () => this.#publishAll(topic, body, caller);
    return body.producerName ? this.#inTurn(`${name.full} ${body.producerName}`, publishing) : publishing();
  }

  async #publishAll(topic: Topic, body: GivenMessages, caller: Caller): Promise<PublishAnswer> {
    const { broker, clock } = this.#parts;
    let schemaVersion = -1;
    const outcomes = await publishAll<Publishable | Error>(topic, {
      options: { producerName: body.producerName || undefined, hasSchema: true, caller },
      clock,
      timeoutMs,
      // Only an admitted producer may give the topic a schema.
      messages: async () => {
        const schema = await schemaFor(broker, topic, body, caller);
        schemaVersion = schema?.version ?? -1;
        return readMessages({ clock, owner: topic.name.tenant }, schema, body.messages);
      },
      encode: (message, producer) => (message instanceof Error ? message : this.#encode(message, producer, caller)),
    });
    const terminatedIndexes: number[] = [];
    for (const [at, outcome] of outcomes.entries()) {
      if (!(outcome instanceof Error)) continue;
      broker.gate.audit.refused({ caller, action: 'POST', target: { topic: topic.name.full } }, outcome);
      if (topicErrors.TERMINATED.is(outcome)) terminatedIndexes.push(at);
    }
    return { messagePublishResults: outcomes.map((outcome) => resultOf(outcome, topic.name, schemaVersion)), schemaVersion, terminatedIndexes };
  }

  #encode(message: Publishable, producer: TopicProducer, caller: Caller): EncodedMessage | Error {
    const { clock } = this.#parts;
    const { producerName } = producer;
    const sequenceId = producer.nextSequenceId(message.ownSequenceId);
    const facts = { producerName, sequenceId, publishTimeMs: clock.wallMs(), partitionKey: message.key, ...message };
    const entry = new MessageEncoder(producerName).encodeShared(facts);
    if (message.idempotencyKey === undefined) return { entry, facts };
    const fault = idempotencyKeyFault(message.idempotencyKey);
    if (fault !== undefined) return fault;
    const digest = idempotencyDigest(caller, message.idempotencyKey);
    return { entry: withIdempotencyDigest(entry, digest), facts: { idempotencyDigest: digest, ...facts } };
  }

  async #inTurn<T>(name: string, work: () => Promise<T>): Promise<T> {
    const before = this.#turns.get(name);
    const done = before === undefined ? work() : before.then(work);
    const settled = done.then(
      () => undefined,
      () => undefined,
    );
    this.#turns.set(name, settled);
    try {
      return await done;
    } finally {
      if (this.#turns.get(name) === settled) this.#turns.delete(name);
    }
  }
}

function resultOf(published: Published, { partition = -1 }: TopicName, schemaVersion: number): PublishResult {
  if (!(published instanceof Error)) {
    const { ledgerId, entryId, original } = published;
    const messageId = (original?.slice(0, original[3] < 0 ? 3 : 4) ?? [ledgerId, entryId, partition]).join(':');
    return entryId < 0 ? { messageId, duplicate: true, errorCode: 0, schemaVersion } : { messageId, errorCode: 0, schemaVersion };
  }
  const isLater = !(published instanceof DaybookError) || published.retry === 'later';
  return {
    errorCode: isLater ? 1 : 2,
    errorMsg: published.message,
    schemaVersion,
  };
}
