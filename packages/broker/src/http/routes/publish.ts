import { type Position, partitionOf, stringifyJson, type TopicName } from '@daybook/proto';
import { DaybookError } from '@daybook/runtime';
import { topicErrors } from '../../contract/errors.js';
import { Refused } from '../../front-end/error-mapping.js';
import { forwardedHeader } from '../../front-end/forward.js';
import { PartitionRouter } from '../../front-end/partition-router.js';
import { type Answer, jsonAnswer } from '../answer.js';
import type { Call } from '../call.js';
import { type GivenMessage, type GivenMessages, givenMessages, messageReader, schemaFor, withScalarsAsText } from '../given-messages.js';
import { jsonBodyText } from '../json-body.js';
import { type Published, publishMessages } from '../message-publisher.js';
import { type JsonSchema, type Routes, tells } from '../route.js';
import { textOfDone } from './each-partition.js';
import { onOwner, partitionsOf, type RouteContext } from './route-context.js';

const one = '/topics/:domain/:tenant/:namespace/:topic';

const results: JsonSchema = {
  type: 'object',
  properties: {
    messagePublishResults: {
      type: 'array',
      items: {
        type: 'object',
        properties: {
          messageId: { type: 'string', description: 'ledger:entry:partition; missing when the message is not stored' },
          errorCode: { type: 'integer', description: '0: stored; 1: outcome unknown, retry; 2: refused' },
          errorMsg: { type: 'string' },
          schemaVersion: { type: 'integer' },
        },
      },
    },
    schemaVersion: { type: 'integer' },
  },
};

interface PublishResult {
  readonly messageId?: string;
  readonly errorCode: number;
  readonly errorMsg?: string;
  readonly schemaVersion: number;
}

interface PublishAnswer {
  readonly messagePublishResults: readonly PublishResult[];
  readonly schemaVersion: number;
}

/** `/topics`: publishing by plain HTTP, for whoever has neither a client nor a WebSocket. */
export function addPublishRoutes(routes: Routes, context: RouteContext): void {
  const publisher = new Publisher(context);
  const body = givenMessages;
  routes
    .add('POST', one, 'producer', tells('Publishes messages', results, { body }), (call) => publisher.publish(call, nameOf(call)))
    .add(
      'POST',
      `${one}/partitions/:partition`,
      'producer',
      tells('Publishes messages to one partition', results, {
        body,
        params: { type: 'object', properties: { partition: { type: 'string', pattern: '^\\d{1,9}$', title: 'whole number' } } },
      }),
      (call) => publisher.publishAt(call, partitionOf(nameOf(call), Number(call.parameter('partition'))), given(call)),
    );
}

function nameOf(call: Call): TopicName {
  return call.topic(call.parameter('domain'));
}

function given(call: Call): GivenMessages {
  const body = call.json<GivenMessages>();
  if (body === undefined || body === null) throw new Refused(400, String(givenMessages.description));
  return withScalarsAsText(body, () => jsonBodyText(call.headers['content-type'], call.body) ?? '');
}

class Publisher {
  readonly #context: RouteContext;
  /** Calls of one producer come one after another, as a name belongs to one at a time. */
  readonly #turns = new Map<string, Promise<unknown>>();
  /** For messages without a key: each call begins with another partition. */
  #next = 0;

  constructor(context: RouteContext) {
    this.#context = context;
  }

  async publish(call: Call, name: TopicName): Promise<Answer> {
    const body = given(call);
    const partitions = await partitionsOf(this.#context, name);
    if (partitions > 0) return this.#spread(call, { name, partitions }, body);
    try {
      return await this.publishAt(call, name, body);
    } catch (error) {
      // It was made in this very moment, as its namespace wants new topics to be so.
      if (topicErrors.IS_PARTITIONED.is(error)) return this.publish(call, name);
      throw error;
    }
  }

  publishAt(call: Call, name: TopicName, body: GivenMessages): Promise<Answer> {
    return onOwner(this.#context, call, name, async () => jsonAnswer(await this.#publishHere(call, name, body)));
  }

  /** Messages with a key or sequence id go where other producers send them, the others to each partition in turn. */
  async #spread(call: Call, { name, partitions }: { name: TopicName; partitions: number }, body: GivenMessages): Promise<Answer> {
    const places = new Map<number, number[]>();
    const { broker } = this.#context;
    const parameters = { producerName: body.producerName ?? undefined, hashingScheme: 'JavaStringHash', isRoundRobin: true } as const;
    const router = new PartitionRouter(parameters, { u32: () => 0 }, (await broker.partitionedTopics.find(name)) ?? {});
    for (const [place, { key, sequenceId }] of body.messages.entries()) {
      const routed = { partitionKey: key?.toString(), ownSequenceId: /^\d+$/.test(String(sequenceId)) ? BigInt(String(sequenceId)) : undefined };
      const index =
        (routed.partitionKey ?? routed.ownSequenceId) === undefined
          ? this.#next++ % partitions
          : (router.routeList([routed], partitions)[0] as number);
      places.set(index, [...(places.get(index) ?? []), place]);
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
    return jsonAnswer({ messagePublishResults: all, schemaVersion });
  }

  async #publishPart(call: Call, partition: TopicName, body: GivenMessages): Promise<PublishAnswer> {
    const { [forwardedHeader]: _, ...headers } = call.headers;
    const [path = '', ...query] = call.url.split('?');
    const url = [`${path.replace(/\/+$/, '')}/partitions/${partition.partition}`, ...query].join('?');
    const onward = { method: 'POST', url, headers, body: Buffer.from(stringifyJson(body)), identity: call.identity };
    const answer = await onOwner(this.#context, onward, partition, async () => jsonAnswer(await this.#publishHere(call, partition, body)));
    return JSON.parse(await textOfDone(answer)) as PublishAnswer;
  }

  async #publishHere(call: Call, name: TopicName, body: GivenMessages): Promise<PublishAnswer> {
    const { broker, clock } = this.#context;
    const topic = await broker.topics.load(name, { create: true }, call.caller);
    const schema = await schemaFor(broker, name, topic.name.domain === 'persistent' ? topic.policies : {}, body);
    const read = await messageReader(schema, () => clock.wallMs());
    const messages = body.messages.map(read);
    const good = messages.flatMap((message) => (message instanceof Error ? [] : [message]));
    const producerName = body.producerName || undefined;
    const publishing = () => publishMessages(topic, { clock, features: broker.features, caller: call.caller, producerName, messages: good });
    const published = await (producerName === undefined ? publishing() : this.#inTurn(`${name.full} ${producerName}`, publishing));
    const { version } = schema;
    const next = published.values();
    const messagePublishResults = messages.map((message) =>
      resultOf(message instanceof Error ? message : (next.next().value as Published), name, version),
    );
    return { messagePublishResults, schemaVersion: version };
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
    errorMsg: published instanceof DaybookError ? published.message : 'the message could not be stored',
    schemaVersion,
  };
}
