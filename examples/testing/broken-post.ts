import { once } from 'node:events';
import { connect } from 'node:net';

/** Sends a POST that ends in the middle of its body, and waits until the server has closed the connection. */
export async function brokenPost(url: string): Promise<void> {
  const { hostname, port, pathname } = new URL(url);
  const socket = connect(Number(port), hostname).resume();
  socket.end(`POST ${pathname} HTTP/1.1\r\nHost: ${hostname}\r\nContent-Length: 10\r\n\r\nhalf`);
  await once(socket, 'close', { signal: AbortSignal.timeout(30_000) });
}
