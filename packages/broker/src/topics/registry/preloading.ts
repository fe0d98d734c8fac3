import type { TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import type { Lease } from '../../cluster/ownership/lease.ts';

/** Preloading starts when clients have loaded this many of a bundle's topics within this time of the first load. */
const demand = { count: 32, withinMs: 5000 };
const atOnceMax = 256;
/** The search ends when cleanly closed topics outnumber those left open by this count. */
const missesMax = 2000;

export interface PreloadingParts {
  /** The bundle's topics that are not loaded. */
  unloadedBeside(name: TopicName): Promise<TopicName[]>;
  /** Whether the topic's last owner stopped without closing its ledger. */
  isLeftOpen(name: TopicName): Promise<boolean>;
  holds(lease: Lease): boolean;
  load(name: TopicName): Promise<unknown>;
}

/** After a takeover, loads the topics that the last owner had loaded before clients ask for them. Many loads at once share their requests. */
export class Preloading {
  readonly #parts: PreloadingParts;
  readonly #loads = new WeakMap<Lease, { readonly sinceMs: number; count: number }>();

  constructor(parts: PreloadingParts) {
    this.#parts = parts;
  }

  /** An existing topic has been loaded. If a preload fails, clients load the remaining topics on demand. */
  loaded(name: TopicName, lease: Lease, nowMs: number): void {
    const loads = this.#loads.getOrInsertComputed(lease, () => ({ sinceMs: nowMs, count: 0 }));
    if (++loads.count === demand.count && nowMs - loads.sinceMs <= demand.withinMs) this.#preload(name, lease).catch(() => {});
  }

  async #preload(first: TopicName, lease: Lease): Promise<void> {
    const { unloadedBeside, isLeftOpen, holds, load } = this.#parts;
    let missesCount = 0;
    await forEachOf(await unloadedBeside(first), atOnceMax, async (name) => {
      if (missesCount > missesMax || !holds(lease)) return;
      const isWanted = await isLeftOpen(name);
      missesCount += isWanted ? -1 : 1;
      if (isWanted && holds(lease)) await load(name);
    });
  }
}
