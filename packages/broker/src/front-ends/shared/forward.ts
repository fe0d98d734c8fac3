import {
  Agent,
  type ClientRequest,
  request as httpRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  STATUS_CODES,
} from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '@daybook/runtime';
import { hasSpareDescriptor } from '@daybook/runtime/internal';
import type { BrokerApi } from '../../admin/broker-api.ts';
import type { BrokerGate } from '../../cluster/auth/gate.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Identity } from '../../common/contract/gate.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { hangUp, hangUpRefusing } from '../../common/sockets/hang-up.ts';
import { callerOf } from './access.ts';
import { closeCodes, closeFrame, ownerLostReason } from './close-codes.ts';
import { Refused } from './error-mapping.ts';
import { FrameBoundary } from './frame-boundary.ts';

/** Set on every forwarded call, to the id of the broker that forwarded it: the next one answers or gives up, it never forwards again. */
export const forwardedHeader = 'x-daybook-forwarded';
/** Proves that: a token that only brokers can make. */
const brokerTokenHeader = 'x-daybook-broker-token';

/** The address of the client whose call is forwarded. */
const clientAddressHeader = 'x-daybook-client-address';

/** What a call to another broker says of this one. `brokerToken` is the gate's. */
export function forwardedHeaders(brokerId: string, brokerToken: string | undefined): Record<string, string> {
  return { [forwardedHeader]: brokerId, ...(brokerToken !== undefined && { [brokerTokenHeader]: brokerToken }) };
}

export function brokerTokenIn(headers: IncomingHttpHeaders): string | undefined {
  return headers[brokerTokenHeader]?.toString();
}

export async function isFromBroker({ headers }: IncomingMessage, gate: Pick<BrokerGate, 'isBroker'>): Promise<boolean> {
  return headers[forwardedHeader] !== undefined && (await gate.isBroker(brokerTokenIn(headers)));
}

/** What a forwarded call says of its client. */
export function clientHeaders({ address }: Caller): Record<string, string> {
  return { [clientAddressHeader]: address };
}

/** The client of a request, at whichever broker it came in. Its role is not known yet. */
export async function clientOf(request: IncomingMessage, gate: Pick<BrokerGate, 'isBroker'>, protocol: Caller['protocol']): Promise<Caller> {
  const caller = { ...callerOf(request.socket, undefined), protocol };
  if (!(await isFromBroker(request, gate))) return caller;
  const { [clientAddressHeader]: address = caller.address, [forwardedHeader]: through } = request.headers;
  return { ...caller, address: String(address), through: String(through), peer: caller.address };
}

/** Deleting what has grown for years takes a while; more than this no client waits. */
const answerMs = 60_000;
/** The broker that served the topic was dead before it got anything: nothing has been done, and another one serves the topic by now. */
export class OwnerDead extends Refused {
  constructor(brokerId: string) {
    super(503, `OWNER_UNAVAILABLE: broker ${brokerId}, which served the topic, is unavailable: try again`);
  }
}

/** The other broker has answered the request for a tunnel with an HTTP status. */
class TunnelDeclined extends Refused {
  constructor(brokerId: string, status: number | undefined) {
    const hint = status === 403 ? ": check that the brokers' clocks agree" : '';
    super(503, `broker ${brokerId} declined the connection with status ${status}${hint}`);
  }
}

/** Does it once more when the owner proves to be dead. */
export async function onceMoreWithoutOwner<T>(act: () => Promise<T>): Promise<T> {
  try {
    return await act();
  } catch (error) {
    if (!(error instanceof OwnerDead)) throw error;
    return await act();
  }
}

/** For typed calls, which look the owner up again after `TOPIC_UNAVAILABLE`. */
export function unlessOwnerDead(error: unknown): never {
  throw error instanceof OwnerDead ? topicErrors.UNAVAILABLE('the topic', 'its broker has stopped', { cause: error }) : error;
}

const refusalBytesMax = 64 * 1024;
/** A peeked message has its properties in a header, where escaping can take six bytes for one. */
const responseHeaderBytesMax = 32 * 1024 * 1024;
/** Headers that belong to one connection only (RFC 9110 section 7.6.1). */
const hopHeaders = ['connection', 'keep-alive', 'transfer-encoding', 'te', 'trailer', 'upgrade', 'proxy-connection'];

/** A REST call as it came. */
export interface ForwardedCall {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  readonly identity: Identity | null;
}

interface ForwardedUpgrade {
  readonly brokerId: string;
  readonly waitMaxMs: number;
  readonly identity: Identity;
  readonly caller: Caller;
}

/**
 * Passes calls for topics of other brokers on to them: clients may talk to any broker. A connection says nothing about whether the process behind it still works; so
 * what was passed on ends as soon as the cluster counts the other broker as gone.
 */
export class Forwarder {
  readonly #broker: Pick<BrokerApi, 'brokerId' | 'gate' | 'toBrokers' | 'brokers'>;
  readonly #clock: Clock;
  /** With a limit on busy sockets, one tenant's slow calls would hold up everyone's. The clients' connections bound them. */
  readonly #agent = new Agent({ keepAlive: true, maxFreeSockets: 64 });
  /** For each forwarded WebSocket what ends it. */
  readonly #pairs = new Set<() => void>();

  constructor(broker: Pick<BrokerApi, 'brokerId' | 'gate' | 'toBrokers' | 'brokers'>, clock: Clock) {
    this.#broker = broker;
    this.#clock = clock;
    const { createConnection } = broker.toBrokers;
    if (createConnection !== undefined) Object.assign(this.#agent, { createConnection });
  }

  /** The other broker's answer; its body is streamed. Rejects with {@link OwnerDead} when the call may be made again. */
  async rest(call: ForwardedCall, brokerId: string): Promise<{ status: number; headers: Record<string, string>; body: IncomingMessage }> {
    if (call.headers[forwardedHeader] !== undefined) throw new Refused(503, 'the topic is moving to another broker: try again');
    const headers: OutgoingHttpHeaders = {};
    for (const [name, value] of Object.entries(await this.#onward(call, brokerId))) {
      if (value !== undefined && !hopHeaders.includes(name) && name !== 'content-length' && name !== 'expect') headers[name] = value;
    }
    if (call.body.length > 0) headers['content-length'] = String(call.body.length);
    return await new Promise((resolve, reject) => {
      const request = httpRequest({
        ...addressOf(brokerId),
        method: call.method,
        path: call.url,
        headers,
        agent: this.#agent,
        maxHeaderSize: responseHeaderBytesMax,
      });
      const giveUp = (status: number, reason: string) => {
        reject(new Refused(status, reason));
        request.destroy();
      };
      const peer = this.#broker.brokers.whenGone(brokerId, () =>
        giveUp(503, `broker ${brokerId}, which served the topic, is unavailable: try again`),
      );
      const timer = this.#clock.after(answerMs, () =>
        giveUp(504, `broker ${brokerId}, which serves the topic, has not responded for ${answerMs / 1000} s: the request may still take effect`),
      );
      request.once('response', (response) => {
        timer.cancel();
        resolve({ status: response.statusCode ?? 502, headers: endToEnd(response), body: response });
      });
      request.once('error', (error) => {
        peer.stop();
        void this.#failure(error, brokerId).then(reject);
      });
      request.once('close', () => {
        timer.cancel();
        peer.stop();
      });
      request.end(call.body);
    });
  }

  /**
   * Hands a WebSocket's connection over: bytes are piped both ways, so that pings, closes and back-pressure pass through as they are. An owner that does not answer
   * within `waitMaxMs` may be gone, and the topic on its way to another one: the client is told to try again. Rejects with {@link OwnerDead} when the same may be done again.
   */
  async upgrade(request: IncomingMessage, socket: Socket, head: Buffer, { brokerId, waitMaxMs, identity, caller }: ForwardedUpgrade): Promise<void> {
    const headers = { ...(await this.#onward({ headers: request.headers, identity }, brokerId)), ...clientHeaders(caller) };
    if (!socket.readable) {
      socket.destroy();
      return;
    }
    const onward = httpRequest({ ...addressOf(brokerId), method: 'GET', path: request.url, headers, agent: false, ...this.#broker.toBrokers });
    this.#limitHandshake(onward, brokerId, waitMaxMs);
    // The owner must learn at once that the client has left. After the upgrade, this has no effect.
    for (const event of ['end', 'close']) socket.once(event, () => onward.destroy());
    onward.once('response', (response) => relayRefusal(response, socket, this.#clock));
    onward.once('upgrade', (response, peer: Socket, peerHead: Buffer) => {
      socket.write(headText(response));
      if (peerHead.length > 0) socket.write(peerHead);
      if (head.length > 0) peer.write(head);
      this.#join({ client: socket, peer, peerHead, brokerId });
    });
    const failed = new Promise<Error | undefined>((resolve) => {
      onward.once('error', resolve);
      onward.once('close', () => resolve(undefined));
    });
    onward.end();
    const error = await failed;
    if (error !== undefined) throw await this.#failure(error, brokerId);
  }

  /** Opens a byte stream to another broker, perhaps on behalf of a client. That broker sends nothing before it has received something. */
  async tunnel(path: string, brokerId: string, caller?: Caller): Promise<Socket> {
    const upgrade = { connection: 'Upgrade', upgrade: 'websocket' };
    const headers = { ...(await this.#onward({ headers: upgrade, identity: null }, brokerId)), ...(caller && clientHeaders(caller)) };
    const onward = httpRequest({ ...addressOf(brokerId), path, headers, agent: false, ...this.#broker.toBrokers });
    this.#limitHandshake(onward, brokerId, 5000);
    const peer = await new Promise<Socket | Error>((resolve) => {
      onward.on('error', resolve).once('upgrade', (_, socket: Socket) => resolve(socket));
      onward.once('response', (response) => resolve(new TunnelDeclined(brokerId, response.resume().statusCode))).end();
    });
    if (peer instanceof TunnelDeclined) throw peer;
    if (peer instanceof Error) throw await this.#failure(peer, brokerId);
    const life = this.#broker.brokers.whenGone(brokerId, () => peer.destroy());
    return peer
      .setNoDelay(true)
      .on('error', () => peer.destroy())
      .once('close', () => life.stop());
  }

  /** Forwarded sockets get a legal close and are cut a moment later. */
  close(): void {
    for (const finish of [...this.#pairs]) finish();
    this.#agent.destroy();
  }

  /** A broker in a lost zone refuses nothing. Its topics can move as soon as its session ends, so the wait ends then too. */
  #limitHandshake(request: ClientRequest, brokerId: string, waitMaxMs: number): void {
    const abort = () => request.destroy(new Error('no response'));
    const timer = this.#clock.after(waitMaxMs, abort);
    const life = this.#broker.brokers.whenGone(brokerId, abort);
    request.once('close', () => {
      timer.cancel();
      life.stop();
    });
  }

  /** Nobody listens at its address: the process is dead. All else may be the way there. */
  async #failure(error: NodeJS.ErrnoException, brokerId: string): Promise<Refused> {
    const silent = new Refused(503, `broker ${brokerId}, which serves the topic, cannot be reached: try again`);
    if (error.code !== 'ECONNREFUSED') return silent;
    return this.#broker.brokers.strikeOff(brokerId).then(
      (isDead) => (isDead ? new OwnerDead(brokerId) : silent),
      () => silent,
    );
  }

  /**
   * Whether a web page may ask was decided here: the next broker sees one that asks for itself. It also finds out who the client is, by the same token; one that was
   * known by its certificate gets a token of ours.
   */
  async #onward({ headers, identity }: Pick<ForwardedCall, 'headers' | 'identity'>, brokerId: string): Promise<IncomingHttpHeaders> {
    // Each forwarded call takes a second descriptor.
    if (!hasSpareDescriptor()) throw new Refused(503, 'this broker is short of file descriptors: use another broker, or try again later');
    const { origin: _page, ...others } = headers;
    const { brokerId: ownId, gate } = this.#broker;
    const token = identity?.isByCertificate ? await gate.brokerToken(identity) : undefined;
    const own = forwardedHeaders(ownId, await gate.brokerToken());
    return { ...others, host: brokerId, ...own, ...(token !== undefined && { authorization: `Bearer ${token}` }) };
  }

  #join({ client, peer, peerHead, brokerId }: { client: Socket; peer: Socket; peerHead: Buffer; brokerId: string }): void {
    const boundary = new FrameBoundary();
    boundary.pass(peerHead);
    /** The owner ended the session, was killed, or we are ending: unless its own close frame went by, the client gets one from here. */
    const finish = () => {
      if (!this.#pairs.delete(finish)) return;
      client.unpipe(peer);
      hangUp(client, this.#clock, boundary.canClose ? ownerLostFrame : '');
      peer.destroySoon();
    };
    this.#pairs.add(finish);
    for (const socket of [client, peer]) {
      socket.setNoDelay(true);
      socket.setTimeout(0);
      socket.on('error', () => socket.destroy());
    }
    peer.on('data', (chunk: Buffer) => boundary.pass(chunk));
    const life = this.#broker.brokers.whenGone(brokerId, () => peer.destroy());
    peer.once('end', finish);
    peer.once('close', () => {
      life.stop();
      finish();
    });
    client.once('close', () => {
      this.#pairs.delete(finish);
      peer.destroySoon();
    });
    peer.pipe(client, { end: false });
    client.pipe(peer);
  }
}

const ownerLostFrame = closeFrame(closeCodes.serviceRestart, ownerLostReason);

function addressOf(brokerId: string): { host: string; port: number } {
  const colon = brokerId.lastIndexOf(':');
  return { host: brokerId.slice(0, colon).replace(/^\[|\]$/g, ''), port: Number(brokerId.slice(colon + 1)) };
}

/** Names keep their capital letters (front-ends/http/server.ts says why). */
function endToEnd(response: IncomingMessage): Record<string, string> {
  const headers: Record<string, string> = {};
  const { rawHeaders } = response;
  for (let i = 0; i + 1 < rawHeaders.length; i += 2) {
    const [name = '', value = ''] = rawHeaders.slice(i, i + 2);
    if (!hopHeaders.includes(name.toLowerCase())) headers[name] = name in headers ? `${headers[name]}, ${value}` : value;
  }
  return headers;
}

function headText(response: IncomingMessage): string {
  let text = `HTTP/1.1 101 ${STATUS_CODES[101]}\r\n`;
  for (let i = 0; i + 1 < response.rawHeaders.length; i += 2) text += `${response.rawHeaders[i]}: ${response.rawHeaders[i + 1]}\r\n`;
  return `${text}\r\n`;
}

/** The owner refused: its status and reason go to the client. */
function relayRefusal(response: IncomingMessage, socket: Socket, clock: Clock): void {
  let body = '';
  response.setEncoding('utf8');
  response.on('data', (part: string) => {
    if (body.length < refusalBytesMax) body += part;
  });
  response.once('error', () => socket.destroy());
  response.once('end', () => {
    const { reason, code } = readRefusal(body);
    hangUpRefusing(socket, clock, response.statusCode ?? 502, reason, code);
  });
}

/** What another broker says is wrong, out of the body of its refusal. */
export function readRefusal(body: string): { readonly reason: string; readonly code?: string } {
  try {
    const value: unknown = JSON.parse(body);
    if (typeof value === 'object' && value !== null && 'reason' in value) return value as { reason: string; code: string };
  } catch {
    // Not ours: passed on as it is.
  }
  return { reason: body };
}
