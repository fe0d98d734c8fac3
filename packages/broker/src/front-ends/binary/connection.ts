import type { Socket } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import type { Watch } from '@daybook/metadata';
import type { Command, CommandType, PulsarFrame } from '@daybook/proto';
import { decodePulsarFrame, encodePulsarFrame, messageMetadataBytesMax, protoErrors } from '@daybook/proto';
import type { DaybookError } from '@daybook/runtime';
import { evicted } from '../../common/contract/audit.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Identity } from '../../common/contract/gate.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { smallMessageBytes } from '../../common/memory/message-memory.ts';
import { connectionMemory } from '../../common/sockets/connection-memory.ts';
import type { FrameHandler } from '../../common/sockets/frame-socket.ts';
import { FrameSocket } from '../../common/sockets/frame-socket.ts';
import { hostOf } from '../shared/access.ts';
import { certificateOf } from '../shared/tls-listener.ts';
import type { BinaryParts, Peer } from './peer.ts';
import { auditRefusal, noRequest } from './peer.ts';
import { openRelay, type Relay, relay } from './relay.ts';
import { Requests } from './requests.ts';
import { failureOf, Rejection } from './server-errors.ts';

/** Older clients would need the checksum cut off every message. */
const protocolVersionMin = 11;
const protocolVersionMax = 21;
/** A frame may exceed the message size limit by this much. */
const framePaddingBytes = 10 * 1024;
const livenessMs = 5000;
/** Well below the four seconds for which a producer waits for a new layout. */
const catchUpMs = 1000;
const pingsMax = 50_000;
const refreshMs = 10_000;
/** How long a connection that is being closed waits for the receipts of its sends. */
export const drainMs = 1000;

const featureFlags = {
  supportsTopicWatchers: true,
  supportsGetPartitionedMetadataWithoutAutoCreation: true,
  supportsReplDedupByLidAndEid: true,
  supportsScalableTopics: true,
  supportsTcMetadataDiscovery: true,
};

/** The frequent commands, whose handlers keep no view of the frame. */
const uncopiedTypes: ReadonlyMap<number, CommandType> = new Map([
  [6, 'SEND'],
  [10, 'ACK'],
  [11, 'FLOW'],
]);

/** Clients put the type first, so it is known before decoding whether the frame needs a copy. */
function decodeReusedFrame(bytes: Buffer): PulsarFrame {
  const announced = uncopiedTypes.get(bytes[9] ?? 0);
  const frame = announced === undefined ? undefined : decodePulsarFrame(bytes);
  return frame !== undefined && frame.type === announced ? frame : decodePulsarFrame(Buffer.from(bytes));
}

/** How a connection reached this broker. */
export interface Arrival {
  readonly socket: Socket;
  /** With the client's own address, also when another broker relays it. */
  readonly client: Caller;
  readonly isRelayed: boolean;
  /** Set when a connection limit is exceeded, or the broker is cut off. */
  readonly refusal: DaybookError | undefined;
}

/** One client connection: handshake, authentication and keep-alive. States: new -> connected or relayed -> closed. */
export class Connection implements Peer, FrameHandler {
  readonly parts: BinaryParts;
  readonly socket: FrameSocket;
  readonly copiesFrames = true;
  identity: Identity = { role: undefined };
  caller: Caller;
  protocolVersion = 0;
  expectsSourcePositions = false;
  hasReplicator = false;
  readonly #arrival: Arrival;
  readonly #requests = new Requests(this);
  #state: 'new' | 'connected' | 'relayed' | 'closed' = 'new';
  #relay: Relay | undefined;
  #challenge: Command<'AUTH_CHALLENGE'> | undefined;
  #credentialsWatch: Watch | undefined;
  #slot: Watch | undefined;
  #silentTicks = 0;
  #probe: AbortController | undefined;
  /** One for each PING without a PONG yet, oldest first. Clients answer in order. */
  readonly #pings: (AbortController | undefined)[] = [];

  constructor(parts: BinaryParts, arrival: Arrival) {
    this.parts = parts;
    this.#arrival = arrival;
    this.caller = arrival.client;
    const client = { isPaused: () => this.socket.isHeldByBroker, evict: () => this.#evict() };
    const memory = connectionMemory(parts.broker.memory, arrival.socket, '', client);
    this.socket = new FrameSocket(arrival.socket, { clock: parts.clock, memory }, this);
    arrival.socket.once('close', () => this.#closed());
  }

  get frameBytesMax(): number {
    if (this.#state === 'new') return smallMessageBytes;
    return this.parts.messageBytesMax + framePaddingBytes + (this.hasReplicator ? messageMetadataBytesMax : 0);
  }

  send<T extends CommandType>(type: T, command: Command<T>): void {
    this.socket.send(encodePulsarFrame(type, command), 'response');
  }

  writable(): void {
    this.#requests.writable();
  }

  tooLarge(): void {
    auditRefusal(this, 'send', topicErrors.FRAME_TOO_LARGE);
  }

  /** A relaying broker that shuts down still forwards receipts. */
  inputEnded(): void {
    if (this.#arrival.isRelayed && this.#state === 'connected') this.disconnect();
    else this.#arrival.socket.destroySoon();
  }

  frame(bytes: Buffer): void {
    if (this.#state === 'connected') this.#silentTicks = 0;
    this.#probe?.abort();
    this.#probe = undefined;
    try {
      const frame = decodeReusedFrame(bytes);
      if (!this.#handle(frame)) throw protoErrors.COMMAND_MALFORMED(`${frame.type} is not expected now`);
    } catch (error) {
      this.parts.logger[protoErrors.COMMAND_MALFORMED.is(error) ? 'debug' : 'error'](
        { error, caller: this.caller.address },
        'closing a binary-protocol connection',
      );
      this.#end();
    }
  }

  /** Called every 15 s. A client is pinged after 30 s of silence and dropped after 60 s; the handshake gets 30 s. */
  tick(): void {
    if (this.#state === 'relayed') return;
    // The client's pings are not being read, and it must not take the broker for dead.
    if (this.#state === 'connected' && this.socket.isHeldByBroker) this.send('PONG', {});
    else if (++this.#silentTicks >= (this.#state === 'new' ? 2 : 4)) this.#end();
    else if (this.#silentTicks === 2) this.#ping();
  }

  async isAlive(): Promise<boolean> {
    this.#probe ??= new AbortController();
    const { signal } = this.#probe;
    this.#ping();
    await this.parts.clock.sleep(livenessMs, signal);
    if (!signal.aborted && !this.socket.isHeldByBroker) this.#end();
    return this.#state !== 'closed';
  }

  caughtUp(): Promise<void> {
    const answered = new AbortController();
    this.#ping(answered);
    return this.parts.clock.sleep(catchUpMs, answered.signal);
  }

  #ping(answered?: AbortController): void {
    if (this.#pings.length < pingsMax) this.#pings.push(answered);
    this.send('PING', {});
  }

  disconnect(): void {
    const done = new AbortController();
    void this.shutDown(this.parts.clock.sleep(drainMs, done.signal)).then(() => done.abort());
  }

  /** Waits for the receipts of sends in flight, so that clients need not repeat them, then closes. */
  async shutDown(deadline: Promise<void>): Promise<void> {
    await Promise.race([this.#requests.drain(), deadline]);
    if (this.#relay === undefined) this.#end();
    else await this.#relay.shutDown(deadline);
  }

  #handle(frame: PulsarFrame): boolean {
    const { type, command } = frame;
    if (type === 'PING') this.send('PONG', {});
    else if (type === 'CONNECT' && this.#state === 'new') void this.#exclusively('connect', () => this.#connect(command));
    else if (this.#state !== 'connected') return false;
    else if (type === 'AUTH_RESPONSE') void this.#exclusively('authenticate', () => this.#refresh(command));
    else if (type !== 'PONG') return this.#requests.handle(frame);
    else this.#pings.shift()?.abort();
    return true;
  }

  /** No other command is handled meanwhile, and a failure ends the connection. */
  async #exclusively(action: string, work: () => Promise<void>): Promise<void> {
    this.socket.hold(this);
    try {
      await work();
      this.socket.release(this);
    } catch (error) {
      auditRefusal(this, action, error);
      this.send('ERROR', { requestId: noRequest, ...failureOf(error, this.parts.logger) });
      this.#end();
    }
  }

  async #connect(command: Command<'CONNECT'>): Promise<void> {
    const { broker, messageBytesMax } = this.parts;
    const { refusal, isRelayed, socket, client } = this.#arrival;
    if (refusal !== undefined)
      throw new Rejection(topicErrors.BROKER_CUT_OFF.is(refusal) ? 'ServiceNotReady' : 'NotAllowedError', refusal.message, refusal.code);
    const protocolVersion = Math.min(protocolVersionMax, command.protocolVersion ?? 0);
    if (protocolVersion < protocolVersionMin)
      throw new Rejection('UnsupportedVersionError', `Protocol version ${protocolVersionMin} or later is required`);
    const identity = await this.#identify(command);
    this.caller = {
      ...client,
      role: identity.role,
      ...(identity.user && { user: identity.user }),
      clientVersion: command.clientVersion.slice(0, 200).replace(/[^ -~]/g, '?'),
    };
    // Ignoring these fields would give the client all permissions of the proxy.
    if ((command.originalPrincipal || command.originalAuthData) && identity.role !== undefined)
      throw new Rejection('AuthorizationError', 'Proxy roles are not supported: connect to a broker');
    const onward = isRelayed ? undefined : await openRelay(this.parts, command, identity, this.caller);
    if (this.#state === 'closed') {
      onward?.destroy();
      return;
    }
    if (onward !== undefined) {
      this.#state = 'relayed';
      this.#relay = relay(socket, this.socket.detach(), onward, this.parts.clock);
      return;
    }
    this.#slot = broker.accounts.occupy(identity, 'connections');
    this.#state = 'connected';
    this.protocolVersion = protocolVersion;
    this.expectsSourcePositions = command.featureFlags?.supportsReplDedupByLidAndEid === true;
    this.parts.clients.add(socket, { caller: this.caller, uses: () => this.#requests.uses(), disconnect: () => this.disconnect() });
    if (command.featureFlags?.supportsAuthRefresh)
      this.#challenge = { challenge: { authMethodName: command.authMethodName, authData: Buffer.from('PulsarAuthRefresh') }, protocolVersion };
    this.send('CONNECTED', { serverVersion: `Daybook ${broker.version}`, protocolVersion, maxMessageSize: messageBytesMax, featureFlags });
    this.#adopt(identity);
  }

  #identify({ authMethodName, authData = Buffer.alloc(0) }: Pick<Command<'CONNECT'>, 'authMethodName' | 'authData'>): Promise<Identity> {
    const { socket, isRelayed } = this.#arrival;
    const data = Buffer.from(authData);
    const token =
      authMethodName === 'basic' ? `Basic ${data.toString('base64')}` : authMethodName === 'token' ? data.toString('utf8').trim() : undefined;
    // The certificate on a relayed connection is the other broker's.
    return this.parts.broker.gate.identify({
      token,
      certificate: isRelayed ? undefined : certificateOf(socket),
      address: hostOf(this.caller),
    });
  }

  async #refresh({ response = {} }: Command<'AUTH_RESPONSE'>): Promise<void> {
    const identity = await this.#identify(response);
    if (identity.role !== this.identity.role) throw authErrors.REFUSED('the new credentials belong to another role');
    if (this.#state !== 'connected') return;
    // The client reconnects, and each of its producers and consumers is checked again.
    const rightsOf = ({ user, roles }: Identity): unknown => [user?.permissions, user?.limits, roles];
    if (!isDeepStrictEqual(rightsOf(identity), rightsOf(this.identity))) this.disconnect();
    this.caller = { ...this.caller, user: identity.user };
    this.#adopt(identity);
  }

  #adopt(identity: Identity): void {
    const { broker, clock } = this.parts;
    this.identity = identity;
    this.#credentialsWatch?.stop();
    this.#credentialsWatch = broker.gate.watch(identity, () => {
      const hasExpired = (identity.expiresAtMs ?? Number.POSITIVE_INFINITY) <= clock.wallMs() + 1000;
      const dismiss = (): void => {
        auditRefusal(this, 'stay-connected', authErrors.REFUSED);
        this.#end();
      };
      if (!hasExpired || this.#challenge === undefined || identity.isByCertificate) return dismiss();
      this.send('AUTH_CHALLENGE', this.#challenge);
      const timer = clock.after(refreshMs, dismiss);
      this.#credentialsWatch = { stop: () => timer.cancel() };
    });
  }

  #evict(): void {
    auditRefusal(this, 'stay-connected', evicted);
    this.#arrival.socket.destroy();
  }

  #end(): void {
    if (this.#state === 'closed') return;
    this.socket.end();
    this.#closed();
  }

  #closed(): void {
    this.#state = 'closed';
    this.#probe?.abort();
    for (const answered of this.#pings.splice(0)) answered?.abort();
    this.#credentialsWatch?.stop();
    this.#slot?.stop();
    this.#requests.close();
  }
}
