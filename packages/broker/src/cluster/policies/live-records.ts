import type { MetadataStore, Watch } from '@daybook/metadata';
import type { Clock, Logger } from '@daybook/runtime';
import { asOutdated, isOutdated } from './outdated.ts';

const retryMs = 1000;

type Fields = Readonly<Record<string, unknown>>;

export interface LiveRecordsParts {
  readonly store: MetadataStore;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info'>;
  pathOf(name: string): string;
  read(name: string): Promise<Fields | undefined>;
}

interface Followed {
  readonly listeners: Set<(record: Fields) => void>;
  readonly watch: Watch;
  record: Fields | undefined;
  /** Defined while it is being read. */
  reading: Promise<void> | undefined;
  isChanged: boolean;
}

/** Records of one kind, such as the policies of namespaces whose topics are loaded, as soon as anybody in the cluster changes them: each is read once for all who follow it. */
export class LiveRecords {
  readonly #parts: LiveRecordsParts;
  readonly #records = new Map<string, Followed>();

  constructor(parts: LiveRecordsParts) {
    this.#parts = parts;
  }

  /** Calls the listener with the current record, after each change, and with an outdated copy if a change cannot be read. */
  follow(name: string, listener: (record: Fields) => void): Watch {
    let followed = this.#records.get(name);
    if (followed === undefined) {
      const watch = this.#parts.store.watch(this.#parts.pathOf(name), () => this.#changed(name));
      followed = { listeners: new Set(), watch, record: undefined, reading: undefined, isChanged: false };
      this.#records.set(name, followed);
      this.#changed(name);
    }
    const { listeners, record } = followed;
    listeners.add(listener);
    if (record !== undefined) listener(record);
    return {
      stop: () => {
        listeners.delete(listener);
        if (listeners.size > 0 || this.#records.get(name) !== followed) return;
        followed.watch.stop();
        this.#records.delete(name);
      },
    };
  }

  /** Undefined until somebody follows them and they are read. */
  known(name: string): Fields | undefined {
    return this.#records.get(name)?.record;
  }

  /** Resolves when the followers know the stored record, without waiting for the watch. */
  async refresh(name: string): Promise<void> {
    this.#changed(name);
    await this.#records.get(name)?.reading;
  }

  /** What else counts beside the records has changed, for all or for some of them. */
  tellAgain(isMeant: (record: Fields, name: string) => boolean = () => true): void {
    for (const [name, { listeners, record }] of this.#records) {
      if (record !== undefined && isMeant(record, name)) for (const listener of [...listeners]) listener(record);
    }
  }

  #changed(name: string): void {
    const followed = this.#records.get(name);
    if (followed === undefined) return;
    followed.isChanged = true;
    followed.reading ??= this.#read(name, followed);
  }

  /** Until nothing changes meanwhile, and nobody wants it any more. */
  async #read(name: string, followed: Followed): Promise<void> {
    const { clock, logger, read } = this.#parts;
    while (followed.isChanged && this.#records.get(name) === followed) {
      followed.isChanged = false;
      try {
        const record = await read(name).catch((error: unknown) => {
          if (followed.record !== undefined && !isOutdated(followed.record)) publish(followed, asOutdated(followed.record));
          throw error;
        });
        // The namespaces of the brokers' own topics have no record.
        publish(followed, record ?? {});
      } catch (error) {
        logger.info({ name, error }, 'cannot read the policies: using the last known values');
        followed.isChanged = true;
        await clock.sleep(retryMs);
      }
    }
    followed.reading = undefined;
  }
}

function publish(followed: Followed, record: Fields): void {
  followed.record = record;
  for (const listener of [...followed.listeners]) listener(record);
}
