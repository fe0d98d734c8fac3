import type { Timer } from '@daybook/runtime';
import { RealClock } from '@daybook/runtime/real';

/** Real time that can jump ahead, as for a process that was suspended. */
export class JumpingClock extends RealClock {
  #offsetMs = 0;
  readonly #timers = new Set<{ readonly dueMs: number; rearm(): void }>();

  override wallMs(): number {
    return super.wallMs() + this.#offsetMs;
  }

  override monoMs(): number {
    return super.monoMs() + this.#offsetMs;
  }

  override after(delayMs: number, task: () => void): Timer {
    let real: Timer | undefined;
    const cancel = (): void => void (this.#timers.delete(timer) && real?.cancel());
    const timer = {
      dueMs: this.monoMs() + delayMs,
      rearm: (): void => {
        real?.cancel();
        real = super.after(timer.dueMs - this.monoMs(), () => this.#timers.delete(timer) && task());
      },
    };
    this.#timers.add(timer);
    timer.rearm();
    return { cancel };
  }

  override sleep(delayMs: number, stop?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        timer.cancel();
        stop?.removeEventListener('abort', done);
        resolve();
      };
      const timer = this.after(delayMs, done);
      if (stop?.aborted) done();
      else stop?.addEventListener('abort', done);
    });
  }

  jump(byMs: number): void {
    this.#offsetMs += byMs;
    for (const timer of [...this.#timers].sort((a, b) => a.dueMs - b.dueMs)) timer.rearm();
  }
}
