import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { protoErrors } from '@daybook/proto';
import type { Clock, DaybookError, Logger, Random } from '@daybook/runtime';
import { takeTurn } from '@daybook/runtime/internal';
import { directoryErrors } from '../../cluster/policies/errors.js';
import type { Audit } from '../../common/contract/audit.js';
import { authErrors } from '../../common/contract/auth-errors.js';
import type { BrokerApi } from '../../common/contract/broker.js';
import { topicErrors } from '../../common/contract/errors.js';
import type { Identity } from '../../common/contract/gate.js';
import type { MessageMemory } from '../../common/contract/message-memory.js';
import { quotaErrors } from '../../common/contract/quotas.js';
import type { Caller } from '../../common/contract/topic.js';
import type { LegacySocket } from '../compatibility/legacy-socket.js';
import { ClientOrigins } from '../routing/client-origins.js';
import { PeerOwner } from '../routing/peers/peer-owner.js';
import type { Peers } from '../routing/peers/peers.js';
import type { Opening } from '../routing/routes.js';
import type { TopicOwner } from '../routing/topic-owner.js';
import { topicSetOf } from '../routing/topic-sets.js';
import type { Access } from '../shared/access.js';
import type { ClientConnections, ConnectionUse } from '../shared/client-connections.js';
import { closeCodes } from '../shared/close-codes.js';
import type { ConnectionLimits } from '../shared/connection-limits.js';
import { credentialsOf, withoutQuery } from '../shared/credentials.js';
import { type EarlierSessions, type Turn, turnOf } from '../shared/earlier-sessions.js';
import { Refused, statusOf } from '../shared/error-mapping.js';
import { clientOf, type Forwarder, forwardedHeader, onceMoreWithoutOwner } from '../shared/forward.js';
import { layoutForClient, refuseOnScalable } from '../shared/scalable-for-client.js';
import { AbandonedHandshakes, clientHasLeft } from './abandoned-handshakes.js';
import { readCommand, readReaderCommand } from './command-frame.js';
import { ConsumerSocket } from './consumer-socket.js';
import { GuestPass } from './guest-pass.js';
import { acceptUpgrade, handshakeFault, originsProtocol, refuseUpgrade, tracksOrigins } from './handshake.js';
import { KeepAlive } from './keep-alive.js';
import type { WebSocketLimits } from './limits.js';
import { ProducerSocket } from './producer-socket.js';
import { ResumingSocket } from './resuming-socket.js';
import type { SessionParts } from './session-parts.js';
import { InvalidParameter, originsIn, parseSessionRequest, type SessionRequest } from './session-request.js';
import { type SessionRule, sessionRules } from './session-rules.js';
import { type SessionHandler, type SessionHost, SessionSocket } from './session-socket.js';
import { TransactionSocket, transactionsPath } from './transaction-socket.js';

export interface WebSocketFrontEndOptions {
  broker: BrokerApi;
  clock: Clock;
  random: Random;
  logger: Logger;
  limits: WebSocketLimits;
  forwarder: Forwarder;
  access: Access;
  connections: ConnectionLimits;
  clients: ClientConnections;
  peers: Peers;
  earlier: EarlierSessions;
}

/** An estimate for opening or forwarding a session. */
const handshakeCpuMs = 1;

/** An upgrade of somebody who may have what they ask for. */
interface Admitted {
  readonly request: IncomingMessage;
  readonly socket: Socket;
  readonly head: Buffer;
  readonly asked: SessionRequest;
  readonly identity: Identity;
  readonly caller: Caller;
  readonly rules: readonly SessionRule[];
  readonly turn: Turn | undefined;
  /** Its sockets to brokers of an older release. */
  legacySockets?: Set<LegacySocket>;
  /** A token that it has shown since. */
  newToken?: string;
}

/**
 * Takes HTTP upgrades: path, query parameters, the topic's broker (forwarding when it is another one), topic, producer or subscription, and only then the
 * handshake: whatever fails is an HTTP status with its reason, never an opened and closed socket.
 */
export class WebSocketFrontEnd implements SessionHost {
  readonly #options: WebSocketFrontEndOptions;
  readonly clock: Clock;
  readonly keepAlive: KeepAlive;
  readonly limits: WebSocketLimits;
  readonly memory: MessageMemory;
  readonly audit: Audit;
  readonly #sessions = new Set<SessionSocket>();
  /** The sockets whose upgrade has no response yet. The HTTP server waits for them, but can no longer close them. */
  readonly #handshakes = new Set<Socket>();
  readonly #abandoned: AbandonedHandshakes;
  #isClosing = false;

  constructor(options: WebSocketFrontEndOptions) {
    this.#options = options;
    this.clock = options.clock;
    this.keepAlive = new KeepAlive(options.clock, options.limits.pingMs);
    this.limits = options.limits;
    this.memory = options.broker.memory;
    this.audit = options.broker.gate.audit;
    this.#abandoned = new AbandonedHandshakes(options.clock);
  }

  /** Open sockets. */
  get sessionsCount(): number {
    return this.#sessions.size;
  }

  upgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    socket.on('error', destroyOnError);
    this.#handshakes.add(socket);
    void this.#acceptOrRefuse(request, socket, head).finally(() => this.#handshakes.delete(socket));
  }

  async #acceptOrRefuse(request: IncomingMessage, socket: Socket, head: Buffer): Promise<void> {
    const { gate } = this.#options.broker;
    let caller = await clientOf(request, gate, 'websocket');
    try {
      const identity = await this.#identify(request);
      caller = { ...caller, role: identity.role };
      await takeTurn(this.clock, `role ${identity.role}`, handshakeCpuMs);
      await this.#accept({ request, socket, head, identity, caller });
    } catch (error) {
      gate.audit.refused({ caller, action: 'connect', target: { path: withoutQuery(request.url) } }, error);
      refuseUpgrade(request, socket, this.clock, this.#refusalOf(error, request));
    }
  }

  gone(session: SessionSocket): void {
    this.#sessions.delete(session);
  }

  /** Closes every session with a code that tells its client to reconnect. */
  disconnectAll(reason: string): void {
    for (const session of [...this.#sessions]) session.close(closeCodes.serviceRestart, reason);
  }

  /** Sends each session a close frame, and lets handshakes end with a refusal. Destroys the sockets that remain after `graceMs`. */
  async close(graceMs: number): Promise<void> {
    this.#isClosing = true;
    for (const session of [...this.#sessions]) session.close(closeCodes.goingAway, 'the broker is shutting down: connect again');
    const { clock } = this.#options;
    const deadlineMs = clock.monoMs() + graceMs;
    while (this.#sessions.size + this.#handshakes.size > 0 && clock.monoMs() < deadlineMs) await clock.sleep(10);
    for (const remaining of [...this.#sessions, ...this.#handshakes]) remaining.destroy();
    this.keepAlive.close();
  }

  async #identify(request: IncomingMessage): Promise<Identity> {
    if (this.#isClosing) throw new Refused(503, shuttingDown);
    const refusal = await this.#options.connections.refusalOf(request);
    if (refusal !== undefined) throw new Refused(503, refusal.message, refusal.code);
    this.#options.access.check(request.headers);
    const fault = handshakeFault(request);
    if (fault !== undefined) throw new Refused(400, fault);
    return this.#options.broker.gate.identify(credentialsOf(request));
  }

  async #accept(known: Omit<Admitted, 'asked' | 'rules' | 'turn'>): Promise<void> {
    const { request, identity } = known;
    const { gate } = this.#options.broker;
    if (withoutQuery(request.url) === transactionsPath) return this.#acceptTransactions({ ...known, rules: [], turn: undefined });
    const asked = parseSessionRequest(request.url ?? '');
    const rules = await sessionRules(this.#options.broker, asked, {
      identity,
      isFromBroker: await gate.isBroker(credentialsOf(request).brokerToken),
    });
    await this.#check(rules, identity);
    const { topic } = asked;
    if (topic.partition !== undefined && !(await this.#options.broker.topics.exists(topic))) {
      throw new Refused(404, `${failedTo(asked.kind)}Topic ${topic.full} not found: there is no such partition`);
    }
    if (topic.partition !== undefined && asked.kind === 'producer') await refuseOnScalable(this.#options.broker, topic, 'Publishing to one segment');
    const admitted: Admitted = { ...known, asked, rules, turn: turnOf(asked.query.get('session'), identity.role) };
    await this.#abandoned.run(asked, known.socket, () => onceMoreWithoutOwner(() => this.#attach(admitted)));
  }

  async #acceptTransactions(admitted: Omit<Admitted, 'asked'>): Promise<void> {
    const { socket, identity, caller } = admitted;
    const { gate, transactions } = this.#options.broker;
    await gate.check('known', identity, () => ({}));
    const session = new SessionSocket(this, socket, caller);
    this.#open(admitted, session, new TransactionSocket({ ...this.#options, session }, await transactions.coordinatorsCount()));
  }

  async #check(rules: Admitted['rules'], identity: Identity): Promise<void> {
    for (const [rule, target] of rules) await this.#options.broker.gate.check(rule, identity, () => target);
  }

  async #attach(admitted: Admitted): Promise<void> {
    const { socket, asked, caller, turn } = admitted;
    const { earlier } = this.#options;
    const session = new SessionSocket(this, socket, caller, asked.topic.tenant);
    if (turn !== undefined && !earlier.end(turn)) throw new Refused(409, 'a newer connection of this client has replaced this one');
    const handler = await this.#handlerFor({ ...this.#options, session, topic: asked.topic }, admitted);
    if (handler !== undefined) this.#open(admitted, session, handler);
  }

  /** Completes the handshake. */
  #open(admitted: Omit<Admitted, 'asked'> & Partial<Admitted>, session: SessionSocket, handler: SessionHandler): void {
    const { request, socket, head, identity, turn } = admitted;
    const { broker, earlier } = this.#options;
    // A socket that the client has closed stays half-open, and its session would miss the `end` event.
    if (!socket.readable || this.#isClosing) {
      handler.closed();
      throw this.#isClosing ? new Refused(503, shuttingDown) : clientHasLeft();
    }
    const through = request.headers[forwardedHeader];
    if (through !== undefined) {
      // If that broker freezes, the client behind it has gone elsewhere: this connection would keep its place for long.
      const life = broker.whenGone(String(through), () => socket.destroy());
      socket.once('close', () => life.stop());
    }
    acceptUpgrade(request, socket, hasOrigins(admitted) ? originsProtocol : undefined);
    this.#sessions.add(session);
    this.#options.clients.add(socket, {
      caller: session.caller,
      uses: () => usesOf(admitted.asked),
      disconnect: () => session.close(closeCodes.serviceRestart, 'an operator has closed this connection'),
    });
    if (turn !== undefined) {
      earlier.add(turn, session);
      socket.once('close', () => earlier.remove(turn, session));
    }
    const pass = new GuestPass({
      gate: broker.gate,
      session,
      logger: this.#options.logger,
      identity,
      check: (again) => this.#check(admitted.rules, again),
      rules: admitted.rules,
      renewed: (token, frame) => {
        admitted.newToken = token;
        for (const onward of admitted.legacySockets ?? []) onward.send(frame, { binary: false });
      },
    });
    session.open(handler, head, (frame) => void pass.renew(frame));
    socket.once('close', () => pass.end());
  }

  /** Attached to its topic, or topics. Undefined: the topic is served by another broker, which has the whole connection now. */
  async #handlerFor(parts: SessionParts, admitted: Admitted): Promise<SessionHandler | undefined> {
    const { request, socket, head, asked, identity } = admitted;
    const { broker, limits, forwarder } = this.#options;
    const { caller } = parts.session;
    const deadLetterTopic = asked.kind === 'consumer' ? asked.parameters.deadLetters?.topic : undefined;
    const isScalable = asked.several === undefined && (await layoutForClient(broker, asked.topic, caller)) !== undefined;
    for (const name of Array.isArray(asked.several) ? asked.several : []) if (name.isScalable) await layoutForClient(broker, name, caller);
    const topics = await topicSetOf(broker, { ...asked, deadLetterTopic });
    const spread = topics && { topics, isScalable, ownerAt: (brokerId: string) => this.#ownerAt(brokerId, admitted, caller) };
    const opening = { create: true, patienceMs: limits.handshakeMs, isOver: () => !socket.readable || this.#isClosing };
    // A plain topic may need forwarding before the upgrade. It has no use for the positions of many partitions anyway.
    if (spread !== undefined && isResuming(admitted)) return this.#resuming({ ...parts, spread }, admitted, opening);
    const handler = this.#handlerOf({ ...parts, spread }, admitted);
    try {
      const brokerId = await handler.open(opening);
      if (brokerId === undefined) return handler;
      if (request.headers[forwardedHeader] !== undefined) throw new Refused(503, `${asked.topic.full} is moving to another broker: try again`);
      await forwarder.upgrade(request, socket, head, { brokerId, waitMaxMs: limits.handshakeMs, identity, caller });
      return undefined;
    } catch (error) {
      // It was made in this very moment, by somebody else or because its namespace wants new topics to be so.
      if (topicErrors.IS_PARTITIONED.is(error) && spread === undefined) return this.#handlerFor(parts, admitted);
      throw error;
    }
  }

  #resuming(parts: SessionParts, admitted: Admitted, opening: Opening): SessionHandler {
    const { url = '' } = admitted.request;
    const attach = async (query: string): Promise<SessionHandler> => {
      // Only positions are taken from the frames: the other parameters have passed the permission checks.
      const given = [...new URLSearchParams(query)].filter(([name]) => name === 'messageId' || name === 'origins');
      const asked = parseSessionRequest(url.replace('?', () => `?${new URLSearchParams(given)}&`));
      const handler = this.#handlerOf(parts, { ...admitted, asked });
      await handler.open(opening);
      return handler;
    };
    return new ResumingSocket({ session: parts.session, attach, refusalOf: (error) => this.#refusalOf(error, admitted.request) });
  }

  async #ownerAt(brokerId: string, admitted: Admitted, caller: Caller): Promise<TopicOwner> {
    const connection = await this.#options.peers.connectionTo(brokerId);
    if (connection !== undefined) return new PeerOwner(connection, admitted.turn);
    const { LegacyOwner } = await import('../compatibility/legacy-owner.js');
    admitted.legacySockets ??= new Set();
    const client = { ...this.#options, caller, sockets: admitted.legacySockets, token: () => this.#credentialsOf(admitted) };
    return new LegacyOwner(client, admitted.asked, brokerId);
  }

  /** By which older brokers know the client: its token, or one of ours where it showed a certificate. */
  async #credentialsOf({ request, identity, newToken }: Admitted): Promise<string | undefined> {
    if (newToken !== undefined) return newToken;
    return identity.isByCertificate ? await this.#options.broker.gate.brokerToken(identity) : credentialsOf(request).token;
  }

  #handlerOf(parts: SessionParts, admitted: Admitted): ProducerSocket | ConsumerSocket {
    const { asked } = admitted;
    if (asked.kind === 'producer') return new ProducerSocket({ ...parts, parameters: asked.parameters });
    const { isBinary, isTopicNamed, isStartTold, hasResetNotices, hasRedeliveryNotices, partitionStarts, ...given } = asked.parameters;
    const isReader = asked.kind === 'reader';
    const presented = hasOrigins(admitted) ? originsIn(asked.query) : undefined;
    if (isReader && parts.spread !== undefined && typeof given.initial === 'object' && !presented?.length) {
      throw new InvalidParameter(
        'The partitioned topic startMessageId is illegal: use earliest or latest, optionally followed by a message id per partition, or read one partition',
      );
    }
    const subscribe = {
      ...given,
      subscription: isReader ? `reader-${this.#randomName()}` : asked.subscription,
      // One name in all partitions: Failover spreads them by it.
      consumerName: given.consumerName ?? (parts.spread && this.#randomName()),
      caller: parts.session.caller,
    };
    const frames = {
      isBinary,
      isTopicNamed,
      isStartTold,
      hasResetNotices,
      hasRedeliveryNotices,
      readCommand: isReader ? readReaderCommand : readCommand,
    };
    const origins = presented && new ClientOrigins(presented);
    return new ConsumerSocket({ ...parts, ...frames, subscribe, origins, partitionStarts, isReader });
  }

  #randomName(): string {
    return Buffer.from(this.#options.random.bytes(5)).toString('hex');
  }

  #refusalOf(error: unknown, { url }: IncomingMessage): Refused {
    if (error instanceof Refused) return error;
    // A name that is too long for a new topic or subscription.
    if (protoErrors.TOPIC_NAME_INVALID.is(error) || directoryErrors.INVALID.is(error))
      return new Refused(400, `Invalid query params: ${error.message}`);
    // Clients reconnect after 503.
    if (topicErrors.BEING_LOADED.is(error)) return new Refused(503, error.message, error.code);
    const status = topicErrors.TOO_MANY_TOPICS.is(error) || quotaErrors.QUOTA_REACHED.is(error) ? 409 : statusOf(error);
    if (status !== undefined) {
      // Who was let in, and failed then.
      const prefix =
        url?.startsWith(transactionsPath) || Object.values(authErrors).some((row) => row.is(error))
          ? ''
          : failedTo(url?.startsWith('/ws/v2/reader/') ? 'reader' : 'producer');
      return new Refused(status, prefix + (error as Error).message, (error as DaybookError).code);
    }
    this.#options.logger.error({ error, url: withoutQuery(url) }, 'a WebSocket handshake failed unexpectedly');
    return new Refused(500, 'an unexpected error, see the log of the broker');
  }
}

const shuttingDown = 'the broker is shutting down';

/** A connection for transactions has no request, and uses no topic. */
function usesOf(asked: SessionRequest | undefined): ConnectionUse[] {
  if (asked === undefined) return [];
  const name = asked.kind === 'producer' ? asked.parameters.producerName : asked.parameters.consumerName;
  const subscription = asked.kind === 'consumer' ? asked.subscription : undefined;
  const topics = typeof asked.several === 'object' ? asked.several : [asked.topic];
  return topics.map(({ full }) => ({ kind: asked.kind, topic: full, subscription, name }));
}

function hasOrigins({ request, asked }: Pick<Admitted, 'request'> & Partial<Admitted>): boolean {
  return asked !== undefined && asked.kind !== 'producer' && tracksOrigins(request);
}

function isResuming(admitted: Admitted): boolean {
  return hasOrigins(admitted) && admitted.asked.query.get('resume') === 'true';
}

function destroyOnError(this: Socket): void {
  this.destroy();
}

function failedTo(kind: SessionRequest['kind']): string {
  return kind === 'reader' ? 'Failed to create reader: ' : 'Failed to create producer/consumer: ';
}
