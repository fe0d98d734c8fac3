import { once } from 'node:events';
import { createServer as createHttpServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { decodePulsarFrame, encodePulsarFrame } from '@daybook/proto';
import { pause } from '../../cluster/processes.ts';

/** Gets `METHOD PATH BODY`, and delays the request or its response until it resolves. */
export type Hook = (request: string, when: 'before' | 'after') => Promise<void> | void;

const pieceBytes = 16 * 1024;

/** The network between `daybook migrate` and one cluster, which can be slow or stall. */
export class Link {
  hook: Hook = () => {};
  /** Of the binary protocol, towards the command. */
  bytesPerSecond = Number.POSITIVE_INFINITY;
  httpUrl = '';
  serviceUrl = '';
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  #stalledUntilMs = 0;

  static async to({ httpUrl, serviceUrl }: { httpUrl: string; serviceUrl: string }): Promise<Link> {
    const link = new Link();
    const admin = createHttpServer((request, response) => void link.#forward(httpUrl, request, response).catch(() => response.destroy()));
    link.httpUrl = `http://${await link.#listen(admin)}`;
    link.serviceUrl = `pulsar://${await link.#listen(createServer((near) => void link.#relay(near, new URL(serviceUrl))))}`;
    return link;
  }

  /** No response or message arrives for this long. Connections stay open. */
  stall(ms: number): void {
    this.#stalledUntilMs = performance.now() + ms;
  }

  /** Breaks the open connections. */
  reset(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    for (const server of this.#servers) server.close();
    this.reset();
  }

  async #listen(server: Server): Promise<string> {
    this.#servers.push(server);
    server.on('connection', (socket: Socket) => {
      this.#sockets.add(socket);
      socket.once('close', () => this.#sockets.delete(socket));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  async #flowing(): Promise<void> {
    while (performance.now() < this.#stalledUntilMs) await pause(this.#stalledUntilMs - performance.now());
  }

  async #forward(base: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', url = '', headers } = request;
    const body = await buffer(request);
    const line = `${method} ${url} ${headers['content-type'] === 'application/json' ? body : ''}`.trim();
    const { hook } = this;
    await hook(line, 'before');
    // The request of a command that was killed before it must not arrive.
    if (request.socket.destroyed || hook !== this.hook) {
      response.destroy();
      return;
    }
    const sent = { method, headers: { 'content-type': headers['content-type'] ?? 'application/json' }, signal: AbortSignal.timeout(120_000) };
    const answer = await fetch(base + url, { ...sent, ...(body.length > 0 && { body }) });
    const bytes = Buffer.from(await answer.arrayBuffer());
    await hook(line, 'after');
    await this.#flowing();
    response.writeHead(answer.status).end(bytes);
  }

  async #relay(near: Socket, { hostname, port }: URL): Promise<void> {
    const far = connect(Number(port), hostname);
    near.on('error', () => {}).once('close', () => far.destroy());
    near.pipe(far);
    let pending = Buffer.alloc(0);
    try {
      for await (const chunk of far) {
        pending = Buffer.concat([pending, chunk]);
        while (pending.length >= 4 && pending.length >= 4 + pending.readUInt32BE(0)) {
          const end = 4 + pending.readUInt32BE(0);
          await this.#send(near, pending.subarray(0, end));
          pending = pending.subarray(end);
        }
      }
      near.end();
    } catch {
      near.destroy();
    }
  }

  async #send(near: Socket, bytes: Buffer): Promise<void> {
    const { type, command } = decodePulsarFrame(bytes);
    // The command must not find the broker's own address.
    const frame = type === 'LOOKUP_RESPONSE' ? encodePulsarFrame(type, { ...command, brokerServiceUrl: this.serviceUrl }) : bytes;
    for (let at = 0; at < frame.length && !near.destroyed; at += pieceBytes) {
      const piece = frame.subarray(at, at + pieceBytes);
      if (Number.isFinite(this.bytesPerSecond)) await pause((piece.length * 1000) / this.bytesPerSecond);
      await this.#flowing();
      near.write(piece);
    }
  }
}
