import type { Clock } from '@daybook/runtime';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { StoredRecords } from '../policies/named-records.ts';
import { keepApart } from './anti-affinity.ts';
import { splitPoints, type TopicLoad } from './bundle-splits.ts';
import { chooseBroker } from './lookup.ts';

/** What each bundle costs its broker: the sum of its topics' loads. */
export type BundleLoads = Readonly<Record<string, number>>;

export interface Move {
  readonly bundle: string;
  readonly from: string;
  readonly to: string;
}

/** Below it a difference between brokers is nothing to care about. */
const differenceMin = 1_000;
const differenceShareMin = 0.3;
/** A move, or the moves of all small bundles together, must remove this part of the difference. */
const betterBy = 0.3;
/** The balancer does not move a bundle again for so long. */
const stayMs = 5 * 60_000;

export const balanceTickMs = 5000;
const reportEveryTicks = 12;
/** Rates are those of the last minute, so a decision waits until they show the effect of the last one. */
const decideEveryTicks = 36;
/** After a broker has joined, brokers report at every tick for a while, and the leader decides halfway. */
const afterJoinTicks = 8;

/**
 * The one bundle whose move makes two brokers most alike, the hottest that can be helped and the coolest that may have it; undefined when it is not worth while.
 */
export function chooseMove(
  loads: ReadonlyMap<string, BundleLoads>,
  mayServe: (brokerId: string, bundle: string) => boolean = () => true,
): Move | undefined {
  const totals = [...loads].map(([brokerId, bundles]) => ({ brokerId, bundles, total: sumOf(Object.values(bundles)) }));
  totals.sort((a, b) => a.total - b.total || (a.brokerId > b.brokerId ? -1 : 1));
  for (const from of [...totals].reverse()) {
    const options = Object.entries(from.bundles).flatMap(([bundle, load]) => {
      const to = totals.find(({ brokerId }) => mayServe(brokerId, bundle)) ?? from;
      const difference = from.total - to.total;
      if (difference < Math.max(differenceMin, differenceShareMin * from.total)) return [];
      const share = 1 - Math.abs(difference - 2 * load) / difference;
      return { move: { bundle, from: from.brokerId, to: to.brokerId }, share, gain: share * difference, isSmall: 2 * load <= difference };
    });
    const doSmallOnesAddUp = sumOf(options.map(({ share, isSmall }) => (isSmall ? share : 0))) > betterBy;
    const [best] = options.filter(({ share, isSmall }) => share > betterBy || (isSmall && doSmallOnesAddUp)).sort((a, b) => b.gain - a.gain);
    if (best !== undefined) return best.move;
  }
  return undefined;
}

export interface LoadBalanceParts extends Pick<BrokerContext, 'brokerId' | 'logger' | 'liveBrokers'> {
  readonly clock: Pick<Clock, 'wallMs'>;
  /** Undefined: bundles move only where they may not be. */
  readonly loads: StoredRecords | undefined;
  /** Where bundles are to be served, as `{brokerId}` by their names: over what their hash says. */
  readonly places: StoredRecords;
  /** As `{brokers}` by name. */
  readonly failureDomains: Pick<StoredRecords, 'all'>;
  /** Which of these brokers may serve a namespace. */
  allowed(namespaceName: string, brokerIds: readonly string[]): Promise<readonly string[]>;
  /** Of each anti-affinity group its namespaces, with their bundles. */
  antiAffinityGroups(): Promise<ReadonlyMap<string, ReadonlyMap<string, readonly string[]>>>;
  /** The topics that are served here, by their bundle: `tenant/namespace/0x..._0x...`. */
  ownLoads(): ReadonlyMap<string, readonly TopicLoad[]>;
  /** Stores new boundaries. False if the bundle no longer exists, or its namespace has enough bundles. */
  split(bundle: string, hashes: readonly number[]): Promise<boolean>;
  unload(bundle: string): Promise<void>;
}

/**
 * Moves bundles to where they belong: off a broker that may not have them, off one that has much more to do than another one, and namespaces of an anti-affinity group
 * away from each other. The leader decides, and whoever has a bundle that belongs elsewhere gives it up.
 */
export class LoadBalance {
  readonly #parts: LoadBalanceParts;
  #live: readonly string[] = [];
  #ticksSinceJoin = 0;

  constructor(parts: LoadBalanceParts) {
    this.#parts = parts;
  }

  /** To be called every {@link balanceTickMs}. */
  async tick(isLeader: boolean): Promise<void> {
    const live = await this.#parts.liveBrokers();
    const ticks = live.every((brokerId) => this.#live.includes(brokerId)) ? this.#ticksSinceJoin + 1 : 0;
    this.#live = live;
    this.#ticksSinceJoin = ticks;
    if (ticks <= afterJoinTicks || ticks % reportEveryTicks === 0) await this.look();
    if (isLeader && ticks % decideEveryTicks === afterJoinTicks / 2) await this.decide();
  }

  /** Tells the leader what there is to do here, and gives up what another broker is to serve. One that is alone has nobody to tell. */
  async look(): Promise<void> {
    const { loads, places, brokerId, allowed, liveBrokers, ownLoads, unload } = this.#parts;
    const live = await liveBrokers();
    if (live.length < 2) return;
    const own = ownLoads();
    const bundles = Object.fromEntries(Array.from(own, ([bundle, topics]) => [bundle, Math.round(sumOf(topics.map(({ load }) => load)))]));
    await loads?.set(brokerId, { bundles });
    const placed = await places.all();
    const reports = await this.#reports(live);
    const fairShare = reports && sumOf([...reports.values()].flatMap((report) => Object.values(report))) / live.length;
    for (const [bundle, topics] of own) {
      const candidates = await allowed(namespaceOf(bundle), live);
      const place = String(placed[bundle]?.brokerId ?? brokerId);
      // Where nobody is up who may have it, it is better here than nowhere.
      const isElsewhere = place !== brokerId && candidates.includes(place);
      if (isElsewhere || (candidates.length > 0 && !candidates.includes(brokerId))) await unload(bundle);
      else if (fairShare !== undefined && candidates.length > 1) await this.#split(bundle, splitPoints(topics, fairShare));
    }
  }

  /** The hashes of the new bundles spread them over the brokers. */
  async #split(bundle: string, hashes: readonly number[]): Promise<void> {
    const { split, unload, places, logger } = this.#parts;
    if (hashes.length === 0 || !(await split(bundle, hashes))) return;
    logger.info({ bundle, partsCount: hashes.length + 1 }, 'split a bundle that is too large to balance');
    await unload(bundle);
    await places.delete(bundle);
  }

  /** Undefined until every live broker has reported. */
  async #reports(live: readonly string[]): Promise<Map<string, BundleLoads> | undefined> {
    const all = (await this.#parts.loads?.all()) ?? {};
    if (live.some((brokerId) => all[brokerId] === undefined)) return undefined;
    return new Map(live.map((brokerId) => [brokerId, all[brokerId]?.bundles as BundleLoads]));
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

  async #even(live: readonly string[], apart: ReadonlyMap<string, readonly string[]>): Promise<void> {
    const { loads, places, clock, logger, allowed } = this.#parts;
    for (const brokerId of Object.keys((await loads?.all()) ?? {})) if (!live.includes(brokerId)) await loads?.delete(brokerId);
    const known = await this.#reports(live);
    if (known === undefined) return;
    const candidates = new Map(apart);
    for (const bundle of [...known.values()].flatMap((bundles) => Object.keys(bundles))) {
      const name = namespaceOf(bundle);
      if (!candidates.has(name)) candidates.set(name, await allowed(name, live));
    }
    const nowMs = clock.wallMs();
    const placed = Object.entries(await places.all());
    const staying = new Set(placed.flatMap(([bundle, { movedAtMs }]) => (Math.abs(nowMs - Number(movedAtMs)) < stayMs ? bundle : [])));
    const mayServe = (brokerId: string, bundle: string): boolean =>
      !staying.has(bundle) && candidates.get(namespaceOf(bundle))?.includes(brokerId) === true;
    for (let move = chooseMove(known, mayServe); move !== undefined; move = chooseMove(known, mayServe)) {
      const { [move.bundle]: load = 0, ...rest } = known.get(move.from) ?? {};
      known.set(move.from, rest).set(move.to, { ...known.get(move.to), [move.bundle]: load });
      staying.add(move.bundle);
      await places.set(move.bundle, { brokerId: move.to, movedAtMs: nowMs });
      logger.info({ ...move }, 'moving a bundle to a less loaded broker');
    }
  }
}

function sumOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0);
}

export function partsOfBundle(bundle: string): [namespaceName: string, range: string] {
  const end = bundle.lastIndexOf('/');
  return [bundle.slice(0, end), bundle.slice(end + 1)];
}

function namespaceOf(bundle: string): string {
  return partsOfBundle(bundle)[0];
}
