import type { TopicName } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';

interface Named {
  readonly name: TopicName;
}

export interface FigureFailure {
  /** Undefined if the whole topic is affected. */
  readonly subscription: string | undefined;
  readonly cause: string;
  readonly sinceMs: number;
  lastMs: number;
}

/** Longer than the interval of a scrape, so that a failure which only scrapes meet stays known. */
const rememberedMs = 120_000;

/** Keeps the error of one topic or subscription out of the figures of the others, and remembers it for the diagnosis. */
export class FigureFailures {
  readonly #clock: Clock;
  readonly #logger: Pick<Logger, 'warn'>;
  readonly #failures = new WeakMap<Named, Map<string | undefined, FigureFailure>>();

  constructor({ clock, logger }: { readonly clock: Clock; readonly logger: Pick<Logger, 'warn'> }) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Undefined if `read` throws. */
  attempt<T>(topic: Named, read: () => T, subscription?: string): T | undefined {
    try {
      return read();
    } catch (error) {
      this.#note(topic, subscription, error);
      return undefined;
    }
  }

  /** For a loop over topics: the step returns undefined for those on which it throws. */
  each<One extends Named, T>(step: (topic: One) => T): (topic: One) => T | undefined {
    return (topic) => this.attempt(topic, () => step(topic));
  }

  /** The recent ones. Their times are monotonic. */
  of(topic: Named): FigureFailure[] {
    const known = this.#failures.get(topic);
    if (known === undefined) return [];
    for (const [key, failure] of known) if (!this.#isRecent(failure)) known.delete(key);
    return [...known.values()];
  }

  #isRecent({ lastMs }: FigureFailure): boolean {
    return this.#clock.monoMs() - lastMs < rememberedMs;
  }

  #note(topic: Named, subscription: string | undefined, error: unknown): void {
    const nowMs = this.#clock.monoMs();
    const all = this.#failures.getOrInsertComputed(topic, () => new Map());
    const known = all.get(subscription);
    if (known !== undefined && this.#isRecent(known)) {
      known.lastMs = nowMs;
      return;
    }
    all.set(subscription, { subscription, cause: error instanceof Error ? error.message : String(error), sinceMs: nowMs, lastMs: nowMs });
    this.#logger.warn({ topic: topic.name.full, subscription, error }, 'cannot compute the figures of a topic');
  }
}
