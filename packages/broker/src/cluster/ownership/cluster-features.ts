import { type BookieRegistry, type Feature, type MetadataStore, ownFeatureLevel, paths, type Watch } from '@daybook/metadata';
import type { Features } from '@daybook/metadata/internal';
import type { Clock, Logger, Metrics, Timer } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import { readRecord } from '../policies/records.ts';

export interface ClusterFeaturesParts {
  readonly store: MetadataStore;
  readonly registry: Pick<BookieRegistry, 'list' | 'onChange'>;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info' | 'debug'>;
  readonly metrics?: Metrics;
}

const retryMs = 500;

/** Follows the feature levels in the registrations. While the metadata is unavailable, the last level stays. */
export class ClusterFeatures implements Features {
  readonly #parts: ClusterFeaturesParts;
  #brokerLevels = new Map<string, number>();
  #lowest = { member: '', level: ownFeatureLevel };
  #watches: Watch[] = [];
  #reading: Promise<void> = Promise.resolve();
  #isReadQueued = false;
  #retry: Timer | undefined;
  #isClosed = false;

  constructor(parts: ClusterFeaturesParts) {
    this.#parts = parts;
    parts.metrics?.computedGauge({
      name: 'daybook_cluster_feature_level',
      help: 'Lowest feature level among the live brokers and bookies',
      collect: (set) => set(this.level, {}),
    });
  }

  /** The level is valid once this has resolved. */
  async start(): Promise<void> {
    const { store, registry } = this.#parts;
    this.#watches = [store.watch(paths.brokers, () => this.#queueRead()), registry.onChange(() => this.#update())];
    const first = this.#read();
    this.#reading = first.catch(() => this.close());
    await first;
  }

  get level(): number {
    return this.#lowest.level;
  }

  supports(): boolean {
    return this.level >= ownFeatureLevel;
  }

  refusal(feature: Feature): Error | undefined {
    return this.supports() ? undefined : topicErrors.UPGRADE_PENDING(feature, ownFeatureLevel, this.#lowest.member, this.level);
  }

  close(): void {
    this.#isClosed = true;
    this.#retry?.cancel();
    for (const watch of this.#watches) watch.stop();
  }

  #queueRead(): void {
    if (this.#isReadQueued) return;
    this.#isReadQueued = true;
    this.#reading = this.#reading.then(async () => {
      this.#isReadQueued = false;
      try {
        if (!this.#isClosed) await this.#read();
      } catch (error) {
        this.#parts.logger.debug({ error }, 'cannot read the feature levels of the brokers');
        this.#retry?.cancel();
        if (!this.#isClosed) this.#retry = this.#parts.clock.after(retryMs, () => this.#queueRead());
      }
    });
  }

  async #read(): Promise<void> {
    const brokerIds = await this.#parts.store.children(paths.brokers);
    this.#brokerLevels = new Map(await Promise.all(brokerIds.map(async (id) => [id, await this.#levelOf(id)] as const)));
    this.#update();
  }

  async #levelOf(brokerId: string): Promise<number> {
    const found = await readRecord(this.#parts.store, paths.broker(brokerId));
    return found === undefined ? ownFeatureLevel : Number(found.record.featureLevel ?? 0);
  }

  #update(): void {
    const members = [
      ...Array.from(this.#brokerLevels, ([id, level]) => ({ member: `broker ${id}`, level })),
      ...this.#parts.registry.list().map(({ bookieId, featureLevel = ownFeatureLevel }) => ({ member: `bookie ${bookieId}`, level: featureLevel })),
    ];
    const before = this.level;
    this.#lowest = members.reduce((lowest, next) => (next.level < lowest.level ? next : lowest), { member: '', level: ownFeatureLevel });
    if (this.level === before) return;
    this.#parts.logger.info({ featureLevel: this.level, limitedBy: this.#lowest.member || undefined }, 'cluster feature level changed');
  }
}
