import { backoffMs } from '@daybook/runtime/internal';

/** The time over which the load is measured before pauses begin. */
const sampleMs = 100;
/** Below these rates, a pause would group few entries and save few syncs. */
const entriesPerMsMin = 1.5;
const commitsPerMsMin = 0.6;
/** A larger commit already amortizes its sync. */
const commitBytesMax = 16 * 1024;
/** From the start of a paced commit to the start of the next. Slow commits would keep the disk busy at the shorter interval. */
const intervalsMs = { fast: 1, slow: 2 };
const slowCommitMs = 0.4;
/** A longer gap between commits is a stall, which pauses do not cause. Only this much of it is counted. */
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

export interface Commit {
  readonly startMs: number;
  readonly endMs: number;
  /** The load is measured in entries, because a busy writer packs the same load into fewer records. */
  readonly entries: number;
  readonly bytes: number;
}

type State =
  | { readonly at: 'measuring'; readonly sinceMs: number; commits: number; entries: number; bytes: number; busyMs: number }
  | { readonly at: 'pacing'; readonly sinceMs: number; readonly entriesPerMs: number; readonly intervalMs: number; lastMs: number; lagMs: number }
  | { readonly at: 'backing-off'; readonly untilMs: number };

/**
 * Decides whether a journal pauses after a commit, so that a steady stream of small entries takes fewer syncs.
 *
 * A pause would throttle writers that wait for each acknowledgement, and a journal cannot identify those. The pacer therefore
 * measures the rate of entries without pauses, and pauses only for as long as that rate holds.
 *
 * States: measuring -> measuring | pacing; pacing -> measuring | backing-off; backing-off -> measuring.
 */
export class CommitPacer {
  #state: State = { at: 'backing-off', untilMs: Number.NEGATIVE_INFINITY };
  #failuresCount = 0;

  /** Call it when a commit has ended. Returns how many milliseconds the journal should pause. */
  committed({ startMs, endMs: nowMs, entries, bytes }: Commit): number {
    const state = this.#state;
    switch (state.at) {
      case 'measuring':
        state.commits++;
        state.entries += entries;
        state.bytes += bytes;
        state.busyMs += Math.min(nowMs - startMs, gapMsMax);
        if (nowMs - state.sinceMs >= sampleMs) this.#state = afterSample(state, nowMs);
        break;
      case 'pacing':
        state.lagMs = Math.max(0, state.lagMs + Math.min(nowMs - state.lastMs, gapMsMax) * rateShareMin - entries / state.entriesPerMs);
        state.lastMs = nowMs;
        if (state.lagMs > lagMsMax || bytes > 4 * commitBytesMax || nowMs - state.sinceMs >= pacedMsMax) this.#stopPacing(state.sinceMs, nowMs);
        break;
      case 'backing-off':
        if (nowMs >= state.untilMs) this.#state = measuringFrom(nowMs);
        break;
    }
    return this.#state.at === 'pacing' ? Math.max(0, startMs + this.#state.intervalMs - nowMs) : 0;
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
  return { at: 'measuring', sinceMs, commits: 0, entries: 0, bytes: 0, busyMs: 0 };
}

function afterSample({ sinceMs, commits, entries, bytes, busyMs }: Extract<State, { at: 'measuring' }>, nowMs: number): State {
  const entriesPerMs = entries / (nowMs - sinceMs);
  const isWorthwhile = entriesPerMs >= entriesPerMsMin && commits / (nowMs - sinceMs) >= commitsPerMsMin && bytes / commits <= commitBytesMax;
  const intervalMs = busyMs / commits < slowCommitMs ? intervalsMs.fast : intervalsMs.slow;
  return isWorthwhile ? { at: 'pacing', sinceMs: nowMs, entriesPerMs, intervalMs, lastMs: nowMs, lagMs: 0 } : measuringFrom(nowMs);
}
