import type { Clock, Logger } from '@daybook/runtime';
import { type DeletionRules, deletesCaughtUp } from '../../cluster/policies/deletion-rules.js';
import type { Policies } from '../../cluster/policies/namespace-policies.js';

/** How a topic is used, as far as that decides whether it stays. */
export interface Usage {
  readonly producersCount: number;
  readonly consumersCount: number;
  readonly subscriptionsCount: number;
  /** Messages that some subscription has not acknowledged. */
  readonly hasBacklog: boolean;
  /** Since it was loaded. */
  readonly publishedCount: number;
}

/** How long a topic may stay inactive before it is deleted; undefined when it is in use or must be kept. */
export function lifeWithoutUseMs(usage: Usage, { inactiveTopicMaxMs, isCaughtUpInactive }: DeletionRules): number | undefined {
  if (inactiveTopicMaxMs === Number.POSITIVE_INFINITY || usage.producersCount > 0) return undefined;
  const isCaughtUp = isCaughtUpInactive && !usage.hasBacklog && usage.consumersCount === 0;
  return usage.subscriptionsCount === 0 || isCaughtUp ? inactiveTopicMaxMs : undefined;
}

/** A topic as the search for unused ones sees it. */
export interface ObservedTopic {
  readonly name: { readonly full: string };
  readonly usage: Usage;
  readonly hasDurableSubscription?: boolean;
  /** It is terminated, retains nothing, and may be deleted for that. */
  readonly isFinished?: boolean;
  readonly effectivePolicies?: Readonly<Policies> | undefined;
  readonly deletionRules: DeletionRules;
}

export interface InactiveTopicsParts<T extends ObservedTopic> {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info'>;
  readonly frequencyMs: number;
  topics(): Iterable<T>;
  /** A schema or grants, which the topic itself does not know of. */
  hasStoredState(topic: T): Promise<boolean>;
  /** Rejects when clients are connected, and is false if the topic has to stay. */
  delete(topic: T): Promise<boolean>;
}

/** Deletes topics of this broker that nobody has used for long enough. */
export class InactiveTopics<T extends ObservedTopic> {
  readonly #parts: InactiveTopicsParts<T>;
  readonly #stop = new AbortController();
  /** Since when each of them was seen without use, and what had been published by then. */
  #unused = new Map<T, { readonly sinceMs: number; readonly publishedCount: number }>();
  readonly #running: Promise<void>;

  constructor(parts: InactiveTopicsParts<T>) {
    this.#parts = parts;
    this.#running = this.#run();
  }

  close(): Promise<void> {
    this.#stop.abort();
    return this.#running;
  }

  async #run(): Promise<void> {
    const { clock, frequencyMs } = this.#parts;
    const { signal } = this.#stop;
    for (;;) {
      await clock.sleep(frequencyMs, signal);
      if (signal.aborted) return;
      const before = this.#unused;
      this.#unused = new Map();
      for (const topic of this.#parts.topics()) {
        const lifeMs = this.#lifeMs(topic);
        if (lifeMs === undefined) continue;
        const { publishedCount } = topic.usage;
        const known = before.get(topic);
        const unused = known?.publishedCount === publishedCount ? known : { sinceMs: clock.monoMs(), publishedCount };
        this.#unused.set(topic, unused);
        if (clock.monoMs() - unused.sinceMs >= lifeMs) await this.#delete(topic);
      }
    }
  }

  #lifeMs(topic: T): number | undefined {
    if (topic.isFinished) return topic.deletionRules.finishedTopicMaxMs;
    // This spares most topics the work of finding their rules.
    if (topic.hasDurableSubscription && !deletesCaughtUp(topic.effectivePolicies ?? {})) return undefined;
    return lifeWithoutUseMs(topic.usage, topic.deletionRules);
  }

  async #delete(topic: T): Promise<void> {
    const { logger } = this.#parts;
    try {
      const { publishedCount } = topic.usage;
      if (await this.#parts.hasStoredState(topic)) return;
      if (this.#lifeMs(topic) === undefined || topic.usage.publishedCount !== publishedCount) return;
      if (await this.#parts.delete(topic)) logger.info({ topic: topic.name.full }, 'deleted an inactive topic');
    } catch (error) {
      logger.info({ topic: topic.name.full, error }, 'an inactive topic could not be deleted yet');
    }
  }
}
