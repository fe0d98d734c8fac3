import { backoffMs } from '@daybook/runtime/internal';

/** The time over which the load is measured before pauses begin. */
const sampleMs = 100;
/** Below these rates, a pause would group few records and save few syncs. */
const recordsPerMsMin = 1.5;
const commitsPerMsMin = 0.6;
/** A larger commit already amortizes its sync. */
const commitBytesMax = 16 * 1024;
/** Pauses end once records are this far behind this share of their measured rate. */
const lagMsMax = 10;
const rateShareMin = 0.9;
/** The load is measured again after this time, because writers that would be faster without pauses may have joined. */
const pacedMsMax = 2000;
/** Pauses that end sooner have slowed the writers, and the next attempt waits twice as long as the last. */
const pacedMsMin = 150;
const backoffMsMin = 100;
const backoffMsMax = 3200;

type State =
  | { readonly at: 'measuring'; readonly sinceMs: number; commits: number; records: number; bytes: number }
  | { readonly at: 'pacing'; readonly sinceMs: number; readonly recordsPerMs: number; lastMs: number; lagMs: number }
  | { readonly at: 'backing-off'; readonly untilMs: number };

/**
 * Decides whether a journal pauses after a commit, so that a steady stream of small records takes fewer syncs.
 *
 * A pause would throttle writers that wait for each acknowledgement, and a journal cannot identify those. The pacer therefore
 * measures the rate of records without pauses, and pauses only for as long as that rate holds.
 *
 * States: measuring -> measuring | pacing; pacing -> measuring | backing-off; backing-off -> measuring.
 */
export class CommitPacer {
  #state: State = { at: 'backing-off', untilMs: Number.NEGATIVE_INFINITY };
  #failuresCount = 0;

  /** Call it when a commit has ended. True if the journal should pause. */
  committed(nowMs: number, records: number, bytes: number): boolean {
    const state = this.#state;
    switch (state.at) {
      case 'measuring':
        state.commits++;
        state.records += records;
        state.bytes += bytes;
        if (nowMs - state.sinceMs >= sampleMs) this.#state = afterSample(state, nowMs);
        break;
      case 'pacing':
        state.lagMs = Math.max(0, state.lagMs + (nowMs - state.lastMs) * rateShareMin - records / state.recordsPerMs);
        state.lastMs = nowMs;
        if (state.lagMs > lagMsMax || bytes > 4 * commitBytesMax || nowMs - state.sinceMs >= pacedMsMax) this.#stopPacing(state.sinceMs, nowMs);
        break;
      case 'backing-off':
        if (nowMs >= state.untilMs) this.#state = measuringFrom(nowMs);
        break;
    }
    return this.#state.at === 'pacing';
  }

  #stopPacing(sinceMs: number, nowMs: number): void {
    if (nowMs - sinceMs < pacedMsMin) {
      this.#state = { at: 'backing-off', untilMs: nowMs + backoffMs(this.#failuresCount++, backoffMsMin, backoffMsMax) };
    } else {
      this.#state = measuringFrom(nowMs);
      this.#failuresCount = 0;
    }
  }
}

function measuringFrom(sinceMs: number): State {
  return { at: 'measuring', sinceMs, commits: 0, records: 0, bytes: 0 };
}

function afterSample({ sinceMs, commits, records, bytes }: Extract<State, { at: 'measuring' }>, nowMs: number): State {
  const recordsPerMs = records / (nowMs - sinceMs);
  const isWorthwhile = recordsPerMs >= recordsPerMsMin && commits / (nowMs - sinceMs) >= commitsPerMsMin && bytes / commits <= commitBytesMax;
  return isWorthwhile ? { at: 'pacing', sinceMs: nowMs, recordsPerMs, lastMs: nowMs, lagMs: 0 } : measuringFrom(nowMs);
}
