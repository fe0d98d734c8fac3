/** A quiet log is visited at least once in this many sweeps. Nothing that it waits for is urgent: its age, a trim or better bookies. */
const sweepsPerRoundMax = 30;
const quietPerSweepMin = 100;

/** Chooses the logs for each tick of the broker's timer: all busy ones, and the quiet ones in turn. */
export class LogSweep<Log extends { tick(nowMs: number): boolean }> {
  readonly #all = new Set<Log>();
  readonly #busy = new Set<Log>();
  #round: Iterator<Log> | undefined;

  add(log: Log): void {
    this.#all.add(log);
  }

  /** Visits the log in every sweep, until its tick returns false. */
  hurry(log: Log): void {
    if (this.#all.has(log)) this.#busy.add(log);
  }

  delete(log: Log): void {
    this.#all.delete(log);
    this.#busy.delete(log);
  }

  run(nowMs: number): void {
    const { size } = this.#all;
    const due = new Set(this.#busy);
    for (let left = Math.min(size, Math.max(quietPerSweepMin, Math.ceil(size / sweepsPerRoundMax))); left > 0; left--) due.add(this.#nextInTurn());
    for (const log of due) {
      if (log.tick(nowMs)) this.hurry(log);
      else this.#busy.delete(log);
    }
  }

  #nextInTurn(): Log {
    const next = this.#round?.next();
    if (next !== undefined && !next.done) return next.value;
    this.#round = this.#all.values();
    return this.#round.next().value as Log;
  }
}
