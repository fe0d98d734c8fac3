import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { Clock, Timer } from '@daybook/runtime';
import type { CreditPool, TopicConsumer } from '../../common/contract/topic.ts';

export interface Ranked {
  readonly topic: TopicName;
  readonly consumer: Pick<TopicConsumer, 'hasBacklog' | 'writable'> | undefined;
}

const checkMs = 2;
/** A topic with a backlog may be unable to deliver it, as when its keys belong to other consumers. */
const waitMaxMs = 200;

/** Offers a consumer's permits to its topics in their order. A topic gets them once no earlier one has a backlog. */
export class TopicPriorities {
  readonly #clock: Clock;
  readonly #ranks: ReadonlyMap<string, number>;
  readonly #pool: CreditPool;
  readonly #routes: () => readonly Ranked[];
  /** The topics up to this rank may use the permits. */
  #openRank: number = 0;
  #openedMs: number = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, topics: readonly TopicName[], pool: CreditPool, routes: () => readonly Ranked[]) {
    this.#clock = clock;
    this.#ranks = new Map(topics.map(({ full }, rank) => [full, rank]));
    this.#pool = pool;
    this.#routes = routes;
  }

  /** There are new permits. */
  restart(): void {
    this.#open(0);
  }

  close(): void {
    this.#timer?.cancel();
  }

  viewOf(route: Ranked): CreditPool {
    const pool = this.#pool;
    const rank = this.#rankOf(route);
    const isOpen = (): boolean => rank <= this.#openRank;
    return {
      needsBacklog: true,
      get available() {
        return isOpen() ? pool.available : 0;
      },
      take: (count) => {
        pool.take(count);
        if (rank > this.#openRank) return;
        // The topic may have more, which goes before the later topics' messages.
        this.#openRank = rank;
        this.#openedMs = this.#clock.monoMs();
        this.#checkSoon();
      },
    };
  }

  #rankOf({ topic }: Ranked): number {
    return this.#ranks.get(topic.full) ?? this.#ranks.get(partitionedTopicOf(topic).full) ?? 0;
  }

  #open(rank: number): void {
    this.#openRank = rank;
    this.#openedMs = this.#clock.monoMs();
    for (const route of this.#routes()) if (this.#rankOf(route) === rank) route.consumer?.writable();
    this.#check();
  }

  #check(): void {
    if (this.#pool.available <= 0 || this.#openRank >= this.#ranks.size - 1) return;
    const isBusy = this.#routes().some((route) => this.#rankOf(route) === this.#openRank && route.consumer?.hasBacklog);
    if (isBusy && this.#clock.monoMs() < this.#openedMs + waitMaxMs) this.#checkSoon();
    else this.#open(this.#openRank + 1);
  }

  #checkSoon(): void {
    this.#timer ??= this.#clock.after(checkMs, () => {
      this.#timer = undefined;
      this.#check();
    });
  }
}
