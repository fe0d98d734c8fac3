import type { Consumer } from '../base/consumer.ts';
import type { JobTable } from './job-table.ts';

const keysPerNoticeMax = 100;

/** Tells the workers of a sealed segment which keys wait for a retry there, so that the later segments do not overtake them. */
export class SealedKeys {
  readonly #table: JobTable;
  readonly #keys: Set<string>;
  readonly #told: WeakSet<Consumer> = new WeakSet();

  constructor(table: JobTable) {
    this.#table = table;
    this.#keys = new Set(table.lanes.keys());
    table.lanes.onBlock = (key) => this.#add(key);
  }

  #add(key: string): void {
    if (this.#keys.has(key)) return;
    this.#keys.add(key);
    for (const consumer of this.#workers()) if (this.#told.has(consumer)) tell(consumer, false, [key], []);
  }

  /** A key stays until nothing is being delivered or handled, because those messages may be its last ones. */
  update(): void {
    const { lanes, heldCount, ready } = this.#table;
    const removed = heldCount + ready.size > 0 ? [] : [...this.#keys].filter((key) => !lanes.has(key));
    for (const key of removed) this.#keys.delete(key);
    for (const consumer of this.#workers()) {
      if (!this.#told.has(consumer)) tell(consumer, true, [...this.#keys], []);
      else if (removed.length > 0) tell(consumer, false, [], removed);
      this.#told.add(consumer);
    }
  }

  #workers(): Consumer[] {
    return this.#table.dispatcher?.consumers.filter(({ worker }) => worker !== undefined) ?? [];
  }
}

function tell({ session }: Consumer, isFirst: boolean, added: readonly string[], removed: readonly string[]): void {
  for (let at = 0; at === 0 || at < added.length + removed.length; at += keysPerNoticeMax) {
    const part = (keys: readonly string[]): string[] => keys.slice(at, at + keysPerNoticeMax);
    session.notice?.({ kind: 'keys', isFirst: isFirst && at === 0, added: part(added), removed: part(removed) });
  }
}
