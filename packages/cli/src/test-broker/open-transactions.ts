import type { BrokerApi } from '@daybook/broker';
import type { Clock } from '@daybook/runtime';

type Transactions = BrokerApi['transactions'];

/** How long after its start, in real time, a transaction keeps the broker's clock from moving. */
const patienceMs = 1000;

/** Watches the transactions of clients, so that moving the clock does not time out one that is about to commit. */
export class OpenTransactions {
  /** Grows whenever a call begins or ends. */
  changesCount: number = 0;
  readonly #clock: Clock;
  /** The time until which each transaction, or each call that prepares one, is awaited. */
  readonly #deadlinesMs = new Map<unknown, number>();

  constructor(realClock: Clock) {
    this.#clock = realClock;
  }

  get isAnyRecent(): boolean {
    for (const [key, deadlineMs] of this.#deadlinesMs) if (deadlineMs <= this.#clock.monoMs()) this.#deadlinesMs.delete(key);
    return this.#deadlinesMs.size > 0;
  }

  watching(transactions: Transactions): Transactions {
    const call: Transactions['call'] = (topic, name, body) => {
      const result = transactions.call(topic, name, body);
      if (name === 'begin') void this.#follow(result, (id) => this.#deadlinesMs.set(id, this.#clock.monoMs() + patienceMs));
      else if (name === 'end') void this.#follow(result, () => this.#deadlinesMs.delete((body as { id: string }).id));
      return result;
    };
    return { call, coordinatorsCount: () => this.#follow(transactions.coordinatorsCount()) };
  }

  #follow<T extends Promise<unknown>>(call: T, succeeded?: (result: unknown) => void): T {
    const ended = (): void => {
      this.#deadlinesMs.delete(call);
      this.changesCount++;
    };
    this.#deadlinesMs.set(call, this.#clock.monoMs() + patienceMs);
    this.changesCount++;
    call.then(succeeded).then(ended, ended);
    return call;
  }
}
