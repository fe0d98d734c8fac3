import type { ClientError } from '../base/errors.ts';
import type { HistoryPage } from '../consuming/history.ts';
import type { MessageList } from './message-list.ts';

type ReadPage<T> = (before: string, count: number) => Promise<HistoryPage<T>>;

/** Extends a list into the topic's history. */
export class OlderPages<T> {
  /** Why the last page has failed. */
  error: ClientError | undefined;
  readonly #list: MessageList<T>;
  readonly #read: ReadPage<T>;
  readonly #changed: () => void;
  /** Where the next page ends. Undefined if there is none, or that is not known yet. */
  #before: string | undefined;
  #started: Promise<void> | undefined;
  #loading: Promise<void> | undefined;

  constructor(list: MessageList<T>, read: ReadPage<T>, changed: () => void) {
    this.#list = list;
    this.#read = read;
    this.#changed = changed;
  }

  get canLoad(): boolean {
    return this.#before !== undefined && this.#list.room > 0;
  }

  /** Finds out once whether anything precedes the list's first message. If that fails, {@link load} will tell. */
  start(): void {
    const [first] = this.#list.messages;
    if (first === undefined) return;
    this.#started ??= this.#read(first.id, 1)
      .catch(() => undefined)
      .then((page) => {
        if (page === undefined || page.messages.length > 0 || page.before !== undefined) this.#before = first.id;
        this.#changed();
      });
  }

  /** Calls during a load share it. */
  load(count: number): Promise<void> {
    this.#loading ??= this.#load(count).finally(() => {
      this.#loading = undefined;
      this.#changed();
    });
    return this.#loading;
  }

  async #load(count: number): Promise<void> {
    await this.#started;
    if (!this.canLoad) return;
    try {
      const page = await this.#read(this.#before as string, count);
      this.#list.prepend(page.messages);
      this.#before = page.before;
      this.error = undefined;
    } catch (error) {
      this.error = error as ClientError;
    }
  }
}
