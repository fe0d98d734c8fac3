import type { IncomingMessage } from 'node:http';
import type { Clock } from '@daybook/runtime';
import { WebSocket } from 'ws';
import type { BrokerApi } from '../contract/broker.js';
import type { CreditPool } from '../contract/topic.js';
import { type CloseCode, closeCodes } from '../front-end/close-codes.js';
import { Refused } from '../front-end/error-mapping.js';
import { clientHeaders, forwardedHeaders, readRefusal } from '../front-end/forward.js';
import { type Frame, isMessage, messageIdsIn } from './delivered-frame.js';
import { isRenewalAnswer } from './guest-pass.js';
import type { Link, LinkHandler } from './link.js';

/** What the other broker has not read of a producer's messages: beyond it nothing more is taken from the client. */
const unreadBytesMax = 1024 * 1024;
const refusalBytesMax = 64 * 1024;

export interface RemoteSessionOptions {
  broker: Pick<BrokerApi, 'brokerId' | 'toBrokers' | 'whenGone' | 'refusesConnections'>;
  clock: Clock;
  link: Link;
  /** Who serves the topic. */
  ownerId: string;
  /** As a client of that broker would ask for the session. */
  path: string;
  /** The client's. */
  token: string | undefined;
  /** This broker's own. */
  brokerToken: string | undefined;
  handshakeMs: number;
  /** In pull mode what the client permitted, for all topics together. */
  pool: CreditPool | undefined;
}

/**
 * The part of a shared socket whose topic another broker serves: a socket of ours to that broker, with the client's own frames in both directions. In pull mode it asks for one
 * message at a time, and keeps it while the client has no permit left.
 */
export class RemoteSession implements LinkHandler {
  readonly #socket: WebSocket;
  readonly #link: Link;
  readonly #pool: CreditPool | undefined;
  #kept: Frame[] = [];

  private constructor(socket: WebSocket, { link, pool, broker, ownerId }: RemoteSessionOptions) {
    this.#socket = socket;
    this.#link = link;
    this.#pool = pool;
    const life = broker.whenGone(ownerId, () => socket.terminate());
    socket.on('message', (data: Buffer, isBinary: boolean) => this.#received({ octets: data.toString('latin1'), isBinary }));
    socket.on('error', () => socket.terminate());
    socket.once('close', (code, reason) => {
      life.stop();
      link.close(...endOf(code, reason.toString('utf8')));
    });
    if (pool !== undefined) this.#askFor(1);
  }

  /** Rejects with {@link Refused} as the other broker does, or with 503 when that cannot be reached. */
  static open(options: RemoteSessionOptions): Promise<RemoteSession> {
    const { broker, clock, link, ownerId, path, handshakeMs, token, brokerToken } = options;
    const socket = new WebSocket(`ws://${ownerId}${path}`, {
      perMessageDeflate: false,
      maxPayload: 0,
      ...broker.toBrokers,
      headers: {
        ...forwardedHeaders(broker.brokerId, brokerToken),
        ...clientHeaders(link.caller),
        ...(token !== undefined && { authorization: `Bearer ${token}` }),
      },
    });
    return new Promise((resolve, reject) => {
      const timer = clock.after(handshakeMs, () => socket.terminate());
      // Frames may come with the answer: whoever takes them has to be there in the same turn.
      socket.once('open', () => resolve(new RemoteSession(socket, options)));
      socket.once('unexpected-response', (request, response) => {
        refusalIn(response).then(reject, reject);
        response.once('close', () => request.destroy());
      });
      socket.on('error', (error: NodeJS.ErrnoException) => {
        const silent = new Refused(503, `broker ${ownerId}, which serves ${link.topic.full}, cannot be reached: try again`);
        const fail = () => reject(silent);
        // Nobody listens at its address: once that is known for certain, another one serves the topic.
        if (error.code === 'ECONNREFUSED') broker.refusesConnections(ownerId).then(fail, fail);
        else fail();
      });
      socket.once('upgrade', () => timer.cancel());
      socket.once('close', () => timer.cancel());
    });
  }

  get isReady(): boolean {
    if (this.#socket.bufferedAmount < unreadBytesMax) return true;
    this.#link.hold();
    return false;
  }

  message(data: Buffer): void {
    this.#pass(data, false);
  }

  binaryMessage(data: Buffer): void {
    this.#pass(data, true);
  }

  /** The client takes bytes, or has permits, again. */
  writable(): void {
    this.#deliver();
    if (this.#socket.isPaused) this.#socket.resume();
  }

  closed(): void {
    this.#kept = [];
    if (this.#link.wasCut) this.#socket.terminate();
    else {
      // The other broker reads the close frame only while its messages are being taken.
      this.#socket.resume();
      this.#socket.close();
    }
  }

  #pass(data: Buffer, binary: boolean): void {
    // The buffer is the reader's, and good for this turn only.
    this.#socket.send(Buffer.from(data), { binary }, () => {
      if (this.#socket.bufferedAmount < unreadBytesMax / 2) this.#link.release();
    });
  }

  #received(frame: Frame): void {
    // The client has its answer from here.
    if (isRenewalAnswer(frame.octets)) return;
    if (this.#pool !== undefined && isMessage(frame)) {
      this.#kept.push(frame);
      this.#deliver();
    } else this.#send(frame);
    if (!this.#link.isWritable && !this.#link.isEnded) this.#socket.pause();
  }

  /** What the client has permits for; then the other broker is asked for as much again. */
  #deliver(): void {
    while (this.#pool !== undefined && this.#pool.available > 0) {
      const frame = this.#kept.shift();
      if (frame === undefined) break;
      const count = messageIdsIn(frame).length;
      this.#pool.take(count);
      this.#send(frame);
      this.#askFor(count);
    }
  }

  #send({ octets, isBinary }: Frame): void {
    if (isBinary) this.#link.sendBinary(octets);
    else this.#link.send(octets);
  }

  #askFor(count: number): void {
    this.#socket.send(`{"type":"permit","permitMessages":${count}}`);
  }
}

async function refusalIn(response: IncomingMessage): Promise<Refused> {
  let body = '';
  for await (const part of response.setEncoding('utf8')) if (body.length < refusalBytesMax) body += part;
  const { reason, code } = readRefusal(body);
  return new Refused(response.statusCode ?? 502, reason, code);
}

/** Without a code of ours the broker is gone. */
function endOf(code: number, reason: string): [CloseCode, string] {
  const known = Object.values(closeCodes).find((one) => one === code);
  return known === undefined || known === closeCodes.goingAway
    ? [closeCodes.serviceRestart, 'the broker that serves the topic is unavailable: connect again']
    : [known, reason];
}
