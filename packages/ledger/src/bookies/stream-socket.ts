import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { bookieMessageBytesMax } from '@daybook/proto';
import { FrameAssembler } from '@daybook/proto/internal';
import { type Clock, DaybookError, type Timer } from '@daybook/runtime';
import { corkUntilNextTick, onInput } from '@daybook/runtime/internal';

export interface StreamSocketOptions<Request, Reply> {
  readonly clock: Clock;
  readonly host: string;
  readonly port: number;
  /** Set if the bookie takes only encrypted connections. */
  readonly tls: ConnectionOptions | undefined;
  readonly opening: Buffer;
  encode(request: Request): Buffer[];
  decode(frame: Buffer): Reply;
  received(reply: Reply): void;
  drained(): void;
  ended(): void;
  /** Opens the same stream over gRPC. */
  fallBack(): Stream<Request>;
}

interface Stream<Request> {
  /** False asks to wait for `drained`. */
  write(request: Request): unknown;
  cancel(): void;
}

const connectTimeoutMs = 1000;
const keepAliveMs = 10_000;
const unsentBytesMax = 4 * 1024 * 1024;
const input = Buffer.allocUnsafeSlow(256 * 1024);

/**
 * A stream to a bookie on a socket of its own. Requests wait until the bookie accepts the connection. If it does not, gRPC takes
 * over: it passes proxies for HTTP/2, and reports why a bookie refuses this client.
 */
export class StreamSocket<Request, Reply> implements Stream<Request> {
  readonly #options: StreamSocketOptions<Request, Reply>;
  readonly #socket: Socket;
  readonly #connecting: Timer;
  /** Undefined once the bookie has accepted, or gRPC has taken over. */
  #waiting: Request[] | undefined = [];
  #fallback: Stream<Request> | undefined;
  #isCancelled = false;

  constructor(options: StreamSocketOptions<Request, Reply>) {
    const { clock, host, port, tls } = options;
    this.#options = options;
    const target = { host, port, autoSelectFamily: true };
    const socket = tls === undefined ? connect(target) : connectTls({ ...tls, ...target, rejectUnauthorized: true });
    socket.setNoDelay(true).setKeepAlive(true, keepAliveMs);
    this.#socket = socket;
    // After a pause of the event loop, timers run before the connection is reported.
    this.#connecting = clock.after(connectTimeoutMs, () => clock.endOfTurn(() => socket.connecting && socket.destroy()));
    const frames = new FrameAssembler({
      allocate: (size) => (size <= (this.#waiting === undefined ? bookieMessageBytesMax : 0) ? Buffer.allocUnsafe(size) : undefined),
      receive: (frame) => this.#receive(frame),
    });
    socket.once(tls === undefined ? 'connect' : 'secureConnect', () => {
      onInput(socket, (bytes) => frames.push(bytes) || socket.destroy(), input);
      socket.write(options.opening);
    });
    socket.on('drain', () => this.#waiting === undefined && options.drained());
    socket.on('error', () => socket.destroy());
    socket.once('end', () => socket.destroy());
    socket.once('close', () => this.#closed());
  }

  write(request: Request): boolean {
    if (this.#fallback !== undefined) return this.#fallback.write(request) !== false;
    if (this.#waiting !== undefined) {
      this.#waiting.push(request);
      return false;
    }
    const socket = this.#socket;
    corkUntilNextTick(socket);
    for (const part of this.#options.encode(request)) socket.write(part);
    return socket.writableLength < unsentBytesMax;
  }

  cancel(): void {
    this.#isCancelled = true;
    this.#socket.destroy();
    this.#fallback?.cancel();
  }

  #receive(frame: Buffer): boolean {
    if (this.#waiting !== undefined) this.#sendWaiting();
    else {
      let reply: Reply;
      try {
        reply = this.#options.decode(frame);
      } catch (error) {
        if (error instanceof DaybookError) return false;
        throw error;
      }
      this.#options.received(reply);
    }
    return !this.#isCancelled;
  }

  #sendWaiting(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    if (waiting.map((request) => this.write(request)).at(-1) !== false) this.#options.drained();
  }

  #closed(): void {
    this.#connecting.cancel();
    if (this.#isCancelled) return;
    if (this.#waiting === undefined) {
      this.#options.ended();
      return;
    }
    this.#fallback = this.#options.fallBack();
    this.#sendWaiting();
  }
}
