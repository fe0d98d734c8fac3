import type { Clock } from '../base/clock.ts';

interface Slots {
  takenCount: number;
  readonly waiting: Set<() => void>;
}

/**
 * Limits how much work runs at once for each key, usually a tenant. Keys never wait for each other. Work that had to wait
 * starts in a later turn of the event loop, so that a long queue does not hold the loop.
 */
export class KeyedSlots {
  readonly #clock: Clock;
  readonly #slotsMax: number;
  readonly #holdMaxMs: number | undefined;
  readonly #byKey = new Map<string, Slots>();

  /** Work that takes longer than `holdMaxMs` continues without its slot, so that stuck work does not block the rest. */
  constructor(clock: Clock, { slotsMax, holdMaxMs }: { slotsMax: number; holdMaxMs?: number }) {
    this.#clock = clock;
    this.#slotsMax = slotsMax;
    this.#holdMaxMs = holdMaxMs;
  }

  async run<T>(key: string, work: () => Promise<T>): Promise<T> {
    const slots = this.#byKey.getOrInsertComputed(key, () => ({ takenCount: 0, waiting: new Set() }));
    if (slots.takenCount < this.#slotsMax) slots.takenCount++;
    else await new Promise<void>((resolve) => slots.waiting.add(resolve));
    let isHeld = true;
    const release = (): void => {
      if (isHeld) this.#passOn(key, slots);
      isHeld = false;
    };
    const timer = this.#holdMaxMs === undefined ? undefined : this.#clock.after(this.#holdMaxMs, release);
    try {
      return await work();
    } finally {
      timer?.cancel();
      release();
    }
  }

  #passOn(key: string, slots: Slots): void {
    const [next] = slots.waiting;
    if (next !== undefined) {
      slots.waiting.delete(next);
      this.#clock.endOfTurn(next);
    } else if (--slots.takenCount === 0) this.#byKey.delete(key);
  }
}
