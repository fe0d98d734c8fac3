import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { Clock } from '../base/clock.ts';
import type { Logger } from '../telemetry/log.ts';

interface Told {
  readonly clock: Clock;
  readonly logger: Logger;
}

const tellEveryMs = 10_000;

/** Warns of a peer, with each text at most every ten seconds: somebody who tries again and again must not fill the disk. */
export function rareWarnings({ clock, logger }: Told): (peer: string, text: string) => void {
  const toldMs = new Map<string, number>();
  return (peer, text) => {
    if (clock.monoMs() - (toldMs.get(text) ?? Number.NEGATIVE_INFINITY) < tellEveryMs) return;
    toldMs.set(text, clock.monoMs());
    logger.warn({ peer }, text);
  };
}

interface ServerWithTls {
  on(event: 'connection', listener: (socket: Socket) => void): unknown;
  on(event: 'tlsClientError', listener: (error: NodeJS.ErrnoException, socket: TLSSocket) => void): unknown;
}

/** Logs whose connections end during the handshake, and why: TLS tells the other side next to nothing. `settings` are those that would let it in. */
export function tellRefused(server: ServerWithTls, { settings, ...told }: Told & { readonly settings: string }): void {
  const tell = rareWarnings(told);
  // Asked for now, a socket remembers its other end when it is closed.
  server.on('connection', (socket) => void socket.remoteAddress);
  server.on('tlsClientError', (error, socket: TLSSocket & { _parent?: Socket }) => {
    const { remoteAddress, remotePort } = socket._parent ?? socket;
    tell(`${remoteAddress}:${remotePort}`, refusalText(error, socket, settings));
  });
}

function refusalText({ code, message }: NodeJS.ErrnoException, { authorizationError }: TLSSocket, settings: string): string {
  if (code === 'ERR_SSL_WRONG_VERSION_NUMBER' || code === 'ERR_SSL_HTTP_REQUEST')
    return `refused a connection that is not encrypted: give that process a certificate of this cluster with ${settings}`;
  if (code === 'ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE') return 'refused a client without a certificate';
  if (authorizationError) return `refused a client whose certificate this cluster does not trust (${authorizationError})`;
  return `a connection closed during the TLS handshake (${code ?? message}): the peer may not trust this server's certificate`;
}
