import type { Socket } from 'node:net';
import { type BrokerConfig, openBroker, startFrontEnd } from '@daybook/broker';
import { MemoryCluster } from '@daybook/ledger/memory';
import { MemoryTree } from '@daybook/metadata';
import { type Clock, type Logger, silentLogger } from '@daybook/runtime';
import { RealRandom } from '@daybook/runtime/real';
import { version } from '../package-files.ts';
import { type Faults, withOwn } from './faults.ts';
import { MovableTime } from './movable-time.ts';
import { OpenTransactions } from './open-transactions.ts';

const host = '127.0.0.1';
const garbageMs = 60_000;

/** What outlives a broker: metadata and a bookie, in memory. */
export class MemoryWorld {
  readonly time = new MovableTime();
  readonly transactions: OpenTransactions = new OpenTransactions(this.time.real);
  readonly random = new RealRandom();
  readonly tree = new MemoryTree();
  readonly #clock = this.time.clock();
  readonly bookies = new MemoryCluster({ clock: this.#clock, random: this.random, bookiesCount: 1 });

  constructor() {
    this.#collectGarbage();
  }

  close(): void {
    this.#clock.stop();
  }

  /** What was consumed or expired gives its memory back. */
  #collectGarbage(): void {
    const { bookies, store } = this.bookies;
    for (const bookie of bookies.values()) bookie.collectGarbage((ledgerId) => store.ledgers.has(ledgerId));
    this.#clock.after(garbageMs, () => this.#collectGarbage());
  }
}

/** Nobody wants to read of each topic in a test; what should never happen is shown. */
const logger: Logger = {
  ...silentLogger,
  error: (fields, text) => console.error(`daybook: ${text}`, fields),
  child: () => logger,
};

/** One life of a broker. */
export interface MemoryBroker {
  readonly serviceUrl: string;
  close(): Promise<void>;
  /** As by kill -9: connections break, and what was not stored is lost. */
  kill(): Promise<void>;
}

export async function openMemoryBroker(world: MemoryWorld, config: BrokerConfig, faults: Faults, port: number): Promise<MemoryBroker> {
  const { time, random, tree, bookies } = world;
  const clock = time.clock();
  const store = tree.openSession({ clock });
  const { client: ledgers } = bookies.connect({ logger });
  const parts = { clock, random, store, ledgers, registry: bookies.registry, logger };
  const broker = await openBroker({ ...parts, tokenClock: time.real, hasOneBookie: true, config, brokerId: `${host}:${port}`, version: version() });
  const closeBroker = async () => {
    await broker.close();
    await ledgers.close();
    await store.close();
    clock.stop();
  };
  const frontEnd = await startFrontEnd({
    broker: withOwn(faults.between(broker), { transactions: world.transactions.watching(broker.transactions) }),
    clock: connectionClock(time),
    random,
    logger,
    host,
    port,
    binary: { port: Math.max(0, config.brokerServicePort ?? 0) },
    limits: { messageBytesMax: config.maxMessageSize },
    allowedOrigins: config.allowedOrigins,
    allowedHosts: config.allowedHosts,
  }).catch(async (error: unknown) => {
    await closeBroker();
    throw error;
  });
  const sockets = new Set<Socket>();
  for (const server of [frontEnd.server, frontEnd.binary.server]) {
    server.on('connection', (socket: Socket) => {
      sockets.add(socket);
      socket.once('close', () => sockets.delete(socket));
      socket.unref();
    });
    // A test that forgets to close it ends all the same.
    server.unref();
  }
  return {
    serviceUrl: frontEnd.binary.urls.brokerServiceUrl as string,
    close: async () => {
      await frontEnd.close();
      await closeBroker();
    },
    kill: async () => {
      clock.stop();
      for (const socket of sockets) socket.destroy();
      await Promise.all([frontEnd.close(), store.close()]);
    },
  };
}

/** Connections live in real time: a client that answers pings within milliseconds is not taken for dead when a test moves on by hours. */
function connectionClock(time: MovableTime): Clock {
  const { real } = time;
  return {
    wallMs: () => time.wallMs,
    monoMs: () => real.monoMs(),
    after: (delayMs, task) => real.after(delayMs, task),
    endOfTurn: (task) => real.endOfTurn(task),
    sleep: (delayMs, stop) => real.sleep(delayMs, stop),
  };
}
