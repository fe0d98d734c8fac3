import type { Socket } from 'node:net';
import type { Clock } from '@daybook/runtime';
import { BufferPool, BufferViews, flushAtEndOfTurn, onInput, takeTurn } from '@daybook/runtime/internal';
import { smallMessageBytes } from '../memory/message-memory.ts';
import type { ConnectionMemory } from './connection-memory.ts';
import { hangUp } from './hang-up.ts';

export interface FrameHandler {
  /** The largest frame that the peer may send now, including its size field. */
  readonly frameBytesMax: number;
  /** The handler keeps no view of a frame after {@link frame} returns, so its memory is reused. */
  readonly copiesFrames?: boolean;
  /** A whole frame. */
  frame(bytes: Buffer): void;
  /** The peer has announced a larger frame, and its connection is closed. */
  tooLarge?(): void;
  /** The peer has half-closed, and the handler must close the socket. Without this method, it closes at once. */
  inputEnded?(): void;
  /** The peer has read enough for more deliveries. */
  writable(): void;
}

/** Deliveries stop when so much waits for one peer, and reading stops when so many bytes of responses do. */
const outgoingBytesMax = 2 * 1024 * 1024;
/** The largest buffer that consecutive copied responses share. */
const sharedBytesMax = 2048;
/** Up to this length, a loop is faster than `Buffer.copy`. */
const loopedBytesMax = 72;
const sizeBytes = 4;
const noBytes = Buffer.alloc(0);
const views = new BufferViews();
const bytesPerMs = 512 * 1024;
/** How long one connection's frames are handled before the event loop moves on. */
const turnMsMax = 1;
const framesPerCheck = 16;

const reusedBytesMax = 1024 * 1024;
const pool = new BufferPool(reusedBytesMax);

/** Size-prefixed frames over a socket: one write per turn, and back-pressure in both directions. */
export class FrameSocket {
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #memory: ConnectionMemory;
  readonly #handler: FrameHandler;
  /** Received bytes that have not been handled, from `#offset` on. */
  #input: Buffer = noBytes;
  #offset = 0;
  /** `#input` lies in the buffer that all sockets read into. */
  #isInputShared = false;
  /** A frame that spans several reads. */
  #partial: { readonly bytes: Buffer; filled: number } | undefined;
  readonly #holds = new Set<unknown>();
  #unpacedBytes = 0;
  #framesCount = 0;
  /** When this connection's time was first checked in the current turn of the event loop. */
  #turnStartMs: number | undefined;
  #isReading = false;
  #output: Buffer[] = [];
  /** How much of the last buffer of `#output` is still free for {@link sendCopy}. */
  #spareBytes = 0;
  #turnBytes = 0;
  #turnResponseBytes = 0;
  /** Queued in this turn, and not yet charged to the connection's memory. */
  #unchargedBytes = 0;
  /** Queued, or written and not yet taken by the kernel. */
  #waitingBytes = 0;
  #waitingResponseBytes = 0;
  #wasUnwritable = false;

  constructor(socket: Socket, { clock, memory }: { clock: Clock; memory: ConnectionMemory }, handler: FrameHandler) {
    this.#socket = socket;
    this.#clock = clock;
    this.#memory = memory;
    this.#handler = handler;
    socket.setNoDelay(true).setTimeout(0);
    socket.on('error', () => socket.destroy());
    socket.on('end', () => {
      // The last frames of the peer must not be lost to the time limit.
      this.release('time limit');
      if (handler.inputEnded === undefined) socket.destroySoon();
      else handler.inputEnded();
    });
    onInput(socket, (bytes) => {
      this.#isInputShared = this.#offset === this.#input.length;
      this.#input = this.#isInputShared ? bytes : Buffer.concat([this.#input.subarray(this.#offset), bytes]);
      this.#offset = 0;
      this.#read();
      this.#keepInput();
    });
    socket.once('close', () => {
      memory.receiving.close();
      memory.delivering.close();
      this.#partial = undefined;
    });
  }

  /** True while the broker does not read for reasons of its own, so that the peer's silence means nothing. */
  get isHeldByBroker(): boolean {
    return this.#holds.size > (this.#holds.has('responses') ? 1 : 0);
  }

  /** A connection can serve several tenants. Its memory is charged to the one that used it last. */
  chargeTo(tenant: string): void {
    this.#memory.receiving.tenant = tenant;
    this.#memory.delivering.tenant = tenant;
  }

  get isWritable(): boolean {
    if (this.#waitingBytes < smallMessageBytes || (this.#waitingBytes < outgoingBytesMax && this.#memory.delivering.available > 0)) return true;
    this.#wasUnwritable = true;
    return false;
  }

  /** No frame is handled until every reason has been released. */
  hold(reason: unknown): void {
    this.#holds.add(reason);
    this.#socket.pause();
  }

  release(reason: unknown): void {
    if (!this.#holds.delete(reason) || this.#holds.size > 0) return;
    this.#read();
    if (this.#holds.size === 0) this.#socket.resume();
  }

  /** Hands the socket over to the caller, and returns the bytes that were not handled. */
  detach(): Buffer {
    this.hold('detached');
    this.#socket.removeAllListeners('data');
    this.#keepInput();
    return this.#input.subarray(this.#offset);
  }

  /** The caller bounds deliveries with {@link isWritable}. Responses are bounded here, by not reading further requests. */
  send(frame: Buffer, kind: 'response' | 'delivery'): void {
    this.#queue(frame);
    this.#count(frame.length, kind);
  }

  /** Sends the first `length` bytes as responses. They are copied, and consecutive small ones share a buffer. */
  sendCopy(frames: Buffer, length: number): void {
    if (length > this.#spareBytes) {
      const size = Math.max(length, Math.min(4 * this.#turnResponseBytes, sharedBytesMax));
      this.#queue(Buffer.allocUnsafe(size));
      this.#spareBytes = size;
    }
    const target = this.#output.at(-1) as Buffer;
    const start = target.length - this.#spareBytes;
    if (length > loopedBytesMax) frames.copy(target, start, 0, length);
    else for (let at = 0; at < length; at++) target[start + at] = frames[at] as number;
    this.#spareBytes -= length;
    this.#count(length, 'response');
  }

  /** Sends what is queued, then closes. */
  end(): void {
    this.#flush();
    this.#holds.add('ended');
    hangUp(this.#socket, this.#clock, '');
  }

  #queue(bytes: Buffer): void {
    this.#trimOutput();
    if (this.#output.push(bytes) === 1) flushAtEndOfTurn(this.#clock, () => this.#flush());
  }

  #trimOutput(): void {
    if (this.#spareBytes > 0) this.#output.push((this.#output.pop() as Buffer).subarray(0, -this.#spareBytes));
    this.#spareBytes = 0;
  }

  #count(bytes: number, kind: 'response' | 'delivery'): void {
    this.#turnBytes += bytes;
    this.#waitingBytes += bytes;
    this.#unchargedBytes += bytes;
    // Other subscriptions decide in the same turn whether there is memory for their reads.
    if (this.#unchargedBytes > smallMessageBytes) this.#charge();
    if (kind === 'delivery') return;
    this.#turnResponseBytes += bytes;
    this.#waitingResponseBytes += bytes;
    if (this.#waitingResponseBytes >= outgoingBytesMax) this.hold('responses');
  }

  #charge(): void {
    const bytes = this.#unchargedBytes;
    this.#unchargedBytes = 0;
    if (this.#socket.writable) this.#memory.delivering.take(bytes);
  }

  #flush(): void {
    this.#trimOutput();
    const frames = this.#output;
    const bytes = this.#turnBytes;
    const responseBytes = this.#turnResponseBytes;
    this.#output = [];
    this.#turnBytes = 0;
    this.#turnResponseBytes = 0;
    if (bytes === 0 || !this.#socket.writable) return;
    const chunks = frames.length > 1 && bytes < frames.length * 4096 ? [Buffer.concat(frames, bytes)] : frames;
    const last = chunks.pop() as Buffer;
    this.#charge();
    this.#socket.cork();
    for (const chunk of chunks) this.#socket.write(chunk);
    // The callback also runs when the socket is destroyed.
    this.#socket.write(last, () => this.#written(bytes, responseBytes));
    this.#socket.uncork();
  }

  #written(bytes: number, responseBytes: number): void {
    this.#waitingBytes -= bytes;
    this.#waitingResponseBytes -= responseBytes;
    this.#memory.delivering.release(bytes);
    if (this.#waitingResponseBytes < outgoingBytesMax / 2) this.release('responses');
    if (!this.#wasUnwritable || !this.isWritable) return;
    this.#wasUnwritable = false;
    this.#handler.writable();
  }

  #read(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    while (this.#holds.size === 0 && !this.#socket.destroyed && this.#step());
    this.#isReading = false;
  }

  #keepInput(): void {
    if (!this.#isInputShared) return;
    this.#isInputShared = false;
    this.#input = this.#offset === this.#input.length ? noBytes : Buffer.from(this.#input.subarray(this.#offset));
    this.#offset = 0;
  }

  /** False when more input is needed. */
  #step(): boolean {
    const partial = this.#partial;
    if (partial !== undefined) {
      const count = this.#input.copy(partial.bytes, partial.filled, this.#offset);
      partial.filled += count;
      this.#offset += count;
      if (partial.filled < partial.bytes.length) {
        this.#pace(count);
        return false;
      }
      this.#handler.frame(partial.bytes);
      this.#endPartial();
      if (this.#handler.copiesFrames) pool.give(partial.bytes);
      this.#checkTurn();
      return true;
    }
    const start = this.#offset;
    if (this.#input.length - start < sizeBytes) return false;
    const size = sizeBytes + this.#input.readUInt32BE(start);
    if (size > this.#handler.frameBytesMax) {
      this.#handler.tooLarge?.();
      this.#socket.destroy();
    } else if (start + size > this.#input.length) this.#beginPartial(size);
    else if (this.#isInputShared && !this.#handler.copiesFrames) this.#keepInput();
    else {
      this.#offset += size;
      this.#handler.frame(views.of(this.#input, start, start + size));
      if (++this.#framesCount % framesPerCheck === 0) this.#checkTurn();
    }
    return true;
  }

  /**
   * Ends the turn of a connection that keeps the event loop busy. Its first messages then go to the disk while the next are
   * decoded, instead of a producer's whole window passing from stage to stage. Other connections also wait less.
   */
  #checkTurn(): void {
    const nowMs = this.#clock.monoMs();
    if (this.#turnStartMs === undefined) {
      this.#turnStartMs = nowMs;
      this.#clock.endOfTurn(() => {
        this.#turnStartMs = undefined;
      });
    } else if (nowMs - this.#turnStartMs >= turnMsMax) this.endTurn();
  }

  /** Lets other connections run before the next frame. */
  endTurn(): void {
    if (this.#socket.readableEnded) return;
    this.hold('time limit');
    this.#clock.endOfTurn(() => this.release('time limit'));
  }

  /** Node.js reads up to 2 MiB from each socket in one turn, so the large frames of many connections are spread over turns. */
  #pace(bytes: number): void {
    this.#unpacedBytes += bytes;
    if (this.#unpacedBytes < bytesPerMs) return;
    this.#unpacedBytes = 0;
    this.hold('pace');
    void takeTurn(this.#clock, this.#memory.receiving.tenant, 1).then(() => this.release('pace'));
  }

  #beginPartial(size: number): void {
    const begin = (): void => {
      this.#partial = { bytes: this.#handler.copiesFrames ? pool.take(size) : Buffer.allocUnsafe(size), filled: 0 };
      this.release('memory');
    };
    const { receiving } = this.#memory;
    if (size > reusedBytesMax) {
      // New memory is slow to touch, so uploads that begin together take turns from their first byte.
      this.hold('memory');
      receiving.acquireThen(size, () => void takeTurn(this.#clock, receiving.tenant, size / reusedBytesMax).then(begin));
    } else if (size <= smallMessageBytes || receiving.tryAcquire(size)) begin();
    else {
      this.hold('memory');
      receiving.acquireThen(size, begin);
    }
  }

  #endPartial(): void {
    const size = this.#partial?.bytes.length ?? 0;
    this.#partial = undefined;
    if (size > smallMessageBytes) this.#memory.receiving.release(size);
  }
}
