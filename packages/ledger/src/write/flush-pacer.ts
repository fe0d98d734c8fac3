import type { Clock } from '@daybook/runtime';
import { backoffMs, flushAtEndOfTurn, recentMonoMs } from '@daybook/runtime/internal';

/** The time over which the load is measured before pauses begin. */
const sampleMs = 100;
/** Below these rates, a pause would group few entries and save few syncs. */
const entriesPerMsMin = 1.5;
const flushesPerMsMin = 0.6;
/** A larger flush already amortizes its sync. */
const flushBytesMax = 16 * 1024;
/** So many bytes end a pause at once. */
const pausedBytesMax = 4 * flushBytesMax;
const intervalMs = 2;
/** A longer gap between flushes is a stall, which pauses do not cause. Only this much of it is counted. */
const gapMsMax = 4;
/** Pauses end once entries are this far behind this share of their measured rate. */
const lagMsMax = 10;
const rateShareMin = 0.9;
/** The load is measured again after this time, because writers that would be faster without pauses may have joined. */
const pacedMsMax = 2000;
/** Pauses that end sooner have slowed the writers, and the next attempt waits twice as long as the last. */
const pacedMsMin = 150;
const backoffMsMin = 100;
const backoffMsMax = 3200;

type State =
  | { readonly at: 'measuring'; readonly sinceMs: number; flushes: number; entries: number; bytes: number }
  | { readonly at: 'pacing'; readonly sinceMs: number; readonly entriesPerMs: number; lastMs: number; lagMs: number }
  | { readonly at: 'backing-off'; readonly untilMs: number };

/**
 * Flushes all writers of a client together: at the end of the turn, or every 2 ms under a steady stream of small entries. One flush
 * then wakes each bookie once, and takes one sync there.
 *
 * A pause would throttle producers that wait for their receipts. The pacer therefore measures the rate of entries without pauses, and
 * pauses only for as long as that rate holds.
 *
 * States: measuring -> measuring | pacing; pacing -> measuring | backing-off; backing-off -> measuring.
 */
export class FlushPacer {
  readonly #clock: Clock;
  readonly #run = (): void => this.#flush();
  #state: State = { at: 'backing-off', untilMs: Number.NEGATIVE_INFINITY };
  #failuresCount = 0;
  #due: (() => void)[] = [];
  #pause: { cancel(): void } | undefined;
  /** Of the next flush. */
  #entries = 0;
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs `flush` with the next one. */
  schedule(flush: () => void): void {
    if (this.#due.push(flush) > 1) return;
    const state = this.#state;
    const waitMs = state.at === 'pacing' ? state.lastMs + intervalMs - recentMonoMs(this.#clock) : 0;
    // Node.js rounds a delay down to whole milliseconds.
    if (waitMs > 0) this.#pause = this.#clock.after(Math.ceil(waitMs), this.#run);
    else flushAtEndOfTurn(this.#clock, this.#run);
  }

  /** Counts an entry of a writer that is scheduled. */
  count(bytes: number): void {
    this.#entries++;
    this.#bytes += bytes;
    if (this.#pause === undefined || this.#bytes <= pausedBytesMax) return;
    this.#pause.cancel();
    this.#pause = undefined;
    flushAtEndOfTurn(this.#clock, this.#run);
  }

  #flush(): void {
    const due = this.#due;
    this.#due = [];
    this.#pause = undefined;
    this.#state = this.#stateAfterFlush(recentMonoMs(this.#clock));
    this.#entries = 0;
    this.#bytes = 0;
    for (const flush of due) flush();
  }

  #stateAfterFlush(nowMs: number): State {
    const state = this.#state;
    switch (state.at) {
      case 'measuring':
        state.flushes++;
        state.entries += this.#entries;
        state.bytes += this.#bytes;
        return nowMs - state.sinceMs >= sampleMs ? afterSample(state, nowMs) : state;
      case 'pacing': {
        state.lagMs = Math.max(0, state.lagMs + Math.min(nowMs - state.lastMs, gapMsMax) * rateShareMin - this.#entries / state.entriesPerMs);
        state.lastMs = nowMs;
        const pacedMs = nowMs - state.sinceMs;
        if (state.lagMs <= lagMsMax && this.#bytes <= pausedBytesMax && pacedMs < pacedMsMax) return state;
        if (pacedMs < pacedMsMin) return { at: 'backing-off', untilMs: nowMs + backoffMs(this.#failuresCount++, backoffMsMin, backoffMsMax) };
        this.#failuresCount = 0;
        return measuringFrom(nowMs);
      }
      case 'backing-off':
        return nowMs >= state.untilMs ? measuringFrom(nowMs) : state;
    }
  }
}

function measuringFrom(sinceMs: number): State {
  return { at: 'measuring', sinceMs, flushes: 0, entries: 0, bytes: 0 };
}

function afterSample({ sinceMs, flushes, entries, bytes }: Extract<State, { at: 'measuring' }>, nowMs: number): State {
  const entriesPerMs = entries / (nowMs - sinceMs);
  const isWorthwhile = entriesPerMs >= entriesPerMsMin && flushes / (nowMs - sinceMs) >= flushesPerMsMin && bytes / flushes <= flushBytesMax;
  return isWorthwhile ? { at: 'pacing', sinceMs: nowMs, entriesPerMs, lastMs: nowMs, lagMs: 0 } : measuringFrom(nowMs);
}
