// Runs random programs against the reference model and a topic of each shape. The last line is `N passed, N failed`.

import { setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { forEachOf } from '@daybook/runtime';
import { TwoBrokers } from './cluster.ts';
import { generate, type Program, parseProgram, programText, type Shape, shapes } from './program.ts';
import { type Failure, run } from './run.ts';
import { shrink } from './shrink.ts';

const usage = `node test/shapes/main.ts [--from SEED] [--seeds COUNT] [--shape ${shapes.join('|')}] [--clusters COUNT] [--no-shrink] [--program FILE]`;
/** The bookies in memory never give space back. */
const programsPerCluster = 50;

const { values } = parseArgs({
  options: {
    from: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '40' },
    shape: { type: 'string', multiple: true, default: [...shapes] },
    clusters: { type: 'string', default: '6' },
    program: { type: 'string' },
    'no-shrink': { type: 'boolean', default: false },
  },
});
const [from, seedsCount, clustersCount] = [values.from, values.seeds, values.clusters].map(Number) as [number, number, number];
if (
  ![from, seedsCount, clustersCount].every((count) => Number.isSafeInteger(count) && count > 0) ||
  !values.shape.every((one) => shapes.includes(one as Shape))
) {
  console.error(usage);
  process.exit(2);
}

const idle: { cluster: TwoBrokers; programsCount: number }[] = [];

async function runOnIdleCluster(shape: Shape, program: Program): Promise<Failure | undefined> {
  const lane = idle.pop() ?? { cluster: await TwoBrokers.start(), programsCount: 0 };
  const failure = await run(lane.cluster, shape, program);
  if (failure === undefined && ++lane.programsCount < programsPerCluster) idle.push(lane);
  else await lane.cluster.close();
  return failure;
}

setMaxListeners(0);
// The brokers' timers do not keep the process alive.
const alive = setInterval(() => {}, 1000);
const runs = Array.from({ length: seedsCount }, (_, index) => (values.shape as Shape[]).map((shape) => ({ seed: from + index, shape }))).flat();
const failures: (Failure & { readonly shape: Shape })[] = [];
await forEachOf(runs, Math.min(runs.length, clustersCount), async ({ seed, shape }) => {
  const failure = await runOnIdleCluster(shape, values.program === undefined ? generate(seed) : parseProgram(readFileSync(values.program, 'utf8')));
  if (failure === undefined) return;
  failures.push({ ...failure, shape });
  console.log(`FAILED --from ${seed} --seeds 1 --shape ${shape}, in step ${failure.program.steps.length}: ${failure.reason}`);
});
const [first] = failures;
if (first !== undefined && !values['no-shrink']) {
  const { reason, program } = await shrink(first, (shorter) => runOnIdleCluster(first.shape, shorter));
  console.log(`The first failure, shrunk, on a ${first.shape} topic: ${reason}\n${programText(program)}`);
}
await Promise.all(idle.map(({ cluster }) => cluster.close()));
clearInterval(alive);
console.log(`${runs.length - failures.length} passed, ${failures.length} failed`);
process.exit(failures.length > 0 ? 1 : 0);
