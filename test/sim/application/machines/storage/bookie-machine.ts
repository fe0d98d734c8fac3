import { type Bookie, bookieConfigSchema, bookieMetadata, openBookie } from '@daybook/bookie';
import type { MetadataStore } from '@daybook/metadata';
import type { Logger } from '@daybook/runtime';
import { type EventQueue, SimClock, SimDisk } from '@daybook/runtime/sim';
import type { Space, Work } from './storage.ts';

export const dataDirectory: string = '/data';
const fillerPath = '/filler';
const usedShares: Readonly<Record<Space, number>> = { free: 0, 'nearly full': 0.92, full: 0.97 };

/** The defaults would make each start write many megabytes. On a disk that messages can fill, the reserve has its usual 2%. */
const limits = { journalPrefillBytes: 64 * 1024, diskReserveBytes: 256 * 1024 };

export interface BookieRun {
  readonly clock: SimClock;
  readonly bookie: Bookie;
  /** Called when the process ends. */
  readonly endListeners: Set<() => void>;
}

/** A simulated disk, and the real bookie that runs on it through its restarts. */
export class BookieMachine {
  readonly name: string;
  /** What its bookie has done since the world began. */
  readonly work: Work = { entriesRead: 0, bytesWritten: 0 };
  /** The view of the last process. */
  disk: SimDisk;
  run: BookieRun | undefined;
  /** For the next start only. */
  acceptsOlderMetadata: boolean = false;
  readonly #queue: EventQueue;
  readonly #capacityBytes: number;

  constructor(queue: EventQueue, name: string, capacityBytes: number) {
    this.name = name;
    this.#queue = queue;
    this.#capacityBytes = capacityBytes;
    this.disk = new SimDisk({ clock: new SimClock(queue, { name }), capacityBytes });
  }

  /** Begins a process, which ends with `disk.kill` or `disk.crash`. */
  boot(clock: SimClock, onEnd?: () => void): SimDisk {
    this.disk = this.disk.boot(clock);
    this.disk.onCrash = (): void => {
      const { run } = this;
      this.run = undefined;
      clock.stop();
      for (const listener of run?.endListeners ?? []) listener();
      onEnd?.();
    };
    return this.disk;
  }

  async openBookie(clock: SimClock, store: MetadataStore, logger: Logger): Promise<Bookie> {
    const random = this.#queue.random.fork(clock.name);
    const onFatal = (error: unknown): void => logger.error({ error }, 'the bookie has failed');
    const config = bookieConfigSchema.parse({
      bookieId: this.name,
      journalDirectories: [`${dataDirectory}/journal`],
      ledgerDirectories: [`${dataDirectory}/ledgers`],
      acceptOlderMetadata: this.acceptsOlderMetadata,
    });
    this.acceptsOlderMetadata = false;
    const metadata = bookieMetadata(store, { clock, random, logger, onFailure: onFatal });
    const bookie = await openBookie({ config, limits, clock, random, disk: this.disk, logger, metadata, dataDirectory, onFatal });
    this.run = { clock, bookie, endListeners: new Set() };
    await bookie.register({ address: `${this.name}:3181`, httpAddress: '' });
    return bookie;
  }

  /** The disk as another program sees it. */
  otherView(): SimDisk {
    return this.disk.boot(new SimClock(this.#queue, { name: `${this.name} shell` }));
  }

  async setSpace(space: Space): Promise<void> {
    const disk = this.otherView();
    await disk.remove(fillerPath);
    const { freeBytes } = await disk.usage('/');
    const filler = await disk.open(fillerPath);
    await filler.truncate(Math.max(0, Math.ceil(freeBytes - (1 - usedShares[space]) * this.#capacityBytes)));
    await filler.sync();
    await disk.syncDirectory('/');
    // The model counts on the moment, and a bookie would look within 10 s.
    const { run } = this;
    if (run !== undefined) await Promise.race([run.bookie.checkDisks(), new Promise<void>((resolve) => run.endListeners.add(resolve))]);
  }

  *files(directory: string = dataDirectory): Iterable<[string, Buffer]> {
    for (const path of this.disk.paths()) if (path.startsWith(`${directory}/`)) yield [path, this.disk.peek(path) as Buffer];
  }
}
