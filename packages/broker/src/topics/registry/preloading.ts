import type { TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import type { Lease } from '../../cluster/ownership/lease.js';

/** Clients have asked for so many topics of a bundle within this time of the first, so they probably want the others too. */
const demand = { count: 32, withinMs: 5000 };
const atOnceMax = 256;
/** A bundle may have very many topics that nobody had loaded. The search ends when it has met so many more of those than of the others. */
const missesMax = 2000;

export interface PreloadingParts {
  /** The bundle's topics that are not loaded. */
  unloadedBeside(name: TopicName): Promise<TopicName[]>;
  /** Whether its last owner has ended without closing it. */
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

  /** An existing topic has been loaded. What fails here is left to the clients' own requests. */
  loaded(name: TopicName, lease: Lease, nowMs: number): void {
    const loads = this.#loads.get(lease) ?? { sinceMs: nowMs, count: 0 };
    this.#loads.set(lease, loads);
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
