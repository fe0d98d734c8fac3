import type { Socket } from 'node:net';
import { decodePulsarFrame, encodePulsarFrame } from '@daybook/proto';
import { DaybookError, type Timer } from '@daybook/runtime';
import type { Delivery } from '../../../common/contract/topic.ts';
import { FairBudget } from '../../../common/memory/fair-budget.ts';
import { type FrameHandler, FrameSocket } from '../../../common/sockets/frame-socket.ts';
import { Refused } from '../../shared/error-mapping.ts';
import type { RoutingParts } from '../local-owner.ts';
import { ownerLost } from '../topic-owner.ts';
import {
  type Body,
  fromWireError,
  type Handlers,
  type MessageName,
  type Result,
  serviceChannel,
  toWireError,
  type WireError,
} from './peer-messages.ts';
import { SharedDeliveriesOut } from './shared-deliveries.ts';

const pingMs = 15_000;
const silentPingsMax = 3;

export interface Channel {
  readonly handlers: Handlers;
  /** For a consumer: what has come in a frame for many channels. */
  readonly delivered?: ((deliveries: readonly Delivery[]) => void) | undefined;
  /** The connection has ended. `isClean`: because this broker shuts down. */
  lost(isClean: boolean): void;
}

export interface CallOptions {
  readonly attachments?: readonly Uint8Array[];
  /** Without one, the call waits for as long as the connection lives. */
  readonly timeoutMs?: number;
}

/**
 * Either end of a connection between two brokers: channels, requests and keep-alive. The socket is always read. Each channel
 * has its own window instead, so a blocked one does not stall the others.
 */
export class PeerConnection implements FrameHandler {
  readonly frameBytesMax = 256 * 1024 * 1024;
  readonly channels = new Map<number, Channel>();
  /** How many channels the other broker has accepted for each topic. */
  readonly channelCounts = new Map<string, number>();
  readonly shared: SharedDeliveriesOut;
  readonly #parts: RoutingParts;
  readonly #socket: Socket;
  readonly #frames: FrameSocket;
  readonly #requests = new Map<number, { resolve(result: unknown): void; reject(error: Error): void }>();
  #lastId = 0;
  #timer: Timer;
  #silentPings = 0;
  #respondingCount = 0;
  #isClosed = false;

  constructor(parts: RoutingParts, socket: Socket) {
    this.#parts = parts;
    this.#socket = socket;
    this.shared = new SharedDeliveriesOut(parts.clock, (frame, entries) => this.send(serviceChannel, 'deliverShared', frame, entries));
    // One frame is received at a time. It must not queue for memory behind stalled clients.
    const receiving = new FairBudget(parts.clock, this.frameBytesMax).account('');
    const memory = { receiving, delivering: parts.broker.memory.delivering.account('(brokers)') };
    this.#frames = new FrameSocket(socket, { clock: parts.clock, memory }, this);
    this.#timer = parts.clock.after(pingMs, () => this.#ping());
    socket.once('close', () => this.#closed(false));
  }

  /** For a channel or a request. */
  nextId(): number {
    return ++this.#lastId;
  }

  send<N extends MessageName>(channelId: number, name: N, body: Body<N>, attachments?: readonly Uint8Array[]): void {
    this.#write(channelId, undefined, name, body, attachments);
  }

  /** Rejects with the handler's error, or with status 503 if the outcome is unknown. */
  async call<N extends MessageName>(channelId: number, name: N, body: Body<N>, { attachments, timeoutMs }: CallOptions = {}): Promise<Result<N>> {
    if (this.#isClosed) throw unavailable();
    const requestId = this.nextId();
    let timer: Timer | undefined;
    try {
      return await new Promise<Result<N>>((resolve, reject) => {
        this.#requests.set(requestId, { resolve, reject });
        if (timeoutMs !== undefined) timer = this.#parts.clock.after(timeoutMs, () => reject(unavailable()));
        this.#write(channelId, requestId, name, body, attachments);
      });
    } finally {
      timer?.cancel();
      this.#requests.delete(requestId);
    }
  }

  /** Ends all channels at once. Requests of the other side that are in progress get `graceMs` to finish. */
  async close(graceMs: number): Promise<void> {
    const { clock } = this.#parts;
    const deadlineMs = clock.monoMs() + graceMs;
    this.#closed(true);
    while (this.#respondingCount > 0 && clock.monoMs() < deadlineMs) await clock.sleep(10);
    this.#frames.end();
  }

  writable(): void {}

  frame(bytes: Buffer): void {
    this.#silentPings = 0;
    try {
      const { type, command, payload } = decodePulsarFrame(bytes);
      if (type !== 'DAYBOOK_PEER') return;
      const { channelId, requestId, name, sizes = [] } = command;
      let at = 0;
      const attachments = sizes.map((size) => {
        at += size;
        return payload.subarray(at - size, at);
      });
      const body: unknown = JSON.parse(payload.toString('utf8', at));
      const handler = this.channels.get(channelId)?.handlers[name as MessageName] as ((body: unknown, attachments: Buffer[]) => unknown) | undefined;
      // A message without a handler has crossed the close of its channel.
      if (requestId === undefined) handler?.(body, attachments);
      else if (name === 'result') this.#requests.get(requestId)?.resolve(body);
      else if (name === 'error') this.#requests.get(requestId)?.reject(fromWireError(body as WireError));
      else void this.#respond(channelId, requestId, () => (handler === undefined ? Promise.reject(unavailable()) : handler(body, attachments)));
    } catch (error) {
      this.#parts.logger.error({ error }, 'closing a connection to another broker');
      this.#socket.destroy();
    }
  }

  async #respond(channelId: number, requestId: number, work: () => unknown): Promise<void> {
    this.#respondingCount++;
    try {
      this.#write(channelId, requestId, 'result', (await work()) ?? null);
    } catch (error) {
      if (!(error instanceof DaybookError || error instanceof Refused))
        this.#parts.logger.error({ error }, "another broker's request failed unexpectedly");
      this.#write(channelId, requestId, 'error', toWireError(error));
    }
    this.#respondingCount--;
  }

  #write(channelId: number, requestId: number | undefined, name: string, body: unknown, attachments: readonly Uint8Array[] = []): void {
    this.shared.flush();
    const command = { channelId, requestId, name, sizes: attachments.map(({ length }) => length) };
    this.#frames.send(encodePulsarFrame('DAYBOOK_PEER', command, [...attachments, Buffer.from(JSON.stringify(body))]), 'delivery');
  }

  get clock(): RoutingParts['clock'] {
    return this.#parts.clock;
  }

  #ping(): void {
    if (++this.#silentPings > silentPingsMax) {
      this.#socket.destroy();
      return;
    }
    this.#frames.send(encodePulsarFrame('PING', {}), 'delivery');
    this.#timer = this.#parts.clock.after(pingMs, () => this.#ping());
  }

  #closed(isClean: boolean): void {
    this.#isClosed = true;
    this.#timer.cancel();
    for (const { reject } of this.#requests.values()) reject(unavailable());
    for (const channel of this.channels.values()) channel.lost(isClean);
    this.channels.clear();
  }
}

function unavailable(): Refused {
  return new Refused(503, ownerLost.reason);
}
