import { ClientError } from '../base/errors.js';
import { type Attachment, Origins, originNoticeIn } from '../base/origins.js';
import { within } from '../base/time-limit.js';
import type { CallOptions, ConnectionEvent } from '../base/types.js';
import type { Brokers } from './brokers.js';
import type { Socket } from './socket.js';
import { isRenewalAnswer, TokenRenewal } from './token-renewal.js';

/** A consumer, reader or table view. Its message ids are valid only in their origin: one cluster, and one incarnation of a topic. */
export interface Receiver {
  /** Where a reader resumes. A reader whose origin has changed gets a new connection. */
  position?(): string;
  /** Earlier message ids are invalid. Precedes {@link ConnectionUser.opened}. */
  forgetIds(): void;
}

/** What a producer, consumer or reader does with its connection. */
export interface ConnectionUser {
  /** As `producer of orders`. */
  readonly name: string;
  /** What the socket is for, from `/ws/` on, with a query; asked for each new one. */
  path(): string;
  /** What has to be done before a socket is opened. */
  prepare?(): Promise<void>;
  /** Set by those that hold message ids. */
  readonly receiver?: Receiver;
  opened(socket: Socket): void;
  /** False: it still waits for something on the open socket, and calls {@link Connection.release} when that has come. */
  isReady?(): boolean;
  message(data: string | Uint8Array): void;
  /** It broke, or the broker closed it. True: the user knows why, and goes on with a new one, whatever the reason was. */
  lost(error: ClientError): boolean;
  /** A try failed, and there was no connection yet for as long as calls wait for the first one. */
  unreachable(error: ClientError): void;
  /** There will be no other connection. */
  ended(error: ClientError): void;
}

const retryMinMs = 100;
const retryMaxMs = 5_000;
/** The first try after a loss comes within this: not from all clients at once. */
const spreadMs = 50;
/** A connection that lived for less was no success. */
const livedMs = 1_000;
/** So long the broker may keep our place for a session of ours that broke. */
const placeTakenMs = 60_000;
const closeMaxMs = 3_000;
/** Each time that nothing was heard for so long the next socket gets twice as much: a large message may have been on its way over a slow network. */
const silentMinMs = 7_000;
const silentMaxMs = 120_000;
/** A broker may wait for two seconds itself, for a topic that changes hands. */
const handshakeMs = 5_000;

/** Keeps one WebSocket open: after a loss it makes another one, with another broker if there is one, until it is closed or a broker says no for good. */
export class Connection {
  #socket: Socket | undefined;
  readonly #brokers: Brokers;
  readonly #user: ConnectionUser;
  readonly #begunMs = performance.now();
  #hasWorked = false;
  /** When a connection, or a try to make one, ended without a word. */
  #brokeMs = Number.NEGATIVE_INFINITY;
  #failuresCount = 0;
  /** By which the broker knows that a new connection takes the place of the one before, which it may still hold for alive. */
  readonly #key = randomName();
  #number = 0;
  readonly #origins = new Origins();
  #isRestarting = false;
  #silentMaxMs = silentMinMs;
  #end: ClientError | undefined;
  #lastError: ClientError | undefined;
  #wake: () => void = () => undefined;
  #waiting: { resolve(): void; reject(error: ClientError): void }[] = [];
  readonly #over: Promise<void>;

  constructor(brokers: Brokers, user: ConnectionUser) {
    this.#brokers = brokers;
    this.#user = user;
    // In a moment: its user is not complete yet.
    this.#over = Promise.resolve().then(() => this.#keepOpen());
  }

  /** Undefined while there is none. */
  get socket(): Socket | undefined {
    return this.#socket;
  }

  /** Why nothing moves, for errors of calls that waited in vain. */
  get trouble(): string {
    return this.#socket === undefined && this.#lastError !== undefined ? ` (${this.#lastError.message})` : '';
  }

  /** Resolves once there is a connection, and its user is ready; rejects when the broker says no, or none can be reached. */
  ready(options: CallOptions = {}): Promise<void> {
    const opened = new Promise<void>((resolve, reject) => {
      if (this.#end !== undefined) reject(this.#end);
      else if (this.#isReady) resolve();
      else this.#waiting.push({ resolve, reject });
    });
    const text = () => `the ${this.#user.name} ${this.#socket === undefined ? 'has no connection' : 'is not ready'} yet${this.trouble}`;
    return within(opened, { timeoutMs: this.#brokers.timeoutMs, ...options }, text);
  }

  get #isReady(): boolean {
    return this.#socket !== undefined && this.#user.isReady?.() !== false;
  }

  /** Whoever waits in {@link ready} may go on, if it is. */
  release(): void {
    if (this.#isReady) for (const { resolve } of this.#waiting.splice(0)) resolve();
  }

  /** Replaces the socket by a new one. */
  restart(): void {
    this.#isRestarting = this.#socket !== undefined;
    this.#socket?.close();
    this.#socket = undefined;
    this.#wake();
  }

  /** Resolves when the socket is gone. What was handed to it before is sent. */
  async close(): Promise<void> {
    this.#end ??= new ClientError('CLOSED', `the ${this.#user.name} was closed`);
    for (const { reject } of this.#waiting.splice(0)) reject(this.#end);
    this.restart();
    // One that is being opened closes by itself.
    if (this.#isRestarting) await within(this.#over, { timeoutMs: closeMaxMs }, () => 'no broker responds').catch(() => undefined);
  }

  async #keepOpen(): Promise<void> {
    while (this.#end === undefined) {
      const url = this.#brokers.nextForSocket(this.#failuresCount);
      const { error, wasOpen } = await this.#useOne(url);
      if (this.#end !== undefined) return;
      if (this.#isRestarting) {
        this.#isRestarting = false;
        continue;
      }
      this.#lastError = error;
      const goesOn = wasOpen ? this.#user.lost(error) || !isFinal(error) : this.#isPassing(error);
      if (!goesOn) return this.#ended(error, url);
      this.#tell(wasOpen ? 'lost' : 'failed', url, error);
      if (!wasOpen) this.#failed(error);
      await this.#pause();
    }
  }

  /** From the handshake to the end of the socket. */
  async #useOne(url: string): Promise<{ error: ClientError; wasOpen: boolean }> {
    let socket: Socket;
    let openedMs = Number.POSITIVE_INFINITY;
    let renewal: TokenRenewal | undefined;
    try {
      await this.#user.prepare?.();
      const token = await this.#brokers.token();
      const { WebSocket } = this.#brokers.options;
      const opened = (open: Socket, attachment: Attachment | undefined) => {
        openedMs = performance.now();
        if (token !== undefined && this.#brokers.hasNewTokens && !open.isShared) renewal = new TokenRenewal(open, token, () => this.#brokers.token());
        if (this.#end === undefined) this.#opened(open, url, attachment);
        else open.close();
      };
      const message = (data: string | Uint8Array) => {
        if (!isRenewalAnswer(data)) this.#received(data, url);
      };
      const { receiver } = this.#user;
      const resumption = receiver && this.#origins.resumption(receiver.position?.());
      const path = this.#user.path();
      socket = await this.#brokers.openSocket(url, {
        url: `${url}${path}&session=${this.#key}.${this.#number++}${resumption?.query ? `&${resumption.query}` : ''}`,
        resumeCommands: resumption?.commands,
        token,
        // The broker first loads every topic that matches.
        timeoutMs: /[?&]topicsPattern=/.test(path) ? Math.max(handshakeMs, this.#brokers.timeoutMs) : handshakeMs,
        silentMaxMs: this.#silentMaxMs,
        WebSocket,
        opened,
        message,
      });
    } catch (error) {
      this.#failuresCount++;
      const known = error instanceof ClientError ? error : new ClientError('UNREACHABLE', String(error), undefined, { cause: error });
      if (!known.message.includes(ownerLost)) this.#brokers.failed(url);
      if (known.code === 'UNREACHABLE') this.#brokeMs = performance.now();
      return { error: known, wasOpen: false };
    }
    const { code, reason, isSilent } = await socket.closed;
    renewal?.stop();
    if (isSilent) this.#silentMaxMs = Math.min(silentMaxMs, 2 * this.#silentMaxMs);
    this.#socket = undefined;
    this.#brokeMs = performance.now();
    if (this.#brokeMs - openedMs > livedMs) this.#failuresCount = 0;
    else this.#failuresCount++;
    if (code !== normalEnd && !reason.includes(ownerLost)) this.#brokers.failed(url);
    return {
      error: new ClientError('CLOSED', `the broker closed the ${this.#user.name} (${code}): ${reason || 'no reason given'}`, code),
      wasOpen: true,
    };
  }

  #opened(socket: Socket, url: string, attachment: Attachment | undefined): void {
    const { receiver } = this.#user;
    this.#socket = socket;
    this.#hasWorked = true;
    this.#brokers.worked(url);
    this.#origins.attached(attachment);
    if (attachment?.isReset) {
      if (receiver?.position !== undefined) return void this.#readAgain(url);
      receiver?.forgetIds();
      socket.send('{"type":"confirmReset"}');
    }
    this.#user.opened(socket);
    this.release();
    if (attachment?.isReset) this.#tell('reset', url);
    this.#tell('connected', url);
  }

  #received(data: string | Uint8Array, url: string): void {
    const isReader = this.#user.receiver?.position !== undefined;
    if (isReader && this.#socket === undefined) return;
    if (data === gapNotice) return void this.#tell('gap', url);
    const notice = originNoticeIn(data);
    if (notice === undefined) return void this.#user.message(data);
    this.#origins.add(notice.origin);
    if (!notice.isReset) return;
    // A consumer also gets a reset notice for the partition.
    if (isReader) this.#readAgain(url);
    else this.#tell('reset', url);
  }

  /** A position in one segment also means that its ancestors were read, so no part of a reader's position is kept. */
  #readAgain(url: string): void {
    this.#origins.clear();
    this.#user.receiver?.forgetIds();
    this.restart();
    this.#tell('reset', url);
  }

  /** Calls that wait for the first connection are told once every broker was tried, later ones go on waiting. */
  #failed(error: ClientError): void {
    if (this.#hasWorked || performance.now() - this.#begunMs < this.#brokers.connectTimeoutMs) return;
    if (this.#failuresCount < this.#brokers.urls.length) return;
    for (const { reject } of this.#waiting.splice(0)) reject(error);
    this.#user.unreachable(error);
  }

  #ended(error: ClientError, url: string): void {
    this.#end = error;
    for (const { reject } of this.#waiting.splice(0)) reject(error);
    this.#user.ended(error);
    this.#tell('ended', url, error);
  }

  /** Whether another try may do better. */
  #isPassing({ code, message, status = 0 }: ClientError): boolean {
    const hadPlaceLately = performance.now() - this.#brokeMs < placeTakenMs;
    const hasNewToken = this.#hasWorked && this.#brokers.hasNewTokens;
    return (
      code === 'UNREACHABLE' ||
      code === 'TIMEOUT' ||
      status === 429 ||
      status >= 500 ||
      (status === 409 && hadPlaceLately && !message.includes(producerReplaced)) ||
      (status === 401 && hasNewToken)
    );
  }

  /** Longer each time, once every broker was tried. */
  #pause(): Promise<void> {
    const round = Math.floor(this.#failuresCount / this.#brokers.urls.length);
    const delayMs = round === 0 ? Math.random() * spreadMs : Math.min(retryMaxMs, retryMinMs * 2 ** (round - 1)) * (0.5 + Math.random() / 2);
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, delayMs);
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  #tell(kind: ConnectionEvent['kind'], url: string, error?: ClientError): void {
    this.#brokers.options.onConnection?.({ kind, of: this.#user.name, url, ...(error === undefined ? {} : { error }) });
  }
}

const normalEnd = 1000;
const gapNotice = '{"gap":true}';
/** A broker that puts this code in a reason works. Another one may be the lost broker, which would cost a whole timeout. */
const ownerLost = 'OWNER_UNAVAILABLE';
/** Pulsar's text for an exclusive producer that another has replaced. */
const producerReplaced = 'Topic epoch has already moved';

export function randomName(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(12)), (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** Close codes by which a broker says that coming back is pointless: what it was sent cannot be read, or Daybook's own from 4000 on. */
function isFinal({ status = 0 }: ClientError): boolean {
  return status === 1003 || status === 1007 || status === 1009 || status >= 4000;
}
