import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Watch } from '@daybook/metadata';
import type { Clock } from '@daybook/runtime';
import type { AuditLog } from '../../cluster/audit/audit-log.ts';
import type { Accounts } from '../../common/contract/accounts.ts';
import type { ConnectionUse } from '../../common/contract/connections.ts';
import type { Identity } from '../../common/contract/gate.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { MessageMemory } from '../../common/memory/message-memory.ts';
import type { Access } from '../shared/access.ts';
import type { ClientConnections } from '../shared/client-connections.ts';
import { closeCodes } from '../shared/close-codes.ts';
import type { ConnectionLimits } from '../shared/connection-limits.ts';
import { credentialsOf, withoutQuery } from '../shared/credentials.ts';
import { type Turn, turnOf } from '../shared/earlier-sessions.ts';
import { Refused } from '../shared/error-mapping.ts';
import { clientOf, forwardedHeader } from '../shared/forward.ts';
import { awaitHandshakeTurn } from '../shared/handshake-turns.ts';
import type { WebSocketLimits } from '../shared/session-limits.ts';
import { SessionRights } from '../shared/session-rights.ts';
import { clientHasLeft } from './abandoned-handshakes.ts';
import { ConnectionToken } from './connection-token.ts';
import { acceptUpgrade, handshakeFault, originsProtocol, refuseUpgrade, tracksOrigins } from './handshake.ts';
import { KeepAlive } from './keep-alive.ts';
import { type MultiplexParts, MultiplexSocket, multiplexPath } from './multiplex-socket.ts';
import { SessionOpener, type SessionOpenerParts } from './session-opener.ts';
import type { OpenedSession } from './session-parts.ts';
import { type SessionHandler, type SessionHost, SessionSocket } from './session-socket.ts';

export interface WebSocketFrontEndOptions extends SessionOpenerParts {
  readonly access: Access;
  readonly connections: ConnectionLimits;
  readonly clients: ClientConnections;
}

/** An authenticated request for an upgrade. Nothing keeps it once the socket is open. */
interface Upgrade {
  readonly request: IncomingMessage;
  readonly socket: Socket;
  readonly head: Buffer;
  readonly identity: Identity;
  readonly caller: Caller;
}

/** What a socket carries: one session, or channels. */
interface Carried {
  readonly handler: SessionHandler;
  readonly turn?: Turn | undefined;
  uses(): Iterable<ConnectionUse>;
  renewed(identity: Identity): void;
  stop?(): void;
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
  readonly audit: AuditLog;
  readonly accounts: Accounts;
  readonly #sessions = new Set<SessionSocket>();
  /** The sockets whose upgrade has no response yet. The HTTP server waits for them, but can no longer close them. */
  readonly #handshakes = new Set<Socket>();
  readonly #opener: SessionOpener;
  readonly #multiplexParts: MultiplexParts;
  #isClosing = false;

  constructor(options: WebSocketFrontEndOptions) {
    this.#options = options;
    this.clock = options.clock;
    this.keepAlive = new KeepAlive(options.clock, options.limits.pingMs);
    this.limits = options.limits;
    this.memory = options.broker.memory;
    this.audit = options.broker.gate.audit;
    this.accounts = options.broker.accounts;
    this.#opener = new SessionOpener(options);
    this.#multiplexParts = {
      gate: options.broker.gate,
      clock: options.clock,
      earlier: options.earlier,
      opener: this.#opener,
      accounts: this.accounts,
      spreadMs: () => Math.min(spreadMsMax, Math.ceil(this.#sessions.size / reconnectsPerMs)),
    };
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
      caller = { ...caller, role: identity.role, user: identity.user };
      await awaitHandshakeTurn(this.accounts, this.clock, identity, this.limits.handshakeMs);
      const upgrade = { request, socket, head, identity, caller };
      if (withoutQuery(request.url) === multiplexPath) this.#acceptChannels(upgrade);
      else await this.#acceptSession(upgrade);
    } catch (error) {
      gate.audit.refused({ caller, action: 'connect', target: { path: withoutQuery(request.url) } }, error);
      refuseUpgrade(request, socket, this.clock, this.#opener.refusalOf(error, request.url));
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

  #acceptChannels(upgrade: Upgrade): void {
    const { request, socket, identity, caller } = upgrade;
    const query = new URLSearchParams(request.url?.slice(multiplexPath.length));
    const turn = turnOf(query.get('session') ?? undefined, identity.role);
    if (turn !== undefined && !this.#options.earlier.end(turn)) throw new Refused(409, 'a newer connection of this client has replaced this one');
    const session = new SessionSocket(this, socket, caller);
    const handler = new MultiplexSocket(this.#multiplexParts, session, identity, Number(query.get('version') ?? 1));
    this.#open(upgrade, session, carriedChannels(handler, turn), undefined);
  }

  async #acceptSession(upgrade: Upgrade): Promise<void> {
    const { request, socket, head, identity, caller } = upgrade;
    const { broker, forwarder, limits } = this.#options;
    const { brokerToken } = credentialsOf(request);
    await this.#opener.open({
      url: request.url ?? '',
      identity,
      caller,
      tracksOrigins: tracksOrigins(request),
      isFromBroker: await broker.gate.isBroker(brokerToken),
      sessionFor: (tenant) => new SessionSocket(this, socket, caller, tenant),
      hasLeft: () => !socket.readable || this.#isClosing,
      onLeft: (left) => {
        socket.once('end', left).once('close', left);
        return { stop: () => socket.off('end', left).off('close', left) };
      },
      forward: async (brokerId, topic) => {
        if (request.headers[forwardedHeader] !== undefined) throw new Refused(503, `${topic} is moving to another broker: try again`);
        await forwarder.upgrade(request, socket, head, { brokerId, waitMaxMs: limits.handshakeMs, identity, caller });
      },
      opened: (session, opened) => {
        const carried = carriedSession(opened, new SessionRights(broker.gate, session, identity, opened.rules));
        this.#open(upgrade, session, carried, opened.hasOrigins ? originsProtocol : undefined);
      },
    });
  }

  /** Completes the handshake. */
  #open({ request, socket, head, identity }: Upgrade, session: SessionSocket, carried: Carried, protocol: string | undefined): void {
    const { broker, earlier, clients, logger } = this.#options;
    const { handler, turn, uses, renewed } = carried;
    let slot: Watch;
    try {
      // A socket that the client has closed stays half-open, and its session would miss the `end` event.
      if (!socket.readable || this.#isClosing) throw this.#isClosing ? new Refused(503, shuttingDown) : clientHasLeft();
      slot = this.accounts.connect(identity, session);
    } catch (error) {
      carried.stop?.();
      handler.closed();
      throw error;
    }
    const through = request.headers[forwardedHeader];
    // If that broker freezes, the client behind it has gone elsewhere: this connection would keep its place for long.
    const life = through === undefined ? undefined : broker.brokers.whenGone(String(through), () => socket.destroy());
    acceptUpgrade(request, socket, protocol);
    this.#sessions.add(session);
    clients.add(socket, {
      caller: session.caller,
      uses,
      disconnect: () => session.close(closeCodes.serviceRestart, 'an operator has closed this connection'),
    });
    if (turn !== undefined) earlier.add(turn, session);
    const token = new ConnectionToken({ gate: broker.gate, session, logger, identity, renewed });
    session.open(handler, head, (frame) => {
      session.pause(this.accounts.charge(identity));
      void token.renew(frame);
    });
    socket.on('close', () => {
      if (turn !== undefined) earlier.remove(turn, session);
      carried.stop?.();
      life?.stop();
      slot.stop();
      token.end();
    });
  }
}

/** Clients that all reconnect at once would overflow the listen backlog, and their systems would try again only seconds later. */
const reconnectsPerMs = 10;
const spreadMsMax = 1000;
const shuttingDown = 'the broker is shutting down';

function carriedSession({ handler, turn, uses, listSlots }: OpenedSession, rights: SessionRights): Carried {
  const stop = (): void => {
    rights.stop();
    listSlots?.stop();
  };
  return { handler, turn, uses: () => uses, renewed: (identity) => rights.renewed(identity), stop };
}

function carriedChannels(handler: MultiplexSocket, turn: Turn | undefined): Carried {
  return { handler, turn, uses: () => handler.uses(), renewed: (identity) => handler.renewed(identity) };
}

function destroyOnError(this: Socket): void {
  this.destroy();
}
