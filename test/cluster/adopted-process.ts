import { until } from './processes.ts';

/** A process that something else has started, and that is known only by its pid. It ends with this process at the latest. */
export class AdoptedProcess {
  readonly pid: number;
  readonly output = '';
  /** Once it is set, the pid may belong to another process. */
  #hasEnded = false;
  readonly #killWithThis = (): void => this.signal('SIGKILL');

  constructor(pid: number) {
    this.pid = pid;
    process.once('exit', this.#killWithThis);
  }

  get isRunning(): boolean {
    this.signal(0);
    return !this.#hasEnded;
  }

  signal(signal: NodeJS.Signals | 0): void {
    if (this.#hasEnded) return;
    try {
      process.kill(this.pid, signal);
    } catch {
      this.#hasEnded = true;
      process.off('exit', this.#killWithThis);
    }
  }

  async kill9(): Promise<void> {
    this.signal('SIGKILL');
    await until(`process ${this.pid} has ended`, 60_000, () => !this.isRunning);
  }
}
