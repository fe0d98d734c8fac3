import type { Server, Socket } from 'node:net';
import { createServer, type SecureContextOptions, type Server as TlsServer } from 'node:tls';
import type { BookieService } from '@daybook/proto';
import { streamPrefaces } from '@daybook/proto/internal';
import type { Clock, Logger } from '@daybook/runtime';
import { type CertificateFiles, RealRandom, rareWarnings, tellRefused } from '@daybook/runtime/real';
import type { Admission } from '../server/admission.ts';
import { Connection, stallTimeoutMs } from './connection.ts';

type CertificateProvider = Pick<CertificateFiles, `${'add' | 'remove'}${'Ca' | 'Identity'}CertificateListener`>;

export interface ListenerOptions {
  service: BookieService;
  admission: Admission;
  clock: Clock;
  logger: Logger;
  isReadOnly?: () => boolean;
  clusterSecret?: string | undefined;
  certificates?: CertificateProvider | undefined;
}

/**
 * Serves BookKeeper's protocol on the port of the gRPC server. The first byte tells them apart: the size of a frame
 * starts with 0, HTTP/2 with "P" and TLS with 22. A stream on a plain socket, which starts with "D", goes to `serveStream`.
 */
export function serveBookKeeperOn(server: Server, options: ListenerOptions, serveStream: (socket: Socket) => void): void {
  const { service, admission, clock, clusterSecret, certificates, isReadOnly = () => false } = options;
  const shared = { service, admission, clock, clusterSecret, isReadOnly, random: new RealRandom() };
  const warn = rareWarnings(options);
  const tls = certificates && tlsServer(server, certificates, options);
  const serve = (socket: Socket, needsTls: boolean): void => {
    const peer = `${socket.remoteAddress}:${socket.remotePort}`;
    socket.setNoDelay(true).setKeepAlive(true, 10_000);
    new Connection(socket, { ...shared, needsTls, warn: (text) => warn(peer, text), startTls: () => tls?.emit('connection', socket) }).start();
  };
  tls?.on('secureConnection', (socket) => serve(socket, false));

  const grpcListeners = server.listeners('connection');
  server.removeAllListeners('connection');
  server.on('connection', (socket) => {
    const timer = clock.after(stallTimeoutMs, () => socket.destroy());
    socket.on('error', () => socket.destroy()).once('close', () => timer.cancel());
    socket.once('data', (chunk: Buffer) => {
      timer.cancel();
      socket.pause().unshift(chunk);
      if (chunk[0] === 0) serve(socket, tls !== undefined);
      else if (chunk[0] === streamPrefaces.append.charCodeAt(0) && tls === undefined) serveStream(socket);
      else for (const listener of grpcListeners) listener.call(server, socket);
    });
  });
}

/** Does not listen: it gets its sockets after START_TLS. Follows renewed certificates until `owner` closes. */
function tlsServer(owner: Server, certificates: CertificateProvider, options: ListenerOptions): TlsServer {
  const server = createServer({ requestCert: true, rejectUnauthorized: true, handshakeTimeout: stallTimeoutMs });
  const context: SecureContextOptions = {};
  const update = (change: SecureContextOptions): void => {
    Object.assign(context, change);
    // Without `ca`, Node.js would trust the public authorities. An empty context fails every handshake.
    server.setSecureContext(context.ca === undefined ? {} : context);
  };
  const onAuthority = (next: { caCertificate: Buffer } | null): void => update({ ca: next?.caCertificate });
  const onIdentity = (next: { certificate: Buffer; privateKey: Buffer } | null): void => update({ cert: next?.certificate, key: next?.privateKey });
  certificates.addCaCertificateListener(onAuthority);
  certificates.addIdentityCertificateListener(onIdentity);
  owner.once('close', () => {
    certificates.removeCaCertificateListener(onAuthority);
    certificates.removeIdentityCertificateListener(onIdentity);
  });
  tellRefused(server, { ...options, settings: 'tlsKeyStore, tlsCertificatePath and tlsTrustStore' });
  server.on('tlsClientError', (_error, socket) => socket.destroy());
  return server;
}
