import { ClientError } from '../base/errors.ts';
import { acceptProxies, markTarget } from '../base/proxies.ts';
import type { TableChange } from '../base/types.ts';
import type { ReceivedMessage } from '../messages/message.ts';

/** The newest value of a key. One that cannot be read fails for whoever asks for it, and for nobody else. */
export class Row<T> {
  readonly id: string;
  readonly publishTimeMs: number;
  readonly #value: T | undefined;
  readonly #error: unknown;

  constructor(message: ReceivedMessage) {
    this.id = message.id;
    this.publishTimeMs = message.publishTime.getTime();
    // Not when somebody asks: the payload would keep all that came with it in memory.
    try {
      this.#value = message.value as T;
    } catch (error) {
      this.#error = error;
    }
  }

  get isReadable(): boolean {
    return this.#error === undefined;
  }

  get value(): T {
    if (this.#error !== undefined) throw this.#error;
    return this.#value as T;
  }
}

/** One that cannot be read fails for who looks at its value: a loop over the changes can go on. */
export function changeOf<T>(key: string, row: Row<T> | undefined): TableChange<T> {
  if (row?.isReadable !== false) return { key, value: row?.value };
  return {
    key,
    get value() {
      return row.value;
    },
  };
}

/** What changed and was not taken yet, the newest row of each key. */
export class TableChanges<T> implements AsyncIterableIterator<TableChange<T>> {
  readonly #rows = new Map<string, Row<T> | undefined>();
  readonly #stopped: () => void;
  #end: ClientError | 'closed' | undefined;
  #takers: (() => void)[] = [];

  constructor(stopped: () => void) {
    markTarget(this);
    this.#stopped = stopped;
  }

  put(key: string, row: Row<T> | undefined): void {
    // In the order of the last changes.
    this.#rows.delete(key);
    this.#rows.set(key, row);
    this.#wake();
  }

  end(reason: ClientError | 'closed'): void {
    this.#end ??= reason;
    this.#wake();
  }

  async next(): Promise<IteratorResult<TableChange<T>, undefined>> {
    for (;;) {
      for (const [key, row] of this.#rows) {
        this.#rows.delete(key);
        return { done: false, value: changeOf(key, row) };
      }
      if (this.#end instanceof ClientError) throw this.#end;
      if (this.#end !== undefined) return { done: true, value: undefined };
      await new Promise<void>((resolve) => this.#takers.push(resolve));
    }
  }

  async return(): Promise<IteratorResult<TableChange<T>, undefined>> {
    this.#stopped();
    this.#rows.clear();
    this.end('closed');
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  #wake(): void {
    for (const wake of this.#takers.splice(0)) wake();
  }
}

acceptProxies(TableChanges);
