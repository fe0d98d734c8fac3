import type { Clock, Logger, Random } from '@daybook/runtime';
import { Backoff } from '@daybook/runtime';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import type { MessageMoverParts, Move } from './message-mover.ts';
import { MessageMover, movesLookedAtMax } from './message-mover.ts';

export interface DeadLettersParts extends Omit<MessageMoverParts, 'stop'> {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
}

/** The queue of a subscription's messages that go to a dead-letter topic. It retries until they are stored there. */
export class DeadLetters {
  readonly #parts: DeadLettersParts;
  readonly #stop = new AbortController();
  readonly #mover: MessageMover;
  #waiting: Move[];
  #isRunning = false;
  /** Why the last attempt failed. */
  failure: Error | undefined;

  constructor(parts: DeadLettersParts) {
    this.#parts = parts;
    this.#mover = new MessageMover({ ...parts, stop: this.#stop.signal });
    this.#waiting = this.#mover.inFlight;
    if (this.#waiting.length > 0) this.#start();
  }

  get positions(): readonly MessageRef[] {
    return this.#waiting.map(({ position }) => position);
  }

  add(move: Move): void {
    this.#waiting.push(move);
    this.#start();
  }

  /** After a seek, the waiting messages are delivered again instead. */
  forget(): void {
    this.#waiting = [];
    this.#mover.forget();
  }

  close(): void {
    this.#stop.abort();
  }

  /** They are in the order of the queue, and near its front. After {@link forget}, none is in it. */
  #remove(moves: readonly Move[]): void {
    const removed = new Set(moves);
    const end = moves.length === 0 ? 0 : this.#waiting.indexOf(moves.at(-1) as Move) + 1;
    const others = this.#waiting.splice(0, end).filter((move) => !removed.has(move));
    if (others.length > 0) this.#waiting = others.concat(this.#waiting);
  }

  #start(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    void this.#run();
  }

  async #run(): Promise<void> {
    const { clock, random, logger, sender } = this.#parts;
    const backoff = new Backoff({ random, delayMsMin: 100, delayMsMax: 5000 });
    // Messages that became due together move together.
    await clock.sleep(0);
    while (this.#waiting.length > 0 && !this.#stop.signal.aborted) {
      const { target } = this.#waiting[0]!;
      const moves: Move[] = [];
      for (const move of this.#waiting) if (move.target.full === target.full && moves.push(move) === movesLookedAtMax) break;
      try {
        const moved = moves.slice(0, await this.#mover.move(moves));
        this.#remove(moved);
        this.failure = undefined;
        backoff.reset();
        if (moved.length > 0) logger.info({ ...sender, target: target.full, count: moved.length }, 'moved messages to the dead-letter topic');
      } catch (error) {
        if (this.failure === undefined)
          logger.warn({ ...sender, target: target.full, error }, 'cannot store dead letters: keeping them and retrying');
        this.failure = error instanceof Error ? error : new Error(String(error));
        await clock.sleep(backoff.nextDelayMs(), this.#stop.signal);
      }
    }
    this.#isRunning = false;
  }
}
