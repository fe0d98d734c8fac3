import type { Program, Step } from './program.ts';

/** Timing decides many failures, so a program that passes is also tried with another seed. */
const seedsCount = 2;
const runsMax = 300;

/** A smaller program that still fails: first with fewer steps, then with a simpler set-up. */
export async function shrunk(start: Program, fails: (program: Program) => Promise<boolean>): Promise<Program> {
  let best = start;
  let runsCount = 0;
  const attempt = async (change: Partial<Program>): Promise<boolean> => {
    for (let offset = 0; offset < seedsCount && runsCount++ < runsMax; offset++) {
      const program = { ...best, ...change, seed: best.seed + offset };
      if (!(await fails(program))) continue;
      best = program;
      return true;
    }
    return false;
  };
  for (let size = Math.ceil(best.steps.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2))
    for (let end = best.steps.length; end > 0; end -= size) await attempt({ steps: without(best.steps, Math.max(0, end - size), end) });
  if (best.brokersCount > 2) await attempt({ brokersCount: 2 });
  if (best.metadataLagMaxMs) await attempt({ metadataLagMaxMs: 0 });
  if (best.storage === 'bookies') await attempt({ storage: 'memory' });
  if (best.usesTopicDomain) await attempt({ usesTopicDomain: false });
  if (best.shapes.beta !== 'plain') await attempt({ shapes: { ...best.shapes, beta: 'plain' } });
  if (best.shapes.acme !== 'plain') await attempt({ shapes: { ...best.shapes, acme: 'plain' } });
  return best;
}

/** The later steps keep their times. */
function without(steps: readonly Step[], from: number, to: number): Step[] {
  const pauseMs = steps.slice(from, to).reduce((sum, { afterMs }) => sum + afterMs, 0);
  return [...steps.slice(0, from), ...steps.slice(to).map((step, index) => (index === 0 ? { ...step, afterMs: step.afterMs + pauseMs } : step))];
}
