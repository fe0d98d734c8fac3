import type { Program, Step } from './program.ts';
import type { Failure } from './run.ts';

/** Candidates that run at once. A failing run mostly waits. */
const candidatesCount = 6;
const optionalFields = ['during', 'via', 'isPair', 'acks'];

export const kindOf = ({ reason }: Failure): string => reason.split(':')[0] as string;

/** Removes steps, options and messages for as long as the program still fails in the same way. */
export async function shrink(failure: Failure, run: (program: Program) => Promise<Failure | undefined>): Promise<Failure> {
  let shortest = failure;
  const tried = new Set<string>();
  for (;;) {
    const candidates = simplerThan(shortest.program)
      .filter((program) => !tried.has(JSON.stringify(program)))
      .slice(0, candidatesCount);
    if (candidates.length === 0) return shortest;
    for (const program of candidates) tried.add(JSON.stringify(program));
    const results = await Promise.all(candidates.map(run));
    shortest = results.find((result) => result !== undefined && kindOf(result) === kindOf(failure)) ?? shortest;
  }
}

/** Those that remove the most come first. */
function simplerThan(program: Program): Program[] {
  const { steps, ...settings } = program;
  const simpler: Program[] = [];
  const replace = (at: number, count: number, ...others: Step[]): unknown =>
    simpler.push({ ...program, steps: steps.toSpliced(at, count, ...others) });
  for (const op of new Set(steps.map((step) => step.op))) simpler.push({ ...program, steps: steps.filter((step) => step.op !== op) });
  for (let count = steps.length >> 1; count > 0; count >>= 1) for (let at = 0; at < steps.length; at += count) replace(at, count);
  for (const key of Object.keys(settings)) simpler.push({ ...program, [key]: undefined });
  for (const [at, step] of steps.entries()) {
    for (const key of optionalFields) if (key in step) replace(at, 1, { ...step, [key]: undefined });
    if (step.op !== 'publish' || step.messages.length === 1) continue;
    const half = step.messages.length >> 1;
    for (const messages of [step.messages.slice(0, half), step.messages.slice(half)]) replace(at, 1, { ...step, messages });
  }
  return simpler.filter((one) => JSON.stringify(one) !== JSON.stringify(program));
}
