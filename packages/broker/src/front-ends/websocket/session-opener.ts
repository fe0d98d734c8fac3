import { protoErrors, type TopicName } from '@daybook/proto';
import type { DaybookError } from '@daybook/runtime';
import type { BrokerApi } from '../../admin/broker-api.ts';
import { directoryErrors } from '../../cluster/policies/errors.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import type { ConnectionUse } from '../../common/contract/connections.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { quotaErrors } from '../../common/contract/quotas.ts';
import { ownProducerName } from '../../common/contract/users.ts';
import type { PresenceRooms } from '../presence/presence-rooms.ts';
import { ClientOrigins } from '../routing/client-origins.ts';
import type { Peers } from '../routing/peers/peers.ts';
import type { Opening } from '../routing/routes.ts';
import { topicSetOf } from '../routing/topic-sets.ts';
import { withoutQuery } from '../shared/credentials.ts';
import { type EarlierSessions, type Turn, turnOf } from '../shared/earlier-sessions.ts';
import { Refused, statusOf } from '../shared/error-mapping.ts';
import { type Forwarder, onceMoreWithoutOwner } from '../shared/forward.ts';
import { layoutForClient, refuseOnScalable } from '../shared/scalable-for-client.ts';
import type { WebSocketLimits } from '../shared/session-limits.ts';
import { AbandonedHandshakes } from './abandoned-handshakes.ts';
import { ConsumerSocket } from './consumer-socket.ts';
import { InboxSocket } from './history/inbox-socket.ts';
import { sendPage } from './history/page-socket.ts';
import { openPresence, presencePath } from './presence/presence-socket.ts';
import { ProducerSocket } from './producer-socket.ts';
import { ResumingSocket } from './resuming-socket.ts';
import type { PendingSession, SessionParts } from './session-parts.ts';
import { originsIn, parseSessionRequest, type SessionRequest } from './session-request.ts';
import { sessionRules } from './session-rules.ts';
import type { ClientSession, SessionHandler } from './session-socket.ts';
import { TransactionSocket, transactionsPath } from './transaction-socket.ts';

export interface SessionOpenerParts extends Pick<BrokerContext, 'clock' | 'random' | 'logger'> {
  readonly broker: BrokerApi;
  readonly limits: WebSocketLimits;
  readonly forwarder: Forwarder;
  readonly peers: Peers;
  readonly earlier: EarlierSessions;
  readonly presence: PresenceRooms;
}

/** What a session needs of its request while it lasts. */
interface Attachment {
  readonly asked: SessionRequest;
  readonly turn: Turn | undefined;
  readonly hasOrigins: boolean;
}

/** Parses and authorizes the request for a session, and attaches it to its topics. */
export class SessionOpener {
  readonly #parts: SessionOpenerParts;
  readonly #abandoned: AbandonedHandshakes;
  /** For all sessions without a turn. */
  readonly #ownerAt: SessionParts['ownerAt'];

  constructor(parts: SessionOpenerParts) {
    this.#parts = parts;
    this.#ownerAt = parts.peers.ownersFor(undefined);
    this.#abandoned = new AbandonedHandshakes(parts.clock);
  }

  /** Rejects with what {@link refusalOf} explains. */
  async open<S extends ClientSession>(pending: PendingSession<S>): Promise<void> {
    const { broker, earlier } = this.#parts;
    const { url, identity } = pending;
    if (withoutQuery(url) === transactionsPath) {
      await broker.gate.check('known', identity, () => ({}));
      const coordinatorsCount = await broker.transactions.coordinatorsCount();
      const session = pending.sessionFor(undefined);
      const handler = new TransactionSocket({ ...this.#parts, session }, coordinatorsCount);
      return pending.opened(session, { handler, rules: [], turn: undefined, uses: [], hasOrigins: false });
    }
    if (url.startsWith(presencePath)) return openPresence(this.#parts, pending);
    const asked = parseSessionRequest(url, pending.caller);
    const rules = await sessionRules(broker, asked, pending);
    for (const [rule, target] of rules) await broker.gate.check(rule, identity, () => target);
    const { topic } = asked;
    if (topic.partition !== undefined && !(await broker.topics.exists(topic)))
      throw new Refused(404, `${failedTo(asked.kind)}Topic ${topic.full} not found: there is no such partition`);
    if (topic.partition !== undefined && asked.kind === 'producer') await refuseOnScalable(broker, topic, 'Publishing to one segment');
    const turn = turnOf(asked.query.get('session'), identity.role);
    const hasOrigins = asked.kind !== 'producer' && !('page' in asked || 'inbox' in asked) && pending.tracksOrigins;
    const furtherCount = typeof asked.several === 'object' ? asked.several.length - 1 : 0;
    const listSlots = furtherCount > 0 ? broker.accounts.occupy(identity, 'sessions', furtherCount) : undefined;
    if (furtherCount > 0) broker.accounts.charge(identity, furtherCount);
    const uses = usesOf(asked);
    const attach = async (): Promise<void> => {
      const session = pending.sessionFor(topic.tenant);
      if (turn !== undefined && !earlier.end(turn)) throw new Refused(409, 'a newer connection of this client has replaced this one');
      const handler = await ('page' in asked
        ? sendPage({ ...this.#parts, session, topic }, asked.page, asked.parameters, () => pending.hasLeft())
        : this.#attach(session, pending, { asked, turn, hasOrigins }));
      if (handler !== undefined) pending.opened(session, { handler, rules, turn, uses, hasOrigins, listSlots });
    };
    try {
      await this.#abandoned.run(asked, pending, () => onceMoreWithoutOwner(attach));
    } catch (error) {
      listSlots?.stop();
      // Pulsar's status for this is 503, after which a client would try again until its time is up.
      if (topicErrors.TERMINATED.is(error) && pending.forward === undefined && !(await this.#isScaling(topic)))
        throw new Refused(412, error.message, error.code);
      throw error;
    }
  }

  refusalOf(error: unknown, url: string | undefined): Refused {
    if (error instanceof Refused) return error;
    // A name that is malformed, or too long for a new topic or subscription.
    if (protoErrors.TOPIC_NAME_INVALID.is(error) || directoryErrors.INVALID.is(error))
      return new Refused(400, `Invalid query params: ${error.message}`);
    // Clients reconnect after 503.
    if (topicErrors.BEING_LOADED.is(error)) return new Refused(503, error.message, error.code);
    const status = topicErrors.TOO_MANY_TOPICS.is(error) || quotaErrors.QUOTA_REACHED.is(error) ? 409 : statusOf(error);
    if (status !== undefined) {
      const hasPrefix =
        ![transactionsPath, presencePath].some((path) => url?.startsWith(path)) &&
        ![...Object.values(authErrors), topicErrors.FILTER_INVALID].some((row) => row.is(error));
      const prefix = hasPrefix ? failedTo(/^\/ws\/v2\/(reader|history)\//.test(url ?? '') ? 'reader' : 'producer') : '';
      return new Refused(status, prefix + (error as Error).message, (error as DaybookError).code);
    }
    this.#parts.logger.error({ error, url: withoutQuery(url) }, 'a WebSocket handshake failed unexpectedly');
    return new Refused(500, 'an unexpected error, see the log of the broker');
  }

  /** Undefined: another broker has the whole connection now. */
  async #attach<S extends ClientSession>(session: S, pending: PendingSession<S>, attachment: Attachment): Promise<SessionHandler | undefined> {
    const { broker, clock, random, logger, limits } = this.#parts;
    const { asked, turn, hasOrigins } = attachment;
    const { caller } = session;
    const deadLetterTopic = asked.kind === 'consumer' ? asked.parameters.subscribe.deadLetters?.topic : undefined;
    // A topic whose own log is open, here or on a broker that serves it to this one, is a plain one. That saves a crowd its metadata reads.
    const mayBePlain = asked.several === undefined && !asked.topic.isScalable && asked.topic.domain === 'persistent';
    const isLocal = mayBePlain && broker.topics.isLoaded(asked.topic);
    const isRemoteReader = mayBePlain && !isLocal && asked.kind === 'reader' && pending.forward === undefined;
    const likelyOwner = isRemoteReader ? this.#parts.peers.brokerServing(asked.topic) : undefined;
    const isPlain = isLocal || likelyOwner !== undefined;
    const isScalable = !isPlain && asked.several === undefined && (await layoutForClient(broker, asked.topic, caller)) !== undefined;
    for (const name of Array.isArray(asked.several) ? asked.several : []) if (name.isScalable) await layoutForClient(broker, name, caller);
    const topics = isPlain ? undefined : await topicSetOf(broker, { ...asked, deadLetterTopic });
    const isRouted = topics !== undefined || pending.forward === undefined;
    const ownerAt = isRouted ? (turn === undefined ? this.#ownerAt : this.#parts.peers.ownersFor(turn)) : undefined;
    const parts = { broker, clock, random, logger, limits, session, topic: asked.topic, ownerAt, spread: topics && { topics, isScalable } };
    const opening = { create: true, patienceMs: limits.handshakeMs, likelyOwner, isOver: () => pending.hasLeft() };
    // A plain topic may need forwarding before the upgrade. It has no use for the positions of many partitions anyway.
    if (topics !== undefined && hasOrigins && asked.query.get('resume') === 'true') return this.#resuming(parts, pending.url, opening);
    const handler = withInbox(this.#handlerOf(parts, attachment), parts, asked);
    try {
      const brokerId = await handler.open(opening);
      if (brokerId === undefined) return handler;
      await pending.forward?.(brokerId, asked.topic.full);
      return undefined;
    } catch (error) {
      // It was made in this very moment, by somebody else or because its namespace wants new topics to be so.
      if (topicErrors.IS_PARTITIONED.is(error) && topics === undefined) return this.#attach(session, pending, attachment);
      throw error;
    }
  }

  /** The partitions and segments that such a topic has left behind are terminated, but the topic is not. */
  async #isScaling(topic: TopicName): Promise<boolean> {
    const layout = (await this.#parts.broker.partitionedTopics.find(topic))?.layout;
    return layout !== undefined && layout.isTerminated !== true;
  }

  #resuming(parts: SessionParts, url: string, opening: Opening): SessionHandler {
    const attach = async (query: string): Promise<SessionHandler> => {
      // Only positions are taken from the frames: the other parameters have passed the permission checks.
      const given = [...new URLSearchParams(query)].filter(([name]) => name === 'messageId' || name === 'origins');
      const asked = parseSessionRequest(
        url.replace('?', () => `?${new URLSearchParams(given)}&`),
        parts.session.caller,
      );
      const handler = this.#handlerOf(parts, { asked, hasOrigins: true });
      await handler.open(opening);
      return handler;
    };
    return new ResumingSocket({ session: parts.session, attach, refusalOf: (error) => this.refusalOf(error, url) });
  }

  #handlerOf(parts: SessionParts, { asked, hasOrigins }: Omit<Attachment, 'turn'>): ProducerSocket | ConsumerSocket {
    const { caller } = parts.session;
    if (asked.kind === 'producer')
      return new ProducerSocket({
        ...parts,
        parameters: { ...asked.parameters, producerName: ownProducerName(caller, asked.parameters.producerName) },
      });
    const { broker, clock, random, logger, limits, session, topic, ownerAt, spread } = parts;
    const { subscribe, partitionStarts, search } = asked.parameters;
    if (asked.kind === 'reader') subscribe.subscription = `reader-${this.#randomName()}`;
    // One name in all partitions: Failover spreads them by it.
    subscribe.consumerName ??= spread && this.#randomName();
    subscribe.hasHadTurn = asked.kind === 'reader' && spread === undefined;
    // A literal, because V8 gives each result of a spread a hidden class of its own.
    return new ConsumerSocket({
      broker,
      clock,
      random,
      logger,
      limits,
      session,
      topic,
      ownerAt,
      spread,
      preferred: subscribe.isPrioritized && typeof asked.several === 'object' ? asked.several : undefined,
      framing: asked.parameters,
      partitionStarts,
      search,
      origins: hasOrigins ? new ClientOrigins(originsIn(asked.query)) : undefined,
      subscribe,
    });
  }

  /** Ten hexadecimal digits. */
  #randomName(): string {
    const { random } = this.#parts;
    const half = (): string => ((random.u32() >>> 12) | 0x10_0000).toString(16).slice(1);
    return half() + half();
  }
}

function withInbox(handler: ProducerSocket | ConsumerSocket, parts: SessionParts, asked: SessionRequest): typeof handler | InboxSocket {
  if (!('inbox' in asked)) return handler;
  return new InboxSocket({
    ...parts,
    subscription: asked.subscription,
    filter: asked.inbox.filter,
    query: asked.query,
    consumer: handler as ConsumerSocket,
  });
}

function usesOf(asked: SessionRequest): ConnectionUse[] {
  const name = asked.kind === 'producer' ? asked.parameters.producerName : asked.parameters.subscribe.consumerName;
  const subscription = asked.kind === 'consumer' ? asked.subscription : undefined;
  const topics = typeof asked.several === 'object' ? asked.several : [asked.topic];
  return topics.map(({ full }) => ({ kind: asked.kind, topic: full, subscription, name }));
}

function failedTo(kind: SessionRequest['kind']): string {
  return kind === 'reader' ? 'Failed to create reader: ' : 'Failed to create producer/consumer: ';
}
