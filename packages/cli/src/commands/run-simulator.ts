import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { cliErrors } from '../common/errors.ts';
import { simulatorPrograms } from '../package-files.ts';

export interface SimulatorOptions {
  world: string;
  seed?: number;
  seeds?: number;
  from?: number;
  seconds?: number;
  jobs?: number;
  program?: string;
  coverage?: true;
  trace?: true;
}

/** Runs the simulator as a program of its own (no package depends on it): its exit code becomes that of this process. */
export async function runSimulator(options: SimulatorOptions): Promise<void> {
  const program = simulatorPrograms.find((path) => existsSync(path));
  if (program === undefined) throw cliErrors.NO_SIMULATOR();
  const child = spawn(process.execPath, [program, ...simulatorArguments(options)], { stdio: 'inherit' });
  process.exitCode = await new Promise<number>((resolve, reject) => {
    child.once('error', reject);
    child.once('exit', (code) => resolve(code ?? 1));
  });
}

/** The simulator's own command line (`npm run sim`). */
export function simulatorArguments({ world, seed, seeds, from, seconds, jobs, program, coverage, trace }: SimulatorOptions): string[] {
  if (seed !== undefined && (seeds !== undefined || from !== undefined || seconds !== undefined)) {
    throw cliErrors.USAGE('--seed cannot be combined with --seeds, --from or --seconds');
  }
  if (trace === true && seed === undefined && program === undefined && world !== 'tiny') throw cliErrors.USAGE('--trace requires --seed');
  const words = ['--called', 'daybook sim', '--world', world];
  if (seed !== undefined) words.push('--seeds', '1', '--from', String(seed));
  for (const [name, value] of Object.entries({ seeds, from, seconds, jobs, program }))
    if (value !== undefined) words.push(`--${name}`, String(value));
  if (coverage === true) words.push('--coverage');
  if (trace === true) words.push('--trace');
  return words;
}
