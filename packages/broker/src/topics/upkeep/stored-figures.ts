import type { Clock } from '@daybook/runtime';
import type { Acknowledgements, ReadableLog } from '../../storage/managed-ledger-api.ts';
import type { DelayedEntries } from '../base/delayed-entries.ts';
import { Delays } from '../base/delays.ts';
import { OldestMessages } from '../base/oldest-messages.ts';

/** For so long one topic's delayed entries are looked for. The next pass goes on from there. */
const searchMaxMs = 2000;

export interface BacklogFigures {
  readonly bytes: number;
  readonly delayedCount: number;
  readonly oldestMs: number | undefined;
}

/** The sizes and ages of the backlogs of a topic that is not loaded. */
export class StoredFigures {
  /** False if something could not be read, or not in time. */
  isComplete = true;
  readonly #clock: Clock;
  readonly #log: ReadableLog;
  readonly #delays: Delays;
  readonly #untilMs: number;

  /** `delayed`: what an earlier pass has found in this log. */
  constructor(clock: Clock, log: ReadableLog, delayed: DelayedEntries | undefined) {
    this.#clock = clock;
    this.#log = log;
    this.#delays = new Delays({ clock, log, cursors: () => [] }, delayed);
    this.#untilMs = clock.monoMs() + searchMaxMs;
  }

  /** Undefined if no entry had to be read. */
  get delayed(): DelayedEntries | undefined {
    return this.#delays.entries.isEmpty ? undefined : this.#delays.entries;
  }

  /** The figures of a backlog with delayed entries follow the clock. `fallbackMs` stands for an age that cannot be read. */
  async of(cursor: Acknowledgements, fallbackMs: number | undefined): Promise<BacklogFigures> {
    const delays = this.#delays;
    const oldestMs = cursor.backlog === 0 ? undefined : await this.#oldestMs(cursor, fallbackMs);
    if (delays.of(cursor) === undefined) return { bytes: delays.backlogBytes(cursor), delayedCount: 0, oldestMs };
    return {
      get bytes(): number {
        return delays.backlogBytes(cursor);
      },
      get delayedCount(): number {
        return delays.tally(cursor).notDueCount;
      },
      oldestMs,
    };
  }

  async #oldestMs(cursor: Acknowledgements, fallbackMs: number | undefined): Promise<number | undefined> {
    const options = { isForFigures: true, isWanted: () => this.#clock.monoMs() < this.#untilMs };
    try {
      const times = await new OldestMessages(this.#log, this.#delays, () => []).read(cursor, options.isWanted);
      await this.#delays.load(cursor, options);
      this.isComplete &&= times !== undefined && this.#delays.isLoaded(cursor, options);
      // An entry without a stamp has no time while its ledger is open.
      return times?.dueMs === Number.POSITIVE_INFINITY ? times.publishTimeMs : times?.dueMs;
    } catch {
      this.isComplete = false;
      return fallbackMs;
    }
  }
}
