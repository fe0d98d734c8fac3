import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type IncomingMessage, type RequestListener, request } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { pipeline } from 'node:stream';

/** Starts a proxy on 127.0.0.1 that strips a path prefix and replaces `Host`. Resolves to its port. */
export async function startReverseProxy(
  t: { teardown(end: () => unknown): void },
  { upstream, prefix, tls }: { upstream: string; prefix: string; tls?: { cert: Buffer; key: Buffer } },
): Promise<number> {
  const { hostname, port } = new URL(`http://${upstream}`);
  const pathOf = ({ url = '' }: IncomingMessage): string => (url.startsWith(`${prefix}/`) ? url.slice(prefix.length) : '/outside-the-prefix');
  const headersOf = ({ headers }: IncomingMessage): IncomingHttpHeaders => ({ ...headers, host: upstream, 'x-forwarded-host': headers.host });
  const forward: RequestListener = (incoming, response) => {
    const onward = request({ hostname, port, method: incoming.method, path: pathOf(incoming), headers: headersOf(incoming), agent: false });
    onward.on('response', (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)));
    incoming.pipe(onward).on('error', () => response.destroy());
  };
  const server = tls === undefined ? createServer(forward) : createTlsServer(tls, forward);
  server.on('upgrade', (incoming, client) => {
    const peer = connect(Number(port), hostname);
    const lines = Object.entries(headersOf(incoming)).map(([name, value]) => `${name}: ${value}\r\n`);
    peer.write(`GET ${pathOf(incoming)} HTTP/1.1\r\n${lines.join('')}\r\n`);
    pipeline(client, peer, client, () => peer.destroy());
  });
  t.teardown(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}
