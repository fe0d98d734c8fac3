import type { Clock } from '@daybook/runtime';
import { KeyedSlots } from '@daybook/runtime/internal';
import type { AppendBudget } from '../append/append-budget.ts';
import { type StoredEntry, tenantOfLog } from '../managed-ledger-api.ts';
import type { ReadLimits } from './read-ahead-cache.ts';

const sliceBytes = 256 * 1024;
/** Well below a slice, so that a paced reader still gains on the producers. */
const lightLoadBytesMax = sliceBytes / 4;
const quietMs = 100;
/** The objects of thousands of concurrent reads would survive every young-generation GC. A slow read gives up its slot. */
const readSlots = { slotsMax: 64, holdMaxMs: 100 };

/**
 * Gives publishing priority over backlog reads, for all logs of a broker. A publish needs several turns of the event loop,
 * and an unpaced reader fills each of them. Under a light publish load, readers therefore take small slices and let the
 * appends in flight finish in between. Without producers, or with heavy ones, they run at full speed.
 */
export class BacklogPacer {
  readonly #clock: Clock;
  readonly #appends: AppendBudget;
  readonly #yieldMaxMs: number;
  readonly #slots: KeyedSlots;
  #appendedBytes = 0;
  #pacedUntilMs = 0;
  #bytesSinceYield = 0;

  /** A `yieldMaxMs` of 0 turns pacing off. */
  constructor(clock: Clock, appends: AppendBudget, yieldMaxMs = 0) {
    this.#clock = clock;
    this.#appends = appends;
    this.#yieldMaxMs = yieldMaxMs;
    this.#slots = new KeyedSlots(clock, readSlots);
  }

  /** A read waits only for other reads of the same tenant. */
  read(logName: string, limits: ReadLimits, fetch: (limits: ReadLimits) => Promise<StoredEntry[]>): Promise<StoredEntry[]> {
    const tenant = tenantOfLog(logName);
    return this.#slots.run(tenant, () => (this.#yieldMaxMs > 0 && this.#isLoadLight() ? this.#readSlice(limits, fetch) : fetch(limits)));
  }

  #isLoadLight(): boolean {
    const { bytes, totalBytes } = this.#appends;
    const nowMs = this.#clock.monoMs();
    const newBytes = totalBytes - this.#appendedBytes;
    this.#appendedBytes = totalBytes;
    if (Math.max(bytes, newBytes) > lightLoadBytesMax) this.#pacedUntilMs = 0;
    else if (newBytes > 0) this.#pacedUntilMs = nowMs + quietMs;
    return nowMs < this.#pacedUntilMs;
  }

  /** The wait overlaps the fetch, so it adds nothing to slow storage. */
  async #readSlice({ entriesMax, bytesMax }: ReadLimits, fetch: (limits: ReadLimits) => Promise<StoredEntry[]>): Promise<StoredEntry[]> {
    const yielded = this.#bytesSinceYield >= sliceBytes / 2 && this.#appends.bytes > 0 ? this.#yield() : undefined;
    const entries = await fetch({ entriesMax, bytesMax: Math.min(bytesMax, sliceBytes) });
    await yielded;
    for (const { payload } of entries) this.#bytesSinceYield += payload.length;
    return entries;
  }

  async #yield(): Promise<void> {
    this.#bytesSinceYield = 0;
    await new Promise<void>((resolve) => {
      const done = (): void => {
        timer.cancel();
        watch.stop();
        resolve();
      };
      const timer = this.#clock.after(this.#yieldMaxMs, done);
      const watch = this.#appends.onSettled(done);
    });
    // The receipts go out first.
    await new Promise<void>((resolve) => this.#clock.endOfTurn(resolve));
  }
}
