import { DaybookError, type Logger, type Metrics, TaskSet } from '@daybook/runtime';
import { OneAtATime } from '@daybook/runtime/internal';
import { bookieErrors } from '../errors.ts';
import { markerNames, readMarker, switchMarker } from '../marker-files.ts';
import { ErasurePass, type PassOptions, type PassParts } from './erasure-pass.ts';

export interface EraserOptions extends PassParts {
  /** 0: only on request. */
  readonly deadlineMs: number;
  /** How often it looks whether a pass is due. */
  readonly waitMs: number;
  readonly logger: Logger;
  readonly metrics?: Metrics | undefined;
  onFatal(error: unknown): void;
}

/** Files are set aside only while the bookie is stopped. Unasked, it leaves them to the operator for this long after its start. */
const setAsideKeptMs = 24 * 3_600_000;
/** After a pass that has rewritten logs in vain, the next waits for this share of the deadline. */
const retryShare = 1 / 14;

/** Runs one {@link ErasurePass} at a time: on request, and whenever half of the deadline has passed since the last complete one began. */
export class Eraser {
  readonly #options: EraserOptions;
  readonly #tasks: TaskSet;
  readonly #turns = new OneAtATime();
  readonly #startedMs: number;
  /** What was deleted before this time is gone. A bookie without a record counts from its start. */
  #erasedAtMs: number;
  #isRecorded = false;
  #notBeforeMs = 0;
  #requestsCount = 0;

  constructor(options: EraserOptions) {
    this.#options = options;
    this.#tasks = new TaskSet((error) => options.onFatal(error));
    this.#startedMs = options.clock.monoMs();
    this.#erasedAtMs = options.clock.wallMs();
  }

  start(): void {
    const { clock, deadlineMs, waitMs, metrics } = this.#options;
    if (deadlineMs === 0) return;
    metrics?.computedGauge({
      name: 'daybook_bookie_erasure_overdue',
      help: '1 while the last complete erasure began longer ago than `erasureDeadlineMs`',
      collect: (set) => set(Number(clock.wallMs() - this.#erasedAtMs > deadlineMs), {}),
    });
    this.#tasks.run('erasure', async (stop) => {
      await this.#turns.run('', () => this.#load());
      while (!stop.aborted) {
        await clock.sleep(waitMs, stop);
        await this.#turns.run('', () => this.#eraseIfDue());
      }
    });
  }

  /** A pass that begins after this call, and interrupts any other between two logs. Resolves with its obstacles, and never rejects. */
  erase(onProgress: PassOptions['onProgress'] = () => {}): Promise<readonly string[]> {
    const number = ++this.#requestsCount;
    const isCancelled = (): boolean => this.#tasks.stop.aborted || number !== this.#requestsCount;
    return new Promise((resolve) => {
      const stopped = (): void => resolve(['the bookie has stopped']);
      const pass = (): Promise<void> => this.#pass({ removesSetAside: true, isCancelled, onProgress }).then(resolve);
      if (!this.#tasks.run('requested erasure', () => this.#turns.run('', pass).finally(stopped))) stopped();
    });
  }

  /** Takes effect at once. It resolves only after the garbage collector has been stopped too. */
  close(): Promise<void> {
    return this.#tasks.close();
  }

  async #load(): Promise<void> {
    const { disk, ledgers, clock } = this.#options;
    const text = await readMarker(disk, ledgers.working, markerNames.erased).catch(unlessFatal('0'));
    if (text === undefined) return;
    this.#isRecorded = true;
    // An unreadable time, or one from a clock that was ahead, must not postpone anything.
    this.#erasedAtMs = Number(text) <= clock.wallMs() ? Number(text) : 0;
  }

  async #eraseIfDue(): Promise<void> {
    const { clock, deadlineMs } = this.#options;
    const number = this.#requestsCount;
    const isCancelled = (): boolean => this.#tasks.stop.aborted || number !== this.#requestsCount;
    if (!this.#isRecorded && !isCancelled()) await this.#record();
    if (Math.abs(clock.wallMs() - this.#erasedAtMs) < deadlineMs / 2 || clock.monoMs() < this.#notBeforeMs || isCancelled()) return;
    await this.#pass({ removesSetAside: clock.monoMs() - this.#startedMs >= setAsideKeptMs, isCancelled, onProgress() {} });
  }

  async #pass(options: PassOptions): Promise<readonly string[]> {
    const { clock, deadlineMs, logger } = this.#options;
    const beganAtMs = clock.wallMs();
    const { obstacles, hasRewritten } = await new ErasurePass(this.#options, options).run(this.#tasks.stop);
    if (obstacles.length === 0) {
      this.#erasedAtMs = beganAtMs;
      await this.#record();
      logger.info({ durationMs: Math.round(clock.wallMs() - beganAtMs) }, 'deleted ledgers are erased');
    } else if (!options.isCancelled()) {
      if (hasRewritten) this.#notBeforeMs = clock.monoMs() + deadlineMs * retryShare;
      logger.warn({ obstacles }, 'deleted ledgers cannot be erased yet');
    }
    return obstacles;
  }

  async #record(): Promise<void> {
    const { disk, ledgers } = this.#options;
    const written = switchMarker(disk, ledgers, markerNames.erased, `${Math.floor(this.#erasedAtMs)}\n`);
    this.#isRecorded = await written.then(() => true, unlessFatal(false));
  }
}

function unlessFatal<T>(fallback: T): (error: unknown) => T {
  return (error) => {
    if (!(error instanceof DaybookError) || bookieErrors.FAILED.is(error)) throw error;
    return fallback;
  };
}
