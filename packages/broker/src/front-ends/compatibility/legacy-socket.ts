import type { IncomingMessage } from 'node:http';
import { WebSocket } from 'ws';
import type { Caller } from '../../common/contract/topic.js';
import type { RoutingParts } from '../routing/local-owner.js';
import { type Ending, ownerLost } from '../routing/topic-owner.js';
import { closeCodes } from '../shared/close-codes.js';
import { Refused } from '../shared/error-mapping.js';
import { clientHeaders, forwardedHeaders, readRefusal } from '../shared/forward.js';

const handshakeTimeoutMs = 5000;
const refusalBytesMax = 64 * 1024;

export type LegacySocket = WebSocket;

/** A client on whose behalf sockets to older brokers are opened. Those check its credentials themselves. */
export interface LegacyClient extends RoutingParts {
  readonly caller: Caller;
  /** Its open sockets, which need each token that it renews. */
  readonly sockets: Set<LegacySocket>;
  token(): Promise<string | undefined>;
}

export interface LegacySession {
  received(frame: unknown): void;
  ended(ending: Ending): void;
}

/** Rejects with {@link Refused} as the other broker does, or with status 503 if that cannot be reached. */
export async function openLegacySocket(
  client: LegacyClient,
  brokerId: string,
  path: string,
  sessionOf: (socket: LegacySocket) => LegacySession,
): Promise<void> {
  const { broker, clock } = client;
  const token = await client.token();
  const headers = {
    ...forwardedHeaders(broker.brokerId, await broker.gate.brokerToken()),
    ...clientHeaders(client.caller),
    ...(token !== undefined && { authorization: `Bearer ${token}` }),
  };
  const socket = new WebSocket(`ws://${brokerId}${path}`, { perMessageDeflate: false, maxPayload: 0, ...broker.toBrokers, headers });
  const timer = clock.after(handshakeTimeoutMs, () => socket.terminate());
  await new Promise<void>((resolve, reject) => {
    // Frames may arrive together with the handshake.
    socket.once('open', () => resolve(run(client, brokerId, socket, sessionOf(socket))));
    socket.once('unexpected-response', (request, response) => {
      refusalIn(response).then(reject, reject);
      response.once('close', () => request.destroy());
    });
    socket.on('error', () => reject(new Refused(503, ownerLost.reason)));
  }).finally(() => timer.cancel());
}

function run({ broker, logger, sockets }: LegacyClient, brokerId: string, socket: WebSocket, session: LegacySession): void {
  const life = broker.whenGone(brokerId, () => socket.terminate());
  sockets.add(socket);
  socket.on('message', (data: Buffer) => {
    try {
      const frame = JSON.parse(data.toString('utf8')) as object;
      if (!('authenticated' in frame)) session.received(frame);
    } catch (error) {
      logger.error({ error, brokerId }, 'closing a WebSocket to another broker');
      socket.terminate();
    }
  });
  socket.once('close', (code, reason) => {
    life.stop();
    sockets.delete(socket);
    const kind = (Object.keys(closeCodes) as (keyof typeof closeCodes)[]).find((name) => closeCodes[name] === code);
    session.ended(kind === undefined || kind === 'goingAway' || kind === 'serviceRestart' ? ownerLost : { kind, reason: reason.toString('utf8') });
  });
}

async function refusalIn(response: IncomingMessage): Promise<Refused> {
  let body = '';
  for await (const part of response.setEncoding('utf8')) if (body.length < refusalBytesMax) body += part;
  const { reason, code } = readRefusal(body);
  return new Refused(response.statusCode ?? 502, reason, code);
}
