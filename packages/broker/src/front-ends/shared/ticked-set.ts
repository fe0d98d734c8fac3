import type { Clock, Timer } from '@daybook/runtime';

/** Calls `tick` for each member once per period. It has one timer for all members, and none while there are none. */
export class TickedSet<T> extends Set<T> {
  readonly #clock: Clock;
  readonly #periodMs: number;
  readonly #tick: (member: T) => void;
  #timer: Timer | undefined;

  constructor(clock: Clock, periodMs: number, tick: (member: T) => void) {
    super();
    this.#clock = clock;
    this.#periodMs = periodMs;
    this.#tick = tick;
  }

  override add(member: T): this {
    this.#arm();
    return super.add(member);
  }

  override clear(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    super.clear();
  }

  #arm(): void {
    this.#timer ??= this.#clock.after(this.#periodMs, () => {
      this.#timer = undefined;
      if (this.size > 0) this.#arm();
      for (const member of [...this]) this.#tick(member);
    });
  }
}
