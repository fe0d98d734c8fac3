import { createServer, type IncomingMessage, type RequestListener, type Server } from 'node:http';
import { createServer as createEncryptedServer } from 'node:https';
import type { CertificateFiles } from './certificate-files.ts';
import { keepDescriptorReserve } from './descriptors.ts';

/** Answers HTTP. With a certificate it takes only encrypted connections, from anybody, and shows the renewed one to new ones. */
export function createHttpServer(certificates: Pick<CertificateFiles, 'current' | 'onChange'> | undefined, answer: RequestListener): Server {
  if (certificates === undefined) return keepDescriptorReserve(createServer(answer));
  const { cert, key } = certificates.current;
  const server = createEncryptedServer({ cert, key }, answer);
  certificates.onChange((files) => server.setSecureContext({ cert: files.cert, key: files.key }));
  return keepDescriptorReserve(server);
}

/** Stops listening and drops every connection. */
export function closeHttpServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}

/** Not from another machine, nor from a web page that somebody looks at on this one: browsers name the page with every change. */
export function isFromThisMachine({ socket, headers }: IncomingMessage): boolean {
  // Who calls the address at which it listens comes from that address, when both are one machine.
  const { remoteAddress = '', localAddress } = socket;
  return headers.origin === undefined && (remoteAddress === localAddress || /^(::1|(::ffff:)?127\..*)$/.test(remoteAddress));
}
