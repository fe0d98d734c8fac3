import { ClusterWorld, loadLibraries } from '@daybook/broker/testing';
import type { Client, ClientOptions, Producer } from '@daybook/client';
import type { SimRandom } from '@daybook/runtime/sim';
import { BrokerMachine } from '../sim/application/machines/brokers.ts';
import { Device } from '../sim/application/machines/device.ts';
import { type Link, Network } from '../sim/application/machines/network.ts';
import { RealWork } from '../sim/application/machines/real-work.ts';
import { signToken, superuser } from '../sim/application/machines/tokens.ts';

/** A browser tab and one broker with the topic `t`, on the simulator's network. Time passes only in {@link run}. */
export class SimulatedPage {
  readonly device: Device;
  readonly link: Link = { latencyMs: 20, bytesPerSecond: 1_000_000, reach: 'up' };
  readonly random: SimRandom;
  /** What the application's server has sent to `t`. */
  readonly published: { readonly key: string; readonly text: string }[] = [];
  /** When the page has sent each frame that opens a channel. */
  readonly opensAtMs: number[] = [];
  /** Removes the broker's advice from its frames, as if it were of release 0.5.0. */
  hidesBrokerTime: boolean = false;
  /** Replaces the period that the broker advises for reconnects, which reaches a second only with 10,000 sessions. */
  spreadMs: number | undefined;
  readonly #cluster: ClusterWorld;
  readonly #network: Network;
  readonly #broker: BrokerMachine;
  readonly #work: RealWork;
  readonly #server: Client;
  readonly #undo: (() => void)[];
  readonly #brokerErrors: string[] = [];
  #producer: Producer | undefined;
  #clockErrorMs: number = 0;
  #frozenUntilMs: number = 0;

  constructor(seed: number) {
    this.#cluster = Object.assign(new ClusterWorld(seed), { hasDefaultRetention: true, hasDefaultTimeouts: true });
    const { queue } = this.#cluster;
    this.random = queue.random.fork('test');
    this.#network = new Network(queue, 1);
    this.#broker = new BrokerMachine(this.#cluster, this.#network, '127.0.1.1', (text) => this.#brokerErrors.push(text));
    this.#work = new RealWork(queue);
    this.#undo = [this.#network.takeOverServers(), this.#work.takeOver()];
    const urls = [this.#broker.url];
    this.device = new Device(this.#network, urls, { name: 'tab', address: '127.0.2.1', isBrowser: true });
    this.device.link = this.link;
    const server = new Device(this.#network, urls, { name: 'server', address: '127.0.2.2', isBrowser: false });
    this.#server = server.client({ token: signToken({ sub: superuser }) });
  }

  static async open(seed: number): Promise<SimulatedPage> {
    await loadLibraries();
    const page = new SimulatedPage(seed);
    const starting = page.#broker.start().then(() => page.#server.admin.put('persistent/public/default/t'));
    if (!(await page.#work.drive(starting, 60_000))) throw new Error('the broker has not started');
    await starting;
    return page;
  }

  /** Throws if the broker has logged an error. */
  async close(): Promise<void> {
    this.device.kill();
    this.#broker.kill();
    for (const socket of [...this.#network.sockets]) socket.on('error', () => {}).destroy();
    await new Promise((resolve) => setImmediate(resolve));
    for (const undo of this.#undo) undo();
    if (this.#brokerErrors.length > 0) throw new Error(`the broker has logged errors: ${this.#brokerErrors.join('\n')}`);
  }

  client(options: Omit<ClientOptions, 'url'>): Client {
    const page = this;
    class ObservedWebSocket extends (this.device.WebSocket as NonNullable<Device['WebSocket']>) {
      override send(data: string | Uint8Array): void {
        if (typeof data === 'string' && /"open":\d+}$/.test(data)) page.opensAtMs.push(page.#cluster.queue.nowMs);
        super.send(data);
      }

      override emit(name: string, ...values: unknown[]): boolean {
        const [data, isBinary] = values;
        return name === 'message' && !isBinary ? super.emit(name, page.#edited(String(data)), false) : super.emit(name, ...values);
      }
    }
    return this.device.client({ WebSocket: ObservedWebSocket, ...options });
  }

  /** A user token that lets its user read these keys. */
  token(sub: string, keys: readonly string[], lifeSeconds: number = 900): string {
    const permission = { topic: 'public/default/t*', actions: ['produce', 'consume'], filter: keys.map((key) => `key = '${key}'`).join(' OR ') };
    const daybook = { permissions: [permission], limits: { connections: 1000, sessions: 1000, topics: 100 } };
    return signToken({ sub, exp: Math.floor(this.#cluster.clock.wallMs() / 1000) + lifeSeconds, daybook });
  }

  /** The application's server sends a message. The page's faults do not affect it. */
  publish(key: string, text: string): void {
    this.#producer ??= this.#server.producer('t');
    this.published.push({ key, text });
    void this.#producer.send(text, { key });
  }

  after(delayMs: number, task: () => void): void {
    this.#cluster.clock.after(delayMs, task);
  }

  /** Lets time pass, or only until `isDone`. Returns how much has passed. */
  async run(durationMs: number, isDone: () => boolean = () => false): Promise<number> {
    const { clock, queue } = this.#cluster;
    const begunMs = queue.nowMs;
    const end = clock.after(durationMs, () => {});
    await this.#work.runUntil(isDone, durationMs);
    end.cancel();
    return queue.nowMs - begunMs;
  }

  /** Sets how far the device's clock is ahead. */
  setClockError(errorMs: number): void {
    this.device.clock.jumpWall(errorMs - this.#clockErrorMs);
    this.#clockErrorMs = errorMs;
  }

  /** Nothing runs in the page for so long. Afterwards its timers run before it hears what has arrived. */
  freeze(durationMs: number): void {
    const untilMs = this.#cluster.queue.nowMs + durationMs;
    if (untilMs <= this.#frozenUntilMs) return;
    this.#frozenUntilMs = untilMs;
    const thaw = this.device.freeze({ timersFirst: true });
    this.after(durationMs, () => this.#frozenUntilMs === untilMs && thaw());
  }

  /** Both sides see the open connections end. */
  cut(): void {
    this.silence();
    for (const socket of this.#network.socketsOf(this.device)) socket.break();
  }

  /** The open connections carry nothing more, and neither side is told. */
  silence(): void {
    for (const socket of this.#network.socketsOf(this.device)) socket.cut();
  }

  /** The page gets an event, such as `online`, as soon as it is not frozen. */
  tell(name: string): void {
    this.after(Math.max(0, this.#frozenUntilMs - this.#cluster.queue.nowMs), () => this.device.dispatch(new Event(name)));
  }

  #edited(frame: string): string {
    if (!frame.startsWith('{"opened":')) return frame;
    const { nowMs, spreadMs, ...rest } = JSON.parse(frame);
    return JSON.stringify(this.hidesBrokerTime ? rest : { ...rest, nowMs, spreadMs: this.spreadMs ?? spreadMs });
  }
}
