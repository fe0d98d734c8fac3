// Runs the same programs on Pulsar and Daybook and compares the results. See docs/internals/differential-test.md.

import { parseArgs } from 'node:util';
import { startPulsar } from '../bench/servers.ts';
import { ChildProgram, DaybookProcess, temporaryFolder, until } from '../cluster/processes.ts';
import { Comparison, type Verdict } from './comparison.ts';
import { type Difference, describeDifference, describeProgram } from './difference.ts';
import { generate } from './generate.ts';
import { brokerAt, Interpreter } from './interpreter.ts';
import type { Program } from './program.ts';
import { type Recording, readSample, writeSample } from './recordings.ts';
import { shrink } from './shrink.ts';

const { values: options } = parseArgs({
  options: {
    pulsar: { type: 'string' },
    daybook: { type: 'string' },
    seeds: { type: 'string' },
    program: { type: 'string', multiple: true },
    only: { type: 'string' },
    jobs: { type: 'string', default: '16' },
    shrink: { type: 'boolean' },
    record: { type: 'boolean' },
    verbose: { type: 'boolean' },
  },
});

const pulsarSettings = [
  'acknowledgmentAtBatchIndexLevelEnabled=true',
  'transactionCoordinatorEnabled=true',
  'activeConsumerFailoverDelayTimeMillis=0',
];

/** Pulsar's stock retention, so that trimming is compared under the same policy. */
const daybookSettings = ['brokerServicePort=0', 'defaultRetentionTimeInMinutes=0', 'defaultRetentionSizeInMB=0'];

interface Case {
  name: string;
  program: Program;
  recorded?: Recording;
}

/** Parses `1-100,205`. */
function seedsOf(text: string): number[] {
  return text.split(',').flatMap((range) => {
    const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(range) ?? [];
    if (first === undefined || Number(last) < Number(first)) throw new Error(`--seeds takes numbers and ranges such as 1-100,205, not "${range}"`);
    return Array.from({ length: Number(last) - Number(first) + 1 }, (_, index) => Number(first) + index);
  });
}

function chosenCases(): Case[] {
  const seeds = options.seeds === undefined ? [] : seedsOf(options.seeds);
  const given = (options.program ?? []).map((json) => JSON.parse(json) as Program & { name?: string });
  const live = [
    ...seeds.map((seed) => ({ name: `seed ${seed}`, program: generate(seed) })),
    ...given.map(({ name, ...program }, index) => ({ name: name ?? `program ${index + 1}`, program })),
  ];
  if (live.length > 0) return live;
  const recorded = Object.entries(sample).map(([name, recorded]) => ({ name, program: recorded.program, recorded }));
  return recorded.filter(({ name }) => options.only === undefined || name === options.only);
}

function replayCommand({ name, recorded }: Case, { program }: Difference): string {
  const words = recorded ? `--only '${name}'` : `${options.pulsar ? `--pulsar ${options.pulsar} ` : ''}--program '${JSON.stringify(program)}'`;
  return `node test/differential/main.ts${options.daybook ? ` --daybook ${options.daybook}` : ''} ${words}`;
}

/** The shrinker takes quick guesses, so its result is judged again. */
async function shortened(comparison: Comparison, difference: Difference): Promise<Difference> {
  const differs = async (program: Program, repeats: number): Promise<Difference | undefined> => {
    const verdict = await comparison.judge(program, { repeats });
    return verdict.outcome === 'different' ? verdict.difference : undefined;
  };
  const { program } = await shrink(difference, (program) => differs(program, 1).catch(() => undefined));
  return (await differs(program, 2)) ?? difference;
}

async function check(comparison: Comparison, one: Case): Promise<Verdict['outcome']> {
  const verdict = await comparison.judge(one.program, one);
  if (verdict.outcome === 'different') {
    const difference = options.shrink ? await shortened(comparison, verdict.difference) : verdict.difference;
    console.log(`FAIL ${one.name}\n${describeDifference(difference)}\n  Replay: ${replayCommand(one, difference)}\n`);
  } else if (verdict.outcome === 'intermittent' || verdict.outcome === 'inconclusive') {
    console.log(`${verdict.outcome.toUpperCase()} ${one.name}\n${describeDifference(verdict.difference)}\n`);
  } else if (options.verbose && verdict.outcome === 'deliberate') {
    console.log(`DELIBERATE ${one.name}: ${verdict.rows.map(({ situation }) => situation).join('; ')}\n${describeDifference(verdict.difference)}\n`);
  } else if (options.verbose) {
    console.log(`SAME ${one.name}\n${describeProgram(one.program, verdict.recording.observations)}\n`);
  }
  if (options.record && (verdict.outcome === 'same' || verdict.outcome === 'deliberate')) {
    const recording = await comparison.confirm(verdict.recording);
    if (recording === undefined) console.log(`${one.name} is not recorded: Pulsar did not repeat its results`);
    else sample[one.name] = recording;
  }
  return verdict.outcome;
}

// Child processes are stopped on exit, which a signal would bypass.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));

const sample = readSample();
const cases = chosenCases();
if (cases.length === 0) throw new Error('no program was selected');
const counts = { same: 0, deliberate: 0, intermittent: 0, inconclusive: 0, different: 0, broken: 0 };
// Compiling blocks the event loop, so it precedes all HTTP requests: an idle connection would close unnoticed.
const interpreter = new Interpreter(Number(options.jobs));
const folder = temporaryFolder();
const words = ['standalone', '--port', '0', '--data', folder.path, ...daybookSettings.flatMap((setting) => ['--set', setting])];
const server = options.daybook === undefined ? new DaybookProcess(words) : new ChildProgram(options.daybook, words);
const needsPulsar = options.pulsar === undefined && cases.some(({ recorded }) => recorded === undefined);
const ownPulsar = needsPulsar ? await startPulsar(pulsarSettings) : undefined;
try {
  const url = (): string | undefined => /is ready: (http:\S+)/.exec(server.output)?.[1];
  await until('Daybook is ready', 60_000, () => url() !== undefined);
  const pulsarUrl = options.pulsar ?? ownPulsar?.httpUrl;
  const pulsar = pulsarUrl === undefined ? undefined : await brokerAt(pulsarUrl);
  const comparison = new Comparison(interpreter, { daybook: await brokerAt(url() as string), pulsar });
  const queue = cases.values();
  const work = async (): Promise<void> => {
    for (const one of queue) {
      if (!server.isRunning) throw new Error(`Daybook exited:\n${server.output}`);
      const outcome = await check(comparison, one).catch((error: Error) => console.log(`FAIL ${one.name}: ${error.message}`));
      counts[outcome ?? 'broken']++;
    }
  };
  await Promise.all(Array.from({ length: Number(options.jobs) }, work));
  if (options.record) writeSample(sample);
} finally {
  await interpreter.close();
  await server.stop();
  await ownPulsar?.stop();
  folder.remove();
}
const failed = counts.different + counts.broken;
console.log(
  Object.entries(counts)
    .map(([outcome, count]) => `${outcome}: ${count}`)
    .join(', '),
);
console.log(`${cases.length - counts.inconclusive - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
