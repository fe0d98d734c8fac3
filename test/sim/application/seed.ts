import type { SeedOptions, SeedResult } from '../seed-result.ts';
import type { Failure } from './checks.ts';
import { combinationsIn } from './coverage.ts';
import { programOf } from './generate.ts';
import { knownAs } from './known/index.ts';
import type { Program } from './program.ts';
import { bugReport } from './report.ts';
import { runProgram } from './run.ts';
import { shrunk } from './shrink.ts';

/** Runs a seed of the world `application`. Known failures do not fail it. */
export async function runApplicationSeed({ seed, print, only, program: given, shrinks }: SeedOptions): Promise<SeedResult> {
  const program = given ?? programOf(seed, only);
  const { failures, ...run } = await runProgram(program, print);
  const failure = failures.find((one) => knownAs(one, program) === undefined);
  const known = failures.flatMap((one) => knownAs(one, program)?.title ?? []);
  const text = failure && (shrinks ? await shrunkReport(program, failure) : bugReport(program, failure));
  const violation = failure && { invariant: failure.check.id, text: text as string };
  return { ...run, seed, violation, traceLines: [], known, combinations: combinationsIn(program) };
}

async function shrunkReport(program: Program, first: Failure): Promise<string> {
  let failure = first;
  const smallest = await shrunk(program, async (candidate) => {
    const { failures } = await runProgram(candidate);
    const same = failures.find((one) => one.check === first.check && knownAs(one, candidate) === undefined);
    failure = same ?? failure;
    return same !== undefined;
  });
  return bugReport(smallest, failure);
}
