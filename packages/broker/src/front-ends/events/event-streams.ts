import type { Watch } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import type { Random } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import type { SubscribeOptions } from '../../common/contract/topic.ts';
import { allOf } from '../../common/contract/watches.ts';
import { parseFilter } from '../../common/filters/parse-filter.ts';
import { activeSegments } from '../../common/rules/segment-layout.ts';
import { ClientOrigins } from '../routing/client-origins.ts';
import { parseReaderStart } from '../routing/history/reader-start.ts';
import type { RoutingParts } from '../routing/local-owner.ts';
import type { Peers } from '../routing/peers/peers.ts';
import { isOrigin } from '../routing/topic-origin.ts';
import { topicSetOf } from '../routing/topic-sets.ts';
import type { ClientConnections } from '../shared/client-connections.ts';
import { closeCodes } from '../shared/close-codes.ts';
import { Refused } from '../shared/error-mapping.ts';
import type { BodyWriter, EventRequest, EventService } from '../shared/event-request.ts';
import { onceMoreWithoutOwner } from '../shared/forward.ts';
import { awaitHandshakeTurn } from '../shared/handshake-turns.ts';
import { findPartitioned, layoutForClient } from '../shared/scalable-for-client.ts';
import type { WebSocketLimits } from '../shared/session-limits.ts';
import { readerRules, SessionRights, watchToken } from '../shared/session-rights.ts';
import { EventReader } from './event-reader.ts';
import { EventStream, type StreamHost } from './event-stream.ts';

export interface EventStreamsParts extends RoutingParts {
  readonly random: Random;
  readonly limits: WebSocketLimits;
  readonly peers: Peers;
  readonly clients: ClientConnections;
}

/** Each has a place in every event's id, and a reconnect brings that back in a header. */
const partitionsMax = 128;
const readerOptions = {
  type: 'Exclusive',
  isDurable: false,
  isReader: true,
  consumerName: undefined,
  priorityLevel: 0,
  negativeAckDelayMs: 0,
  ackTimeoutMs: 0,
  flow: { kind: 'window', size: 200 },
  hasGapNotices: true,
  hasPositionNotices: true,
  hasEndNotice: true,
} satisfies Partial<SubscribeOptions>;
const shuttingDown = 'the broker is shutting down: connect again';

/** Serves server-sent events from readers, under the rights and limits of a WebSocket. */
export class EventStreams implements EventService {
  readonly #parts: EventStreamsParts;
  readonly #host: StreamHost;
  readonly #streams = new Set<EventStream>();
  #isClosed = false;

  constructor(parts: EventStreamsParts) {
    this.#parts = parts;
    this.#host = { ...parts, memory: parts.broker.memory, audit: parts.broker.gate.audit };
  }

  async open(request: EventRequest): Promise<BodyWriter> {
    const { broker, clock, limits } = this.#parts;
    const { accounts } = broker;
    const { topic, identity, caller, socket } = request;
    if (request.parameters.filter?.trim()) parseFilter(request.parameters.filter);
    await awaitHandshakeTurn(accounts, clock, identity, limits.handshakeMs);
    if (socket.destroyed) throw new Refused(400, 'the client has left');
    const stream = new EventStream(this.#host, socket, caller, topic.tenant);
    const held: Watch[] = [];
    stream.onEnded = () => {
      this.#streams.delete(stream);
      allOf(held).stop();
    };
    try {
      held.push(accounts.connect(identity, stream));
      held.push(accounts.occupy(identity, 'sessions'));
      await this.#checkPartitions(topic);
      const reader = await onceMoreWithoutOwner(() => this.#attach(request, stream));
      if (this.#isClosed) stream.close(closeCodes.goingAway, shuttingDown);
      if (stream.isEnded) reader.close();
      else {
        stream.reader = reader;
        held.push(...this.#register(request, stream));
        reader.begin(request);
      }
    } catch (error) {
      stream.abandon();
      throw topicErrors.BEING_LOADED.is(error) ? new Refused(503, error.message, error.code) : error;
    }
    return (response) => stream.begin(response);
  }

  close(): void {
    this.#isClosed = true;
    for (const stream of [...this.#streams]) stream.close(closeCodes.goingAway, shuttingDown);
  }

  async #checkPartitions(topic: TopicName): Promise<void> {
    const { broker } = this.#parts;
    if (topic.partition !== undefined && !(await broker.topics.exists(topic))) throw topicErrors.NOT_FOUND(topic.full);
    const { layout, partitions = 0 } = (topic.partition === undefined && (await findPartitioned(broker, topic))) || {};
    if ((layout === undefined ? partitions : activeSegments(layout).length) > partitionsMax)
      throw new Refused(400, `An event stream can follow at most ${partitionsMax} partitions or segments: read this topic over WebSocket`);
  }

  async #attach(request: EventRequest, stream: EventStream): Promise<EventReader> {
    const { broker, clock, random, logger, limits, peers } = this.#parts;
    const { topic, caller, parameters } = request;
    const given = parameters.messageId?.split(',') ?? [];
    const presented = given.filter(isOrigin);
    const messageId = presented.length === 0 ? parameters.messageId : given.filter((part) => !isOrigin(part)).join(',');
    const { initial, partitionStarts, search } = parseReaderStart({ ...parameters, messageId });
    const isScalable = (await layoutForClient(broker, topic, caller)) !== undefined;
    const topics = await topicSetOf(broker, { topic, deadLetterTopic: undefined });
    const subscription = `reader-${Buffer.from(random.bytes(5)).toString('hex')}`;
    const reader = new EventReader(
      {
        broker,
        clock,
        logger,
        topic,
        spread: topics && { topics, isScalable },
        ownerAt: peers.ownersFor(undefined),
        subscribe: { ...readerOptions, subscription, caller, initial, filter: parameters.filter, hasHadTurn: topics === undefined },
        partitionStarts,
        search,
        origins: new ClientOrigins(presented),
      },
      stream,
    );
    try {
      const likelyOwner = topics === undefined ? peers.brokerServing(topic) : undefined;
      await reader.consumer.open({ create: true, patienceMs: limits.handshakeMs, likelyOwner, isOver: () => stream.isEnded || this.#isClosed });
    } catch (error) {
      // It has been created in this very moment.
      if (topicErrors.IS_PARTITIONED.is(error) && topics === undefined) return this.#attach(request, stream);
      throw error;
    }
    if (!reader.consumer.isOriginReset) return reader;
    reader.close();
    stream.sendGap();
    return this.#attach({ ...request, parameters: { ...parameters, messageId: 'earliest' } }, stream);
  }

  /** Returns what has to be stopped with the stream. */
  #register({ topic, identity, caller, socket }: EventRequest, stream: EventStream): Watch[] {
    const { broker, clients } = this.#parts;
    this.#streams.add(stream);
    clients.add(socket, {
      caller,
      uses: () => [{ kind: 'reader', topic: topic.full, subscription: undefined, name: undefined }],
      disconnect: () => stream.close(closeCodes.serviceRestart, 'an operator has closed this connection'),
    });
    return [watchToken(broker.gate, stream, identity), new SessionRights(broker.gate, stream, identity, readerRules(topic))];
  }
}
