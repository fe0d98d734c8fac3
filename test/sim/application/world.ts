import { ClusterWorld } from '@daybook/broker/testing';
import type { AdminClient, Client } from '@daybook/client';
import type { EventQueue, SimClock } from '@daybook/runtime/sim';
import { type Check, type Failure, nothingCrashes } from './checks.ts';
import { BrokerMachine } from './machines/brokers.ts';
import { addBucket } from './machines/bucket.ts';
import { Device } from './machines/device.ts';
import { Network } from './machines/network.ts';
import { storageFor } from './machines/storage/open-storage.ts';
import type { Storage } from './machines/storage/storage.ts';
import { signToken, superuser } from './machines/tokens.ts';
import { mayOffload, mayScrape, type Program, type Tenant } from './program.ts';

/** A part of the model. The world creates it on first use. */
export interface Part {
  /** Runs when all steps have begun and all faults have healed. It stops what would otherwise go on, so that the steps can end. */
  windDown?(): Promise<void> | void;
  /** Runs when all steps have ended, and makes the last checks. The parts do so in the order of their creation. */
  finish?(): Promise<void> | void;
}

/** How a further cluster differs from the program's. */
export interface SetUp extends Pick<Program, 'storage'> {
  readonly clusterName?: string;
  readonly hasBucket?: boolean;
  /** Gives each bookie a disk that messages can fill. */
  readonly diskBytes?: number;
}

/** What steps act on: brokers, devices and the parts of the model. */
export class World {
  readonly program: Program;
  readonly queue: EventQueue;
  /** The true time. It never stops. */
  readonly clock: SimClock;
  readonly network: Network;
  readonly brokers: readonly BrokerMachine[];
  /** What the brokers are made from. No check reads a broker's state. */
  readonly cluster: ClusterWorld;
  readonly storage: Storage;
  /** The first one of each check. */
  readonly failures: Failure[];
  /** Set while days pass, and resolves at their end. Whatever ran meanwhile would take millions of events. */
  standstill: Promise<void> | undefined;
  readonly #print: ((line: string) => void) | undefined;
  readonly #parts: Map<unknown, Part> = new Map();
  readonly #devices: Map<string, Device> = new Map();
  readonly #clients: WeakMap<Device, Client> = new WeakMap();
  readonly #faults: { readonly fromMs: number; untilMs: number; readonly cutsOff: boolean }[] = [];
  /** All clusters, beginning with the program's own. */
  readonly #all: World[];
  /** The start of its addresses. */
  readonly #subnet: string;
  #devicesCount: number = 0;

  constructor(program: Program, print: ((line: string) => void) | undefined, { beside, ...setUp }: SetUp & { beside?: World } = {}) {
    this.program = program;
    this.#print = print;
    this.failures = beside?.failures ?? [];
    this.#all = beside === undefined ? [] : beside.#all;
    this.#subnet = `127.${this.#all.push(this) - 1}`;
    this.cluster = Object.assign(new ClusterWorld(beside?.queue ?? program.seed), { hasDefaultRetention: true, hasDefaultTimeouts: true, print });
    this.cluster.conditions.metadataLagMaxMs = program.metadataLagMaxMs ?? 0;
    if (setUp.clusterName !== undefined) this.cluster.config = { clusterName: setUp.clusterName };
    if (setUp.hasBucket ?? mayOffload(program)) addBucket(this.cluster);
    this.storage = storageFor(this.cluster, program.storage, setUp.diskBytes);
    this.queue = this.cluster.queue;
    this.clock = this.cluster.clock;
    this.network = beside?.network ?? new Network(this.queue, program.latencyMaxMs);
    const isExpected = (text: string): boolean => setUp.diskBytes !== undefined && text.startsWith('the disk is full');
    const failed = (text: string): void => void this.check(nothingCrashes, isExpected(text), () => `a server logged an error: ${text}`);
    const brokerAt = (index: number): BrokerMachine => new BrokerMachine(this.cluster, this.network, `${this.#subnet}.1.${index + 1}`, failed);
    this.brokers = Array.from({ length: program.brokersCount }, (_, index) => brokerAt(index));
    for (const broker of this.brokers) broker.hasMetrics = mayScrape(program);
  }

  /** Virtual milliseconds since the start. */
  get nowMs(): number {
    return this.queue.nowMs;
  }

  get parts(): Iterable<Part> {
    return this.#parts.values();
  }

  /** Starts a further, empty cluster with devices of its own, on the same time and network. Its failures are those of the run. */
  async startAnother(setUp: SetUp): Promise<World> {
    const storage = setUp.storage ?? 'memory';
    const program = { ...this.program, storage, brokersCount: storage === 'standalone' ? 1 : 2, usesTopicDomain: false, steps: [] };
    const other = new World(program, this.#print, { ...setUp, beside: this });
    await other.start();
    return other;
  }

  async start(): Promise<void> {
    await this.storage.start();
    await Promise.all(this.brokers.map((broker) => broker.start()));
  }

  /** Stops all servers as by SIGTERM. */
  async stop(): Promise<void> {
    for (const broker of this.brokers) await broker.stop();
    await this.storage.stop();
  }

  /** Ends a further cluster with its devices, or all clusters if this is the program's own. */
  kill(): void {
    const [first, ...others] = this.#all;
    if (first === this) for (const other of others) other.kill();
    else for (const device of this.#devices.values()) device.kill();
    for (const broker of this.brokers) broker.kill();
    this.storage.kill();
  }

  part<P extends object>(type: new (world: World) => P): P {
    if (!this.#parts.has(type)) this.#parts.set(type, new type(this));
    return this.#parts.get(type) as P;
  }

  /** Returns `holds`. The run goes on after a failure. */
  check(check: Check, holds: boolean, detail: () => string): boolean {
    if (holds || this.failures.some((failure) => failure.check === check)) return holds;
    this.failures.push({ check, atMs: this.nowMs, detail: detail() });
    this.note(`FAILED ${check.id}: ${this.failures.at(-1)?.detail}`);
    return false;
  }

  /** Adds a line to the output of `--trace`. */
  note(line: string): void {
    this.#print?.(`${this.nowMs.toFixed(2)} ${line}`);
  }

  /** The running device of this name. After a kill, that is a new one. Names that start with `tab` are browsers. */
  device(name: string): Device {
    const known = this.#devices.get(name);
    if (known?.isAlive) return known;
    const number = ++this.#devicesCount;
    const address = `${this.#subnet}.${2 + (number >> 8)}.${number & 255}`;
    const urls = this.brokers.map(({ url }) => url);
    const device = new Device(this.network, urls, { name, address, isBrowser: name.startsWith('tab') });
    const scalable = Object.entries(this.program.shapes).filter(([, shape]) => shape === 'scalable');
    if (this.program.usesTopicDomain) device.topicDomainNames = scalable.map(([tenant]) => `${tenant}/shop/orders`);
    this.#devices.set(name, device);
    if (this.standstill !== undefined) device.sleep();
    return device;
  }

  /** The running devices of the application. No fault strikes the operator's own. */
  get devices(): Device[] {
    return [...this.#devices.values()].filter(({ name, isAlive }) => isAlive && name !== 'operator');
  }

  /** The token of a tenant's services, whose role administers that tenant. */
  serviceToken(tenant: Tenant): string {
    return signToken({ sub: `${tenant}-service` });
  }

  /** A superuser's client, for administration and for looking at what is stored. */
  get operator(): Client {
    const device = this.device('operator');
    if (!this.#clients.has(device)) this.#clients.set(device, device.client({ token: signToken({ sub: superuser }) }));
    return this.#clients.get(device) as Client;
  }

  get admin(): AdminClient {
    return this.operator.admin;
  }

  /** Resolves with undefined once the device has died. */
  whileAlive<T>(device: Device, work: PromiseLike<T>): Promise<T | undefined> {
    return Promise.race([work, device.died.then(() => undefined)]);
  }

  /** Repeats a call for up to two minutes while it fails for a reason that passes. */
  async persist<T>(call: () => PromiseLike<T>, isPassing?: (error: Error) => boolean): Promise<T> {
    for (let attempt = 0; ; attempt++) {
      try {
        return await call();
      } catch (error) {
        const { code, status = 0 } = error as { code?: string; status?: number };
        if (
          attempt === 120 ||
          !(code === 'TIMEOUT' || code === 'UNREACHABLE' || code === 'INTERRUPTED' || status >= 500 || isPassing?.(error as Error))
        )
          throw error;
      }
      // The operator sleeps while days pass.
      await this.device('operator').clock.sleep(1000);
    }
  }

  /** Waits for a condition. It is false after the time limit, which stands still while days pass. */
  async until(isDone: () => boolean, withinMs: number): Promise<boolean> {
    let leftMs = withinMs;
    for (let pauseMs = 20; !isDone() && leftMs > 0; pauseMs = Math.min(2 * pauseMs, 1000)) {
      if (this.standstill === undefined) leftMs -= pauseMs;
      await (this.standstill ?? this.clock.sleep(pauseMs));
    }
    return isDone();
  }

  /** Runs an event that may break connections or delay calls. With `cutsOff`, a client may not reach a broker again for seconds. */
  async fault(work: () => Promise<unknown>, cutsOff: boolean = false): Promise<void> {
    const fault = { fromMs: this.nowMs, untilMs: Number.POSITIVE_INFINITY, cutsOff };
    this.#faults.push(fault);
    try {
      await work();
    } finally {
      fault.untilMs = this.nowMs;
    }
  }

  /** Whether no such event has run in this period. Its effects may outlast it, so allow for that in `fromMs`. */
  isCalm(fromMs: number, untilMs: number = this.nowMs): boolean {
    return this.#faults.every((fault) => fault.untilMs < fromMs || fault.fromMs > untilMs);
  }

  /** Whether every client could reconnect at once in this period. */
  isReachable(fromMs: number, untilMs: number = this.nowMs): boolean {
    return this.#faults.every((fault) => !fault.cutsOff || fault.untilMs < fromMs || fault.fromMs > untilMs);
  }
}
