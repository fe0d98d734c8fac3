import { Agent } from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import net, { Server } from 'node:net';
import { Duplex } from 'node:stream';
import type { Timer } from '@daybook/runtime';
import { type EventQueue, SimClock, type SimRandom } from '@daybook/runtime/sim';

/** A link delivers a large write in pieces of this size. */
const packetBytes = 8192;

/** A host's own way into the network. It takes any write at once, so a sender sees no back-pressure. */
export interface Link {
  latencyMs: number;
  /** For each connection and direction. */
  bytesPerSecond: number;
  /** What happens to the host's new connections. */
  reach: 'up' | 'refusing' | 'swallowing';
}

/** One run of a broker or a device. */
export interface Host {
  readonly address: string;
  readonly clock: SimClock;
  /** Without one, its connections have the network's random latency and unlimited bandwidth. */
  readonly link?: Link | undefined;
}

/** One end of a TCP connection, with as much of `net.Socket` as servers and clients use. */
export class SimSocket extends Duplex {
  readonly host: Host;
  readonly localPort: number;
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly remoteFamily: string = 'IPv4';
  peer: SimSocket | undefined;
  /** What this end sends from now on is lost, and so is its close. */
  isMuted: boolean = false;
  bytesRead: number = 0;
  bytesWritten: number = 0;
  readonly #network: Network;
  #arrivalMs: number = 0;
  #idleMs: number = 0;
  #idleTimer: Timer | undefined;
  #hasSentEnd: boolean = false;
  #isCut: boolean = false;

  constructor(network: Network, host: Host, localPort: number, remote: { address: string; port: number }, allowHalfOpen: boolean) {
    super({ allowHalfOpen });
    this.#network = network;
    this.host = host;
    this.localPort = localPort;
    this.remoteAddress = remote.address;
    this.remotePort = remote.port;
  }

  get localAddress(): string {
    return this.host.address;
  }

  get #link(): Link | undefined {
    return this.host.link ?? this.peer?.host.link;
  }

  override _read(): void {}

  override _writev(parts: { chunk: Buffer }[], done: () => void): void {
    const bytes = Buffer.concat(parts.map(({ chunk }) => chunk));
    this.bytesWritten += bytes.length;
    this.#restartIdleTimer();
    const stepBytes = this.#link === undefined ? bytes.length : packetBytes;
    let at = 0;
    do {
      const packet = bytes.subarray(at, at + stepBytes);
      this.#send((peer) => peer.#received(packet), { bytesCount: packet.length });
      at += stepBytes;
    } while (at < bytes.length);
    done();
  }

  override _final(done: () => void): void {
    this.#sendEnd();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#idleTimer?.cancel();
    this.#sendEnd();
    this.#network.sockets.delete(this);
    done(error);
  }

  /** Both ends learn that the connection is broken, unless their process has ended. */
  break(): void {
    for (const end of [this, this.peer]) if (end !== undefined) this.#network.deliver(end, 0, () => end.#reset());
    this.mute();
  }

  /** Nothing arrives any more in either direction, and neither end is told. */
  mute(): void {
    this.isMuted = true;
    if (this.peer !== undefined) this.peer.isMuted = true;
  }

  /** Loses what is under way in both directions, and whatever is sent from now on. */
  cut(): void {
    this.mute();
    for (const end of [this, this.peer]) if (end !== undefined) end.#isCut = true;
  }

  /** Its process has been killed, so the kernel resets the connection. */
  orphan(): void {
    this.#network.sockets.delete(this);
    this.#send((peer) => peer.#reset(), { isFromKernel: true });
  }

  setTimeout(idleMs: number, listener?: () => void): this {
    this.#idleMs = idleMs;
    if (listener !== undefined && idleMs > 0) this.once('timeout', listener);
    this.#restartIdleTimer();
    return this;
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  resetAndDestroy(): this {
    this.#send((peer) => peer.#reset());
    return this.destroy();
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  #sendEnd(): void {
    if (!this.#hasSentEnd) this.#send((peer) => peer.destroyed || peer.push(null));
    this.#hasSentEnd = true;
  }

  #send(arrive: (peer: SimSocket) => unknown, { isFromKernel = false, bytesCount = 0 }: { isFromKernel?: boolean; bytesCount?: number } = {}): void {
    const { peer } = this;
    if (peer === undefined || this.isMuted || (this.host.clock.state === 'stopped' && !isFromKernel)) return;
    const { nowMs } = this.#network.queue;
    const link = this.#link;
    this.#arrivalMs = Math.max(this.#arrivalMs + 1e-6, nowMs + (link?.latencyMs ?? this.#network.latencyMs()));
    if (link !== undefined) this.#arrivalMs += (bytesCount * 1000) / link.bytesPerSecond;
    this.#network.deliver(peer, this.#arrivalMs - nowMs, () => this.#isCut || arrive(peer));
  }

  #received(bytes: Buffer): void {
    if (this.destroyed) {
      this.#send((peer) => peer.#reset());
      return;
    }
    this.bytesRead += bytes.length;
    this.#restartIdleTimer();
    this.push(bytes);
  }

  #reset(): void {
    this.destroy(this.listenerCount('error') > 0 ? Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' }) : undefined);
  }

  #restartIdleTimer(): void {
    this.#idleTimer?.cancel();
    this.#idleTimer = this.#idleMs > 0 && !this.destroyed ? this.host.clock.after(this.#idleMs, () => this.emit('timeout')) : undefined;
  }
}

/** TCP between the hosts of a world. It opens no real socket. */
export class Network {
  readonly queue: EventQueue;
  readonly sockets: Set<SimSocket> = new Set();
  readonly #random: SimRandom;
  readonly #latencyMaxMs: number;
  readonly #hosts: Map<string, Host> = new Map();
  readonly #servers: Map<string, Server> = new Map();
  /** The source of the connections that brokers open to other clusters. */
  readonly #gateway: Host;
  #nextPort: number = 30_000;

  constructor(queue: EventQueue, latencyMaxMs: number) {
    this.queue = queue;
    this.#random = queue.random.fork('network');
    this.#latencyMaxMs = latencyMaxMs;
    this.#gateway = { address: '127.255.0.1', clock: new SimClock(queue, { name: 'gateway' }) };
  }

  latencyMs(): number {
    return this.#random.between(0.1, this.#latencyMaxMs);
  }

  deliver({ host }: SimSocket, delayMs: number, task: () => void): void {
    this.queue.schedule(delayMs, () => host.clock.deliver(task), host.clock.name);
  }

  /** Servers that listen on this address from now on belong to this run. */
  add(host: Host): void {
    this.#hosts.set(host.address, host);
  }

  socketsOf(host: Host): SimSocket[] {
    return [...this.sockets].filter((socket) => socket.host === host);
  }

  /** Call it after the host's clock has stopped. */
  killed(host: Host): void {
    for (const socket of this.socketsOf(host)) socket.orphan();
    // Nothing tells whose these are, so all break.
    if (this.#hosts.get(host.address) === host) for (const socket of this.socketsOf(this.#gateway)) socket.break();
    for (const [key, server] of this.#servers) if (key.startsWith(`${host.address}:`)) server.close();
  }

  /** What is written before the event `connect` waits in the connection. */
  connect(from: Host, address: string, port: number): SimSocket {
    const local = { address: from.address, port: this.#nextPort++ };
    const socket = new SimSocket(this, from, local.port, { address, port }, false);
    const server = this.#servers.get(`${address}:${port}`);
    const to = this.#hosts.get(address);
    this.sockets.add(socket);
    if (from.link?.reach === 'swallowing') return socket;
    if (server === undefined || to === undefined || from.link?.reach === 'refusing' || from.clock.state === 'stopped') {
      const refusal = Object.assign(new Error(`connect ECONNREFUSED ${address}:${port}`), { code: 'ECONNREFUSED', syscall: 'connect' });
      this.deliver(socket, from.link === undefined ? this.latencyMs() : 2 * from.link.latencyMs, () => socket.destroy(refusal));
      return socket;
    }
    const accepted = new SimSocket(this, to, port, local, (server as Server & { allowHalfOpen: boolean }).allowHalfOpen);
    socket.peer = accepted;
    accepted.peer = socket;
    this.sockets.add(accepted);
    this.deliver(accepted, 0, () => (this.#servers.get(`${address}:${port}`) === server ? server.emit('connection', accepted) : accepted.break()));
    this.deliver(socket, 0, () => socket.emit('connect'));
    return socket;
  }

  /** Makes every server of this process listen here instead, until the result is called. */
  takeOverServers(): () => void {
    const { listen } = Server.prototype;
    const network = this;
    Server.prototype.listen = function (this: Server, where: { host: string; port: number }, listening?: () => void): Server {
      network.#listen(this, where);
      if (listening !== undefined) this.once('listening', listening);
      queueMicrotask(() => this.emit('listening'));
      return this;
    } as Server['listen'];
    return () => {
      Server.prototype.listen = listen;
      for (const server of this.#servers.values()) server.close();
    };
  }

  /** Leads the connections that this process would open by itself through the gateway, until the result is called. */
  takeOverClients(): () => void {
    const before = { connect: net.connect, createConnection: Agent.prototype.createConnection };
    const connect = ({ host, port }: { host: string; port: number | string }): SimSocket => this.connect(this.#gateway, host, Number(port));
    const use = ({ connect, createConnection }: Record<keyof typeof before, unknown>): void => {
      Object.assign(net, { connect });
      Object.assign(Agent.prototype, { createConnection });
      syncBuiltinESMExports();
    };
    use({ connect, createConnection: connect });
    return () => use(before);
  }

  #listen(server: Server, { host, port }: { host: string; port: number }): void {
    const key = `${host}:${port}`;
    const close = server.close.bind(server);
    const closings: Promise<unknown>[] = [];
    this.#servers.set(key, server);
    server.on('connection', (socket) => closings.push(new Promise((resolve) => socket.once('close', resolve))));
    server.address = () => ({ address: host, port, family: 'IPv4' });
    server.close = (closed) => {
      if (this.#servers.get(key) === server) this.#servers.delete(key);
      close(() => {});
      void Promise.all(closings).then(() => closed?.());
      return server;
    };
  }
}
