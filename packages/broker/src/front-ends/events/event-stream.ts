import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock, Timer } from '@daybook/runtime';
import { flushAtEndOfTurn } from '@daybook/runtime/internal';
import type { AuditLog } from '../../cluster/audit/audit-log.ts';
import type { UserConnection } from '../../common/contract/accounts.ts';
import { evicted } from '../../common/contract/audit.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { MemoryAccount } from '../../common/memory/fair-budget.ts';
import { type MessageMemory, smallMessageBytes } from '../../common/memory/message-memory.ts';
import { connectionMemory } from '../../common/sockets/connection-memory.ts';
import { closedEvent, retryField } from '../shared/event-request.ts';
import { octets } from '../shared/octet-texts.ts';
import type { WebSocketLimits } from '../shared/session-limits.ts';

export interface StreamHost {
  readonly clock: Clock;
  readonly memory: MessageMemory;
  readonly audit: Pick<AuditLog, 'refused'>;
  readonly limits: WebSocketLimits;
}

const heartbeat = ':\n\n';
const gapEvent = 'event: gap\ndata: {}\n\n';
/** What waits for a client is written in pieces, so that the memory budget sees it move. */
const pieceBytes = 256 * 1024;

/** The body of one response with server-sent events: one write for each turn, back-pressure, heartbeats and one end. */
export class EventStream implements UserConnection {
  readonly caller: Caller;
  readonly memory: MemoryAccount;
  isEnded = false;
  /** Called once, when it ends. */
  onEnded: (() => void) | undefined;
  /** What writes its events. It is told when the connection has taken all of them, and when there is room again. */
  reader: { written(): void; writable(): void; close(): void } | undefined;
  readonly #host: StreamHost;
  readonly #socket: Socket;
  #response: ServerResponse | undefined;
  #unwritten = retryField;
  #chargedBytes = 0;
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

  /** Several partitions may report the same gap. */
  sendGap(): void {
    if (!this.#unwritten.endsWith(gapEvent)) this.send(gapEvent);
  }

  /** A client that has gone answers with a reset. */
  probe(): void {
    if (this.#unwritten === '') this.send(heartbeat);
  }

  close(_code: number, reason: string): void {
    this.send(octets(closedEvent(reason)));
    this.end();
  }

  /** For a stream that is refused: the connection carries the refusal, and perhaps further requests. */
  abandon(): void {
    this.#socket.off('close', this.#gone);
    this.#gone();
  }

  #beat(): void {
    this.#timer = this.#host.clock.after(this.#host.limits.pingMs, () => this.#beat());
    this.send(this.#unwritten === '' ? heartbeat : '');
  }

  /** Takes octets: see octet-texts.ts. */
  send(text: string): void {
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
    if (this.isEnded) {
      this.#finish(response);
      return;
    }
    if (this.#unwritten !== '') return;
    this.reader?.written();
    if (!this.#isWriteRefused) return;
    this.#isWriteRefused = false;
    this.reader?.writable();
  }

  #charge(bytes: number): void {
    const change = bytes - this.#chargedBytes;
    this.#chargedBytes = bytes;
    if (change > 0) this.memory.take(change);
    else if (change < 0) this.memory.release(-change);
  }

  end(): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.#timer?.cancel();
    // The reader may be in the middle of a delivery.
    this.#host.clock.endOfTurn(() => this.reader?.close());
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
    this.end();
    this.#timer?.cancel();
    this.#unwritten = '';
    this.memory.close();
  };
}
