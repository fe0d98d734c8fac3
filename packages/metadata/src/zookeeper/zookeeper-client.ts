import { connect as connectPlain, isIP, type Socket } from 'node:net';
import { connect as connectEncrypted } from 'node:tls';
import { FrameSplitter } from '@daybook/proto/internal';
import type { Clock, Timer } from '@daybook/runtime';
import type { CertificateFiles } from '@daybook/runtime/real';
// @ts-expect-error: the library has no type declarations; what we use of it is described below.
import library from 'node-zookeeper-client';
import { checked, ZooKeeperBatches, ZooKeeperFailure } from './zookeeper-batches.ts';
import {
  anybody,
  decodeResponse,
  encodeRequest,
  errorNameOf,
  type Grantee,
  type NodeData,
  type Operation,
  opCodes,
  type Result,
  thisSession,
} from './zookeeper-format.ts';

/**
 * One ZooKeeper session through node-zookeeper-client, the only file that knows the library. It adds what the library lacks (version 1.2.1):
 * - a dead connection is noticed: the library sends pings but never looks for the answers, nor for an answer to its first message;
 * - pings are sent on a timer: the library postpones them whenever it receives something, such as a watch event;
 * - concurrent reads and writes share requests, and reads follow a `sync`, so that a lagging follower catches up with its leader before it answers;
 * - what was queued when the connection broke is answered with a loss, instead of being sent later, when its caller has long been told otherwise;
 * - replies are cut into frames here: the library recurses once per reply in a chunk, copies the rest each time, keeps half a frame over a
 *   reconnect, and throws out of the socket handler at an error code it does not know;
 * - watches are not re-registered by the library (one big message that the server may refuse): the store does that, path by path;
 * - closing works in every state, and the request number wraps;
 * - connections can be encrypted, and why there is none can be told.
 * A session that expired stays dead: the store opens a new one.
 */
export class ZooKeeperClient {
  readonly #options: ZooKeeperClientOptions;
  readonly #clock: Clock;
  readonly #client: LibraryClient;
  readonly #onState: (state: ClientState) => void;
  readonly #outstanding = new Set<(failure: ZooKeeperFailure) => void>();
  #state: ClientState | 'connecting' | 'ended' = 'connecting';
  #lastHeardMs: number;
  #lastTickMs: number;
  #watchdog: Timer | undefined;
  #onClosed: (() => void) | undefined;
  #obstacle: string | undefined;
  /** Limits TCP, TLS and ZooKeeper handshakes together to one server's share of the session timeout. */
  #handshakeTimer: Timer | undefined;
  #hasRetriedHandshake = false;
  readonly #batches: ZooKeeperBatches;
  /** The response that the library is handling. */
  #frame: Buffer | undefined;
  /** Whether what is made is for who has the credentials of this session alone, as the root of the tree is. Undefined: to be asked, as that may have changed. */
  #isProtecting: boolean | undefined;
  /** Who gets a protected key. Over TLS, it becomes the digest of the credentials once the server has shown that. */
  #owner: Grantee = thisSession;

  constructor(options: ZooKeeperClientOptions) {
    this.#options = options;
    this.#clock = options.clock;
    this.#onState = options.onState;
    this.#batches = new ZooKeeperBatches(options.clock, (operations, how) => this.#request(operations, how));
    this.#lastHeardMs = this.#lastTickMs = this.#clock.monoMs();
    this.#client = library.createClient(options.servers, { sessionTimeout: options.sessionTimeoutMs, spinDelay: reconnectDelayMsMax, retries: 0 });
    this.#repair(this.#client.connectionManager);
    // Shown again with each connection.
    if (options.credentials !== undefined) this.#client.addAuthInfo('digest', Buffer.from(options.credentials));
    this.#client.on('state', (state) => this.#libraryState(state));
    this.#client.connect();
    this.#watch();
  }

  get isConnected(): boolean {
    return this.#state === 'connected';
  }

  /** Why there is no connection, as far as that is known. */
  get obstacle(): string | undefined {
    return this.#obstacle;
  }

  /** A server accepted the last connection and closed it during the handshake. */
  get isTurnedAway(): boolean {
    return this.#obstacle === endedPlain || this.#obstacle === endedEncrypted;
  }

  get sessionId(): Buffer {
    return this.#client.getSessionId();
  }

  /** The server's latest transaction at the time of its last response. */
  get lastSeenZxid(): bigint {
    return this.#client.connectionManager.zxid.readBigInt64BE();
  }

  /** What the servers granted; until then what was asked for. */
  get sessionTimeoutMs(): number {
    return this.#client.getSessionTimeout();
  }

  async create(path: string, value: Buffer, kind: NodeKind, lease?: string): Promise<string> {
    this.#isProtecting ??= await this.#isRootProtected();
    // Ancestors of the root stay open: other clusters create their roots there.
    const isProtected = this.#isProtecting && !this.#options.root.startsWith(`${path}/`);
    const grantee = isProtected ? this.#owner : anybody;
    const created = (await this.#write({ kind: 'create', path, value, flags: modes[kind], grantee }, lease)).path as string;
    await this.#leaveToCredentials(created, grantee);
    return created;
  }

  /** Takes a key that was granted to the session away from its certificate. The digest is read, because its algorithm is a setting of the server. */
  async #leaveToCredentials(path: string, grantee: Grantee): Promise<void> {
    if (grantee !== thisSession || this.#options.certificates === undefined) return;
    try {
      const digest = (await this.#aclOf(path)).find(({ id }) => id.scheme === 'digest')?.id;
      if (digest === undefined) return;
      this.#owner = { scheme: digest.scheme, id: digest.id };
      await this.#grant(path, this.#owner);
    } catch (error) {
      if (!(error instanceof ZooKeeperFailure && error.reason === 'NO_NODE')) throw error;
    }
  }

  /** In a tree that is open what is new is open, too: processes without credentials may still use it. */
  async #isRootProtected(): Promise<boolean> {
    const { credentials, root } = this.#options;
    if (credentials === undefined) return false;
    try {
      return (await this.#isProtected(root)) || (root === '/' && (await this.exists(ownRoot)) && (await this.#isProtected(ownRoot)));
    } catch (error) {
      if (error instanceof ZooKeeperFailure && error.reason === 'NO_NODE') return true;
      throw error;
    }
  }

  /** A key that everyone may only read is protected, too. */
  async #isProtected(path: string): Promise<boolean> {
    return ((await this.#worldPermissions(path)) & library.Permission.CREATE) === 0;
  }

  /** Somebody may have given the tree to others. */
  askWhoseItIs(): void {
    this.#isProtecting = undefined;
  }

  /** Whether anybody may do something with it. */
  async isOpen(path: string): Promise<boolean> {
    return (await this.#worldPermissions(path)) !== 0;
  }

  /** Whether it needs credentials. Releases before 0.8.0 also granted a protected key to the client certificate. */
  async isClosed(path: string): Promise<boolean> {
    return (await this.#aclOf(path)).every(({ id }) => id.scheme !== 'world' && id.scheme !== 'x509');
  }

  #aclOf(path: string): Promise<LibraryAcl[]> {
    return this.#read<LibraryAcl[]>((done) => this.#client.getACL(path, done));
  }

  async #grant(path: string, { scheme, id }: Grantee): Promise<void> {
    await this.#call((done) => this.#client.setACL(path, [new library.ACL(library.Permission.ALL, new library.Id(scheme, id))], -1, done));
  }

  async #worldPermissions(path: string): Promise<number> {
    return (await this.#aclOf(path)).reduce((all, { id, permission }) => (id.scheme === 'world' ? all | permission : all), 0);
  }

  /** For who has the credentials of this session alone, or for anybody. */
  async setOpen(path: string, isOpen: boolean): Promise<void> {
    const grantee = isOpen ? anybody : this.#owner;
    await this.#grant(path, grantee);
    await this.#leaveToCredentials(path, grantee);
  }

  async setData(path: string, value: Buffer, version: number, lease?: string): Promise<number> {
    return ((await this.#write({ kind: 'setData', path, value, version }, lease)).node as NodeData).version;
  }

  async remove(path: string, version: number, lease?: string, endsLease = false): Promise<void> {
    const ending: Operation[] = endsLease && lease !== undefined ? [{ kind: 'delete', path: lease, version: -1 }] : [];
    await this.#write({ kind: 'delete', path, version }, lease, ending);
  }

  /** With a `lease`, it is a transaction that checks that key first, and fails with `FENCED` without it. */
  async #write(operation: Operation, lease: string | undefined, after: readonly Operation[] = []): Promise<Result> {
    this.#assertConnected();
    if (lease === undefined) return checked(await this.#batches.write([operation]))[0] as Result;
    const results = await this.#batches.write([{ kind: 'check', path: lease, version: -1 }, operation, ...after]);
    if (errorNameOf(results[0]?.errorCode ?? 0) === 'NO_NODE') throw new ZooKeeperFailure('FENCED');
    return checked(results)[1] as Result;
  }

  async getData(path: string): Promise<NodeData> {
    this.#assertConnected();
    const node = checked(await this.#batches.read({ kind: 'getData', path }))[0]?.node as NodeData;
    return { ...node, value: Buffer.from(node.value) };
  }

  async exists(path: string): Promise<boolean> {
    try {
      return Boolean(await this.#read<unknown>((done) => this.#client.exists(path, undefined, done)));
    } catch (error) {
      // Newer servers check the read permission of a node that exists.
      if (error instanceof ZooKeeperFailure && error.reason === 'NO_AUTH') return true;
      throw error;
    }
  }

  /** Commits a transaction that changes nothing. Unlike `sync`, it needs a quorum. */
  async confirmQuorum(): Promise<void> {
    await this.#call((done) => this.#client.transaction().check(this.#options.root, -1).commit(done));
  }

  /** Leaves a watch for the coming, changing and going of the value. */
  async watchValue(path: string, onEvent: () => void): Promise<void> {
    await this.#call((done) => this.#client.exists(path, onEvent, done));
  }

  /** Leaves a watch for the set of children; fails with `NO_NODE` when there is no such path. */
  async watchChildren(path: string, onEvent: () => void): Promise<void> {
    await this.#call((done) => this.#client.getChildren(path, onEvent, done));
  }

  async getChildren(path: string): Promise<string[]> {
    this.#assertConnected();
    return (checked(await this.#batches.read({ kind: 'getChildren', path }))[0]?.children ?? []).slice();
  }

  /** Ends the session (its ephemeral values go) when connected, or at least this side of it. */
  async close(): Promise<void> {
    if (this.#state === 'ended') return;
    const wasConnected = this.#state === 'connected';
    const { connectionManager: manager } = this.#client;
    this.#state = 'ended';
    this.#watchdog?.cancel();
    this.#failOutstanding();
    if (!wasConnected) return this.#abandon(manager);
    const closed = new Promise<void>((resolve) => {
      this.#onClosed = resolve;
    });
    this.#client.close();
    const timer = this.#clock.after(closeWaitMsMax, () => this.#abandon(manager));
    await closed;
    timer.cancel();
  }

  /** For the rare reads that go through the library. */
  async #read<T>(start: (done: Done<T>) => void): Promise<T> {
    await this.getData('/').catch((error: ZooKeeperFailure) => (error.isLoss ? Promise.reject(error) : undefined));
    return this.#call(start);
  }

  /** The library is told that this is a `delete`, whose response it does not parse. It numbers the request and checks the response's header. */
  #request(operations: readonly Operation[], how: { asMulti: boolean }): Promise<Result[]> {
    const header = { type: opCodes.delete, xid: 0 };
    const toBuffer = (): Buffer => {
      const frame = encodeRequest(operations, how);
      frame.writeInt32BE(header.xid, 4);
      return frame;
    };
    const manager = this.#client.connectionManager;
    const { socket } = manager;
    socket?.cork();
    process.nextTick(() => socket?.uncork());
    // A malformed response throws, which ends the connection.
    const resultsIn = (): Result[] => decodeResponse((this.#frame as Buffer).subarray(responseHeaderBytes), operations, how);
    return this.#call((done) => manager.queue({ header, toBuffer }, (error) => done(error, error ? [] : resultsIn())));
  }

  #assertConnected(): void {
    if (this.#state !== 'connected') throw new ZooKeeperFailure('CONNECTION_LOSS');
  }

  #call<T>(start: (done: (error: unknown, result: T) => void) => void): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const settle = this.#track(reject);
      if (settle === undefined) return;
      start((error, result) => {
        settle();
        if (error) reject(failureOf(error));
        else resolve(result);
      });
    });
  }

  /** Nothing is handed to the library without a connection: it would keep it for the next one. */
  #track(reject: (failure: ZooKeeperFailure) => void): (() => void) | undefined {
    if (this.#state !== 'connected') {
      reject(new ZooKeeperFailure('CONNECTION_LOSS'));
      return undefined;
    }
    const manager = this.#client.connectionManager;
    if (manager.xid > requestNumberMax) manager.xid = 1;
    this.#outstanding.add(reject);
    return () => this.#outstanding.delete(reject);
  }

  #failOutstanding(): void {
    this.#client.connectionManager.packetQueue.queue.length = 0;
    this.#batches.lose();
    const outstanding = [...this.#outstanding];
    this.#outstanding.clear();
    for (const reject of outstanding) reject(new ZooKeeperFailure('CONNECTION_LOSS'));
  }

  #libraryState(state: unknown): void {
    if (this.#state === 'ended') return;
    if (state === library.State.SYNC_CONNECTED) {
      this.#obstacle = undefined;
      this.#handshakeTimer?.cancel();
      this.#hasRetriedHandshake = false;
      // The server may have granted a much shorter session than was requested.
      this.#watchdog?.cancel();
      this.#watch();
      this.#change('connected');
    } else if (state === library.State.EXPIRED || state === library.State.AUTH_FAILED) {
      this.#watchdog?.cancel();
      this.#change('expired');
      this.#abandon(this.#client.connectionManager);
    } else this.#change('disconnected');
  }

  #change(state: ClientState): void {
    if (this.#state === state || this.#state === 'expired') return;
    const wasConnecting = this.#state === 'connecting';
    this.#state = state;
    if (state !== 'connected') {
      this.#failOutstanding();
      this.askWhoseItIs();
    }
    if (!(wasConnecting && state === 'disconnected')) this.#onState(state);
  }

  #repair(manager: LibraryManager): void {
    const { onSocketConnected, onSocketData, onSocketClosed } = manager;
    let frames = new FrameSplitter(frameBytesMax);
    manager.connect = () => {
      manager.setState(connectingState);
      manager.findNextServer((server) => this.#openSocket(manager, server));
    };
    manager.onSocketConnected = () => {
      frames = new FrameSplitter(frameBytesMax);
      this.#lastHeardMs = this.#clock.monoMs();
      const watchers = manager.watcherManager;
      watchers.dataWatchers = {};
      watchers.childWatchers = {};
      watchers.existenceWatchers = {};
      onSocketConnected.call(manager);
      if (manager.servers.length === 1) this.#retryAbandonedHandshake(manager.socket);
    };
    manager.onSocketData = (chunk) => {
      this.#lastHeardMs = this.#clock.monoMs();
      try {
        frames.push(chunk);
        for (let frame = frames.next(); frame !== undefined; frame = frames.next()) {
          if (manager.socket?.destroyed === true) return;
          this.#frame = frame;
          onSocketData.call(manager, frame);
        }
      } catch {
        // Not ZooKeeper's protocol, or a code from a newer server: begin again with a new connection; what is outstanding counts as lost.
        manager.socket?.destroy(new Error("the server's response is malformed"));
      }
    };
    manager.onSocketTimeout = () => undefined;
    manager.onSocketClosed = (hadError) => {
      onSocketClosed.call(manager, hadError);
      this.#onClosed?.();
    };
  }

  /**
   * While a single ZooKeeper server starts, it may accept a connection and then neither respond nor close it (ZOOKEEPER-5051).
   * The client retries early only once per outage, so a slow server gets the full timeout on the next attempt.
   */
  #retryAbandonedHandshake(socket: Socket | undefined): void {
    if (socket === undefined || this.#hasRetriedHandshake) return;
    const timer = this.#clock.after(handshakeRetryMs, () => {
      this.#hasRetriedHandshake = true;
      socket.destroy(new Error(silence));
    });
    for (const event of ['data', 'close']) socket.once(event, () => timer.cancel());
  }

  /** In place of the library's own, which are never encrypted. */
  #openSocket(manager: LibraryManager, server: { host: string; port: number }): void {
    if (this.#state === 'ended' || this.#state === 'expired') return;
    const { certificates } = this.#options;
    const name = isIP(server.host) === 0 ? { servername: server.host } : {};
    const socket = certificates === undefined ? connectPlain(server) : connectEncrypted({ ...server, ...name, ...certificates.current });
    manager.socket = socket;
    // The watchdog gives a handshake as much time as an answer.
    this.#lastHeardMs = this.#clock.monoMs();
    const timer = this.#clock.after(manager.connectTimeout, () => socket.destroy(new Error(silence)));
    this.#handshakeTimer = timer;
    socket.setNoDelay();
    socket.on(certificates === undefined ? 'connect' : 'secureConnect', () => manager.onSocketConnected());
    socket.on('data', (chunk: Buffer) => manager.onSocketData(chunk));
    socket.on('drain', () => manager.onSocketDrain());
    socket.on('error', ({ message, code }: NodeJS.ErrnoException) => {
      // Without a message when a name has several addresses, and none of them answers.
      this.#obstacle = message || code;
    });
    socket.on('close', (hadError: boolean) => {
      timer.cancel();
      if (!hadError && manager.state === connectingState) this.#obstacle = certificates === undefined ? endedPlain : endedEncrypted;
      manager.onSocketClosed(hadError);
    });
  }

  /** Ends the library's side for good: its `close` alone fails without a socket. */
  #abandon(manager: LibraryManager): void {
    manager.state = closingState;
    manager.socket?.destroy();
    this.#onClosed?.();
  }

  /** Pings, and drops a connection that was silent for half the session timeout: the rest is for reaching another server. */
  #watch(): void {
    const intervalMs = Math.max(20, Math.floor(this.#client.getSessionTimeout() / 10));
    this.#watchdog = this.#clock.after(intervalMs, () => {
      const nowMs = this.#clock.monoMs();
      const socket = this.#client.connectionManager.socket;
      // When this process itself stood still, answers may be waiting to be read: look again after one more round.
      const wasAwake = nowMs - this.#lastTickMs < intervalMs * 2;
      const isSilent = nowMs - this.#lastHeardMs > this.#client.getSessionTimeout() / 2;
      this.#lastTickMs = nowMs;
      if (wasAwake && isSilent && socket !== undefined && !socket.connecting) socket.destroy(new Error(silence));
      else if (this.isConnected) socket?.write(pingFrame);
      this.#watch();
    });
  }
}

interface ZooKeeperClientOptions {
  readonly servers: string;
  /** Of all that is made here. */
  readonly root: string;
  readonly sessionTimeoutMs: number;
  readonly clock: Clock;
  /** `user:password`. */
  readonly credentials: string | undefined;
  /** Whose servers are trusted, and what they are shown. Undefined: connections are not encrypted. */
  readonly certificates: Pick<CertificateFiles, 'current'> | undefined;
  readonly onState: (state: ClientState) => void;
}

/** For a URL without a path, whose root may be shared: new keys are protected if this one is. */
export const ownRoot = '/daybook';

export type ClientState = 'connected' | 'disconnected' | 'expired';
export type NodeKind = 'persistent' | 'ephemeral' | 'persistentSequential' | 'ephemeralSequential';

const modes: Record<NodeKind, number> = { persistent: 0, ephemeral: 1, persistentSequential: 2, ephemeralSequential: 3 };
/** Length, request number, zxid and error code. */
const responseHeaderBytes = 20;
/** The library waits a random part of this before it tries the servers again. */
const reconnectDelayMsMax = 250;
const handshakeRetryMs = 2_000;
const closeWaitMsMax = 2_000;
const requestNumberMax = 0x7f00_0000;
const frameBytesMax = 128 * 1024 * 1024;
const silence = 'the server does not respond';
const endedEncrypted = 'the server closed the connection';
const endedPlain = 'the server closed the connection. If it requires TLS, set metadataTlsTrustCertsFilePath';
/** CONNECTING in the library. */
const connectingState = 1;
/** CLOSING in the library: the only state in which it does not connect again. */
const closingState = -1;

/** Length 8, request number -2, operation 11. */
const pingFrame = Buffer.from('00000008fffffffe0000000b', 'hex');

function failureOf(error: unknown): ZooKeeperFailure {
  const name = (error as { name?: unknown } | undefined)?.name;
  return new ZooKeeperFailure(typeof name === 'string' ? name : String(error), error);
}

type Done<T> = (error: unknown, result: T) => void;

interface LibraryAcl {
  id: Grantee;
  permission: number;
}

interface LibraryRequest {
  header: { type: number; xid: number };
  toBuffer(): Buffer;
}

interface LibraryManager {
  socket?: Socket;
  servers: unknown[];
  state: number;
  xid: number;
  zxid: Buffer;
  connectTimeout: number;
  packetQueue: { queue: unknown[] };
  watcherManager: Record<'dataWatchers' | 'childWatchers' | 'existenceWatchers', object>;
  setState(state: number): void;
  connect(): void;
  findNextServer(open: (server: { host: string; port: number }) => void): void;
  onSocketConnected(): void;
  onSocketData(chunk: Buffer): void;
  onSocketDrain(): void;
  onSocketTimeout(): void;
  queue(request: LibraryRequest, done: Done<void>): void;
  onSocketClosed(hadError: boolean): void;
}

interface LibraryClient {
  readonly connectionManager: LibraryManager;
  on(event: 'state', listener: (state: unknown) => void): void;
  connect(): void;
  close(): void;
  transaction(): { check(path: string, version: number): { commit(done: Done<unknown>): void } };
  getSessionId(): Buffer;
  getSessionTimeout(): number;
  addAuthInfo(scheme: string, auth: Buffer): void;
  getACL(path: string, done: Done<LibraryAcl[]>): void;
  setACL(path: string, acl: LibraryAcl[], version: number, done: Done<unknown>): void;
  exists(path: string, watcher: (() => void) | undefined, done: Done<unknown>): void;
  getChildren(path: string, watcher: () => void, done: Done<string[]>): void;
}
