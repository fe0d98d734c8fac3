import type { EventQueue } from '@daybook/runtime/sim';

const cryptoMethods = ['importKey', 'sign', 'verify'] as const;

/** Work that Node.js does on real threads, such as Web Crypto. Virtual time stands still for it, and its results arrive in the order of the calls. */
export class RealWork {
  readonly #queue: EventQueue;
  #running: Promise<unknown>[] = [];

  constructor(queue: EventQueue) {
    this.#queue = queue;
  }

  /** Runs the queue until `promise` is settled. It is false if that takes longer. */
  async drive(promise: Promise<unknown>, withinMs: number): Promise<boolean> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await this.runUntil(() => isSettled, withinMs);
    return isSettled;
  }

  /** Runs the queue until the condition holds, or no further event is due in this time. */
  async runUntil(isDone: () => boolean, withinMs: number): Promise<void> {
    const untilMs = this.#queue.nowMs + withinMs;
    for (;;) {
      await this.#queue.run({ until: () => isDone() || this.#running.length > 0, untilMs });
      if (this.#running.length === 0) return;
      await Promise.allSettled(this.#running.splice(0));
    }
  }

  /** Replaces the process's Web Crypto and signal timers, until the result is called. */
  takeOver(): () => void {
    const { timeout } = AbortSignal;
    for (const name of cryptoMethods) {
      const method = crypto.subtle[name].bind(crypto.subtle) as (...args: unknown[]) => Promise<unknown>;
      Object.assign(crypto.subtle, { [name]: (...args: unknown[]) => this.#inOrder(method(...args)) });
    }
    AbortSignal.timeout = (delayMs) => {
      const controller = new AbortController();
      this.#queue.schedule(delayMs, () => controller.abort(new DOMException('The operation timed out', 'TimeoutError')), 'signal');
      return controller.signal;
    };
    return () => {
      for (const name of cryptoMethods) Reflect.deleteProperty(crypto.subtle, name);
      AbortSignal.timeout = timeout;
    };
  }

  #inOrder<T>(work: Promise<T>): Promise<T> {
    this.#running.push(work);
    return new Promise((resolve) => this.#queue.schedule(0, () => resolve(work), 'real work'));
  }
}
