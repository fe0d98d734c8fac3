import { remoteErrors } from '@daybook/broker/internal';
import { ClientError } from '@daybook/client';
import { cliErrors } from '../../common/errors.ts';
import { hasNoResponse } from '../backup/broker-calls.ts';
import { isLockedOut } from './redirect.ts';

export const isReaderError = (error: unknown): boolean => remoteErrors.UNREACHABLE.is(error) || remoteErrors.REFUSED.is(error);

function isTemporary(error: unknown): boolean {
  if (error instanceof ClientError) return hasNoResponse(error) || (error.status ?? 0) >= 500;
  return cliErrors.SOURCE_CHANGED.is(error) || cliErrors.COPY_REOPENED.is(error) || isReaderError(error);
}

/** Gives each piece of work its own time for retries, so that one that fails for good does not stop the others. */
export class Attempts {
  /** The errors of the work that was given up, by its name. */
  readonly failures = new Map<string, Error>();
  readonly #failingSinceMs = new Map<string, number>();
  readonly #retryMs: number;
  readonly #warn: (text: string) => void;

  constructor(retryMs: number, warn: (text: string) => void) {
    this.#retryMs = retryMs;
    this.#warn = warn;
  }

  /** Never rejects, and returns whether `work` succeeded. The time for retries starts again whenever `progress` changes. */
  async run(name: string, work: () => Promise<void>, progress: () => unknown = () => undefined): Promise<boolean> {
    const before = JSON.stringify(progress());
    try {
      await work();
      this.#failingSinceMs.delete(name);
      return true;
    } catch (error) {
      if (JSON.stringify(progress()) !== before) this.#failingSinceMs.delete(name);
      this.failed(name, error);
      return false;
    }
  }

  failed(name: string, error: unknown): void {
    if (!isTemporary(error) || this.failingForMs(name) >= this.#retryMs) this.failures.set(name, error as Error);
    else if (!this.#failingSinceMs.has(name)) this.#failingSinceMs.set(name, performance.now());
    else if (!isLockedOut(error)) this.#warn(`${(error as Error).message}; retrying`);
  }

  /** The work has succeeded outside {@link run}. */
  succeeded(name: string): void {
    this.#failingSinceMs.delete(name);
    this.failures.delete(name);
  }

  failingForMs(name: string): number {
    const nowMs = performance.now();
    return nowMs - (this.#failingSinceMs.get(name) ?? nowMs);
  }
}
