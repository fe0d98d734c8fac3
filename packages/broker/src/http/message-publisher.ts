import { MessageEncoder, messageMetadataBytesMax, type Position, parseJson, parseTopicName, type TopicName } from '@daybook/proto';
import { DaybookError } from '@daybook/runtime';
import { topicErrors } from '../contract/errors.js';
import type { Caller, Topic } from '../contract/topic.js';
import type { RoutingParts } from '../routing/local-owner.js';
import type { Handlers } from '../routing/peers/peer-messages.js';
import { type Encoded, type Published, publishAll } from '../routing/publish-all.js';
import { limitFault } from '../routing/publish-limits.js';
import type { PartitionProducer } from '../routing/topic-owner.js';
import { type GivenMessages, messageReader, type Publishable, schemaFor } from './given-messages.js';

export interface PublishResult {
  readonly messageId?: string;
  readonly errorCode: number;
  readonly errorMsg?: string;
  readonly schemaVersion: number;
}

export interface PublishAnswer {
  readonly messagePublishResults: readonly PublishResult[];
  readonly schemaVersion: number;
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
    const { broker, clock } = this.#parts;
    const topic = await broker.topics.load(name, { create: true }, caller);
    const schema = await schemaFor(broker, name, topic.name.domain === 'persistent' ? topic.policies : {}, body);
    const messages = body.messages.map(await messageReader(schema, () => clock.wallMs()));
    const producerName = body.producerName || undefined;
    const publishing = () => this.#publishAll(topic, messages, producerName, caller);
    const published = await (producerName === undefined ? publishing() : this.#inTurn(`${name.full} ${producerName}`, publishing));
    return { messagePublishResults: published.map((one) => resultOf(one, name, schema.version)), schemaVersion: schema.version };
  }

  #publishAll(topic: Topic, messages: readonly (Publishable | Error)[], producerName: string | undefined, caller: Caller): Promise<Published[]> {
    let encoder: MessageEncoder | undefined;
    const encode = (message: Publishable | Error, producer: PartitionProducer<number>): Encoded => {
      encoder ??= new MessageEncoder(producer.producerName);
      return message instanceof Error ? message : this.#encode(message, producer, encoder);
    };
    return publishAll(this.#parts, topic, { request: { producerName, hasSchema: true, caller }, messages, timeoutMs, encode });
  }

  #encode(message: Publishable, producer: PartitionProducer<number>, encoder: MessageEncoder): Encoded {
    const { broker, clock } = this.#parts;
    const { payload, key, ownSequenceId, deliverAtMs } = message;
    const publishTimeMs = clock.wallMs();
    const unsupported = (deliverAtMs ?? 0) > publishTimeMs ? broker.features.refusal('delayedDelivery') : undefined;
    const fault = unsupported ?? limitFault(producer, payload.length, deliverAtMs, clock);
    if (fault !== undefined) return fault;
    const facts = {
      ...message,
      producerName: producer.producerName,
      sequenceId: producer.nextSequenceId(ownSequenceId),
      publishTimeMs,
      partitionKey: key,
    };
    const entry = encoder.encodeShared(facts);
    return entry.length - payload.length > messageMetadataBytesMax ? topicErrors.METADATA_TOO_LARGE(messageMetadataBytesMax) : { entry, facts };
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

function resultOf(published: Position | Error, { partition = -1 }: TopicName, schemaVersion: number): PublishResult {
  if (!(published instanceof Error)) return { messageId: `${published.ledgerId}:${published.entryId}:${partition}`, errorCode: 0, schemaVersion };
  const isLater = !(published instanceof DaybookError) || published.retry === 'later';
  return {
    errorCode: isLater ? 1 : 2,
    errorMsg: published.message,
    schemaVersion,
  };
}
