import type { Socket } from 'node:net';
import {
  type AppendBatch,
  type BookieCode,
  type BookieIdentity,
  type BookieService,
  bookieMessageBytesMax,
  bookieServiceDefinition,
  isClusterProof,
} from '@daybook/proto';
import { FrameAssembler, readPartFrameParts, streamFrame, streamPrefaces } from '@daybook/proto/internal';
import { type Clock, DaybookError, type Timer } from '@daybook/runtime';
import { BufferPool, corkUntilNextTick, onInput } from '@daybook/runtime/internal';
import { stallTimeoutMs } from '../bookkeeper/connection.ts';
import type { Admission } from './admission.ts';
import { AppendSession } from './append-session.ts';
import { type Block, FrameMemory } from './frame-memory.ts';
import { ReadSession } from './read-session.ts';
import { watchForStall } from './stall-watch.ts';

export interface StreamSocketOptions {
  readonly service: BookieService;
  readonly identity: BookieIdentity;
  readonly clock: Clock;
  readonly admission: Admission;
  readonly appendStreamBytesMax: number;
  readonly clusterSecret?: string | undefined;
  readonly warn: (peer: string, text: string) => void;
  readonly onBug: (error: unknown) => void;
}

interface Shared extends StreamSocketOptions {
  readonly memory: FrameMemory;
  readonly replies: BufferPool;
  readonly input: Buffer;
}

const { append, streamedRead } = bookieServiceDefinition;
const proofBytesMax = 256;

/** Returns the handler for connections that begin with the preface of a stream. */
export function streamSocketServer(options: StreamSocketOptions): (socket: Socket) => void {
  const shared = { ...options, memory: new FrameMemory(), replies: new BufferPool(2 * 1024 * 1024), input: Buffer.allocUnsafeSlow(256 * 1024) };
  return (socket) => new StreamConnection(socket, shared).start();
}

/** One append or read stream on a socket of its own. A client that breaks the protocol is disconnected. */
class StreamConnection {
  readonly #socket: Socket;
  readonly #shared: Shared;
  readonly #handshake: Timer;
  #preface: string | undefined;
  /** Set once the client has proved that it belongs to the cluster. */
  #session: AppendSession | ReadSession | undefined;
  /** Holds the frame that is being received. */
  #block: Block | undefined;

  constructor(socket: Socket, shared: Shared) {
    this.#socket = socket;
    this.#shared = shared;
    this.#handshake = shared.clock.after(stallTimeoutMs, () => socket.destroy());
  }

  start(): void {
    const socket = this.#socket.setNoDelay(true).setKeepAlive(true, 10_000);
    socket.once('end', () => socket.destroy());
    socket.once('close', () => {
      this.#handshake.cancel();
      this.#session?.closed();
      this.#releaseFrame();
    });
    const receiver = { allocate: (size: number) => this.#allocate(size), receive: (frame: Buffer) => this.#receive(frame) };
    const frames = new FrameAssembler(receiver, streamPrefaces.append.length);
    onInput(socket, (bytes) => frames.push(bytes) || this.#disconnect('violates the stream protocol'), this.#shared.input);
    const onStall = () => this.#disconnect('stopped reading responses or sending a request');
    watchForStall(socket, this.#shared.clock, () => frames.hasPartialFrame, onStall);
    socket.resume();
  }

  #disconnect(reason: string): false {
    const socket = this.#socket;
    if (!socket.destroyed) this.#shared.warn(`${socket.remoteAddress}:${socket.remotePort}`, `disconnected a client that ${reason}`);
    socket.destroy();
    return false;
  }

  #allocate(size: number): Buffer | undefined {
    if (size > (this.#session === undefined ? proofBytesMax : bookieMessageBytesMax) || this.#socket.destroyed) return undefined;
    if (!(this.#session instanceof AppendSession && this.#shared.service.copiesBatches)) return Buffer.allocUnsafe(size);
    const { block, frame } = this.#shared.memory.allocate(size);
    this.#block = block;
    return frame;
  }

  #receive(frame: Buffer): boolean {
    if (this.#preface === undefined) {
      this.#preface = frame.toString('latin1');
      return Object.values<string>(streamPrefaces).includes(this.#preface);
    }
    const session = this.#session;
    if (session === undefined) return this.#accept(frame.toString('latin1'));
    const isValid =
      session instanceof AppendSession ? passOn(frame, append.requestDeserialize, session) : passOn(frame, streamedRead.requestDeserialize, session);
    this.#releaseFrame();
    return isValid;
  }

  #accept(proof: string): boolean {
    const { clusterSecret, identity } = this.#shared;
    if (clusterSecret !== undefined && !isClusterProof(proof, clusterSecret, identity))
      return this.#disconnect('lacks the clusterSecret of this bookie');
    this.#handshake.cancel();
    this.#session = this.#preface === streamPrefaces.append ? this.#appendSession() : this.#readSession();
    this.#socket.write(streamFrame(Buffer.alloc(0)));
    return true;
  }

  #appendSession(): AppendSession {
    const socket = this.#socket;
    const { identity, clock, admission, appendStreamBytesMax } = this.#shared;
    const session = new AppendSession({
      service: { append: (batch, done) => this.#append(batch, done) },
      identity,
      clock,
      budget: admission.appends,
      bytesMax: appendStreamBytesMax,
      channel: {
        send: (reply) => socket.write(streamFrame(append.responseSerialize(reply))),
        pause: () => socket.pause(),
        resume: () => socket.resume(),
        end: (refusal) => (refusal === undefined ? socket.destroySoon() : this.#disconnect('violates the stream protocol')),
      },
    });
    socket.on('drain', () => session.drained());
    return session;
  }

  #readSession(): ReadSession {
    const socket = this.#socket;
    const { service, identity, admission, onBug, replies } = this.#shared;
    return new ReadSession({
      service,
      identity,
      budget: admission.reads,
      pool: replies,
      onBug,
      channel: {
        send: (part, sent) => {
          corkUntilNextTick(socket);
          const parts = readPartFrameParts(part);
          for (const bytes of parts) socket.write(bytes, bytes === parts.at(-1) ? (error) => error || sent() : undefined);
        },
        pause: () => socket.pause(),
        resume: () => socket.resume(),
      },
    });
  }

  #append(batch: AppendBatch, done: (code: BookieCode) => void): void {
    const { service } = this.#shared;
    const block = this.#block;
    if (block === undefined) {
      service.append(batch, done);
      return;
    }
    block.retain();
    batch.memory = block;
    service.append(batch, (code) => {
      // The service may still hold any other batch, so its block is left to the garbage collector.
      if (code === 'OK' && !batch.isDeferredSync) block.release();
      done(code);
    });
  }

  #releaseFrame(): void {
    this.#block?.release();
    this.#block = undefined;
  }
}

/** False if the frame is malformed. */
function passOn<Message>(frame: Buffer, decode: (frame: Buffer) => Message, session: { receive(message: Message): void }): boolean {
  let message: Message;
  try {
    message = decode(frame);
  } catch (error) {
    if (error instanceof DaybookError) return false;
    throw error;
  }
  session.receive(message);
  return true;
}
