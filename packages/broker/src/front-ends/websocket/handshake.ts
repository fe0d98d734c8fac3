import { createHash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '@daybook/runtime';
import { hangUp, hangUpRefusing } from '../../common/sockets/hang-up.ts';
import { closeFrame } from '../shared/close-codes.ts';
import { chosenProtocol, protocolsOf } from '../shared/credentials.ts';
import type { Refused } from '../shared/error-mapping.ts';

/** What every server appends to the client's key (RFC 6455 section 1.3). */
const acceptSuffix = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
const keyPattern = /^[+/0-9A-Za-z]{22}==$/;
/** A list of protocols as section 4.1 has it: tokens with commas between them. */
const protocolsPattern = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+(?:[ \t]*,[ \t]*[!#$%&'*+\-.^_`|~0-9A-Za-z]+)*$/;

/** Why a client's request cannot become a WebSocket, or undefined when it can. */
export function handshakeFault({ headers }: IncomingMessage): string | undefined {
  if (!keyPattern.test(headers['sec-websocket-key'] ?? '')) return 'the header Sec-WebSocket-Key is missing or wrong';
  if (headers['sec-websocket-version'] !== '13') return 'the header Sec-WebSocket-Version has to be 13';
  const protocols = headers['sec-websocket-protocol'];
  return protocols === undefined || protocolsPattern.test(protocols) ? undefined : 'the header Sec-WebSocket-Protocol cannot be read';
}

/** Offered by clients whose platform hides why an upgrade was refused, as browsers do. */
const refusalProtocol = 'daybook.refusal';
/** The close code of a refusal is this and its HTTP status. */
const refusalCodes = 4000;

/** Offered by consumers and readers that track the origins of their message ids. */
export const originsProtocol = 'daybook.origins';

export function tracksOrigins({ headers }: IncomingMessage): boolean {
  return protocolsOf(headers).includes(originsProtocol);
}

/** Answers a request without a {@link handshakeFault}: from here on the connection carries frames. */
export function acceptUpgrade({ headers }: IncomingMessage, socket: Socket, protocol = chosenProtocol(headers)): void {
  const accept = createHash('sha1').update(`${headers['sec-websocket-key']}${acceptSuffix}`).digest('base64');
  const chosen = protocol === undefined ? '' : `Sec-WebSocket-Protocol: ${protocol}\r\n`;
  socket.write(`HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ${accept}\r\n${chosen}\r\n`);
}

/** With an HTTP status, or with a close frame for those who would not see that. */
export function refuseUpgrade(request: IncomingMessage, socket: Socket, clock: Clock, { status, message, code }: Refused): void {
  if (!protocolsOf(request.headers).includes(refusalProtocol) || handshakeFault(request) !== undefined) {
    hangUpRefusing(socket, clock, status, message, code);
    return;
  }
  if (socket.destroyed) return;
  acceptUpgrade(request, socket, refusalProtocol);
  hangUp(socket, clock, closeFrame(refusalCodes + status, message));
}
