import type { Clock, Timer } from '@daybook/runtime';

/** A topic's part of a consumer's window. */
export interface WindowHolder {
  /** 0 until it attaches, with an equal share. */
  readonly windowSize: number;
  /** See `TopicConsumer.resizeWindow`. Undefined: the size has not changed. Never rejects. */
  resizeWindow(size: number): Promise<number | undefined>;
}

interface Share {
  /** The consumer's delivery count at this topic's last delivery. */
  deliveredAt: number;
  /** After shrinking, the slots that are still in use if they exceed the window; else 0. */
  overhang: number;
}

/** An idle topic keeps this part of an equal share. */
const reservedPart = 1 / 8;
const restoreMs = 1000;

/**
 * Divides a consumer's window among its topics. They start with equal shares. While messages flow, idle topics lend most of
 * theirs to the busy ones. A slot is only lent once its owner has confirmed that it is free, so the total never grows.
 */
export class WindowShares {
  readonly #size: number;
  readonly #clock: Clock;
  readonly #holders: () => readonly WindowHolder[];
  readonly #shares = new WeakMap<WindowHolder, Share>();
  #deliveredCount = 0;
  #balancedAt = 0;
  #isBalancing = false;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(size: number, clock: Clock, holders: () => readonly WindowHolder[]) {
    this.#size = size;
    this.#clock = clock;
    this.#holders = holders;
  }

  get equalShare(): number {
    return Math.max(1, Math.floor(this.#size / Math.max(1, this.#holders().length)));
  }

  /** Rebalances once per window of messages, and when a topic that has lent its slots becomes busy. */
  delivered(holder: WindowHolder, count: number): void {
    const wantsShareBack = holder.windowSize < this.equalShare && this.#isIdle(holder);
    this.#deliveredCount += count;
    this.#shareOf(holder).deliveredAt = this.#deliveredCount;
    if (wantsShareBack || this.#deliveredCount - this.#balancedAt > this.#size) void this.#balance((one) => this.#isIdle(one));
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #isIdle(holder: WindowHolder): boolean {
    const { deliveredAt } = this.#shareOf(holder);
    // Busy topics deliver in bursts, with pauses for reading.
    return deliveredAt === 0 || this.#deliveredCount - deliveredAt > 4 * this.#size;
  }

  async #balance(isIdle: (holder: WindowHolder) => boolean): Promise<void> {
    if (this.#isBalancing) return;
    this.#isBalancing = true;
    this.#balancedAt = this.#deliveredCount;
    this.#timer?.cancel();
    const all = this.#holders();
    const busy = new Set(all.filter((holder) => !isIdle(holder)));
    const reserved = Math.ceil(this.equalShare * reservedPart);
    const wanted = Math.max(1, Math.floor((this.#size - reserved * (all.length - busy.size)) / busy.size));
    await Promise.all(all.map((holder) => this.#shrink(holder, busy.has(holder) ? wanted : reserved)));
    let free = all.reduce((left, holder) => left - Math.max(holder.windowSize || this.equalShare, this.#shareOf(holder).overhang), this.#size);
    const growing = Array.from(busy, (holder) => {
      const more = Math.max(0, Math.min(free, wanted - holder.windowSize));
      free -= more;
      return more > 0 ? holder.resizeWindow(holder.windowSize + more) : undefined;
    });
    await Promise.all(growing);
    this.#isBalancing = false;
    // A client may wait for more messages before it acknowledges any, so equal shares return when the flow stops.
    if (!this.#isClosed && all.some(({ windowSize }) => windowSize < this.equalShare))
      this.#timer = this.#clock.after(restoreMs, () => void this.#balance(() => false));
  }

  async #shrink(holder: WindowHolder, sizeMax: number): Promise<void> {
    const share = this.#shareOf(holder);
    if (holder.windowSize <= sizeMax && share.overhang === 0) return;
    const size = Math.min(holder.windowSize, sizeMax);
    const before = Math.max(holder.windowSize, share.overhang);
    const used = await holder.resizeWindow(size);
    // A batch is delivered whole, and may exceed any window. That excess was never another topic's.
    if (used !== undefined) share.overhang = used > size ? Math.min(used, before) : 0;
  }

  #shareOf(holder: WindowHolder): Share {
    const share = this.#shares.get(holder) ?? { deliveredAt: 0, overhang: 0 };
    this.#shares.set(holder, share);
    return share;
  }
}
