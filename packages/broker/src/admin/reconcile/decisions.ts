import { createHash } from 'node:crypto';
import { deleteKey, type MetadataStore, paths } from '@daybook/metadata';

type Decision = 'created' | 'damaged';

interface DecidingRun {
  readonly store: MetadataStore;
  readonly firstNewId: number;
  beforeWrite(): Promise<boolean>;
}

/** Conclusions about logs whose evidence a run overwrites. They are stored first, so that a repeated run reaches the same result. */
export class Decisions {
  readonly #run: DecidingRun;
  #keys = new Set<string>();

  constructor(run: DecidingRun) {
    this.#run = run;
  }

  async load(): Promise<void> {
    this.#keys = new Set(await this.#run.store.children(paths.rollback.decisions));
  }

  has(log: string, decision: Decision): boolean {
    return this.#keys.has(this.#keyOf(log, decision));
  }

  async add(log: string, decision: Decision): Promise<void> {
    const key = this.#keyOf(log, decision);
    this.#keys.add(key);
    if (await this.#run.beforeWrite()) await this.#run.store.put(`${paths.rollback.decisions}/${key}`, Buffer.alloc(0), 'any');
  }

  async clear(): Promise<void> {
    for (const key of this.#keys) await deleteKey(this.#run.store, `${paths.rollback.decisions}/${key}`);
  }

  /** Keys are short, because one response lists them all. The keys of another rollback do not match. */
  #keyOf(log: string, decision: Decision): string {
    return createHash('sha256').update(`${this.#run.firstNewId} ${decision} ${log}`).digest('base64url').slice(0, 16);
  }
}
