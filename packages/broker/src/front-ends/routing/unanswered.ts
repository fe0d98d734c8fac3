/** A publish on its way to the bookies. */
export interface Unanswered<Echo> {
  /** What the answer needs: the client's context, or which messages of a list the entry holds. */
  echo: Echo | undefined;
  bytes: number;
  sentAtMs: number;
}

/** The memory that a publish in flight is counted as, beside its entry. */
export const publishOverheadBytes = 256;

/** An empty ring keeps no more slots than this: what a burst needed is not kept by an idle socket. */
const emptySlotsMax = 64;

/** Publishes of one socket that have no answer yet, oldest first: a ring of reused slots, so that a message costs no object. */
export class UnansweredRing<Echo> {
  #slots: Unanswered<Echo>[] = [];
  #mask = -1;
  #head = 0;
  #count = 0;
  #bytes = 0;

  get count(): number {
    return this.#count;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The oldest one, or undefined. Valid until the next push. */
  get oldest(): Unanswered<Echo> | undefined {
    return this.#count === 0 ? undefined : this.#slots[this.#head];
  }

  push(echo: Echo | undefined, bytes: number, sentAtMs: number): void {
    if (this.#count > this.#mask) this.#grow();
    const slot = this.#slots[(this.#head + this.#count) & this.#mask] as Unanswered<Echo>;
    slot.echo = echo;
    slot.bytes = bytes;
    slot.sentAtMs = sentAtMs;
    this.#count++;
    this.#bytes += bytes;
  }

  /** Removes the oldest one and returns its echo. */
  shift(): Echo | undefined {
    const slot = this.#slots[this.#head] as Unanswered<Echo>;
    const { echo } = slot;
    slot.echo = undefined;
    this.#head = (this.#head + 1) & this.#mask;
    this.#count--;
    this.#bytes -= slot.bytes;
    if (this.#count === 0 && this.#mask >= emptySlotsMax) this.#drop();
    return echo;
  }

  /** Takes the newest one back and returns its echo. */
  pop(): Echo | undefined {
    this.#count--;
    const slot = this.#slots[(this.#head + this.#count) & this.#mask] as Unanswered<Echo>;
    const { echo } = slot;
    slot.echo = undefined;
    this.#bytes -= slot.bytes;
    return echo;
  }

  #drop(): void {
    this.#slots = [];
    this.#mask = -1;
    this.#head = 0;
  }

  #grow(): void {
    const ordered: Unanswered<Echo>[] = [];
    for (let i = 0; i < this.#count; i++) ordered.push(this.#slots[(this.#head + i) & this.#mask] as Unanswered<Echo>);
    const size = Math.max(1, this.#count * 2);
    while (ordered.length < size) ordered.push({ echo: undefined, bytes: 0, sentAtMs: 0 });
    this.#slots = ordered;
    this.#mask = size - 1;
    this.#head = 0;
  }
}
