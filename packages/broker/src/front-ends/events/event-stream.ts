import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock, Timer } from '@daybook/runtime';
import { flushAtEndOfTurn } from '@daybook/runtime/internal';
import { type Audit, evicted } from '../../common/contract/audit.js';
import type { Caller } from '../../common/contract/topic.js';
import type { MemoryAccount } from '../../common/memory/fair-budget.js';
import { type MessageMemory, smallMessageBytes } from '../../common/memory/message-memory.js';
import { connectionMemory } from '../../common/sockets/connection-memory.js';
import type { UserConnection } from '../shared/connected-users.js';
import { closedEvent, retryField } from '../shared/event-request.js';
import { octets } from '../websocket/answer-frames.js';
import type { WebSocketLimits } from '../websocket/limits.js';
import type { ClientSession, SessionHandler } from '../websocket/session-socket.js';
import { EventTexts } from './event-texts.js';

export interface StreamHost {
  readonly clock: Clock;
  readonly memory: MessageMemory;
  readonly audit: Pick<Audit, 'refused'>;
  readonly limits: WebSocketLimits;
}

const heartbeat = ':\n\n';
/** A command may have 64 KiB. */
const idsPerCommandMax = 1000;
/** What waits for a client is written in pieces, so that the memory budget sees it move. */
const pieceBytes = 256 * 1024;

/** One response with server-sent events. It is the client of an ordinary reader, and acknowledges what it has written. */
export class EventStream implements ClientSession, UserConnection {
  readonly caller: Caller;
  readonly memory: MemoryAccount;
  readonly wasCut = false;
  isEnded = false;
  /** Called once, when it ends. */
  onEnded: (() => void) | undefined;
  handler: SessionHandler | undefined;
  readonly #host: StreamHost;
  readonly #socket: Socket;
  readonly #texts = new EventTexts();
  #response: ServerResponse | undefined;
  #unwritten = retryField;
  #chargedBytes = 0;
  #unacknowledged: string[] = [];
  #isScheduled = false;
  /** The connection has not taken the last write yet. */
  #isFull = false;
  #isWriteRefused = false;
  #timer: Timer | undefined;

  constructor(host: StreamHost, socket: Socket, caller: Caller, tenant: string) {
    this.#host = host;
    this.#socket = socket;
    this.caller = caller;
    const evict = (): void => {
      host.audit.refused({ caller, action: 'stay-connected' }, evicted);
      socket.destroy();
    };
    this.memory = connectionMemory(host.memory, socket, tenant, { isPaused: () => false, evict }).delivering;
    socket.once('close', this.#gone);
  }

  /** Events flow from now on. */
  begin(response: ServerResponse): void {
    if (this.#socket.destroyed) return;
    this.#response = response;
    response.on('drain', () => {
      this.#isFull = false;
      this.#flush();
    });
    if (this.isEnded) this.#finish(response);
    else this.#beat();
  }

  get isWritable(): boolean {
    const isWritable = this.#unwritten.length < smallMessageBytes;
    this.#isWriteRefused ||= !isWritable;
    return isWritable;
  }

  send(frame: string): void {
    if (this.isEnded) return;
    const messageId = EventTexts.messageIdOf(frame);
    if (messageId !== undefined) this.#unacknowledged.push(messageId);
    this.#write(this.#texts.of(frame));
    if (this.#texts.isIdTooLong) this.close(0, 'the topic has gained many partitions or segments: connect again');
    else if (this.#texts.isAtEnd) this.#end();
  }

  /** Its reader has text frames. */
  sendBinary(): void {}

  /** Acknowledgements wait for as long as the handler is not ready. */
  hold(): void {}

  release(): void {
    if (this.#unacknowledged.length > 0) this.#write('');
  }

  /** A client that has gone answers with a reset. */
  probe(): void {
    if (this.#unwritten === '') this.#write(heartbeat);
  }

  close(_code: number, reason: string): void {
    this.#write(octets(closedEvent(reason)));
    this.#end();
  }

  /** For a stream that is refused: the connection carries the refusal, and perhaps further requests. */
  abandon(): void {
    this.#socket.off('close', this.#gone);
    this.#gone();
  }

  #beat(): void {
    this.#timer = this.#host.clock.after(this.#host.limits.pingMs, () => this.#beat());
    this.#write(this.#unwritten === '' ? heartbeat : '');
  }

  #write(text: string): void {
    if (this.isEnded) return;
    this.#unwritten += text;
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    flushAtEndOfTurn(this.#host.clock, () => {
      this.#isScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    const response = this.#response;
    if (response === undefined || this.#socket.destroyed || response.writableEnded) return;
    while (!this.#isFull && this.#unwritten !== '') {
      this.#isFull = !response.write(this.#unwritten.slice(0, pieceBytes), 'latin1');
      this.#unwritten = this.#unwritten.slice(pieceBytes);
    }
    this.#charge(this.#unwritten.length + (this.#isFull ? response.writableLength : 0));
    if (this.isEnded) return void this.#finish(response);
    if (this.#unwritten !== '') return;
    while (this.#unacknowledged.length > 0 && this.handler?.isReady)
      this.handler.message(Buffer.from(JSON.stringify({ messageIds: this.#unacknowledged.splice(0, idsPerCommandMax) })));
    if (!this.#isWriteRefused) return;
    this.#isWriteRefused = false;
    this.handler?.writable();
  }

  #charge(bytes: number): void {
    const change = bytes - this.#chargedBytes;
    this.#chargedBytes = bytes;
    if (change > 0) this.memory.take(change);
    else if (change < 0) this.memory.release(-change);
  }

  #end(): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.#timer?.cancel();
    this.#unacknowledged = [];
    // The reader may be in the middle of a delivery.
    this.#host.clock.endOfTurn(() => this.handler?.closed());
    this.onEnded?.();
  }

  /** A client that does not take the rest in time is cut off, and resumes at its last complete event. */
  #finish(response: ServerResponse): void {
    this.#timer?.cancel();
    this.#timer = this.#host.clock.after(this.#host.limits.closeMs, () => this.#socket.destroy());
    response.end(this.#unwritten, 'latin1');
    this.#unwritten = '';
  }

  readonly #gone = (): void => {
    this.#end();
    this.#timer?.cancel();
    this.#unwritten = '';
    this.memory.close();
  };
}
