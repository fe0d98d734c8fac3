import type { Watch } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import { allOf } from '../../common/contract/watches.js';
import { activeSegments } from '../../common/rules/segment-layout.js';
import type { ClientConnections } from '../shared/client-connections.js';
import { closeCodes } from '../shared/close-codes.js';
import { Refused } from '../shared/error-mapping.js';
import type { BodyWriter, EventRequest, EventService } from '../shared/event-request.js';
import { findPartitioned } from '../shared/scalable-for-client.js';
import { clientHasLeft } from '../websocket/abandoned-handshakes.js';
import { GuestPass } from '../websocket/guest-pass.js';
import { awaitHandshakeTurn } from '../websocket/handshake.js';
import type { OpenedSession, SessionOpener, SessionOpenerParts } from '../websocket/session-opener.js';
import { SessionRights } from '../websocket/session-rights.js';
import { EventStream, type StreamHost } from './event-stream.js';
import { partitionsMax } from './event-texts.js';

export interface EventStreamsParts extends Pick<SessionOpenerParts, 'broker' | 'clock' | 'logger' | 'limits' | 'users'> {
  readonly opener: SessionOpener;
  readonly clients: ClientConnections;
}

const readerParameters = 'receiverQueueSize=200&tellStart=true&gapNotices=true&positionNotices=true&endNotice=true';
const shuttingDown = 'the broker is shutting down: connect again';

/** Serves server-sent events from the readers of the WebSocket front end, under the same rights and limits. */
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
    const { opener, users, clock, limits } = this.#parts;
    const { topic, identity, caller, socket } = request;
    const url = readerUrlOf(request);
    await awaitHandshakeTurn(users, clock, identity, limits.handshakeMs);
    if (socket.destroyed) throw clientHasLeft();
    const stream = new EventStream(this.#host, socket, caller, topic.tenant);
    const held: Watch[] = [];
    stream.onEnded = () => {
      this.#streams.delete(stream);
      users.remove(identity, stream);
      allOf(held).stop();
    };
    try {
      users.add(identity, stream);
      held.push(users.occupy(identity, 'sessions'));
      await this.#checkPartitions(topic);
      await opener.open({
        ...{ url, identity, isFromBroker: false, tracksOrigins: false },
        sessionFor: () => stream,
        hasLeft: () => socket.destroyed || this.#isClosed,
        onLeft: () => ({ stop: () => {} }),
        opened: (_, opened) => held.push(...this.#opened(request, stream, opened)),
      });
    } catch (error) {
      stream.abandon();
      throw opener.refusalOf(error, url);
    }
    return (response) => stream.begin(response);
  }

  close(): void {
    this.#isClosed = true;
    for (const stream of [...this.#streams]) stream.close(closeCodes.goingAway, shuttingDown);
  }

  async #checkPartitions(topic: TopicName): Promise<void> {
    const { layout, partitions = 0 } = (topic.partition === undefined && (await findPartitioned(this.#parts.broker, topic))) || {};
    if ((layout === undefined ? partitions : activeSegments(layout).length) > partitionsMax)
      throw new Refused(400, `An event stream can follow at most ${partitionsMax} partitions or segments: read this topic over WebSocket`);
  }

  /** Returns what has to be stopped with the stream. */
  #opened({ identity, caller, socket }: EventRequest, stream: EventStream, { handler, rules, uses }: OpenedSession): Watch[] {
    const { broker, logger, clients } = this.#parts;
    if (this.#isClosed) stream.close(closeCodes.goingAway, shuttingDown);
    // An empty topic that is terminated has ended it already.
    if (stream.isEnded) {
      handler.closed();
      return [];
    }
    stream.handler = handler;
    this.#streams.add(stream);
    clients.add(socket, {
      caller,
      uses: () => uses,
      disconnect: () => stream.close(closeCodes.serviceRestart, 'an operator has closed this connection'),
    });
    const pass = new GuestPass({ gate: broker.gate, session: stream, logger, identity, renewed: () => {} });
    return [new SessionRights(broker.gate, stream, identity, rules), { stop: () => pass.end() }];
  }
}

/** It has no token, because it may be logged. */
function readerUrlOf({ topic, parameters }: EventRequest): string {
  const path = [topic.isScalable ? 'topic' : topic.domain, topic.tenant, topic.namespace, topic.local].map(encodeURIComponent).join('/');
  const given = Object.entries(parameters).flatMap(([name, value]) => (value === undefined ? [] : `&${name}=${encodeURIComponent(value)}`));
  return `/ws/v2/reader/${path}?${readerParameters}${given.join('')}`;
}
