import { SimClock } from '@daybook/runtime/sim';

/** How far a {@link CreepingClock} gets ahead of the world's time. */
export const creepMaxMs = 3;

/** Advances between two readings in one turn, as a real clock does. By its own readings, timers can therefore fire early. */
export class CreepingClock extends SimClock {
  #lastMs = 0;
  readonly #random = this.queue.random.fork(`${this.name} creep`);

  override monoMs(): number {
    const { nowMs } = this.queue;
    this.#lastMs = Math.min(Math.max(this.#lastMs, nowMs) + this.#random.between(0, 0.2), nowMs + creepMaxMs);
    return this.#lastMs;
  }

  override wallMs(): number {
    return super.wallMs() + Math.floor(this.monoMs()) - Math.floor(this.queue.nowMs);
  }
}
