import type { EventEmitter } from 'node:events';
import type { AddressInfo, Socket } from 'node:net';
import { createServer, TLSSocket } from 'node:tls';
import type { Clock, Logger } from '@daybook/runtime';
import { keepDescriptorReserve } from '@daybook/runtime/internal';
import { CertificateFiles, rareWarnings, tellRefused } from '@daybook/runtime/real';
import type { Credentials } from '../../common/contract/gate.ts';
import { listenBacklog } from './connection-limits.ts';

export interface TlsOptions {
  /** 0: a free one. */
  readonly port: number;
  readonly certificateFile: string;
  readonly keyFile: string;
  /** Certificates of those who sign the certificates of clients; undefined: no client is asked for one. */
  readonly trustedFile?: string | undefined;
  /** Who has no certificate that they signed is refused. */
  readonly isCertificateRequired?: boolean | undefined;
}

export interface TlsListener {
  readonly port: number;
  /** No new connections; resolves when all are gone. */
  close(): Promise<void>;
}

const handshakeMs = 10_000;

/** Takes encrypted connections for a server, which serves them as it does the plain ones. `TLS_BAD_FILES`. */
export async function listenWithTls(
  plain: Pick<EventEmitter, 'emit'>,
  { host, ...options }: TlsOptions & { readonly host: string },
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
): Promise<TlsListener> {
  const files = new CertificateFiles(options, { clock, logger, settings: 'tlsCertificateFilePath and tlsKeyFilePath' });
  const settings = {
    ...files.current,
    requestCert: options.trustedFile !== undefined,
    // Otherwise, whose certificate is not trusted may still show a token.
    rejectUnauthorized: options.isCertificateRequired ?? false,
    minVersion: 'TLSv1.2',
    handshakeTimeout: handshakeMs,
  } as const;
  const server = createServer(settings, (socket) => plain.emit('connection', socket));
  keepDescriptorReserve(server, rareWarnings({ clock, logger }));
  if (options.isCertificateRequired) tellRefused(server, { clock, logger, settings: 'brokerClientTlsEnabled, if it is a broker' });
  await new Promise<void>((resolve, reject) => server.once('error', reject).listen({ port: options.port, host, backlog: listenBacklog }, resolve));
  files.onChange((found) => server.setSecureContext(found));
  const { port } = server.address() as AddressInfo;
  logger.info({ port }, 'accepting TLS connections');
  return {
    port,
    close: () => {
      files.close();
      return new Promise((resolve) => server.close(() => resolve()));
    },
  };
}

/** Whom a trusted certificate names; undefined for a plain connection, no certificate, or one that nobody trusted has signed. */
export function certificateOf(socket: Socket): Credentials['certificate'] {
  if (!(socket instanceof TLSSocket) || !socket.authorized) return undefined;
  const { subject, valid_to: validTo } = socket.getPeerCertificate();
  const role = [subject?.CN].flat()[0];
  // biome-ignore lint/style/noRestrictedGlobals: a text is read here, no clock.
  return role === undefined || role === '' ? undefined : { role, expiresAtMs: Date.parse(validTo) };
}
