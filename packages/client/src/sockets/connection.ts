import { ClientError, isTransient } from '../base/errors.ts';
import type { HandleStatus } from '../base/handle.ts';
import { type Attachment, Origins, originNoticeIn } from '../base/origins.ts';
import { refusalOf } from '../base/refusal.ts';
import { within } from '../base/time-limit.ts';
import type { CallOptions, ConnectionEvent } from '../base/types.ts';
import { fullTopicName } from '../base/url.ts';
import type { Brokers } from './brokers.ts';
import type { Socket } from './channel.ts';
import { type Multiplexer, randomName } from './multiplexer.ts';
import { userOf } from './token-source.ts';
import type { Ending } from './web-socket.ts';

/** A consumer, reader or table view. Its message ids are valid only in their origin: one cluster, and one incarnation of a topic. */
export interface Receiver {
  /** Set if it has origins before its first connection. The connection keeps them up to date. */
  readonly origins?: Origins;
  /** Where a reader resumes. A reader whose origin has changed gets a new connection. */
  position?(): string;
  /** Earlier message ids are invalid. Precedes {@link ConnectionUser.opened}. */
  forgetIds(): void;
}

/** What a producer, consumer or reader does with its connection. */
export interface ConnectionUser {
  /** As `producer of orders`. */
  readonly name: string;
  /** Gets the connection's state, and the events `gap` and `reset`. */
  readonly status?: HandleStatus;
  /** What its token has to grant. */
  readonly topics: readonly string[];
  /** What the socket is for, from `/ws/` on, with a query; asked for each new one. */
  path(): string;
  /** What has to be done before a socket is opened, if anything. */
  prepare?(closing: AbortSignal): Promise<void> | undefined;
  /** The next socket is opened with this token. Precedes {@link path} and {@link Receiver.position}. */
  opening?(token: string | undefined): void;
  /** The token is for another user of the application. Precedes {@link opening}. */
  userChanged?(): void;
  /** Set by those that hold message ids. */
  readonly receiver?: Receiver;
  opened(socket: Socket): void;
  /** False: it still waits for something on the open socket, and calls {@link Connection.release} when that has come. */
  isReady?(): boolean;
  message(data: string | Uint8Array): void;
  /** It broke, or the broker closed it. True: the user knows why, and goes on with a new one, whatever the reason was. */
  lost(error: ClientError): boolean;
  /** An attempt to connect has failed, and another follows. */
  refused?(error: ClientError): void;
  /** A try failed, and there was no connection yet for as long as calls wait for the first one. `wasAwaited`: a call of `ready` has failed. */
  unreachable(error: ClientError, wasAwaited: boolean): void;
  /** There will be no other connection. */
  ended(error: ClientError): void;
}

const retryMinMs = 100;
/** Short, so that all clients are back soon after a broker is. */
const retryMaxMs = 2_000;
/** After about two minutes of failures, the pauses may be longer. */
const eagerRoundsCount = 80;
const lateRetryMaxMs = 5_000;
/** The first try after a loss comes within this, or what the broker has asked for: not from all clients at once. */
const spreadMsMin = 50;
/** Retries reuse a token for so long, unless it may be why they failed. */
const tokenReuseMs = 10_000;
/** A connection that lived for less was no success. */
const livedMs = 1_000;
/** So long the broker may keep our place for a session of ours that broke. */
const placeTakenMs = 60_000;
/** A broker may wait for two seconds itself, for a topic that changes hands. For slow links, it doubles twice after timeouts. */
const handshakeMs = 5_000;

/** How an attempt has ended. */
interface Outcome {
  readonly error: ClientError;
  readonly wasOpen?: boolean;
  readonly spreadMs?: number;
}

/** Keeps one channel open: after a loss it makes another one, with another broker if there is one, until it is closed or a broker says no for good. */
export class Connection {
  #socket: Socket | undefined;
  readonly #brokers: Brokers;
  readonly #user: ConnectionUser;
  readonly #multiplexer: Multiplexer;
  readonly #topics: readonly string[];
  readonly #closing = new AbortController();
  /** Also while it opens or closes. */
  #channel: Socket | undefined;
  readonly #begunMs = performance.now();
  #hasWorked = false;
  /** When a connection, or a try to make one, ended without a word. */
  #brokeMs = Number.NEGATIVE_INFINITY;
  #failuresCount = 0;
  #timeoutsCount = 0;
  /** By which the broker knows that a new connection takes the place of the one before, which it may still hold for alive. */
  readonly #key = randomName();
  #number = 0;
  readonly #origins: Origins;
  /** Whom the last token was for, if it was a user token. */
  #tokenUser: string | undefined;
  #userChangesCount = 0;
  #isRestarting = false;
  #rest: { readonly over: Promise<void>; end(): void } | undefined;
  #end: ClientError | undefined;
  #lastError: ClientError | undefined;
  #waiting: { resolve(): void; reject(error: ClientError): void }[] = [];
  readonly #over: Promise<void>;

  constructor(brokers: Brokers, user: ConnectionUser) {
    this.#brokers = brokers;
    this.#user = user;
    this.#origins = user.receiver?.origins ?? new Origins();
    this.#multiplexer = brokers.join();
    this.#topics = user.topics.map(fullTopicName);
    brokers.tokens.uses.add(this.#topics);
    // In a moment: its user is not complete yet.
    this.#over = Promise.resolve()
      .then(() => this.#keepOpen())
      .finally(() => {
        brokers.tokens.uses.delete(this.#topics);
        brokers.leave();
      });
  }

  /** Undefined while there is none. */
  get socket(): Socket | undefined {
    return this.#socket;
  }

  /** Why nothing moves, for errors of calls that waited in vain. */
  get trouble(): string {
    return this.#socket === undefined && this.#lastError !== undefined ? ` (${this.#lastError.message})` : '';
  }

  /** Stands for the application's user whose call is being made. Another connection may have learned of a change first. */
  caller(): number {
    this.#brokers.tokens.checkUser();
    if (this.#channel === undefined && this.#tokenUser !== undefined) this.#changeUser(this.#brokers.tokenUser);
    return this.#userChangesCount;
  }

  /** Resolves once there is a connection, and its user is ready; rejects when the broker says no, or none can be reached. */
  ready(options: CallOptions = {}): Promise<void> {
    this.wake();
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
    if (!this.#isReady) return;
    for (const { resolve } of this.#waiting.splice(0)) resolve();
    this.#user.status?.enter('connected');
  }

  abandoned(error: ClientError): void {
    console.error(error.message);
    this.#user.status?.emit('abandoned', error);
    this.#tell('abandoned', this.#multiplexer.nextUrl(0), error);
  }

  /** Makes no further attempt until {@link wake} or {@link ready}. */
  rest(): void {
    let end = (): void => {};
    const over = new Promise<void>((resolve) => {
      end = resolve;
    });
    this.#rest = { over, end };
  }

  wake(): void {
    this.#rest?.end();
    this.#rest = undefined;
  }

  /** Replaces the socket by a new one. */
  restart(): void {
    const socket = this.#socket;
    this.#isRestarting ||= socket !== undefined;
    this.#socket = undefined;
    socket?.close();
    this.#user.status?.enter('reconnecting');
  }

  /** Resolves when the socket is gone. What was handed to it before is sent, and an attempt in progress is given up. */
  async close(): Promise<void> {
    this.#end ??= new ClientError('CLOSED', `the ${this.#user.name} was closed`);
    this.#rejectWaiting(this.#end);
    this.#socket = undefined;
    this.#closing.abort();
    this.wake();
    this.#channel?.close();
    this.#user.status?.enter('closed');
    if (this.#channel !== undefined) await this.#over;
  }

  async #keepOpen(): Promise<void> {
    for (let tokenAgeMsMax = 0; this.#end === undefined;) {
      const url = this.#multiplexer.nextUrl(this.#failuresCount);
      const { error, wasOpen = false, spreadMs = 0 } = await this.#attempt(url, tokenAgeMsMax);
      if (this.#end !== undefined) return;
      tokenAgeMsMax = wasOpen || error.status === 401 || error.status === 409 ? 0 : tokenReuseMs;
      if (this.#isRestarting) {
        this.#isRestarting = false;
        continue;
      }
      // The token may have expired while the attempt waited, so only a second refusal counts.
      const needsNewToken = error.status === 401 && this.#lastError?.status !== 401;
      this.#lastError = error;
      const goesOn = wasOpen ? this.#user.lost(error) || !isFinal(error) : this.#isPassing(error);
      if (!goesOn) return this.#ended(error, url);
      this.#user.status?.enter('reconnecting', error.code === 'CLOSED' ? new ClientError('INTERRUPTED', error.message, error.status) : error);
      this.#tell(wasOpen ? 'lost' : 'failed', url, error);
      if (!wasOpen) this.#user.refused?.(error);
      // After a timeout or during a failover somebody is there, and calls have their own limits.
      if (!wasOpen && error.code !== 'TIMEOUT' && !needsNewToken && !brokerWaits.test(error.message)) this.#failed(error);
      if (this.#end === undefined) await Promise.all([this.#pause(spreadMs), this.#rest?.over]);
    }
  }

  async #attempt(url: string, tokenAgeMsMax: number): Promise<Outcome> {
    const { signal } = this.#closing;
    try {
      const preparing = this.#user.prepare?.(signal);
      if (preparing !== undefined) await preparing;
      const token = await this.#brokers.tokens.shared(tokenAgeMsMax, signal, this.#topics);
      // Anything but a user token may be an error text, until a broker has accepted it.
      if (userOf(token) !== undefined) this.#noteUser(token);
      else this.#tokenUser ??= this.#brokers.tokenUser;
      signal.throwIfAborted();
      if (this.#brokers.isPageCached) throw new ClientError('TIMEOUT', 'the page is cached');
      return await this.#runChannel(url, token);
    } catch (error) {
      // Calls that wait for the first token are the last known user's.
      this.#tokenUser ??= this.#brokers.tokenUser;
      this.#failuresCount++;
      return { error: error instanceof ClientError ? error : new ClientError('INTERRUPTED', String(error), undefined, { cause: error }) };
    }
  }

  /** From the handshake to the end of the channel. */
  #runChannel(url: string, token: string | undefined): Promise<Outcome> {
    const user = this.#user;
    const patienceMs = handshakeMs * 2 ** Math.min(2, Math.floor(this.#timeoutsCount / this.#brokers.urls.length));
    const begunMs = performance.now();
    let openedMs = Number.POSITIVE_INFINITY;
    return new Promise((resolve) => {
      this.#channel = this.#multiplexer.channel(url, token, patienceMs, {
        // The broker first loads every topic that matches.
        timeoutMs: /[?&]topicsPattern=/.test(user.path()) ? Math.max(patienceMs, this.#brokers.timeoutMs) : patienceMs,
        request: (shown) => this.#request(shown),
        opened: (socket, attachment) => {
          openedMs = performance.now();
          this.#opened(socket, url, attachment);
        },
        message: (data) => this.#received(data, url),
        ended: (end, spreadMs) => {
          const nowMs = performance.now();
          const outcome = this.#outcomeOf(end, url);
          const { code, status, message } = outcome.error;
          this.#socket = this.#channel = undefined;
          this.#failuresCount = nowMs - openedMs > livedMs ? 0 : this.#failuresCount + 1;
          this.#timeoutsCount = outcome.wasOpen ? 0 : this.#timeoutsCount + Number(nowMs - begunMs > patienceMs / 2);
          if (code !== 'REFUSED') this.#brokeMs = nowMs;
          if (status !== normalEnd && !message.includes(ownerLost) && this.#end === undefined) this.#multiplexer.failed(url);
          resolve({ ...outcome, spreadMs });
        },
      });
    });
  }

  #noteUser(token: string | undefined): void {
    this.#brokers.tokenUser = userOf(token);
    this.#changeUser(this.#brokers.tokenUser);
  }

  #changeUser(tokenUser: string | undefined): void {
    const before = this.#tokenUser;
    this.#tokenUser = tokenUser;
    if (before === undefined || before === tokenUser) return;
    this.#userChangesCount++;
    this.#user.userChanged?.();
    // The other user's position would skip this user's messages.
    if (this.#user.receiver !== undefined && this.#hasWorked) this.#readAgain(this.#multiplexer.nextUrl(this.#failuresCount));
  }

  #request(token: string | undefined): { path: string; commands: readonly string[] | undefined } {
    const { receiver } = this.#user;
    this.#noteUser(token);
    this.#user.opening?.(token);
    const { query, commands } = (receiver && this.#origins.resumption(receiver.position?.())) ?? {};
    // A reader takes no place that its next connection would need.
    const session = receiver?.position === undefined ? `&session=${this.#key}.${this.#number++}` : '';
    return { path: `${this.#user.path()}${session}${query ? `&${query}` : ''}`, commands };
  }

  #outcomeOf(end: Ending, url: string): Outcome {
    if (end instanceof ClientError) return { error: end };
    if ('status' in end) return { error: refusalOf(url + this.#user.path(), end.status, end.reason) };
    const text = `the broker closed the ${this.#user.name} (${end.code}): ${end.reason || 'no reason given'}`;
    return { error: new ClientError('CLOSED', text, end.code), wasOpen: true };
  }

  #opened(socket: Socket, url: string, attachment: Attachment | undefined): void {
    const { receiver } = this.#user;
    this.#socket = socket;
    this.#hasWorked = true;
    this.#brokers.worked(url);
    this.#origins.attached(attachment);
    if (attachment?.isReset) {
      if (receiver?.position !== undefined) {
        this.#readAgain(url);
        return;
      }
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
    if (data === gapNotice) {
      this.#tell('gap', url);
      return;
    }
    const notice = originNoticeIn(data);
    if (notice === undefined) {
      this.#user.message(data);
      return;
    }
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
    // An attempt that has timed out may still hold the place.
    if (this.#failuresCount < this.#brokers.urls.length || (error.status === 409 && this.#timeoutsCount > 0)) return;
    const wasAwaited = this.#waiting.length > 0;
    this.#rejectWaiting(error);
    this.#user.unreachable(error, wasAwaited);
  }

  #ended(error: ClientError, url: string): void {
    this.#end = error;
    this.#rejectWaiting(error);
    this.#user.ended(error);
    this.#user.status?.enter('failed', error);
    this.#tell('ended', url, error);
  }

  #rejectWaiting(error: ClientError): void {
    for (const { reject } of this.#waiting.splice(0)) reject(error);
  }

  /** Whether another try may do better. */
  #isPassing(error: ClientError): boolean {
    const { message, status = 0 } = error;
    const hadPlaceLately = performance.now() - this.#brokeMs < placeTakenMs;
    return (
      isTransient(error) ||
      status === 429 ||
      status >= 500 ||
      (status === 409 && hadPlaceLately && !message.includes(producerReplaced)) ||
      (status === 401 && this.#brokers.tokens.isRenewable)
    );
  }

  /** The pause gets longer each time, once every broker was tried. */
  #pause(spreadMs: number): Promise<void> {
    const { retries, urls } = this.#brokers;
    const { signal } = this.#closing;
    const round = Math.floor(this.#failuresCount / urls.length);
    const backoffMs = round === 0 ? 0 : Math.min(round < eagerRoundsCount ? retryMaxMs : lateRetryMaxMs, retryMinMs * 2 ** (round - 1));
    const maxMs = Math.max(backoffMs, spreadMs, spreadMsMin);
    return new Promise((resolve) => {
      const wake = (): void => {
        retries.delete(wake);
        signal.removeEventListener('abort', wake);
        resolve();
      };
      signal.addEventListener('abort', wake);
      retries.add(wake, maxMs, maxMs - Math.random() * (maxMs - backoffMs / 2));
    });
  }

  #tell(kind: ConnectionEvent['kind'], url: string, error?: ClientError): void {
    if (kind === 'gap' || kind === 'reset') this.#user.status?.notify(kind);
    try {
      this.#brokers.options.onConnection?.({ kind, of: this.#user.name, url, ...(error && { error }) });
    } catch (thrown) {
      console.error('onConnection has thrown:', thrown);
    }
  }
}

const normalEnd = 1000;
const gapNotice = '{"gap":true}';
/** A broker that puts this code in a reason works. Another one may be the lost broker, which would cost a whole timeout. */
const ownerLost = 'OWNER_UNAVAILABLE';
/** The reasons of a broker that waits for a topic's next owner, or for the metadata store. */
const brokerWaits = /OWNER_UNAVAILABLE|cannot be served right now|the metadata store cannot be reached|cannot reach the metadata store|: try again$/;
/** Pulsar's text for an exclusive producer that another has replaced. */
const producerReplaced = 'Topic epoch has already moved';

/** Close codes by which a broker says that coming back is pointless: what it was sent cannot be read, or Daybook's own from 4000 on. */
function isFinal({ status = 0 }: ClientError): boolean {
  return status === 1003 || status === 1007 || status === 1009 || status >= 4000;
}
