// Counts what each member of a simulated cluster sends and receives, at a constant load per bookie.
import { bookieConfigSchema } from '@daybook/bookie';
import { defaultLedgerClientOptions } from '@daybook/ledger';
import { startAutoRecovery } from '@daybook/ledger/repair';
import type { MetadataStore } from '@daybook/metadata';
import type { BookieService } from '@daybook/proto';
import type { Script } from '../../sim/client-node.ts';
import { partsOf } from '../../sim/losses.ts';
import { World } from '../../sim/world.ts';
import { figure, progress, type Report, type Run } from '../section.ts';

const bookiesPerBroker = 3;
const topicsPerBroker = 2;
const messageBytes = 1024;
const messageMs = 2000;
const rolloverMs = 60_000;
const warmUpMs = 30_000;
const minutes = 2;

type Kind = 'Bookie, data' | 'Bookie, metadata' | 'Broker, data' | 'Broker, metadata' | 'Autorecovery' | 'ZooKeeper, reads' | 'ZooKeeper, writes';
export type Loads = Record<Kind, { requests: number; bytes: number }>;

/** Returns the load of each kind of member per minute: the mean of its processes, and ZooKeeper's per bookie. */
export async function simulatedLoads(bookiesCount: number): Promise<Loads> {
  let tallies = new Map<Kind, Map<string, { requests: number; bytes: number }>>();
  const count = (kind: Kind, member: string, bytes: number): void => {
    const members = tallies.get(kind) ?? new Map();
    const { requests, bytes: before } = members.get(member) ?? { requests: 0, bytes: 0 };
    tallies.set(kind, members.set(member, { requests: requests + 1, bytes: before + bytes }));
  };
  const connection = (service: BookieService, broker: string): BookieService =>
    counted(service, ['append', 'read', 'fence', 'readLac', 'writeLac', 'listEntries', 'info'], (_, bytes) => {
      count('Bookie, data', service.bookieId, bytes);
      count('Broker, data', broker, bytes);
    });
  const world = new World({ seed: 1, mutation: { name: 'counted', connection } });
  const openSession = world.openSession.bind(world);
  world.openSession = (clock) =>
    counted(openSession(clock), ['get', 'children', 'put', 'delete', 'watch'] satisfies (keyof MetadataStore)[], (method, bytes) => {
      const { name } = clock;
      count(name.startsWith('bookie') ? 'Bookie, metadata' : name.startsWith('broker') ? 'Broker, metadata' : 'Autorecovery', name, bytes);
      count(method === 'put' || method === 'delete' ? 'ZooKeeper, writes' : 'ZooKeeper, reads', '', bytes);
    });
  world.history.dropCheckers();
  world.collectsGarbage = true;
  world.bookieConfig = bookieConfigSchema.parse({
    journalDirectories: ['/data/journal'],
    ledgerDirectories: ['/data/ledgers'],
    gcWaitTime: rolloverMs,
  });
  world.bookieLimits = { ...world.bookieLimits, flushIntervalMs: 30_000 };
  world.clientOptions = defaultLedgerClientOptions;
  world.logSettings = {};
  for (let index = 0; index < bookiesCount; index++) world.addBookie(`bookie-${index}`);
  for (let index = 0; index < bookiesCount / bookiesPerBroker; index++) world.addClient(`broker-${index}`, serveTopics);
  world.addClient('autorecovery', (run) => startAutoRecovery(partsOf(run), {}).then(() => new Promise(() => undefined)));
  await world.boot();
  for (const client of world.clients) client.start();
  const runFor = async (ms: number): Promise<void> => {
    await world.queue.run({ until: () => world.isOver, untilMs: world.queue.nowMs + ms, eventsMax: 1e8 });
    if (world.isOver) throw new Error(`the simulation failed: ${world.history.violation?.text}`);
  };
  await runFor(warmUpMs + rolloverMs);
  tallies = new Map();
  await runFor(minutes * 60_000);
  const loads = Array.from(tallies, ([kind, members]) => {
    const divisor = minutes * (kind.startsWith('ZooKeeper') ? bookiesCount : 1);
    const mean = (field: 'requests' | 'bytes'): number => [...members.values()].reduce((sum, one) => sum + one[field], 0) / members.size / divisor;
    return [kind, { requests: mean('requests'), bytes: mean('bytes') }];
  });
  return Object.fromEntries(loads) as Loads;
}

/** Each topic has a consumer that reads and acknowledges at once. */
const serveTopics: Script = async ({ name, clock, random, logs }) => {
  const quorum = { ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2 };
  const options = {
    ...quorum,
    entriesPerLedgerMax: rolloverMs / messageMs,
    bytesPerLedgerMax: 2 ** 30,
    rolloverTimeMinMs: 0,
    rolloverTimeMaxMs: 3_600_000,
  };
  const serve = async (_: unknown, index: number): Promise<void> => {
    await clock.sleep(random.between(0, rolloverMs));
    const log = await logs.open(`public/default/persistent/${name}-${index}`, options);
    log.listen({ appended: () => undefined, failed: (_count, error) => Promise.reject(error), fenced: (error) => Promise.reject(error) });
    const cursor = await log.openCursor('subscription', log.beforeFirst);
    for (;;) {
      log.append(Buffer.alloc(messageBytes));
      await clock.sleep(messageMs);
      const last = (await log.read(cursor.markDelete, { entriesMax: 10, bytesMax: 10 * messageBytes })).at(-1);
      if (last !== undefined) cursor.acknowledgeUpTo(last.position);
    }
  };
  await Promise.all(Array.from({ length: topicsPerBroker }, serve));
};

/** Reports each call of the methods with the size of its arguments and result. A watch counts each time that it fires. */
function counted<T extends object>(target: T, methods: readonly string[], report: (method: string, bytes: number) => void): T {
  for (const method of methods) {
    const original = (Reflect.get(target, method) as (...values: unknown[]) => unknown).bind(target);
    const watch = (path: string, listener: () => void): unknown =>
      original(path, () => {
        report(method, path.length);
        listener();
      });
    const call = (...values: unknown[]): unknown => {
      const result = original(...values);
      const done = (outcome?: unknown): void => report(method, bytesOf(values) + bytesOf(outcome));
      if (result instanceof Promise) result.then(done, () => done());
      else done();
      return result;
    };
    Reflect.set(target, method, method === 'watch' ? watch : call);
  }
  return target;
}

function bytesOf(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length;
  if (typeof value !== 'object' || value === null) return 0;
  return 'bytes' in value ? bytesOf(value.bytes) : Object.values(value).reduce((sum: number, one) => sum + bytesOf(one), 0);
}

export async function scaleOut({ scale }: Run): Promise<Report> {
  const sizes = [3, 30, Math.max(30, Math.round(100 * scale) * bookiesPerBroker)];
  const columns: Loads[] = [];
  for (const size of sizes) columns.push(await simulatedLoads(size));
  const kinds = [...new Set(columns.flatMap((loads) => Object.keys(loads) as Kind[]))].sort();
  const cell = ({ requests = 0, bytes = 0 } = {}): string => `${figure(requests)}; ${figure(bytes / 1024, 2)}`;
  const rows = kinds.map((kind) => progress([kind, ...columns.map((loads) => cell(loads[kind]))]));
  return { caption: `${minutes} simulated minutes`, table: [['Requests; KiB per minute', ...sizes.map((size) => `${size} bookies`)], ...rows] };
}
