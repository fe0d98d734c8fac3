import type { Logger } from '@daybook/runtime';
import type { NamedRecords } from '../../common/contract/broker.js';
import { keepApart } from './anti-affinity.js';
import { chooseBroker } from './lookup.js';

/** What a bundle costs its broker: messages per second in and out, and KiB per second. */
export type BundleLoads = Readonly<Record<string, number>>;

export interface Move {
  readonly bundle: string;
  readonly from: string;
  readonly to: string;
}

/** Below it a difference between brokers is nothing to care about. */
const differenceMin = 1_000;
const differenceShareMin = 0.3;
/** A move has to take so much of the difference away: one that would only turn it round is none. */
const betterBy = 0.3;

/**
 * The one bundle whose move makes two brokers most alike, the hottest that can be helped and the coolest that may have it; undefined when it is not worth while.
 */
export function chooseMove(
  loads: ReadonlyMap<string, BundleLoads>,
  mayServe: (brokerId: string, bundle: string) => boolean = () => true,
): Move | undefined {
  const totals = [...loads].map(([brokerId, bundles]) => ({ brokerId, bundles, total: Object.values(bundles).reduce((sum, load) => sum + load, 0) }));
  totals.sort((a, b) => a.total - b.total || (a.brokerId > b.brokerId ? -1 : 1));
  for (const from of [...totals].reverse()) {
    let best: { move: Move; gain: number } | undefined;
    for (const [bundle, load] of Object.entries(from.bundles)) {
      const to = totals.find(({ brokerId }) => mayServe(brokerId, bundle));
      if (to === undefined) continue;
      const difference = from.total - to.total;
      if (difference < Math.max(differenceMin, differenceShareMin * from.total)) continue;
      const gain = difference - Math.abs(difference - 2 * load);
      if (gain > (best?.gain ?? difference * betterBy)) best = { move: { bundle, from: from.brokerId, to: to.brokerId }, gain };
    }
    if (best !== undefined) return best.move;
  }
  return undefined;
}

export interface LoadBalanceParts {
  readonly brokerId: string;
  readonly logger: Logger;
  /** Undefined: bundles move only where they may not be. */
  readonly loads: NamedRecords | undefined;
  /** Where bundles are to be served, as `{brokerId}` by their names: over what their hash says. */
  readonly places: NamedRecords;
  /** As `{brokers}` by name. */
  readonly failureDomains: Pick<NamedRecords, 'all'>;
  liveBrokers(): Promise<readonly string[]>;
  /** Which of these brokers may serve a namespace. */
  allowed(namespaceName: string, brokerIds: readonly string[]): Promise<readonly string[]>;
  /** Of each anti-affinity group its namespaces, with their bundles. */
  antiAffinityGroups(): Promise<ReadonlyMap<string, ReadonlyMap<string, readonly string[]>>>;
  /** Of the bundles that are served here, `tenant/namespace/0x..._0x...`. */
  ownLoads(): BundleLoads;
  unload(bundle: string): Promise<void>;
}

/**
 * Moves bundles to where they belong: off a broker that may not have them, off one that has much more to do than another one, and namespaces of an anti-affinity group
 * away from each other. The leader decides, and whoever has a bundle that belongs elsewhere gives it up.
 */
export class LoadBalance {
  readonly #parts: LoadBalanceParts;

  constructor(parts: LoadBalanceParts) {
    this.#parts = parts;
  }

  /** Tells the leader what there is to do here, and gives up what another broker is to serve. One that is alone has nobody to tell. */
  async look(): Promise<void> {
    const { loads, places, brokerId, allowed, liveBrokers, ownLoads, unload } = this.#parts;
    const live = await liveBrokers();
    if (live.length < 2) return;
    const own = ownLoads();
    await loads?.set(brokerId, { bundles: own });
    const placed = await places.all();
    for (const bundle of Object.keys(own)) {
      const candidates = await allowed(namespaceOf(bundle), live);
      const place = String(placed[bundle]?.brokerId ?? brokerId);
      // Where nobody is up who may have it, it is better here than nowhere.
      const isElsewhere = place !== brokerId && candidates.includes(place);
      if (isElsewhere || (candidates.length > 0 && !candidates.includes(brokerId))) await unload(bundle);
    }
  }

  /** For the leader. */
  async decide(): Promise<void> {
    const live = await this.#parts.liveBrokers();
    if (live.length < 2) return;
    const apart = await this.#keepGroupsApart(live);
    await this.#even(live, apart);
  }

  /** Of the namespaces in anti-affinity groups the brokers that serve them. */
  async #keepGroupsApart(live: readonly string[]): Promise<ReadonlyMap<string, readonly string[]>> {
    const { places, failureDomains, allowed, antiAffinityGroups, logger } = this.#parts;
    const apart = new Map<string, readonly string[]>();
    const groups = await antiAffinityGroups();
    if (groups.size === 0) return apart;
    const domains = Object.entries(await failureDomains.all());
    const domainOf = (brokerId: string) => domains.find(([, { brokers }]) => Array.isArray(brokers) && brokers.includes(brokerId))?.[0] ?? brokerId;
    const placed = await places.all();
    for (const [group, namespaces] of groups) {
      const members = new Map<string, readonly string[]>();
      for (const name of [...namespaces.keys()].sort()) members.set(name, await allowed(name, live));
      for (const [name, brokerIds] of keepApart({ members, domainOf })) {
        apart.set(name, brokerIds);
        for (const range of namespaces.get(name) ?? []) {
          const bundle = `${name}/${range}`;
          const to = chooseBroker(brokerIds, bundle);
          if (to === undefined || brokerIds.includes(String(placed[bundle]?.brokerId))) continue;
          await places.set(bundle, { brokerId: to });
          logger.info({ bundle, to, group }, 'assigned a bundle away from the rest of its anti-affinity group');
        }
      }
    }
    return apart;
  }

  /** One bundle at a time: the next decision sees what came of it. */
  async #even(live: readonly string[], apart: ReadonlyMap<string, readonly string[]>): Promise<void> {
    const { loads, places, logger, allowed } = this.#parts;
    if (loads === undefined) return;
    const known = new Map<string, BundleLoads>();
    for (const [brokerId, { bundles }] of Object.entries(await loads.all())) {
      if (live.includes(brokerId)) known.set(brokerId, bundles as BundleLoads);
      else await loads.delete(brokerId);
    }
    // Nothing is known of one that has just come.
    if (known.size < live.length) return;
    const candidates = new Map(apart);
    for (const bundle of [...known.values()].flatMap((bundles) => Object.keys(bundles))) {
      const name = namespaceOf(bundle);
      if (!candidates.has(name)) candidates.set(name, await allowed(name, live));
    }
    const move = chooseMove(known, (brokerId, bundle) => candidates.get(namespaceOf(bundle))?.includes(brokerId) === true);
    if (move === undefined) return;
    await places.set(move.bundle, { brokerId: move.to });
    logger.info({ ...move }, 'moving a bundle to a less loaded broker');
  }
}

function namespaceOf(bundle: string): string {
  return bundle.slice(0, bundle.lastIndexOf('/'));
}
