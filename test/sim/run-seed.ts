import { runBookieLife, runGarbageLife } from '@daybook/bookie/testing';
import { runAdminLife, runBrokerLife, runGeoLife, runTransactionLife } from '@daybook/broker/testing';
import { type EventQueue, SimulationFailure } from '@daybook/runtime/sim';
import { runApplicationSeed } from './application/seed.ts';
import { runClusterWorld } from './cluster-world.ts';
import type { Violation } from './history.ts';
import { runLedgerWorld } from './ledger-world.ts';
import { runRollbackWorld } from './rollback-world.ts';
import type { SeedOptions, SeedResult } from './seed-result.ts';
import type { World, WorldOptions } from './world.ts';

/** A world of several machines is a file with one such function. */
const clusters: Readonly<Record<string, (options: WorldOptions) => Promise<World>>> = {
  ledger: runLedgerWorld,
  cluster: runClusterWorld,
  rollback: runRollbackWorld,
};

interface LifeOptions {
  onMade(queue: EventQueue): void;
  print: SeedOptions['print'];
}

/**
 * Worlds that are judged by a model of their own and reject when something is wrong; their parts run one after another, each on its own queue. `bookie`: one life among
 * many ledgers and disks, one among other bookies. `broker`: brokers with their clients, over ledgers in memory.
 */
const lives: Readonly<Record<string, readonly ((seed: number, options: LifeOptions) => Promise<unknown>)[]>> = {
  bookie: [(seed, { onMade }) => runBookieLife(seed, { onMade }), (seed, { onMade }) => runGarbageLife(seed, { onMade })],
  broker: [runBrokerLife],
  transactions: [runTransactionLife],
  geo: [runGeoLife],
  admin: [runAdminLife],
};

export const worldNames: readonly string[] = [...Object.keys(clusters), ...Object.keys(lives), 'application'];

let current: World | undefined;

/** A rejection that nobody handles is a bug of the core, in the world that runs now. */
export function watchRejections(): void {
  process.on('unhandledRejection', (error) => {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    if (current === undefined) throw error;
    current.history.violate('crash', `an unhandled rejection: ${text}`);
  });
}

export async function runSeed(given: SeedOptions): Promise<SeedResult> {
  const { world: name, seed, mutation, print } = given;
  if (name === 'application') return runApplicationSeed(given);
  const parts = lives[name];
  if (parts !== undefined) return runLife(parts, seed, print);
  const run = clusters[name];
  if (run === undefined) throw new Error(`there is no world ${name}: use one of ${worldNames.join(', ')}`);
  let thrown: Violation | undefined;
  const options: WorldOptions = { seed, onMade: (world) => (current = world) };
  try {
    await run({ ...options, ...(mutation && { mutation }), ...(print && { print }) });
  } catch (error) {
    thrown = { invariant: 'crash', text: textOf(error) };
  }
  const world = current as World;
  const { queue, history } = world;
  return {
    seed,
    violation: history.violation ?? thrown,
    hash: queue.trace.hash,
    eventsCount: queue.eventsCount,
    virtualMs: queue.nowMs,
    traceLines: queue.trace.lastLines(),
  };
}

async function runLife(parts: (typeof lives)[string], seed: number, print: SeedOptions['print']): Promise<SeedResult> {
  const queues: EventQueue[] = [];
  const onMade = (queue: EventQueue) => void queues.push(queue);
  let violation: Violation | undefined;
  try {
    for (const run of parts) await run(seed, { onMade, print });
  } catch (error) {
    violation = { invariant: parts.length === 1 ? 'life' : `life ${queues.length}`, text: textOf(error) };
  }
  for (const queue of print === undefined ? [] : queues) for (const line of queue.trace.lastLines()) print?.(line);
  return {
    seed,
    violation,
    hash: queues.map((queue) => queue.trace.hash).join('-'),
    eventsCount: queues.reduce((sum, queue) => sum + queue.eventsCount, 0),
    virtualMs: queues.reduce((sum, queue) => sum + queue.nowMs, 0),
    traceLines: queues.at(-1)?.trace.lastLines() ?? [],
  };
}

function textOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const text = error instanceof SimulationFailure ? (error.message.split('\n')[0] as string) : (error.stack ?? error.message);
  return error.cause === undefined ? text : `${text}\n  because of ${textOf(error.cause)}`;
}
