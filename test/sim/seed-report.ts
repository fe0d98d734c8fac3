import type { Violation } from './history.ts';
import type { SeedResult } from './seed-result.ts';

/** What is said of a seed; small enough to go from process to process. */
export interface SeedReport extends Pick<SeedResult, 'known' | 'combinations'> {
  readonly seed: number;
  readonly violation: Violation | undefined;
  readonly eventsCount: number;
  readonly virtualMs: number;
  readonly traceLines: readonly string[];
}

const linesShown = 40;

/** With a second run of the same seed: that it went the same way. */
export function seedReport(first: SeedResult, second?: SeedResult): SeedReport {
  const { hash, ...report } = first;
  const { eventsCount } = first;
  const differs = second !== undefined && second.hash !== hash;
  const text = `two runs gave the traces ${hash} (${eventsCount} events) and ${second?.hash} (${second?.eventsCount} events)`;
  const violation = first.violation ?? second?.violation ?? (differs ? { invariant: 'not deterministic', text } : undefined);
  return { ...report, violation, traceLines: violation === undefined ? [] : first.traceLines.slice(-linesShown) };
}
