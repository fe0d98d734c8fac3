import type { BookieId } from '@daybook/proto';
import { DaybookError, type Logger } from '@daybook/runtime';
import { metadataErrors } from '../store/errors.ts';
import type { MetadataStore, Watch } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';
import { readBookieRacks } from './bookie-racks.ts';
import { locationOfZone, readPlacementFacts } from './placement-facts.ts';

/** The locations of bookies, cached and kept current by watches. */
export interface BookieTopology {
  /** The explicit rack (`/region/rack` or `/rack`), or else the bookie's zone; undefined if it has neither. */
  locationOf(bookieId: BookieId): string | undefined;
  groupOf(bookieId: BookieId): string | undefined;
  /** Whether its disks are so full that other bookies in the same location should take new entries. */
  isCrowded?(bookieId: BookieId): boolean;
  /** The bookies with an explicit rack or group, up or not. */
  bookieIds(): readonly BookieId[];
  close(): void;
}

/** Resolves after the first read. If a later read fails, the last known locations stay in effect. */
export async function createBookieTopology(store: MetadataStore, options: { logger?: Pick<Logger, 'warn'> } = {}): Promise<BookieTopology> {
  const topology = new StoredTopology(store, options.logger);
  await topology.start();
  return topology;
}

class StoredTopology implements BookieTopology {
  readonly #store: MetadataStore;
  readonly #logger: Pick<Logger, 'warn'> | undefined;
  readonly #watches: Watch[] = [];
  #explicit = new Map<string, { readonly group: string; readonly rack: string }>();
  #automatic = new Map<string, string>();
  #crowded = new Set<string>();

  constructor(store: MetadataStore, logger: Pick<Logger, 'warn'> | undefined) {
    this.#store = store;
    this.#logger = logger;
  }

  async start(): Promise<void> {
    const racks = this.#follow(paths.bookieRacks, readBookieRacks, (groups) => {
      const bookies = Object.entries(groups).flatMap(([group, all]) => Object.entries(all).map(([id, { rack }]) => [id, { group, rack }] as const));
      this.#explicit = new Map(bookies);
    });
    const facts = this.#follow(paths.placementFacts, readPlacementFacts, ({ zones, crowded }) => {
      this.#automatic = new Map(Object.entries(zones).map(([id, zone]) => [id, locationOfZone(zone)]));
      this.#crowded = new Set(crowded);
    });
    try {
      await Promise.all([racks, facts]);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  locationOf(bookieId: BookieId): string | undefined {
    return this.#explicit.get(bookieId)?.rack || this.#automatic.get(bookieId);
  }

  groupOf(bookieId: BookieId): string | undefined {
    return this.#explicit.get(bookieId)?.group;
  }

  isCrowded(bookieId: BookieId): boolean {
    return this.#crowded.has(bookieId);
  }

  bookieIds(): readonly BookieId[] {
    return [...this.#explicit.keys()] as BookieId[];
  }

  close(): void {
    for (const watch of this.#watches) watch.stop();
  }

  /** Resolves after the first read, which may fail only because the record is corrupt. */
  async #follow<T>(path: string, read: (store: MetadataStore) => Promise<T>, take: (value: T) => void): Promise<void> {
    let startedCount = 0;
    let takenNumber = 0;
    const refresh = async (isTolerated: (error: unknown) => boolean): Promise<void> => {
      const number = ++startedCount;
      try {
        const value = await read(this.#store);
        if (number < takenNumber) return;
        takenNumber = number;
        take(value);
      } catch (error) {
        if (!isTolerated(error)) throw error;
        this.#logger?.warn({ err: error }, 'the racks of bookies cannot be read: using the last known racks');
      }
    };
    // After an outage, the watch calls again.
    this.#watches.push(this.#store.watch(path, () => void refresh((error) => error instanceof DaybookError)));
    await refresh(metadataErrors.CORRUPT.is);
  }
}
