// npm run sim:mutations -- [--seeds N] [--seconds CPU_SECONDS] [--only TEXT]: is each deliberate defect found, and after how many seeds?
import { parseArgs } from 'node:util';
import { applicationDefects, type BrokerDefect, brokerDefects } from '@daybook/broker/testing';
import { finders } from './application/finders.ts';
import { programOf } from './application/generate.ts';
import { kindNamed } from './application/kinds.ts';
import type { Mutation } from './mutation.ts';
import { mutations } from './mutations.ts';
import { runSeed, watchRejections } from './run-seed.ts';
import { findDefect, type TinyDefect, tinyDefects } from './tiny/tiny-worlds.ts';

interface Search {
  name: string;
  /** The text of what was found, and after how many seeds; undefined when nothing was, in time. */
  find(limits: { seedsMax: number; isTimeOver: () => boolean }): Promise<{ seeds: number; text: string } | undefined>;
}

/** The first seed that fails with the defect and does not without. */
function inSeeds(mutation: Mutation): Search {
  const { name, world = 'ledger' } = mutation;
  const find: Search['find'] = async ({ seedsMax, isTimeOver }) => {
    for (let seed = 1; seed <= seedsMax && !isTimeOver(); seed++) {
      const { violation } = await runSeed({ world, seed, mutation });
      if (violation === undefined || (await runSeed({ world, seed })).violation !== undefined) continue;
      return { seeds: seed, text: `${violation.invariant}: ${violation.text.split('\n')[0]}` };
    }
    return undefined;
  };
  return { name: `${name} (world ${world})`, find };
}

/** Few seeds have the shape, and a feature or the last step, of the program that finds a defect, and the others are not worth running. */
function isCandidate(defectName: string, seed: number): boolean {
  const [, ...programs] = finders[defectName] as (typeof finders)[string];
  const kinds = programs.flatMap(({ steps }) => steps.map(({ kind }) => kind));
  const wanted = kinds.filter((kind) => kind === kinds.at(-1) || (kind !== 'send' && kindNamed(kind).role === 'feature'));
  const { shapes, steps } = programOf(seed);
  const hasShape = programs.some((finder) => finder.shapes.acme !== 'scalable') || shapes.acme === 'scalable';
  return hasShape && steps.some(({ kind }) => wanted.includes(kind));
}

function inBrokers({ name, plant }: BrokerDefect, world: 'broker' | 'application'): Search {
  const run = async (seed: number, isPlanted: boolean) => {
    const undo = isPlanted ? plant() : undefined;
    try {
      return (await runSeed({ world, seed })).violation;
    } finally {
      undo?.();
    }
  };
  const find: Search['find'] = async ({ seedsMax, isTimeOver }) => {
    for (let seed = 1; seed <= seedsMax && !isTimeOver(); seed++) {
      if (world === 'application' && !isCandidate(name, seed)) continue;
      const violation = await run(seed, true);
      if (violation !== undefined && (await run(seed, false)) === undefined) return { seeds: seed, text: violation.text.split('\n')[0] as string };
    }
    return undefined;
  };
  return { name: `${name} (world ${world})`, find };
}

function inTinyWorld(defect: TinyDefect): Search {
  return {
    name: `${defect.name} (world tiny)`,
    find: ({ isTimeOver }) => {
      const { violation, runs } = findDefect(defect, isTimeOver);
      return Promise.resolve(violation === undefined ? undefined : { seeds: runs, text: violation.text });
    },
  };
}

/** A busy machine must not shorten a search. */
function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: { seeds: { type: 'string', default: '100000' }, seconds: { type: 'string', default: '600' }, only: { type: 'string', default: '' } },
  });
  watchRejections();
  const searches = [
    ...mutations.map(inSeeds),
    ...brokerDefects.map((defect) => inBrokers(defect, 'broker')),
    ...applicationDefects.map((defect) => inBrokers(defect, 'application')),
    ...tinyDefects.map(inTinyWorld),
  ].filter(({ name }) => name.includes(values.only));
  let passed = 0;
  let failed = 0;
  for (const search of searches) {
    const startMs = cpuMs();
    const endMs = startMs + Number(values.seconds) * 1000;
    const found = await search.find({ seedsMax: Number(values.seeds), isTimeOver: () => cpuMs() > endMs });
    if (found === undefined) failed++;
    else passed++;
    const took = `${((cpuMs() - startMs) / 1000).toFixed(0)} s`;
    console.log(`${search.name}: ${found === undefined ? `not caught in ${took}` : `caught after ${found.seeds} seeds, ${took} (${found.text})`}`);
  }
  console.log(`${passed} passed, ${failed} failed`);
  process.exitCode = failed === 0 ? 0 : 1;
}

await main();
