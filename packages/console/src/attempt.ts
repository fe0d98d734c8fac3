/** The broker refused, or could not be reached (status 0). Its words say what to do. */
export class CallFailed extends Error {
  readonly status: number;
  readonly code: string | undefined;

  constructor(status: number, reason: string, code?: string) {
    super(reason);
    this.status = status;
    this.code = code;
  }

  /** It knows who asks, and they may not. */
  get isForbidden(): boolean {
    return this.status === 401 || this.status === 403;
  }

  get isMissing(): boolean {
    return this.status === 404;
  }

  /** The request may have been carried out nevertheless. A quota refuses with a 503. */
  get isOutcomeUnknown(): boolean {
    return (this.status === 0 || this.status >= 500) && !this.code?.includes('QUOTA');
  }
}

export interface CallOptions {
  method?: 'GET' | 'PUT' | 'POST' | 'DELETE';
  body?: unknown;
  signal?: AbortSignal;
  /** The `ETag` of what is changed. */
  version?: string | undefined;
  /** Replaces the credentials of this tab. */
  token?: string;
}

/** A stored value that a form shows and changes. */
export interface Edit {
  readonly shown: unknown;
  read(): Promise<unknown>;
  /** Where the broker has one, its `ETag` also excludes a change between the read and the write. */
  version?: (() => Promise<string | undefined>) | undefined;
}

/** Ends an attempt with a warning. The user may submit the same fields again. */
export class Unconfirmed extends Error {}

/** The change may or may not have been made. */
export class OutcomeUnknown extends Error {}

export interface AttemptParts {
  call<T>(path: string, options: CallOptions): Promise<T>;
  pause(ms: number): Promise<void>;
  /** Aborts when the user closes the dialog. */
  readonly signal: AbortSignal;
  /** The warnings that the user has seen for these fields. */
  readonly confirmed: ReadonlySet<string>;
  /** What to tell the user if a request gets no answer. */
  readonly ifUnknown?: string | undefined;
}

/** Another broker may take a moment to learn of a change. */
const readBacksMax = 8;
const readBackPauseMs = 250;

/** One submission of a form. It knows how far its requests got, so that a failure says what has happened. */
export class Attempt {
  readonly signal: AbortSignal;
  readonly #parts: AttemptParts;
  #version: string | undefined;
  #acceptedCount = 0;
  #isSending = false;
  #hasAsked = false;

  constructor(parts: AttemptParts) {
    this.#parts = parts;
    this.signal = parts.signal;
  }

  /** True once it has checked or changed something stored, so the page may be out of date. */
  get hasAsked(): boolean {
    return this.#hasAsked;
  }

  /** Returns only if the user has seen this warning. */
  confirm(warning: string): void {
    if (!this.#parts.confirmed.has(warning)) throw new Unconfirmed(warning);
  }

  /** Refuses unless the stored value is the one that was shown. The next request is conditional on that. */
  async requireUnchanged({ shown, read, version }: Edit): Promise<void> {
    this.#hasAsked = true;
    // In this order, a change after the read makes the version stale.
    this.#version = await version?.();
    if (JSON.stringify(await read()) !== JSON.stringify(shown))
      throw new Error('This has been changed elsewhere, so nothing was saved. Close the dialog and open it again.');
  }

  /** Makes a request that changes something, unless the dialog has been closed. */
  async send<T = null>(path: string, method: 'PUT' | 'POST' | 'DELETE', body?: unknown): Promise<T> {
    const { signal } = this;
    signal.throwIfAborted();
    const version = this.#version;
    this.#version = undefined;
    this.#isSending = true;
    this.#hasAsked = true;
    const answer = await this.#parts.call<T>(path, { method, body, signal, version });
    this.#isSending = false;
    this.#acceptedCount++;
    return answer;
  }

  /** Returns what is stored, once it is what the change asked for. `shown` picks the part that a failure reports. */
  async readBack<T>(read: () => Promise<T>, isRight: (stored: T) => boolean, shown: (stored: T) => unknown = (stored) => stored): Promise<T> {
    for (let count = 1; ; count++) {
      const stored = await read();
      if (isRight(stored)) return stored;
      if (count === readBacksMax)
        throw new Error(
          `The broker accepted the request, but now reports ${JSON.stringify(shown(stored) ?? null).slice(0, 500)}, which is not what was asked for.`,
        );
      await this.#parts.pause(readBackPauseMs);
    }
  }

  /** What to tell the user about a failure; undefined if they have cancelled before anything was sent. */
  explain(failure: Error): Error | undefined {
    const { ifUnknown = 'The change may have been made: check before you repeat it.' } = this.#parts;
    const cause = failure.message.replace(/\.?$/, '.');
    const isCall = failure instanceof CallFailed;
    if (failure instanceof OutcomeUnknown) return new OutcomeUnknown(`${cause} ${ifUnknown}`);
    if (this.#isSending && !isCall)
      return new OutcomeUnknown(`${this.signal.aborted ? 'The request had already been sent when you cancelled.' : cause} ${ifUnknown}`);
    if (this.#isSending && isCall && failure.isOutcomeUnknown) return new OutcomeUnknown(`${cause} ${ifUnknown}`);
    if (this.#acceptedCount === 0) {
      if (this.signal.aborted) return undefined;
      return isCall && failure.isOutcomeUnknown ? new Error(`Not sent. ${cause}`) : failure;
    }
    if (this.#isSending || (this.signal.aborted && failure.name === 'AbortError')) return new Error(`Only a part of the change was made. ${cause}`);
    return isCall ? new OutcomeUnknown(`The broker accepted the change, but the result could not be read. ${cause}`) : failure;
  }
}

/** Whether a stored value has everything that was entered. The broker may add defaults, and lists are sets. */
export function covers(stored: unknown, entered: unknown): boolean {
  if (Array.isArray(entered)) {
    const list: unknown[] = Array.isArray(stored) ? stored : [];
    return entered.every((one) => list.includes(one)) && list.every((one) => entered.includes(one));
  }
  if (typeof entered !== 'object' || entered === null) return (stored ?? null) === (entered ?? null) || stored === JSON.stringify(entered);
  return Object.entries(entered).every(([name, part]) => covers((stored as Record<string, unknown> | undefined)?.[name], part));
}
