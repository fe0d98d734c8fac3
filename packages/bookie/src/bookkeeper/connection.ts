import type { Duplex } from 'node:stream';
import { type BookieService, bookkeeper, protoErrors } from '@daybook/proto';
import type { BudgetWaiter, Clock, Timer } from '@daybook/runtime';
import type { Admission } from '../server/admission.ts';
import { Access, type AccessOptions } from './access.ts';
import { Adds } from './adds.ts';
import { Reads } from './reads.ts';
import type { Session } from './session.ts';
import { serveV2 } from './v2-requests.ts';
import { V3Requests } from './v3-requests.ts';

export interface ConnectionOptions extends AccessOptions {
  readonly service: BookieService;
  readonly admission: Admission;
  readonly clock: Clock;
  isReadOnly(): boolean;
  /** Takes over the socket after START_TLS. */
  startTls(): void;
}

/** For the handshake, and for a client that does not read its responses. */
export const stallTimeoutMs = 30_000;
const handshakeFrameBytesMax = 64 * 1024;
const addBytesMax = 8 * 1024 * 1024;
const readsCountMax = 4096;
const unsentBytesMax = 1024 * 1024;

/** One client of BookKeeper's protocol: framing and flow control. At any limit, the socket is no longer read. */
export class Connection implements Session {
  readonly service: BookieService;
  readonly access: Access;
  readonly adds: Adds;
  readonly reads: Reads;
  readonly closed: AbortSignal;
  readonly #socket: Duplex;
  readonly #options: ConnectionOptions;
  readonly #splitter = new bookkeeper.FrameSplitter();
  readonly #plainAdds = new bookkeeper.PlainAddDecoder();
  readonly #v3: V3Requests;
  readonly #stop = new AbortController();
  readonly #handshakeTimer: Timer;
  #isOpen = true;
  #responses: Buffer[] = [];
  #unsentBytes = 0;
  #writableWaiters: (() => void)[] = [];
  #budgetWaiter: BudgetWaiter | undefined;

  constructor(socket: Duplex, options: ConnectionOptions) {
    const { service, clock, admission, isReadOnly } = options;
    this.#socket = socket;
    this.#options = options;
    this.service = service;
    this.closed = this.#stop.signal;
    this.access = new Access(options);
    this.adds = new Adds({
      service,
      clock,
      isReadOnly,
      budget: admission.appends,
      respond: (receipts, code) => this.send(bookkeeper.encodeAddResponses(receipts, bookkeeper.statusOfCode(code))),
    });
    this.reads = new Reads({
      service,
      budget: admission.reads,
      closed: this.closed,
      writable: () => this.#writable(),
      onProgress: () => this.#resume(),
    });
    this.#v3 = new V3Requests(this);
    this.#handshakeTimer = clock.after(stallTimeoutMs, () => {
      if (!this.access.isGranted) socket.destroy();
    });
  }

  start(): void {
    const socket = this.#socket;
    socket.on('data', this.#receive).once('close', () => this.#end());
    socket.on('error', () => socket.destroy()).once('end', () => socket.destroy());
    socket.resume();
  }

  send(frame: Buffer): void {
    if (!this.#isOpen) return;
    if (this.#responses.length === 0) this.#options.clock.endOfTurn(() => this.#flush());
    this.#responses.push(frame);
    this.#unsentBytes += frame.length;
  }

  finish(next: 'close' | 'tls'): void {
    // Bytes that were sent in clear text must not count as part of the encrypted connection.
    const isUpgrade = next === 'tls' && this.#splitter.bufferedBytes === 0;
    if (next === 'tls' && !isUpgrade) this.#options.warn('disconnected a BookKeeper client that sent clear text after START_TLS');
    const done = (): void => void (isUpgrade && !this.#socket.destroyed ? this.#options.startTls() : this.#socket.destroy());
    this.#socket.pause().off('data', this.#receive);
    this.#end();
    this.#flush(done);
  }

  readonly #receive = (chunk: Buffer): void => {
    const splitter = this.#splitter;
    splitter.push(chunk);
    try {
      while (this.#isOpen) {
        splitter.bytesMax = this.access.isGranted ? bookkeeper.frameBytesMax : handshakeFrameBytesMax;
        const frame = splitter.next();
        if (frame === undefined) break;
        this.#serve(frame);
      }
    } catch (error) {
      if (!protoErrors.FRAME_MALFORMED.is(error)) throw error;
      this.#options.warn(`disconnected a BookKeeper client that sent a malformed frame, or one above ${splitter.bytesMax} bytes`);
      this.finish('close');
    }
    if (!this.#isOpen || !(this.#isSaturated || this.#options.admission.appends.isFull)) return;
    this.#socket.pause();
    this.#resume();
  };

  get #isSaturated(): boolean {
    return this.adds.pendingBytes >= addBytesMax || this.reads.pendingCount >= readsCountMax || this.#unsentBytes >= unsentBytesMax;
  }

  #resume(): void {
    if (!this.#isOpen || !this.#socket.isPaused() || this.#isSaturated) return;
    this.#budgetWaiter?.cancel();
    this.#budgetWaiter = this.#options.admission.appends.onAvailable(() => this.#socket.resume());
  }

  #serve(frame: Buffer): void {
    const add = this.access.isGranted ? this.#plainAdds.decode(frame) : undefined;
    if (add !== undefined) this.adds.add(add);
    else if (bookkeeper.isV2Frame(frame)) serveV2(bookkeeper.decodeV2Request(frame), this);
    else this.#v3.serve(bookkeeper.decodeRequest(frame));
  }

  /** Writes the responses of this turn at once. They count against the read budget until the kernel has them. */
  #flush(done?: () => void): void {
    const { admission, clock, warn } = this.#options;
    const socket = this.#socket;
    const responses = this.#responses;
    this.#responses = [];
    if (responses.length === 0 || socket.destroyed) {
      done?.();
      return;
    }
    const bytes = responses.length === 1 ? (responses[0] as Buffer) : Buffer.concat(responses);
    let stall: Timer | undefined;
    admission.reads.take(bytes.length);
    socket.write(bytes, () => {
      stall?.cancel();
      this.#unsentBytes -= bytes.length;
      admission.reads.release(bytes.length);
      if (this.#unsentBytes < unsentBytesMax) this.#wakeReads();
      this.#resume();
      done?.();
    });
    if (socket.writableLength === 0) return;
    stall = clock.after(stallTimeoutMs, () => {
      warn('disconnected a BookKeeper client that does not read its responses');
      socket.destroy();
    });
  }

  async #writable(): Promise<void> {
    if (this.#isOpen && this.#unsentBytes >= unsentBytesMax) await new Promise<void>((resolve) => this.#writableWaiters.push(resolve));
  }

  #wakeReads(): void {
    const waiters = this.#writableWaiters;
    this.#writableWaiters = [];
    for (const wake of waiters) wake();
  }

  #end(): void {
    this.#isOpen = false;
    this.#handshakeTimer.cancel();
    this.#budgetWaiter?.cancel();
    this.#stop.abort();
    this.#wakeReads();
  }
}
