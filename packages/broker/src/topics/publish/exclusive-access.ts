import type { Clock } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import type { ProducerOptions } from '../../common/contract/topic.ts';
import type { Producer } from './producers.ts';

/** How long a new segment waits for the exclusive producer of its parent. */
const reservationMs = 5000;
const gaveUp = 'The producer stopped waiting for exclusive access';

/** Who has the topic for itself, or is about to. */
interface Turn {
  /** Undefined while the new epoch is being stored. */
  producer: Producer | undefined;
  /** The name of a producer that is expected. */
  readonly reservedFor?: string;
}

interface Waiting {
  readonly turn: Turn;
  resolve(): void;
  reject(error: Error): void;
}

export interface ExclusiveAccessParts {
  readonly clock: Clock;
  /** Those that are connected. */
  producers(): readonly Producer[];
  /** How often the topic has been taken so far. */
  epoch(): number;
  /** Stores that a producer of this role has the topic, and counts one more unless it returns. Resolves with the epoch. */
  record(role: string | undefined, isReturn: boolean): Promise<number>;
  /** Stores the next epoch, which no producer has. */
  skipEpoch(): Promise<void>;
}

/**
 * Producers that want a topic for themselves. Each that gets it raises the topic's epoch, which is stored before it publishes anything: one that comes back
 * with an older epoch was replaced meanwhile, and is refused. A shared producer replaces it too.
 */
export class ExclusiveAccess {
  readonly #parts: ExclusiveAccessParts;
  #turn: Turn | undefined;
  #waiting: Waiting[] = [];
  /** An epoch that is known to belong to no producer. */
  #vacantEpoch = -1;
  #vacating: Promise<void> | undefined;

  constructor(parts: ExclusiveAccessParts) {
    this.#parts = parts;
  }

  get waitingCount(): number {
    return this.#waiting.length;
  }

  get holder(): Producer | undefined {
    return this.#turn?.producer;
  }

  /** Keeps others out for a while, unless the topic is in use already. */
  reserveFor(producerName: string): void {
    if (this.#turn?.reservedFor === undefined && (this.#turn !== undefined || this.#parts.producers().length > 0)) return;
    const turn = { producer: undefined, reservedFor: producerName };
    this.#turn = turn;
    this.#parts.clock.after(reservationMs, () => this.#turn === turn && this.#free());
  }

  /** Before a producer joins that shares the topic: `TOPIC_PRODUCER_BUSY`. */
  checkShared(): void {
    if (this.#turn !== undefined || this.#waiting.length > 0) throw topicErrors.TAKEN(this.#refusalText);
  }

  /**
   * Before a shared producer joins: an exclusive one that has lost its connection must not go on as if it had been alone. Undefined if
   * none can return.
   */
  vacate(): Promise<void> | undefined {
    const { epoch, skipEpoch } = this.#parts;
    if (epoch() === this.#vacantEpoch) return undefined;
    const skippedEpoch = epoch() + 1;
    this.#vacating ??= skipEpoch()
      .then(() => {
        this.#vacantEpoch = skippedEpoch;
      })
      .finally(() => {
        this.#vacating = undefined;
      });
    return this.#vacating;
  }

  /** `join` is called when the topic is this producer's, in the same turn. `TOPIC_PRODUCER_FENCED`. */
  async take(
    { accessMode, producerName, topicEpoch, giveUp, queued, caller }: ProducerOptions,
    join: (epoch: number) => Producer,
  ): Promise<Producer> {
    const { producers, epoch, record } = this.#parts;
    while (this.#vacating !== undefined) await this.#vacating.catch(() => {});
    if (giveUp?.aborted) throw topicErrors.PRODUCER_FENCED(gaveUp);
    if (topicEpoch !== undefined && topicEpoch < epoch()) {
      throw topicErrors.PRODUCER_FENCED(`Topic epoch has already moved. Current epoch: ${epoch()}, Producer epoch: ${topicEpoch}`);
    }
    const turn: Turn = { producer: undefined };
    if (accessMode === 'ExclusiveWithFencing') this.#takeFromAll(turn);
    else if (producerName !== undefined && this.#turn?.reservedFor === producerName) this.#turn = turn;
    else if (this.#turn === undefined && this.#waiting.length === 0 && producers().length === 0) this.#turn = turn;
    else if (accessMode === 'WaitForExclusive') {
      queued?.();
      await this.#wait(turn, giveUp);
    } else throw topicErrors.PRODUCER_FENCED(this.#refusalText);
    try {
      const taken = await record(caller?.role, topicEpoch === epoch());
      if (this.#turn !== turn) throw topicErrors.PRODUCER_FENCED('Another producer has taken exclusive access to the topic');
      turn.producer = join(taken);
      return turn.producer;
    } catch (error) {
      if (this.#turn === turn) this.#free();
      throw error;
    }
  }

  /** A producer has gone. */
  left(producer: Producer): void {
    if (this.#turn === undefined ? this.#waiting.length > 0 && this.#parts.producers().length === 0 : this.#turn.producer === producer) this.#free();
  }

  /** The topic is served no more. */
  close(error: Error): void {
    for (const waiting of this.#waiting.splice(0)) waiting.reject(error);
  }

  get #refusalText(): string {
    const name = this.#turn?.producer?.producerName ?? this.#turn?.reservedFor;
    return name === undefined
      ? 'Topic has other producers, or one is acquiring exclusive access'
      : `Topic has an existing exclusive producer: ${name}`;
  }

  #takeFromAll(turn: Turn): void {
    this.#turn = turn;
    this.close(topicErrors.PRODUCER_FENCED('Another producer has taken exclusive access to the topic'));
    for (const producer of this.#parts.producers()) producer.end('fenced');
  }

  /** Until everybody has left who was there or came before. */
  #wait(turn: Turn, giveUp: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const waiting: Waiting = { turn, resolve, reject };
      const leave = () => {
        this.#waiting = this.#waiting.filter((one) => one !== waiting);
        reject(topicErrors.PRODUCER_FENCED(gaveUp));
      };
      this.#waiting.push(waiting);
      if (giveUp?.aborted) leave();
      else giveUp?.addEventListener('abort', leave);
    });
  }

  #free(): void {
    const next = this.#waiting.shift();
    this.#turn = next?.turn;
    next?.resolve();
  }
}
