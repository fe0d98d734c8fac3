import type { Socket } from 'node:net';
import type { BudgetWaiter, Clock } from '@daybook/runtime';
import { onInput, TextOutput } from '@daybook/runtime/internal';
import type { AuditLog } from '../../cluster/audit/audit-log.ts';
import type { Accounts } from '../../common/contract/accounts.ts';
import { evicted } from '../../common/contract/audit.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { MemoryAccount } from '../../common/memory/fair-budget.ts';
import { type Direction, evictionReasons, type MessageMemory, smallMessageBytes } from '../../common/memory/message-memory.ts';
import { connectionMemory } from '../../common/sockets/connection-memory.ts';
import { hangUp } from '../../common/sockets/hang-up.ts';
import { type CloseCode, closeCodes, closeFrame } from '../shared/close-codes.ts';
import type { WebSocketLimits } from '../shared/session-limits.ts';
import type { GuardedSession } from '../shared/session-rights.ts';
import { type FrameListener, FrameReader, textPing } from './frame-reader.ts';
import { type Hold, holds } from './holds.ts';
import type { KeepAlive, Pinged, SocketWatch } from './keep-alive.ts';
import { Outbox } from './outbox.ts';
import type { HeldSocket } from './read-ahead.ts';
import { isRenewal } from './renewal-frame.ts';

/** A socket waits for its turn after so many frames. Users are many, and send few frames each. */
const framesPerTurn = { user: 50, service: 500 };

/** With its last bytes. */
export type TooLargeMessage = Parameters<FrameListener['tooLarge']>[0];

/** What a producer, consumer or reader does with its socket. */
export interface SessionHandler {
  /** False: no message can be taken now. The handler holds the session, and releases it when that is over. */
  readonly isReady: boolean;
  /** A text message; the buffer is good until the call returns. */
  message(data: Buffer): void;
  /** The same for a binary one. */
  binaryMessage(data: Buffer): void;
  /** A message that was passed over, as it is larger than any that could be taken. */
  tooLargeMessage(message: TooLargeMessage): void;
  /** The client takes bytes again. */
  writable(): void;
  /** The session is over, whoever ended it. Called once. */
  closed(): void;
}

/** What a producer or consumer asks of its client's socket. */
export interface ClientSession extends GuardedSession {
  readonly isEnded: boolean;
  /** For what waits to be sent. It is closed with the session. */
  readonly memory: MemoryAccount;
  /** The client vanished without a close frame, perhaps because a message crashed it. */
  readonly wasCut: boolean;
  /** The client has ended it on purpose. */
  readonly wasClosedByClient?: boolean;

  /** False while too many bytes wait for the client; {@link SessionHandler.writable} tells when that is over. */
  readonly isWritable: boolean;
  /** Sends a text frame (octets, see octet-texts.ts) with this turn's write. */
  send(octets: string): void;
  /** The same as a binary frame. */
  sendBinary(octets: string): void;
  /** No message is taken from the client until {@link release}. Its pings are still answered. */
  hold(reason: Hold): void;
  release(reason: Hold): void;
}

/** What all sockets share. */
export interface SessionHost {
  readonly clock: Clock;
  readonly keepAlive: KeepAlive;
  readonly limits: WebSocketLimits;
  readonly memory: MessageMemory;
  readonly accounts: Accounts;
  readonly audit?: Pick<AuditLog, 'refused'>;
  /** The connection of a socket that was opened is gone. */
  gone(session: SessionSocket): void;
}

/** While a large message arrives, the client's pings wait behind it. It gets a pong this often. */
const progressMs = 1000;

/** One WebSocket: messages in, frames out (one write a turn), back-pressure both ways, keep-alive and exactly one end. */
export class SessionSocket implements ClientSession, FrameListener, Pinged, HeldSocket {
  readonly caller: Caller;
  readonly memory: MemoryAccount;
  wasCut = false;
  wasClosedByClient = false;
  isDismissed = false;
  usesTextPings = false;
  readonly #receiving: MemoryAccount;
  readonly #host: SessionHost;
  readonly #socket: Socket;
  readonly #outbox: Outbox;
  readonly #reader: FrameReader;
  #handler: SessionHandler | undefined;
  #renew: ((frame: Buffer) => void) | undefined;
  #watch: SocketWatch | undefined;
  #holds = 0;
  #framesCount = 0;
  /** Above 0 while the socket is read in spite of a hold. */
  #readAheadBytesMax = 0;
  #isEnded = false;
  /** Of what was sent, how much the client has read: told by its answers to pings. */
  #readBytes = 0;
  #isWriteRefused = false;
  /** Memory for the message that is coming in parts: taken, or waited for. */
  #receivingBytes = 0;
  #memoryWaiter: BudgetWaiter | undefined;
  #progressAtMs = 0;
  /** A close asked for before the handshake was complete. */
  #earlyClose: { code: CloseCode; reason: string } | undefined;

  constructor(host: SessionHost, socket: Socket, caller: Caller, tenant = '') {
    this.#host = host;
    this.#socket = socket;
    this.caller = caller;
    const client = { isPaused: () => this.isNotReadByUs, evict: (direction: Direction) => this.#evict(direction) };
    ({ receiving: this.#receiving, delivering: this.memory } = connectionMemory(host.memory, socket, tenant, client));
    this.#outbox = new Outbox({ sink: new TextOutput(socket), clock: host.clock, memory: this.memory, sent: () => this.#sent() });
    this.#reader = new FrameReader(this, host.limits.frameBytesMax);
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Whose share of the memory its messages take from now on. */
  chargeTo(tenant: string): void {
    this.#receiving.tenant = this.memory.tenant = tenant;
  }

  /** The handshake is complete: frames flow, first those in `head`, which came with it. A new token of the client's goes to `renew`. */
  open(handler: SessionHandler, head: Buffer, renew?: (frame: Buffer) => void): void {
    const socket = this.#socket;
    this.#renew = renew;
    this.#handler = handler;
    socket.setTimeout(0);
    socket.setNoDelay(true);
    onInput(socket, (bytes) => this.#received(bytes));
    socket.on('drain', () => this.#outbox.drained());
    // Without a close frame before it: the client was cut off.
    socket.on('end', () => {
      if (!this.#isEnded) this.destroy();
    });
    socket.on('close', () => this.#gone());
    this.#watch = this.#host.keepAlive.watch(this);
    this.#outbox.open();
    if (this.#holds !== 0) this.#stopReading();
    if (this.#earlyClose !== undefined) this.close(this.#earlyClose.code, this.#earlyClose.reason);
    else if (head.length > 0) this.#reader.push(head);
  }

  send(octets: string): void {
    if (this.#isEnded) return;
    this.#outbox.text(octets);
    this.#watchOutgoing();
  }

  sendBinary(octets: string): void {
    if (this.#isEnded) return;
    this.#outbox.binary(octets);
    this.#watchOutgoing();
  }

  get isWritable(): boolean {
    const { bytesWaiting } = this.#outbox;
    if (bytesWaiting < smallMessageBytes || bytesWaiting < this.#outgoingBytesMax) return true;
    this.#isWriteRefused = true;
    return false;
  }

  /** Where many clients are slow, little waits for each. */
  get #outgoingBytesMax(): number {
    return this.memory.available <= 0 ? smallMessageBytes : this.#host.limits.outgoingBytesMax;
  }

  hold(reason: Hold): void {
    if (this.#holds === 0 && this.#handler !== undefined) this.#stopReading();
    this.#holds |= reason;
  }

  release(reason: Hold): void {
    if ((this.#holds & reason) === 0) return;
    this.#holds &= ~reason;
    if (this.#holds !== 0 || this.#handler === undefined || this.#isEnded) return;
    // First what has come already; that may hold again.
    this.#reader.read();
    if (this.#isEnded) return;
    if (this.#holds === 0) {
      this.#readAheadBytesMax = 0;
      this.#host.keepAlive.readAhead.delete(this);
      this.#socket.resume();
    } else if (this.#readAheadBytesMax > 0) this.#answerWaitingPings();
  }

  /** Takes no message for so long. */
  pause(delayMs: number): void {
    if (delayMs <= 0) return;
    this.hold(holds.pace);
    this.#host.clock.after(delayMs, () => this.release(holds.pace));
  }

  probe(): void {
    this.#watch?.probe();
  }

  readAhead(bytesMax: number): void {
    if ((this.#holds & holds.client) !== 0) return;
    this.#readAheadBytesMax = (this.#holds & holds.memory) === 0 ? bytesMax : smallMessageBytes;
    this.#answerWaitingPings();
    if (this.#socket.isPaused()) this.#showLife();
  }

  /** While the client's pings are out of reach, an unsolicited pong (RFC 6455 section 5.5.3) shows that the broker is alive. */
  #showLife(): void {
    if (this.usesTextPings) this.send('pong');
    else this.pinged(Buffer.alloc(0));
  }

  #stopReading(): void {
    if (this.#isEnded) return;
    this.#socket.pause();
    this.#host.keepAlive.readAhead.add(this);
  }

  #received(bytes: Buffer): void {
    if (this.#isEnded) return;
    // A pause costs a busy producer several percent, so only the frames of one read count for it.
    if (this.caller.user === undefined) this.#framesCount = 0;
    if (this.#readAheadBytesMax === 0) this.#reader.push(bytes);
    else this.#reader.enqueue(bytes);
    if (this.#readAheadBytesMax > 0) this.#answerWaitingPings();
    if (this.#receivingBytes === 0 || this.#host.clock.monoMs() - this.#progressAtMs < progressMs) return;
    this.#progressAtMs = this.#host.clock.monoMs();
    this.#showLife();
  }

  #answerWaitingPings(): void {
    if (this.#isEnded) return;
    this.#reader.takePings((data, isText) => (isText ? this.#answerTextPing() : this.pinged(data)));
    if (this.#reader.waitingBytes < this.#readAheadBytesMax && (this.#holds & holds.client) === 0) this.#socket.resume();
    else this.#socket.pause();
  }

  #answerTextPing(): void {
    this.usesTextPings = true;
    this.send('pong');
  }

  /** What waits goes out first, then a close frame. What still comes is dropped; the connection is cut when the client does not hang up in time. */
  close(code: CloseCode, reason: string): void {
    this.#close(closeFrame(code, reason), { code, reason });
  }

  #close(frame: Buffer, asked: { code: CloseCode; reason: string } | undefined): void {
    if (this.#isEnded) return;
    if (this.#handler === undefined) {
      this.#earlyClose ??= asked;
      return;
    }
    this.#socket.write(this.#outbox.takeAll(), 'latin1');
    this.#end();
    hangUp(this.#socket, this.#host.clock, frame, this.#host.limits.closeMs);
  }

  /** Cuts the connection. */
  destroy(): void {
    this.wasCut ||= !this.#isEnded;
    this.#end();
    this.#socket.destroy();
  }

  /** The close is clean, so that it does not bring the client's messages closer to the dead-letter topic. */
  #evict(direction: Direction): void {
    this.#host.audit?.refused({ caller: this.caller, action: 'stay-connected' }, evicted);
    if (direction === 'receiving') this.close(closeCodes.policyViolation, evictionReasons.receiving);
    else {
      this.#end();
      this.#socket.destroy();
    }
  }

  ping(): void {
    this.#outbox.ping();
  }

  silent(): void {
    this.wasCut = true;
    this.close(closeCodes.policyViolation, 'pings were left unanswered');
  }

  get isNotReadByUs(): boolean {
    return (this.#holds & ~holds.client) !== 0;
  }

  get signsOfLife(): number {
    return this.#socket.bytesRead + this.#outbox.movesCount;
  }

  get sentBytes(): number {
    return this.#outbox.sentBytes;
  }

  get readBytes(): number {
    return this.#readBytes;
  }

  /** @internal For the reader of frames, as all below. */
  get isReady(): boolean {
    return !this.#isEnded && this.#holds === 0 && this.#handler?.isReady === true;
  }

  begins(bytes: number): boolean {
    if (this.#receivingBytes > 0) return this.#memoryWaiter === undefined;
    this.#receivingBytes = bytes;
    this.#progressAtMs = this.#host.clock.monoMs();
    if (this.#receiving.tryAcquire(bytes)) return true;
    this.hold(holds.memory);
    this.#memoryWaiter = this.#receiving.acquireThen(bytes, () => {
      this.#memoryWaiter = undefined;
      this.release(holds.memory);
    });
    return false;
  }

  text(message: Buffer): void {
    if (message.length === textPing.length && message.equals(textPing)) this.#answerTextPing();
    // The buffer is the reader's.
    else if (this.#renew !== undefined && isRenewal(message)) this.#renew(Buffer.from(message));
    else this.#handler?.message(message);
    this.#endMessage();
    this.#countFrame();
  }

  binary(message: Buffer): void {
    this.#handler?.binaryMessage(message);
    this.#endMessage();
    this.#countFrame();
  }

  tooLarge(message: TooLargeMessage): void {
    this.#handler?.tooLargeMessage(message);
    this.#endMessage();
  }

  closes(code: number | undefined, reason: string): void {
    // With 4000, a page has given up on a silent connection, and opens another.
    this.wasClosedByClient = !this.#isEnded && code !== 4000;
    this.#close(closeFrame(code, reason), undefined);
  }

  pinged(data: Buffer): void {
    if (this.#isEnded) return;
    this.#outbox.pong(data);
    this.#countFrame();
    this.#watchOutgoing();
  }

  /** The data are those of a ping of ours, or anything. */
  ponged(data: Buffer): void {
    const bytes = Number(data.toString('latin1'));
    if (bytes > this.#readBytes && bytes <= this.sentBytes) this.#readBytes = bytes;
  }

  #countFrame(): void {
    if (++this.#framesCount < framesPerTurn[this.caller.user === undefined ? 'service' : 'user']) return;
    this.#framesCount = 0;
    this.hold(holds.turn);
    const account = this.#host.accounts.of(this.caller, this.memory.tenant);
    void account.takeTurn(1).then(() => this.release(holds.turn));
  }

  #endMessage(): void {
    if (this.#receivingBytes === 0) return;
    const bytes = this.#receivingBytes;
    this.#receivingBytes = 0;
    if (this.#memoryWaiter === undefined) this.#receiving.release(bytes);
    this.#memoryWaiter?.cancel();
    this.#memoryWaiter = undefined;
  }

  /** Answers pile up because the client does not read: then its questions wait too. */
  #watchOutgoing(): void {
    if (this.#outbox.bytesWaiting >= this.#host.limits.outgoingBytesMax) this.hold(holds.client);
  }

  #sent(): void {
    if (!this.#isWriteRefused && (this.#holds & holds.client) === 0) return;
    if (this.#isEnded || this.#outbox.bytesWaiting > this.#outgoingBytesMax / 2) return;
    this.release(holds.client);
    if (!this.#isWriteRefused) return;
    this.#isWriteRefused = false;
    this.#handler?.writable();
  }

  #gone(): void {
    this.wasCut ||= !this.#isEnded;
    this.#end();
    this.#host.gone(this);
  }

  #end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#watch?.stop();
    this.#host.keepAlive.readAhead.delete(this);
    this.#endMessage();
    this.#outbox.takeAll();
    this.#handler?.closed();
    this.memory.close();
  }
}
