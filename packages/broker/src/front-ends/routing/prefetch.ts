import { comparePositions, type Position } from '@daybook/proto';
import type { Clock, Timer } from '@daybook/runtime';
import type { MessageRef } from '../../common/contract/dead-letters.ts';
import type { WorkerReport } from '../../common/contract/jobs.ts';
import type { CreditPool, Delivery, SubscribeOptions } from '../../common/contract/topic.ts';
import { indexesExcept } from '../../features/subscriptions/base/batch-indexes.ts';
import type { ConsumerListener } from './topic-owner.ts';

/** A worker's partition gets no more permits at once. */
const lentMax = 256;
/** A job that has waited so long for a busy worker goes back to its owner, which may have an idle one. */
const keptMaxMs = 100;

/** The topic's owner. */
export interface PrefetchSource {
  permit(count: number): void;
  report(report: WorkerReport): void;
  query(question: 'hasBacklog'): Promise<boolean>;
}

/**
 * Passes on deliveries from another broker. That broker cannot draw on a shared pool of permits, so it is lent some, and its messages
 * wait here until the pool has permits for them. Only a worker's timeouts ignore that wait, so other consumers get one at a time.
 */
export class Prefetch {
  /** To the owner and back, as measured when jobs were last given back. */
  roundTripMs: number = 0;
  readonly #clock: Clock;
  readonly #options: SubscribeOptions;
  readonly #pool: CreditPool | undefined;
  readonly #listener: ConsumerListener;
  readonly #source: PrefetchSource;
  readonly #kept: Delivery[] = [];
  #expired: WeakSet<Delivery> | undefined;
  /** The permits that the owner has, and those of the kept messages. */
  #lentCount: number = 0;
  #isStarted: boolean = false;
  /** The owner has a backlog for its new permits, or has not said so yet. */
  #isExpecting: boolean = false;
  /** It has given jobs back and lent no permit since, so the owner cannot show its backlog. */
  #hasGivenBack: boolean = false;
  #timer: Timer | undefined;

  constructor(clock: Clock, options: SubscribeOptions, listener: ConsumerListener, source: PrefetchSource) {
    this.#clock = clock;
    this.#options = options;
    this.#pool = options.flow.kind === 'credit' ? options.flow.pool : undefined;
    this.#listener = listener;
    this.#source = source;
  }

  get isEmpty(): boolean {
    return this.#kept.length === 0;
  }

  get hasBacklog(): boolean {
    return this.#isExpecting || this.#hasGivenBack || !this.isEmpty;
  }

  start(): void {
    this.#isStarted = true;
    this.#lend(true);
  }

  add(deliveries: readonly Delivery[]): void {
    if (this.#pool === undefined) {
      this.#listener.deliver(deliveries);
      return;
    }
    this.#isExpecting = false;
    this.#kept.push(...deliveries);
    this.release();
  }

  /** The owner has taken this message back. It is fetched again only when the client has a permit for it. */
  expire(position: Position): void {
    // Only leading chunks can precede it.
    const last = this.#kept.at(-1);
    if (last !== undefined && comparePositions(last.entry.position, position) === 0) this.#expired = (this.#expired ?? new WeakSet()).add(last);
  }

  /** `isForced`: also without permits, because a notice has to follow the deliveries. */
  release(isForced: boolean = false): void {
    const pool = this.#pool;
    if (pool === undefined) return;
    const hadSome = !this.isEmpty;
    // The kept jobs would overtake those of a more urgent topic. They go back only if no later delivery is in flight, which keeps their order.
    if (isForced && pool.needsBacklog && pool.available <= 0 && this.#keptCount >= this.#lentCount) this.#giveBack();
    while ((isForced || pool.available > 0) && !this.isEmpty) {
      const delivery = this.#kept.shift() as Delivery;
      this.#lentCount -= delivery.messagesCount;
      if (this.#options.worker === undefined) this.#lend(true);
      if (this.#expired?.has(delivery)) this.#listener.expired(delivery);
      else {
        pool.take(delivery.messagesCount);
        this.#listener.deliver([delivery]);
      }
    }
    if (this.#options.worker === undefined) return;
    if (!this.isEmpty) {
      this.#giveBackSoon();
      return;
    }
    this.close();
    this.#lend(hadSome);
  }

  discard(isReset: boolean = false): void {
    for (const { messagesCount } of this.#kept.splice(0)) this.#lentCount -= messagesCount;
    this.#lend(true);
    this.#listener.discard(isReset);
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** `isAhead`: one permit is lent even if the pool has none. */
  #lend(isAhead: boolean): void {
    if (this.#pool === undefined || !this.#isStarted) return;
    const wantedCount = this.#options.worker === undefined ? 1 : Math.max(Number(isAhead), Math.min(this.#pool.available, lentMax));
    const missingCount = wantedCount - this.#lentCount;
    const isLending = missingCount > 0 && missingCount >= wantedCount / 2;
    if (isLending) {
      this.#lentCount = wantedCount;
      this.#hasGivenBack &&= wantedCount === 0;
      this.#source.permit(missingCount);
    }
    // After a delivery, the owner may still have permits and a backlog for them.
    if (!this.#pool.needsBacklog || !(isLending || (isAhead && !this.#isExpecting))) return;
    this.#isExpecting = true;
    const answered = (hasBacklog: boolean): void => {
      this.#isExpecting &&= hasBacklog;
    };
    this.#source.query('hasBacklog').then(answered, () => answered(false));
  }

  /** No other consumer could take the messages of an ordered subscription. */
  #giveBackSoon(): void {
    if (this.#options.type !== 'Shared') return;
    this.#timer ??= this.#clock.after(keptMaxMs, () => {
      this.#timer = undefined;
      this.#giveBack();
    });
  }

  get #keptCount(): number {
    return this.#kept.reduce((sum, { messagesCount }) => sum + messagesCount, 0);
  }

  /** Leading chunks are passed on, as their last one follows. */
  #giveBack(): void {
    if (this.isEmpty || this.#kept.some(({ message }) => message?.metadata.chunkId !== undefined)) return;
    this.#lentCount -= this.#keptCount;
    this.#hasGivenBack = this.#lentCount <= 0;
    const attempts = this.#kept.splice(0).flatMap((delivery) => refsOf(delivery).map((ref) => ({ ref, count: delivery.redeliveryCount })));
    if (attempts.length === 0) return;
    this.#source.report({ kind: 'release', attempts });
    this.#measureRoundTrip();
  }

  #measureRoundTrip(): void {
    const askedMs = this.#clock.monoMs();
    const answered = (): void => {
      this.roundTripMs = this.#clock.monoMs() - askedMs;
    };
    this.#source.query('hasBacklog').then(answered, () => {});
  }
}

function refsOf({ entry: { position }, acknowledgedIndexes, messagesCount }: Delivery): MessageRef[] {
  const size = messagesCount + acknowledgedIndexes.length;
  return acknowledgedIndexes.length === 0
    ? [position]
    : indexesExcept(size, acknowledgedIndexes).map((index) => ({ ...position, batch: { index, size } }));
}
