import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { Command, CommandType, PulsarFrame, ServerError } from '@daybook/proto';
import { decodePulsarFrame, encodePulsarFrame } from '@daybook/proto';
import type { Clock, DaybookError, Timer } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import { FairBudget } from '../../../common/memory/fair-budget.ts';
import { smallMessageBytes } from '../../../common/memory/message-memory.ts';
import { FrameSocket } from '../../../common/sockets/frame-socket.ts';
import type { ClusterAccess } from './cluster-access.ts';
import { remoteErrors } from './errors.ts';

/** A producer or consumer on a connection. */
export interface ConnectionListener {
  /** A frame with this listener's id, other than a response. An exception ends the connection. */
  frame(frame: PulsarFrame): void;
  /** {@link PulsarConnection.isWritable} is true again. */
  writable?(): void;
  closed(error: DaybookError): void;
}

export interface ConnectionOptions {
  readonly clock: Clock;
  /** Called for each new connection, and when the remote asks for fresh credentials. */
  access(): Promise<ClusterAccess>;
  readonly clientVersion: string;
  /** The largest frame that the remote may send: 64 KiB by default, which is too little for consumers. */
  readonly frameBytesMax?: number;
}

const responseTypes = {
  LOOKUP: 'LOOKUP_RESPONSE',
  PARTITIONED_METADATA: 'PARTITIONED_METADATA_RESPONSE',
  PRODUCER: 'PRODUCER_SUCCESS',
  SUBSCRIBE: 'SUCCESS',
  UNSUBSCRIBE: 'SUCCESS',
  SEEK: 'SUCCESS',
  CLOSE_PRODUCER: 'SUCCESS',
  CLOSE_CONSUMER: 'SUCCESS',
  GET_LAST_MESSAGE_ID: 'GET_LAST_MESSAGE_ID_RESPONSE',
  GET_TOPICS_OF_NAMESPACE: 'GET_TOPICS_OF_NAMESPACE_RESPONSE',
  GET_SCHEMA: 'GET_SCHEMA_RESPONSE',
  GET_OR_CREATE_SCHEMA: 'GET_OR_CREATE_SCHEMA_RESPONSE',
} as const;
type RequestType = keyof typeof responseTypes;
const responses: ReadonlySet<CommandType> = new Set([...Object.values(responseTypes), 'CONNECTED', 'ERROR']);

interface Pending {
  readonly type: CommandType;
  resolve(command: unknown): void;
  reject(error: DaybookError): void;
}

const protocolVersion = 21;
const handshakeId = -1n;
const connectMs = 10_000;
const requestMs = 30_000;
const tickMs = 10_000;
const silentTicksMax = 3;
const unusedTicksMax = 6;

/** A client's connection to one broker of a Pulsar or Daybook cluster. Whatever the remote does wrong ends only this connection. */
export class PulsarConnection {
  /** The broker's URL. */
  readonly address: string;
  /** Resolves after the handshake. Nothing may be sent before. */
  readonly ready: Promise<void>;
  /** The remote's half of the handshake. */
  server: Command<'CONNECTED'> = { serverVersion: '' };
  /** The local `host:port`. */
  localAddress = '';
  readonly #options: ConnectionOptions;
  readonly #pending = new Map<bigint, Pending>();
  readonly #listeners = new Map<bigint, ConnectionListener>();
  readonly #onClosed: () => void;
  #socket: Socket | undefined;
  #frames: FrameSocket | undefined;
  #token: string | undefined;
  #nextId = 0n;
  #failure: DaybookError | undefined;
  #timer: Timer | undefined;
  #silentTicks = 0;
  #bytesAtTick = 0;
  #unusedTicks = 0;
  #isRefreshing = false;

  /** With `proxyTo`, the server at `url` relays to that broker. */
  constructor(options: ConnectionOptions, { url, proxyTo }: { url: string; proxyTo?: string | undefined }, onClosed: () => void) {
    this.#options = options;
    this.#onClosed = onClosed;
    this.address = proxyTo ?? url;
    const late = (): DaybookError => remoteErrors.UNREACHABLE(url, `no handshake within ${connectMs / 1000} s`);
    this.ready = within(options.clock, connectMs, this.#open(url, proxyTo), late).catch((error: DaybookError) => {
      this.#fail(error);
      throw error;
    });
  }

  /** False while much waits to be written. Senders of messages then wait for {@link ConnectionListener.writable}. */
  get isWritable(): boolean {
    return this.#failure === undefined && this.#frames?.isWritable === true;
  }

  /** Also counts a frame that is still arriving. */
  get receivedBytes(): number {
    return this.#socket?.bytesRead ?? 0;
  }

  /** Returns the id to use as `producerId` or `consumerId`. Throws if the connection has ended. */
  attach(listener: ConnectionListener): bigint {
    if (this.#failure !== undefined) throw this.#failure;
    this.#listeners.set(this.#nextId, listener);
    return this.#nextId++;
  }

  detach(id: bigint): void {
    this.#listeners.delete(id);
  }

  /** Does nothing once the connection has ended. */
  send<T extends CommandType>(type: T, command: Command<T>, payload?: Uint8Array | readonly Uint8Array[]): void {
    if (this.#failure === undefined) this.#frames?.send(encodePulsarFrame(type, command, payload), 'delivery');
  }

  /** Rejects with `REMOTE_REFUSED`, or with `REMOTE_UNREACHABLE` if the connection ends or 30 s pass. */
  async request<T extends RequestType>(type: T, command: Omit<Command<T>, 'requestId'>): Promise<Command<(typeof responseTypes)[T]>> {
    const requestId = this.#nextId++;
    this.#unusedTicks = 0;
    this.send(type, { ...command, requestId } as Command<T>);
    const late = (): DaybookError => remoteErrors.UNREACHABLE(this.address, `no response to ${type} within ${requestMs / 1000} s`);
    try {
      return await within(this.#options.clock, requestMs, this.#expect(requestId, responseTypes[type] as (typeof responseTypes)[T]), late);
    } finally {
      this.#pending.delete(requestId);
    }
  }

  /** The error for a refusal by the remote, whose text is not trusted. */
  refusal(error: ServerError, message = ''): DaybookError {
    const text = (this.#token === undefined ? message : message.replaceAll(this.#token, '***')).slice(0, 400).replace(/[^ -~]/g, '?');
    return remoteErrors.REFUSED(this.address, error, text, { cause: error });
  }

  /** Drops what has not been written. */
  close(why = 'the connection was closed'): void {
    this.#fail(remoteErrors.UNREACHABLE(this.address, why));
  }

  async #open(url: string, proxyTo: string | undefined): Promise<void> {
    const { clock, clientVersion, frameBytesMax = smallMessageBytes } = this.#options;
    const { tls, token } = await this.#options.access();
    if (this.#failure !== undefined) throw this.#failure;
    const { protocol, hostname, port } = new URL(url);
    const to = { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port) };
    const socket = protocol === 'pulsar:' ? connect(to) : connectTls({ ...to, ...tls, ...(isIP(to.host) === 0 && { servername: to.host }) });
    socket.on('error', (error: NodeJS.ErrnoException) => this.close(error.message.slice(0, 200) || error.code));
    socket.once('close', () => this.close('the remote closed the connection'));
    // The users of the connection bound what they send and ask for.
    const unlimited = new FairBudget(clock, Number.MAX_SAFE_INTEGER);
    const memory = { receiving: unlimited.account(''), delivering: unlimited.account('') };
    this.#socket = socket;
    this.#frames = new FrameSocket(
      socket,
      { clock, memory },
      {
        frameBytesMax,
        frame: (bytes) => this.#received(bytes),
        tooLarge: () => this.close(`it sent a frame of more than ${frameBytesMax} bytes, or does not speak Pulsar's binary protocol`),
        writable: () => {
          for (const listener of this.#listeners.values()) listener.writable?.();
        },
      },
    );
    this.send('CONNECT', {
      clientVersion,
      protocolVersion,
      ...this.#credentials({ tls, token }),
      proxyToBrokerUrl: proxyTo?.replace(/^.*\/\//, ''),
      featureFlags: { supportsAuthRefresh: true, supportsReplDedupByLidAndEid: true },
    });
    this.server = await this.#expect(handshakeId, 'CONNECTED');
    this.#pending.delete(handshakeId);
    this.localAddress = `${socket.localAddress}:${socket.localPort}`;
    if (this.#failure === undefined) this.#timer = clock.after(tickMs, () => this.#tick());
  }

  #credentials({ tls, token }: Pick<ClusterAccess, 'tls' | 'token'>): { authMethodName: string; authData: Buffer } {
    this.#token = token;
    return { authMethodName: token !== undefined ? 'token' : tls.cert !== undefined ? 'tls' : 'none', authData: Buffer.from(token ?? '') };
  }

  #expect<T extends CommandType>(id: bigint, type: T): Promise<Command<T>> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => this.#pending.set(id, { type, resolve, reject }));
  }

  #received(bytes: Buffer): void {
    try {
      const frame = decodePulsarFrame(bytes);
      const { producerId, consumerId, resourceId } = frame.command as { producerId?: bigint; consumerId?: bigint; resourceId?: bigint };
      const listenerId = producerId ?? consumerId ?? resourceId;
      if (listenerId !== undefined) this.#listeners.get(listenerId)?.frame(frame);
      else if (responses.has(frame.type)) this.#responded(frame);
      else if (frame.type === 'PING') this.#frames?.send(encodePulsarFrame('PONG', {}), 'response');
      else if (frame.type === 'AUTH_CHALLENGE') void this.#refresh();
    } catch (error) {
      this.close(`it sent an invalid frame: ${(error as Error).message}`);
    }
  }

  #responded({ type, command }: PulsarFrame): void {
    const response = command as { requestId?: bigint; error?: ServerError; message?: string; response?: string };
    const pending = this.#pending.get(handshakeId) ?? this.#pending.get(response.requestId ?? handshakeId);
    if (response.error !== undefined || response.response === 'Failed')
      pending?.reject(this.refusal(response.error ?? 'UnknownError', response.message));
    else if (pending?.type === type) pending.resolve(command);
    else if (pending !== undefined) this.close(`it sent ${type} in place of ${pending.type}`);
  }

  async #refresh(): Promise<void> {
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    try {
      const response = this.#credentials(await this.#options.access());
      this.#frames?.send(encodePulsarFrame('AUTH_RESPONSE', { response }), 'response');
    } catch (error) {
      this.close((error as Error).message);
    }
    this.#isRefreshing = false;
  }

  #tick(): void {
    // On a slow link, one frame can take longer than the limit.
    if (this.receivedBytes > this.#bytesAtTick) this.#silentTicks = 0;
    this.#bytesAtTick = this.receivedBytes;
    this.#unusedTicks = this.#listeners.size + this.#pending.size > 0 ? 0 : this.#unusedTicks + 1;
    if (this.#unusedTicks >= unusedTicksMax) this.close();
    else if (this.#silentTicks++ >= silentTicksMax) this.close(`it was silent for ${(silentTicksMax * tickMs) / 1000} s`);
    else {
      this.send('PING', {});
      this.#timer = this.#options.clock.after(tickMs, () => this.#tick());
    }
  }

  #fail(error: DaybookError): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#timer?.cancel();
    this.#socket?.destroy();
    this.#onClosed();
    for (const pending of this.#pending.values()) pending.reject(error);
    for (const listener of this.#listeners.values()) listener.closed(error);
    this.#listeners.clear();
  }
}
