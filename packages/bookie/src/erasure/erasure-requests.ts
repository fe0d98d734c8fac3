import type { Watch } from '@daybook/metadata';
import type { ErasureRecords, ErasureReport } from '@daybook/metadata/internal';
import type { BookieId } from '@daybook/proto';
import { type Clock, DaybookError, type Logger, TaskSet } from '@daybook/runtime';
import { WakeUp } from '@daybook/runtime/internal';
import type { Eraser } from './eraser.ts';

export interface ErasureRequestsOptions {
  readonly records: ErasureRecords;
  readonly bookieId: BookieId;
  readonly eraser: Pick<Eraser, 'erase'>;
  readonly clock: Clock;
  readonly logger: Logger;
  onFatal(error: unknown): void;
}

const retryMs = 2000;
/** Progress costs at most one write in this time. */
const pauseMs = 200;
/** A watch ends the sleep sooner. */
const idleMs = 3_600_000;

/** Serves the cluster's latest request for an erasure, also one that was made while this bookie was down, and reports on it. */
export class ErasureRequests {
  readonly #options: ErasureRequestsOptions;
  readonly #tasks: TaskSet;
  readonly #wakeUp: WakeUp;
  #watch: Watch | undefined;
  #report: ErasureReport | undefined;
  #written: ErasureReport | undefined;

  constructor(options: ErasureRequestsOptions) {
    this.#options = options;
    this.#tasks = new TaskSet((error) => options.onFatal(error));
    this.#wakeUp = new WakeUp(options.clock, this.#tasks.stop);
  }

  start(): void {
    const { records, clock, logger } = this.#options;
    this.#watch = records.watch(() => this.#wakeUp.call());
    this.#tasks.run('requests for erasure', async (stop) => {
      while (!stop.aborted) {
        let waitMs = idleMs;
        try {
          await this.#round(stop);
        } catch (error) {
          if (!(error instanceof DaybookError)) throw error;
          logger.debug({ error }, 'cannot read or answer the request for an erasure; retrying');
          waitMs = retryMs;
        }
        await clock.sleep(pauseMs, stop);
        await this.#wakeUp.sleep(waitMs);
      }
    });
  }

  /** Does not wait for the metadata store. An unfinished request is served again after the next start. */
  stop(): void {
    this.#watch?.stop();
    void this.#tasks.close();
  }

  async #round(stop: AbortSignal): Promise<void> {
    const { records, bookieId } = this.#options;
    const request = await records.request();
    if (request?.parts !== undefined && request.id !== this.#report?.id) {
      const stored = await records.reportOf(bookieId);
      if (stored?.id === request.id && stored.state !== 'running') this.#report = this.#written = stored;
      else if (!stop.aborted) this.#serve(request.id);
    }
    const report = this.#report;
    if (report === undefined || report === this.#written || stop.aborted) return;
    await records.report(bookieId, report);
    this.#written = report;
  }

  #serve(id: string): void {
    const tell = (state: ErasureReport['state'], detail: string | undefined): void => {
      if (this.#report?.id !== id) return;
      this.#report = { id, state, detail };
      this.#wakeUp.call();
    };
    this.#report = { id, state: 'running', detail: 'collecting deleted ledgers' };
    void this.#options.eraser
      .erase((detail) => tell('running', detail))
      .then((obstacles) => (obstacles.length === 0 ? tell('confirmed', undefined) : tell('failed', obstacles.join('; '))));
  }
}
