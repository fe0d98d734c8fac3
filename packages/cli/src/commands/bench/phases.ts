import { cliErrors } from '../../common/errors.ts';
import type { Latencies } from './latencies.ts';
import { CpuMeter } from './process-cpu.ts';
import { count, tellProgress } from './report.ts';

export interface PhaseOptions {
  warmUpSeconds: number;
  seconds: number;
  /** How many operations are done by now. */
  done(): number;
  /** Cleared after the warm-up. */
  latencies: readonly Latencies[];
  /** The servers whose CPU time is measured. */
  pids: readonly number[];
  unit: string;
  /** Rejects when the load cannot go on. */
  failed: Promise<never>;
}

/** Runs the warm-up and then the measurement, and prints progress each second. */
export async function runPhases(options: PhaseOptions) {
  await phase(options, options.warmUpSeconds, 'warm-up');
  const before = options.done();
  for (const latencies of options.latencies) latencies.clear();
  const cpu = new CpuMeter(options.pids);
  const beganMs = performance.now();
  await phase(options, options.seconds, 'measuring');
  const done = options.done() - before;
  return { seconds: (performance.now() - beganMs) / 1000, done, cpuEach: cpu.perOperation(done) };
}

async function phase({ done, unit, failed }: PhaseOptions, seconds: number, name: string): Promise<void> {
  const endMs = performance.now() + seconds * 1000;
  for (let second = 1; endMs - performance.now() > 5; second++) {
    const before = done();
    const beganMs = performance.now();
    await Promise.race([pause(Math.min(1000, endMs - beganMs)), failed]);
    const rate = (done() - before) / ((performance.now() - beganMs) / 1000);
    tellProgress(`${name} ${String(second).padStart(3)} s  ${count(rate).padStart(9)} ${unit}/s`);
  }
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

const interruption = new AbortController();

/** Rejects every current and future {@link failure}. */
export function interrupt(): void {
  interruption.abort();
}

/** A promise that a load rejects when it must be broken off. */
export function failure(): { promise: Promise<never>; fail(why: string): void } {
  const { promise, reject } = Promise.withResolvers<never>();
  const fail = (why: string): void => reject(cliErrors.BENCH_FAILED(why));
  if (interruption.signal.aborted) fail('interrupted');
  else interruption.signal.addEventListener('abort', () => fail('interrupted'));
  promise.catch(() => undefined); // Raced against each phase; a failure after the last one is of no interest.
  return { promise, fail };
}
