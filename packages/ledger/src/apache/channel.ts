import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { RegisteredBookie } from '@daybook/metadata';
import { type BookieCode, bookkeeper, protoErrors } from '@daybook/proto';
import type { Clock, DaybookError } from '@daybook/runtime';
import { flushAtEndOfTurn } from '@daybook/runtime/internal';
import type { CertificateFiles } from '@daybook/runtime/real';
import { PatienceTimer } from '../base/patience-timer.ts';
import { bookieAccessErrors } from '../bookies/bookie-access-errors.ts';

export interface ChannelOptions {
  clock: Clock;
  bookie: RegisteredBookie;
  /** Whether the metadata store still has this bookie at this address, with these disks. */
  isCurrent(): Promise<boolean>;
  certificates: Pick<CertificateFiles, 'current'> | undefined;
  timeoutMs: number;
  onRefused(reason: DaybookError): void;
}

export interface Call {
  readonly operation: keyof typeof bookkeeper.operation;
  readonly body: Omit<bookkeeper.Request, 'header'>;
  readonly isHighPriority?: boolean;
  /** For requests that a healthy bookie may leave pending. This timeout does not close the connection. */
  readonly waitMs?: number;
}

export interface Reply {
  readonly code: BookieCode;
  readonly response?: bookkeeper.Response;
}

interface Pending {
  readonly call: Call;
  readonly deadlineMs: number;
  readonly done: (reply: Reply) => void;
}

/** The default `nettyMaxFrameSizeBytes`. A bookie closes the connection on a frame above its limit. */
export const apacheFrameBytesDefault = 5 * 1024 * 1024;
const startTlsId = 0;

/** One protocol v3 connection. A failure completes every pending call, and the next call reconnects. */
export class Channel {
  readonly #o: ChannelOptions;
  readonly #timer: PatienceTimer;
  #pending = new Map<number, Pending>();
  #unsent: Buffer[] = [];
  #nextId = startTlsId + 1;
  #socket: Socket | undefined;
  #state: 'idle' | 'connecting' | 'requesting TLS' | 'ready' | 'closed' = 'idle';

  constructor(options: ChannelOptions) {
    this.#o = options;
    this.#timer = new PatienceTimer(options.clock, options.timeoutMs / 10, this);
  }

  get isWaiting(): boolean {
    return this.#pending.size > 0;
  }

  /** Calls `done` exactly once, and never synchronously. */
  send(call: Call, done: (reply: Reply) => void): void {
    const { clock, timeoutMs } = this.#o;
    if (this.#state === 'closed') {
      clock.endOfTurn(() => done({ code: 'UNAVAILABLE' }));
      return;
    }
    const id = this.#nextId++;
    this.#pending.set(id, { call, done, deadlineMs: clock.monoMs() + (call.waitMs ?? timeoutMs) });
    if (this.#unsent.push(frameOf(id, call)) === 1) flushAtEndOfTurn(clock, () => this.#flush());
    this.#timer.start();
  }

  call(call: Call): Promise<Reply> {
    return new Promise((resolve) => this.send(call, resolve));
  }

  close(): void {
    this.#state = 'closed';
    this.#fail('UNAVAILABLE');
  }

  /** @internal For the timer. */
  judge(nowMs: number): void {
    const expired = [...this.#pending].filter(([, { deadlineMs }]) => deadlineMs <= nowMs);
    if (expired.some(([, { call }]) => call.waitMs === undefined || this.#state !== 'ready')) this.#fail('TIMEOUT');
    else for (const [id, { done }] of expired) if (this.#pending.delete(id)) done({ code: 'TIMEOUT' });
  }

  #flush(): void {
    if (this.#unsent.length === 0) return;
    if (this.#state === 'idle') this.#connect();
    if (this.#state === 'ready') this.#socket?.write(Buffer.concat(this.#unsent.splice(0)));
  }

  #connect(): void {
    const { bookie, certificates } = this.#o;
    const socket = connect({ ...endpointOf(bookie), noDelay: true, keepAlive: true, keepAliveInitialDelay: 10_000 });
    this.#use(socket);
    socket.once('connect', () => {
      // An Apache bookie that offers TLS accepts plain connections too, unless it sets onlySecureClientsAllowed.
      if (!bookie.isEncrypted || certificates === undefined) {
        void this.#confirmIdentity(socket);
        return;
      }
      this.#state = 'requesting TLS';
      socket.write(frameOf(startTlsId, { operation: 'START_TLS', body: { startTLSRequest: {} } }));
    });
  }

  #startTls(plain: Socket, code: BookieCode): void {
    const { bookie, certificates, onRefused } = this.#o;
    const refused = (detail: string) => onRefused(bookieAccessErrors.BAD_CERTIFICATE(bookie.bookieId, detail));
    if (code !== 'OK') {
      refused(`it responded to START_TLS with ${code}`);
      this.#fail('UNAVAILABLE');
      return;
    }
    const { host } = endpointOf(bookie);
    const socket = connectTls({ ...certificates?.current, socket: plain, host, ...(isIP(host) === 0 && { servername: host }) });
    this.#use(socket);
    socket.on('error', ({ message }) => /certificate|SSL|TLS/i.test(message) && refused(message));
    socket.once('secureConnect', () => void this.#confirmIdentity(socket));
  }

  /**
   * The protocol cannot name disks (rule "a request names the disks it means"). But a bookie stores its cookie before
   * it listens, so a cookie that is unchanged after connecting rules out a formatted bookie at the other end.
   */
  async #confirmIdentity(socket: Socket): Promise<void> {
    const isCurrent = await this.#o.isCurrent().catch(() => false);
    if (this.#socket !== socket) return;
    if (!isCurrent) return this.#fail('UNAVAILABLE');
    this.#state = 'ready';
    this.#flush();
  }

  #use(socket: Socket): void {
    this.#socket = socket;
    this.#state = 'connecting';
    const frames = new bookkeeper.FrameSplitter();
    socket.on('error', () => undefined); // `close` follows.
    socket.on('close', () => this.#socket === socket && this.#disconnected());
    socket.on('data', (chunk: Buffer) => {
      frames.push(chunk);
      try {
        for (let frame = frames.next(); frame !== undefined && this.#socket === socket; frame = frames.next())
          this.#received(socket, bookkeeper.decodeResponse(frame));
      } catch (error) {
        if (!protoErrors.FRAME_MALFORMED.is(error)) throw error;
        socket.destroy();
      }
    });
  }

  #received(socket: Socket, response: bookkeeper.Response): void {
    const { txnId, operation } = response.header;
    const code = bookkeeper.codeOfStatus(response.status);
    const pending = this.#pending.get(txnId);
    if (this.#state === 'requesting TLS') this.#startTls(socket, code);
    else if (this.#state !== 'ready' || (pending !== undefined && bookkeeper.operation[pending.call.operation] !== operation))
      this.#fail('UNAVAILABLE');
    else if (this.#pending.delete(txnId)) pending?.done({ code, response });
  }

  /** A bookie gives no reason for closing a connection, so this names the likely ones. */
  #disconnected(): void {
    const { bookie, certificates, onRefused } = this.#o;
    if (this.#state === 'ready' && this.isWaiting) {
      const bytes = [...this.#pending.values()].reduce((most, { call }) => Math.max(most, call.body.addRequest?.body.length ?? 0), 0);
      if (bytes > apacheFrameBytesDefault - 128) onRefused(bookieAccessErrors.ENTRY_REFUSED(bookie.bookieId, bytes));
      else if (bookie.isEncrypted && certificates === undefined) onRefused(bookieAccessErrors.NO_CERTIFICATE(bookie.bookieId));
    }
    this.#fail('UNAVAILABLE');
  }

  #fail(code: 'UNAVAILABLE' | 'TIMEOUT'): void {
    const pending = this.#pending;
    this.#socket?.destroy();
    this.#socket = undefined;
    if (this.#state !== 'closed') this.#state = 'idle';
    this.#pending = new Map();
    this.#unsent = [];
    this.#timer.stop();
    for (const { done } of pending.values()) done({ code });
  }
}

function frameOf(txnId: number, { operation, body, isHighPriority }: Call): Buffer {
  const header = { version: 3, operation: bookkeeper.operation[operation], txnId, priority: isHighPriority ? bookkeeper.highPriority : 0 };
  return bookkeeper.encodeRequest({ header, ...body });
}

function endpointOf({ address }: RegisteredBookie): { host: string; port: number } {
  const colon = address.lastIndexOf(':');
  return { host: address.slice(0, colon).replace(/^\[|\]$/g, ''), port: Number(address.slice(colon + 1)) };
}
