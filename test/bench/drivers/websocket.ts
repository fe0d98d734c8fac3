import { randomBytes } from 'node:crypto';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Connection, Driver, Publisher } from './driver.ts';

interface Socket extends Connection {
  send(frame: Buffer): void;
}
type OnText = (bytes: Buffer, start: number, end: number) => void;

// The sockets of `daybook bench`: an ordinary WebSocket library costs more per message than the broker does.
const generator = new URL('../../../packages/cli/src/commands/bench/', import.meta.url);
const { clientFrame } = (await import(`${generator}frames.ts`)) as { clientFrame(payload: Buffer): Buffer };
const { LoadSocket } = (await import(`${generator}load-socket.ts`)) as {
  LoadSocket: { open(options: { url: string; path: string; onText: OnText; onLost(reason: string): void }): Promise<Socket> };
};

const ok = Buffer.from('{"result":"ok"');
const idName = Buffer.from('"messageId":"');

function fail(reason: string): never {
  throw new Error(reason);
}

export function call(method: string, url: string, body?: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const headers = body === undefined ? {} : { 'content-type': 'application/json' };
    const sent = request(url, { method, headers, timeout: 900_000 }, (response) => {
      const {
        statusCode = 0,
        headers: { location },
      } = response;
      const settle = (answer: string): string | Promise<string> => {
        if (location !== undefined) return call(method, location, body);
        return statusCode < 300 ? answer : fail(`${method} ${url}: ${statusCode} ${answer}`);
      };
      resolve(text(response).then(settle));
    });
    sent
      .on('timeout', () => sent.destroy(new Error(`${method} ${url} timed out`)))
      .on('error', reject)
      .end(body);
  });
}

/** Pulsar's WebSocket and admin APIs, without Daybook's extensions. */
export class WebSocketDriver implements Driver {
  #url: string;
  readonly #path: string;
  #resource = '';

  constructor(url: string, topic: string) {
    this.#url = url;
    this.#path = `persistent/public/default/${topic}`;
  }

  admin(method: string, below: string, body?: string): Promise<string> {
    return call(method, `${this.#url}/admin/v2/${this.#path}${below}`, body);
  }

  /** Connections to a plain topic then go to its owner. */
  async create({ partitions = 0, isSubscribed = false } = {}): Promise<void> {
    if (partitions > 0) this.#resource = '/partitions';
    await this.admin('PUT', this.#resource, partitions > 0 ? String(partitions) : undefined);
    if (isSubscribed) await this.admin('PUT', '/subscription/bench');
    if (partitions > 0) return;
    const owner = await call('GET', `${this.#url}/lookup/v2/topic/${this.#path}`);
    if (owner !== '') this.#url = (JSON.parse(owner) as { httpUrl: string }).httpUrl;
  }

  async remove(): Promise<void> {
    await this.admin('DELETE', `${this.#resource}?force=true`);
  }

  async publisher(messageBytes: number, onReceipt: () => void, members: object = {}): Promise<Publisher> {
    const frame = clientFrame(Buffer.from(JSON.stringify({ payload: randomBytes(messageBytes).toString('base64'), ...members })));
    const socket = await this.#open(`producer/${this.#path}?messageRoutingMode=RoundRobinPartition`, (bytes, start, end) => {
      if (bytes.indexOf(ok, start) !== start) fail(bytes.toString('utf8', start, end));
      onReceipt();
    });
    return { send: () => socket.send(frame), close: () => socket.close() };
  }

  /** A message for which `onMessage` returns false stays unacknowledged. */
  async consumer(onMessage: () => unknown, subscriptionAndQuery = 'bench'): Promise<Connection> {
    const socket: Socket = await this.#open(`consumer/${this.#path}/${subscriptionAndQuery}`, (bytes, start) => {
      if (onMessage() === false) return;
      const from = bytes.indexOf(idName, start) + idName.length;
      socket.send(clientFrame(Buffer.from(`{"messageId":"${bytes.toString('latin1', from, bytes.indexOf(0x22, from))}"}`)));
    });
    if (subscriptionAndQuery.includes('pullMode=true')) socket.send(clientFrame(Buffer.from('{"type":"permit","permitMessages":1000000000}')));
    return socket;
  }

  #open(path: string, onText: OnText): Promise<Socket> {
    return LoadSocket.open({ url: this.#url, path: `/ws/v2/${path}`, onText, onLost: fail });
  }
}
