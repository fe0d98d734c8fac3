import { loadLibraries } from '@daybook/broker/testing';
import { callsEnd, type Failure, nothingCrashes } from './checks.ts';
import { kindNamed } from './kinds.ts';
import { RealWork } from './machines/real-work.ts';
import { checkDeclaredState } from './model/declared-state.ts';
import { Topics } from './model/topics.ts';
import type { Program, Step } from './program.ts';
import { World } from './world.ts';

export interface Run {
  readonly failures: readonly Failure[];
  readonly hash: string;
  readonly eventsCount: number;
  readonly virtualMs: number;
}

/** After the last fault, every call ends in this time. */
const settleMs = 300_000;
const runMaxMs = 400 * 86_400_000;

export async function runProgram(program: Program, print?: (line: string) => void): Promise<Run> {
  await loadLibraries();
  const world = new World(program, print);
  const work = new RealWork(world.queue);
  const crashed = (error: unknown): void => void world.check(nothingCrashes, false, () => (error as Error | undefined)?.stack ?? String(error));
  const undo = [world.network.takeOverServers(), world.network.takeOverClients(), work.takeOver(), catchCrashes(crashed)];
  try {
    const hasEnded = await work.drive(perform(world, crashed).catch(crashed), runMaxMs);
    world.check(callsEnd, hasEnded, () => 'the run did not end');
  } catch (error) {
    crashed(error);
  }
  const { queue, failures } = world;
  const run = { failures: [...failures], hash: queue.trace.hash, eventsCount: queue.eventsCount, virtualMs: queue.nowMs };
  world.kill();
  for (const socket of [...world.network.sockets]) socket.on('error', () => {}).destroy();
  // What the end of the world rejects is no failure.
  await new Promise((resolve) => setImmediate(resolve));
  for (const one of undo) one();
  return run;
}

async function perform(world: World, crashed: (error: unknown) => void): Promise<void> {
  await world.start();
  await world.part(Topics).create();
  const running = new Set<Step>();
  for (const step of world.program.steps) {
    const kind = kindNamed(step.kind);
    if (step.afterMs > 0) await world.clock.sleep(step.afterMs);
    world.note(kind.print(step.args));
    running.add(step);
    const ended = (async () => kind.run(world, step.args))()
      .catch(crashed)
      .finally(() => running.delete(step));
    if (kind.isExclusive) await ended;
  }
  await world.until(() => world.isCalm(world.nowMs), settleMs);
  await checkDeclaredState(world);
  const bounded = async (what: string, work: Promise<void> | void): Promise<void> => {
    let hasEnded = false;
    void Promise.resolve(work)
      .catch(crashed)
      .finally(() => (hasEnded = true));
    world.check(callsEnd, await world.until(() => hasEnded, 4 * settleMs), () => `${what} did not end`);
  };
  await Promise.all(Array.from(world.parts, (part) => bounded(`winding down ${part.constructor.name}`, part.windDown?.())));
  await world.until(() => running.size === 0, settleMs);
  for (const { kind, args } of running) world.check(callsEnd, false, () => `this has not ended: ${kindNamed(kind).print(args)}`);
  for (const part of world.parts) await bounded(`the last checks of ${part.constructor.name}`, part.finish?.());
  await checkDeclaredState(world);
}

/** Takes the place of the process's listeners, until the result is called. */
function catchCrashes(crashed: (error: unknown) => void): () => void {
  const undo = (['unhandledRejection', 'uncaughtException'] as const).map((name) => {
    const emitter: NodeJS.EventEmitter = process;
    const before = emitter.listeners(name) as (() => void)[];
    emitter.removeAllListeners(name).on(name, crashed);
    return (): void => {
      emitter.off(name, crashed);
      for (const listener of before) emitter.on(name, listener);
    };
  });
  return () => {
    for (const one of undo) one();
  };
}
