import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { Credentials } from '../../common/contract/gate.ts';
import { brokerTokenIn, forwardedHeader } from './forward.ts';
import { parseQuery } from './request-target.ts';
import { certificateOf } from './tls-listener.ts';

/** Begins the WebSocket sub-protocol that carries a token: pages cannot set headers, and an address is kept in histories and logs. */
const protocolPrefix = 'daybook.token.';

/** What a request shows: a client certificate, or a token in `Authorization`, in a sub-protocol, or as `?token=`, with or without `Bearer`. The first of them counts. */
export function credentialsOf({ headers, url = '', socket }: Pick<IncomingMessage, 'headers' | 'url' | 'socket'>): Credentials {
  const inProtocol = () => protocolsOf(headers).find(isSecret)?.slice(protocolPrefix.length);
  const inQuery = () => parseQuery(url.split('?', 2)[1] ?? '')?.get('token');
  const token = (headers.authorization ?? inProtocol() ?? inQuery())?.replace(/^Bearer\s+/i, '').trim();
  // That of a broker which passes a call on says nothing of its client.
  const certificate = headers[forwardedHeader] === undefined ? certificateOf(socket) : undefined;
  return { token: token === '' ? undefined : token, certificate, address: socket.remoteAddress, brokerToken: brokerTokenIn(headers) };
}

/** Which of the offered sub-protocols the answer names. A browser that offered some gives up when none is chosen. */
export function chosenProtocol(headers: IncomingHttpHeaders): string | undefined {
  const offered = protocolsOf(headers);
  return offered.find((protocol) => !isSecret(protocol)) ?? offered[0];
}

/** An address as it may be logged: tokens are in queries. */
export function withoutQuery(url: string | undefined): string | undefined {
  return url?.split('?', 1)[0];
}

export function protocolsOf(headers: IncomingHttpHeaders): readonly string[] {
  return headers['sec-websocket-protocol']?.split(',').map((protocol) => protocol.trim()) ?? [];
}

function isSecret(protocol: string): boolean {
  return protocol.startsWith(protocolPrefix);
}
