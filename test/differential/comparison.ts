import { isDeepStrictEqual } from 'node:util';
import type { DeliberateDifference } from './deliberate-differences.ts';
import { type Difference, firstDifference } from './difference.ts';
import { explain } from './explain.ts';
import type { Broker, Interpreter } from './interpreter.ts';
import type { Observation, Program } from './program.ts';
import { type Recording, RecordingCache } from './recordings.ts';

export type Verdict = { recording: Recording } & (
  | { outcome: 'same' }
  | { outcome: 'deliberate'; difference: Difference; rows: DeliberateDifference[] }
  /** `inconclusive`: Pulsar hung or disagreed with itself. `intermittent`: Daybook differed in one run and agreed in the next. */
  | { outcome: 'different' | 'inconclusive' | 'intermittent'; difference: Difference }
);

/** Each attempt waits longer than the one before. */
const timings = [
  { quietMs: 100, patienceMs: 3000 },
  { quietMs: 300, patienceMs: 6000 },
  { quietMs: 500, patienceMs: 12_000 },
] as const;
type Timing = (typeof timings)[number];

/** Runs programs on both brokers, and repeats a run before it believes a difference. */
export class Comparison {
  readonly #interpreter: Interpreter;
  readonly #daybook: Broker;
  readonly #pulsar: Broker | undefined;
  readonly #cache = new RecordingCache();

  constructor(interpreter: Interpreter, brokers: { daybook: Broker; pulsar: Broker | undefined }) {
    this.#interpreter = interpreter;
    this.#daybook = brokers.daybook;
    this.#pulsar = brokers.pulsar;
  }

  /** A difference counts once Daybook has shown it `repeats` times against results that Pulsar repeats. With 1 it is a quick guess. */
  async judge(program: Program, { recorded, repeats = 3 }: { recorded?: Recording; repeats?: number } = {}): Promise<Verdict> {
    let recording = recorded ?? this.#cache.get(program) ?? (await this.#record(program, timings[0], []));
    let believed: Difference | undefined;
    for (let seen = 0, doubts = 0; ;) {
      const { quietMs, patienceMs } = timings[seen] ?? timings[2];
      const expected = recording.observations;
      const observations = await this.#interpreter.run(this.#daybook, program, { quietMs: quietMs / 2, patienceMs, expected, isReference: false });
      const difference = firstDifference(program, expected, observations);
      if (difference === undefined) return believed ? { outcome: 'intermittent', recording, difference: believed } : { outcome: 'same', recording };
      const rows = explain(difference);
      if (rows !== undefined) return { outcome: 'deliberate', recording, difference, rows };
      // Pulsar can stall twice in the same way, so even a confirmed recording is checked before a program fails.
      const isDoubted = !recording.isConfirmed || (seen === 1 && this.#pulsar !== undefined);
      if (isDoubted && repeats > 1) recording = await this.#record(program, timings[1], observations, recording);
      const compared = (all: Observation[]): Observation[] => all.slice(0, difference.program.steps.length);
      if (difference.pulsar.hang === undefined && isDeepStrictEqual(compared(expected), compared(recording.observations))) {
        believed = difference;
        if (++seen >= repeats) return { outcome: 'different', recording, difference };
      } else {
        believed = undefined;
        if (++doubts >= repeats) return { outcome: 'inconclusive', recording, difference };
      }
    }
  }

  /** Returns the recording if Pulsar repeats it. */
  async confirm(recording: Recording): Promise<Recording | undefined> {
    const repeated = recording.isConfirmed ? recording : await this.#record(recording.program, timings[1], recording.observations, recording);
    return repeated.isConfirmed ? repeated : undefined;
  }

  async #record(program: Program, timing: Timing, expected: Observation[], earlier?: Recording): Promise<Recording> {
    if (this.#pulsar === undefined) throw new Error('this program needs a running Pulsar: pass --pulsar URL');
    const observations = await this.#interpreter.run(this.#pulsar, program, { ...timing, expected, isReference: true });
    return this.#cache.add({ program, observations, isConfirmed: isDeepStrictEqual(observations, earlier?.observations) });
  }
}
