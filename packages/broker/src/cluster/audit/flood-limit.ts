import type { Clock, Timer } from '@daybook/runtime';

const windowMs = 5000;
/** Entries of one source in a window, whatever they concern. */
const entriesMax = 10;
/** Beyond those, a new subject still gets an entry, up to this many subjects. */
const subjectsMax = 50;
const examplesMax = 5;
/** Beyond this many sources, further hosts of one role count as one source. */
const sourcesMax = 100;

type Fields = Readonly<Record<string, unknown>>;

interface Source {
  readonly fields: Fields;
  readonly subjects: Set<string>;
  /** Subjects that got no entry. */
  readonly examples: Set<string>;
  admittedCount: number;
  suppressedCount: number;
}

/** Limits the entries of each source separately, so that no flood hides another source, and summarizes the rest. */
export class FloodLimit {
  readonly #clock: Clock;
  readonly #summarize: (summary: Fields) => void;
  readonly #sources = new Map<string, Source>();
  #timer: Timer | undefined;

  constructor(clock: Clock, summarize: (summary: Fields) => void) {
    this.#clock = clock;
    this.#summarize = summarize;
  }

  /** False if the entry is counted in a summary instead. */
  admits(fields: Fields, host: string, subject: string): boolean {
    this.#timer ??= this.#clock.after(windowMs, () => this.flush());
    const source = this.#sourceOf(fields, host);
    const isNew = !source.subjects.has(subject);
    if (source.admittedCount < entriesMax || (isNew && source.subjects.size < subjectsMax)) {
      source.admittedCount++;
      source.subjects.add(subject);
      return true;
    }
    source.suppressedCount++;
    if (isNew && source.examples.size < examplesMax) source.examples.add(subject);
    return false;
  }

  /** Ends the window. */
  flush(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const { fields, suppressedCount: suppressed, examples } of this.#sources.values()) {
      if (suppressed > 0) this.#summarize({ ...fields, suppressed, examples: [...examples].join(',') || undefined });
    }
    this.#sources.clear();
  }

  #sourceOf(given: Fields, host: string): Source {
    const own = this.#sources.get(JSON.stringify({ ...given, address: host }));
    if (own !== undefined) return own;
    const fields = { ...given, address: this.#sources.size < sourcesMax ? host : '*' };
    const key = JSON.stringify(fields);
    return this.#sources.getOrInsertComputed(key, () => ({ fields, subjects: new Set(), examples: new Set(), admittedCount: 0, suppressedCount: 0 }));
  }
}
