import { once } from 'node:events';
import { type Agent, request as httpRequest, type IncomingMessage } from 'node:http';
import { connect, type Socket } from 'node:net';
import { MemoryCluster } from '@daybook/ledger/testing';
import { createBookieTopology, type MemoryStore, MemoryTree, ownFeatureLevel, paths } from '@daybook/metadata';
import { type Clock, type Logger, silentLogger } from '@daybook/runtime';
import { type CertificateFiles, RealClock, RealRandom } from '@daybook/runtime/real';
import { freePort } from '@daybook/runtime/testing';
import { WebSocket } from 'ws';
import { type Broker, openBroker } from '../../../broker.ts';
import { type BrokerConfig, brokerConfigSchema } from '../../../common/config/config.ts';
import { type FrontEnd, type FrontEndOptions, startFrontEnd } from '../../../start-front-end.ts';
import { checkAnswer } from '../../http/testing/check-answer.ts';
import { Peers } from '../../routing/peers/peers.ts';
import { Forwarder } from '../forward.ts';

const realClock = new RealClock();

/** Timers run so many times as fast. */
export function fastClock(times: number): Clock {
  const clock = new RealClock();
  return Object.assign(new RealClock(), { after: (delayMs: number, task: () => void) => clock.after(delayMs / times, task) });
}

/** What several brokers share: bookies and metadata, in memory. */
export class TestCluster {
  readonly bookies = new MemoryCluster({ clock: realClock, random: new RealRandom() });
  readonly tree = new MemoryTree();

  /** No bookie answers until {@link resume}. */
  stall(): void {
    for (const bookie of this.bookies.bookies.values()) bookie.stall();
  }

  resume(): void {
    for (const bookie of this.bookies.bookies.values()) bookie.resume();
  }

  /** Metadata of a broker that answers nobody but is counted as alive, and as the owner of a topic's bundle. */
  async pretendOwner(brokerId: string, bundle: string): Promise<MemoryStore> {
    const store = this.tree.openSession({ clock: realClock });
    await store.put(paths.broker(brokerId), Buffer.from(JSON.stringify({ featureLevel: ownFeatureLevel })), 'absent', { ephemeral: true });
    const owner = Buffer.from(JSON.stringify({ httpUrl: `http://${brokerId}` }));
    await store.put(paths.bundleOwner('public/default', bundle), owner, 'absent', { ephemeral: true });
    return store;
  }
}

export interface UnderTest {
  frontEnd: FrontEnd;
  broker: Broker;
  cluster: TestCluster;
  /** Its way to the metadata: suspended, the cluster soon counts the broker as gone, and it goes on. */
  store: MemoryStore;
  base: string;
  /** What was logged as an error: nothing that a client does leads here. */
  errors: { fields: object; text: string }[];
  /** Ends the broker as a crash would: it cannot store or send anything first. */
  kill(): Promise<void>;
}

export interface UnderTestOptions extends Partial<Omit<FrontEndOptions, 'broker'>> {
  cluster?: TestCluster;
  brokerClock?: Clock;
  hasOneBookie?: boolean;
  config?: Partial<BrokerConfig>;
  /** With it brokers talk to each other encrypted, on the port of `tls`. */
  certificates?: CertificateFiles;
}

/** A broker with its front end on a free port of 127.0.0.1, until the test is over. `clock` is the front end's alone. */
export async function frontEndUnderTest(t: { teardown(end: () => unknown): void }, options: UnderTestOptions = {}): Promise<UnderTest> {
  const { cluster = new TestCluster(), config, certificates, brokerClock = realClock, hasOneBookie = false, ...given } = options;
  const port = given.port ?? (await freePort());
  const errors: UnderTest['errors'] = [];
  const logger: Logger = { ...silentLogger, error: (fields, text) => errors.push({ fields, text }), child: () => logger };
  const random = new RealRandom();
  const store = cluster.tree.openSession({ clock: realClock, sessionTimeoutMs: 50 });
  const topology = await createBookieTopology(store);
  const ledgers = cluster.bookies.connect({ topology }).client;
  const broker = await openBroker({
    clock: brokerClock,
    random,
    store,
    ledgers,
    registry: cluster.bookies.registry,
    logger: given.logger ?? logger,
    config: brokerConfigSchema.parse(config ?? {}),
    brokerId: `127.0.0.1:${port}`,
    version: '0.0.0-test',
    hasOneBookie,
    brokerTls: certificates && { port: given.tls?.port ?? 0, certificates },
  });
  const frontEnd = await startFrontEnd({ broker, clock: realClock, random, logger, host: '127.0.0.1', port, ...given });
  const sockets = new Set<Socket>();
  frontEnd.server.on('connection', (socket: Socket) => sockets.add(socket.once('close', () => sockets.delete(socket))));
  const close = async (): Promise<void> => {
    await frontEnd.close();
    await broker.close();
    await ledgers.close();
    topology.close();
    await store.close();
  };
  let isKilled = false;
  t.teardown(async () => {
    cluster.resume();
    if (!isKilled) await close();
  });
  const kill = async (): Promise<void> => {
    isKilled = true;
    frontEnd.server.close();
    for (const socket of sockets) socket.destroy();
    await Promise.allSettled([store.close(), ledgers.close()]);
    close().catch(() => undefined);
  };
  return { frontEnd, broker, cluster, store, base: frontEnd.address, errors, kill };
}

/** Connections to other brokers in this broker's name, until the test is over. */
export function peersOf(t: { teardown(end: () => unknown): void }, { broker }: UnderTest): Peers {
  const peers = new Peers({ broker, clock: realClock, logger: silentLogger }, new Forwarder(broker, realClock));
  t.teardown(() => peers.close());
  return peers;
}

/** A plain WebSocket client that keeps what it gets. */
export class TestClient {
  readonly frames: string[] = [];
  /** Binary ones. */
  readonly binaryFrames: Buffer[] = [];
  readonly socket: WebSocket;
  closed: { code: number; reason: string } | undefined;
  #waiters: (() => void)[] = [];

  private constructor(socket: WebSocket) {
    this.socket = socket;
    socket.on('message', (data: Buffer, isBinary) => {
      if (isBinary) this.binaryFrames.push(data);
      else this.frames.push(data.toString('utf8'));
      this.#wake();
    });
    socket.on('close', (code, reason) => {
      this.closed = { code, reason: reason.toString('utf8') };
      this.#wake();
    });
    socket.on('error', () => {});
  }

  /** Rejects with `{ status, body }` when the upgrade is refused. */
  static open(base: string, path: string, headers: Record<string, string> = {}, localAddress?: string): Promise<TestClient> {
    const socket = new WebSocket(`ws://${base}/ws/v2/${path}`, {
      perMessageDeflate: false,
      maxPayload: 256 * 1024 * 1024,
      headers,
      ...(localAddress && { localAddress }),
    });
    const client = new TestClient(socket);
    return new Promise((resolve, reject) => {
      socket.once('open', () => resolve(client));
      socket.once('unexpected-response', (request, response) => {
        let body = '';
        response.on('data', (part: Buffer) => {
          body += part.toString('utf8');
        });
        response.once('end', () => {
          request.destroy();
          reject(Object.assign(new Error(`refused with ${response.statusCode}: ${body}`), { status: response.statusCode, body }));
        });
      });
      socket.once('close', () => reject(new Error('closed during the handshake')));
    });
  }

  send(frame: string | object): void {
    this.socket.send(typeof frame === 'string' || Buffer.isBuffer(frame) ? frame : JSON.stringify(frame));
  }

  /** The next frames, parsed; fails after `timeoutMs`. */
  async take(count: number, timeoutMs = 5000): Promise<Record<string, unknown>[]> {
    await this.#until(() => this.frames.length >= count, timeoutMs, `${count} frames`);
    return this.frames.splice(0, count).map((frame) => JSON.parse(frame) as Record<string, unknown>);
  }

  async takeBinary(timeoutMs = 5000): Promise<Buffer> {
    await this.#until(() => this.binaryFrames.length > 0, timeoutMs, 'a binary frame');
    return this.binaryFrames.shift() as Buffer;
  }

  async end(timeoutMs = 5000): Promise<{ code: number; reason: string }> {
    await this.#until(() => this.closed !== undefined, timeoutMs, 'a close');
    return this.closed as { code: number; reason: string };
  }

  /** Sends a ping and waits for its pong: everything sent before has been handled then. */
  async settled(): Promise<void> {
    const pong = new Promise((resolve) => this.socket.once('pong', resolve));
    this.socket.ping();
    await pong;
  }

  #until(isDone: () => boolean, timeoutMs: number, what: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = realClock.after(timeoutMs, () =>
        reject(new Error(`${what} expected; frames: ${this.frames.join(' ').slice(0, 500)}, closed: ${JSON.stringify(this.closed)}`)),
      );
      const check = () => {
        if (!isDone()) {
          this.#waiters.push(check);
          return;
        }
        timer.cancel();
        resolve();
      };
      check();
    });
  }

  #wake(): void {
    for (const waiter of this.#waiters.splice(0)) waiter();
  }
}

export interface RestAnswer {
  status: number;
  text: string;
  json: unknown;
  headers: Headers;
}

export interface RestOptions {
  /** Takes only the status of an event stream, which may never end. */
  cutsEvents?: boolean;
  /** Besides the content type of a body, which is JSON unless given. Any header, also those that `fetch` keeps for itself. */
  headers?: Record<string, string>;
  agent?: Agent;
  /** Where the call comes from: all of 127.0.0.0/8 is this machine. */
  localAddress?: string;
  /** Whoever answers is no broker: the API's document says nothing of it. */
  isUndescribed?: boolean;
}

/** For an upgrade that is expected to be refused: then it is an answer like any other. */
export const upgradeHeaders = {
  connection: 'Upgrade',
  upgrade: 'websocket',
  'sec-websocket-version': '13',
  'sec-websocket-key': 'AAAAAAAAAAAAAAAAAAAAAA==',
};

export async function rest(base: string, method: string, path: string, body?: string, options: RestOptions = {}): Promise<RestAnswer> {
  const { agent, localAddress } = options;
  const headers = {
    ...(body === undefined ? {} : { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) }),
    ...options.headers,
  };
  const [host, port] = base.split(':') as [string, string];
  const request = httpRequest({ host, port, method, path, headers, ...(agent && { agent }), ...(localAddress && { localAddress }) });
  request.end(body);
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  let text = '';
  if (options.cutsEvents && response.headers['content-type']?.startsWith('text/event-stream')) response.destroy();
  else for await (const part of response.setEncoding('utf8')) text += part;
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    json = undefined;
  }
  const answer = { status: response.statusCode ?? 0, text, json, headers: new Headers(response.headers as Record<string, string>) };
  if (options.isUndescribed !== true) checkAnswer(method, path, answer);
  return answer;
}

/** Sends bytes as they are and returns everything that comes back. */
export function raw(base: string, bytes: string | Buffer): Promise<string> {
  const [host, port] = base.split(':') as [string, string];
  return new Promise((resolve, reject) => {
    const socket: Socket = connect({ host, port: Number(port) });
    let text = '';
    socket.on('data', (part) => {
      text += part.toString('latin1');
    });
    socket.once('error', reject);
    socket.once('close', () => resolve(text));
    socket.write(bytes);
  });
}
