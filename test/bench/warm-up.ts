// Runs a workload on a server until its compilers have finished, which shows in the server's CPU per message.
import { median } from './section.ts';

/** Runs the workload for about `seconds`. Resolves to the server's CPU per message, or to undefined if the workload does not apply. */
export type Window = (seconds: number) => Promise<number | undefined>;

const windowSeconds = 3;
/** A median of three ignores one disturbed window. */
const comparedWindowsMin = 3;
/** A smaller fall counts as noise. */
const fallMax = 0.05;

/** On two cores, a JVM's cost can stay level for half a minute while its compiler works through a queue, and fall afterwards. Each workload has code of its own to compile. */
const limits = {
  jvm: { secondsMin: 60, secondsMax: 120 },
  other: { secondsMin: 0, secondsMax: 30 },
};
const jvmServers = /^(Pulsar|Kafka|Apache)/;

/** Compares the last third of the windows with the third before it, so that a long warm-up also notices a slow fall. */
export function hasStoppedFalling(costs: readonly number[]): boolean {
  const count = Math.max(comparedWindowsMin, Math.floor(costs.length / 3));
  if (costs.length < 2 * count) return false;
  return median(costs.slice(-count)) >= (1 - fallMax) * median(costs.slice(-2 * count, -count));
}

interface Outcome {
  readonly name: string;
  readonly seconds: number;
  readonly isSteady: boolean;
}

/** The warm-ups of one table. */
export class WarmUps {
  readonly #secondsMax: number;
  readonly #nowMs: () => number;
  readonly #outcomes: Outcome[] = [];

  /** `secondsMax` lowers every limit, for a trial. */
  constructor(secondsMax: number = Number.POSITIVE_INFINITY, nowMs: () => number = () => performance.now()) {
    this.#secondsMax = secondsMax;
    this.#nowMs = nowMs;
  }

  /** Resolves to the cost in each window. */
  async warm(server: { readonly name: string }, window: Window): Promise<number[]> {
    const { secondsMin, secondsMax } = jvmServers.test(server.name) ? limits.jvm : limits.other;
    const startMs = this.#nowMs();
    const costs: number[] = [];
    let seconds = 0;
    let isSteady = false;
    while (!isSteady && seconds < Math.min(secondsMax, this.#secondsMax)) {
      const cost = await window(Math.min(windowSeconds, this.#secondsMax));
      if (cost === undefined) return costs;
      costs.push(cost);
      seconds = (this.#nowMs() - startMs) / 1000;
      isSteady = seconds >= secondsMin && hasStoppedFalling(costs);
    }
    this.#outcomes.push({ name: server.name, seconds: Math.round(seconds), isSteady });
    return costs;
  }

  /** For the table's caption. */
  get text(): string {
    if (this.#secondsMax === 0 || this.#outcomes.length === 0) return 'without a warm-up';
    const ranges = [...Map.groupBy(this.#outcomes, ({ name }) => name)].map(([name, outcomes]) => {
      const seconds = outcomes.map((outcome) => outcome.seconds);
      const range = [...new Set([Math.min(...seconds), Math.max(...seconds)])].join(' to ');
      const cutCount = outcomes.filter(({ isSteady }) => !isSteady).length;
      return `${name} ${range} s${cutCount === 0 ? '' : `, of which ${cutCount} of ${outcomes.length} ended at the time limit`}`;
    });
    return `after warm-ups until the CPU per message stopped falling (${ranges.join('; ')})`;
  }
}
