import type { BookieRegistry, BookieTopology, RegisteredBookie } from '@daybook/metadata';
import type { BookieId } from '@daybook/proto';
import { type Random, shuffled } from '@daybook/runtime';
import type { QuorumSizes } from '../base/quorum.ts';
import { bookieGroupsOf } from './bookie-groups.ts';
import {
  type Candidate,
  type ChosenEnsemble,
  chooseEnsemble,
  chooseReplacement,
  distance,
  improveEnsemble,
  type Location,
  type Move,
  type PlacementRule,
  parseLocation,
} from './rack-placement.ts';

/** What placement must know of a bookie beyond its registration. */
export interface BookieHealth {
  /** True while it fails so often that others are preferred. */
  isQuarantined(bookieId: BookieId): boolean;
}

export interface PlacementDependencies {
  registry: BookieRegistry;
  health: BookieHealth;
  random: Random;
  /** Without one all bookies stand in one rack. */
  topology?: Pick<BookieTopology, 'locationOf' | 'groupOf' | 'bookieIds' | 'isCrowded'> | undefined;
  rule?: PlacementRule;
  /** Where this process stands, `/region/rack`: ensembles begin there. */
  local?: string | undefined;
}

/** A ledger, or one that is to be made. Its custom metadata may say which groups of bookies may hold it. */
export interface Placed extends QuorumSizes {
  readonly customMetadata?: ReadonlyMap<string, Uint8Array> | undefined;
}

const noRule: PlacementRule = { minNumRacksPerWriteQuorum: 0, enforceMinNumRacksPerWriteQuorum: false, minRegionsForDurability: 0 };

/**
 * Chooses bookies among the writable ones, quarantined ones only when there are too few others, spread over racks and regions (rack-placement.ts). Nothing is
 * remembered of where a bookie stands: the topology is asked each time.
 */
export class Placement {
  readonly #registry: BookieRegistry;
  readonly #health: BookieHealth;
  readonly #random: Random;
  readonly #topology: PlacementDependencies['topology'];
  readonly #rule: PlacementRule;
  readonly #local: Location | undefined;
  readonly #parsed = new Map<string | undefined, Location>();

  constructor(dependencies: PlacementDependencies) {
    this.#registry = dependencies.registry;
    this.#health = dependencies.health;
    this.#random = dependencies.random;
    this.#topology = dependencies.topology;
    this.#rule = dependencies.rule ?? noRule;
    this.#local = dependencies.local === undefined ? undefined : parseLocation(dependencies.local);
  }

  /** A whole ensemble, or undefined: too few bookies, or the rule cannot be kept and is enforced. `orReadOnly`: of all that are up. */
  pickEnsemble(sizes: Placed, { orReadOnly = false } = {}): ChosenEnsemble | undefined {
    const usable = this.allowed(sizes, orReadOnly ? this.#registry.list() : this.#writable());
    const healthy = usable.filter((bookie) => !this.#health.isQuarantined(bookie.bookieId));
    const choose = (bookies: readonly RegisteredBookie[]) =>
      chooseEnsemble(sizes, this.#rule, {
        candidates: this.#candidates(bookies),
        local: this.#local,
        reshuffle: (items) => this.#ordered(items),
      });
    return choose(healthy) ?? choose(this.#healthyAndSome(healthy, usable, sizes.ensembleSize));
  }

  /** A spare for the failed member at `index`; quarantined ones are left alone, as a change to one would only be followed by the next. */
  pickReplacement(place: { sizes: Placed; ensemble: readonly BookieId[]; index: number; excluded?: ReadonlySet<BookieId> }): BookieId | undefined {
    const taken = new Set([...place.ensemble, ...(place.excluded ?? [])]);
    const candidates = this.#spares(place.sizes, taken);
    const members = place.ensemble.map((bookieId) => this.locationOf(bookieId));
    return chooseReplacement(place.sizes, this.#rule, { index: place.index, members, candidates })?.bookieId;
  }

  /** Spares for several failed members of one ensemble, by index; those without one are left out. */
  pickReplacements(sizes: Placed, ensemble: readonly BookieId[], failed: readonly number[]): Map<number, BookieId> {
    const picked = new Map<number, BookieId>();
    const members = [...ensemble];
    for (const index of failed) {
      const bookieId = this.pickReplacement({ sizes, ensemble: members, index, excluded: new Set(ensemble) });
      if (bookieId === undefined) continue;
      picked.set(index, bookieId);
      members[index] = bookieId;
    }
    return picked;
  }

  /** Moves to healthy spares after which the rule is kept better. */
  improve(sizes: Placed, ensemble: readonly BookieId[], excluded: readonly BookieId[]): Move[] {
    const taken = new Set([...ensemble, ...excluded]);
    const members = ensemble.map((bookieId) => this.locationOf(bookieId));
    return improveEnsemble(sizes, this.spreadGoal(sizes), { members, candidates: this.#spares(sizes, taken) });
  }

  /**
   * The rule that repair restores. New ensembles span as many regions as they can, so old ones should too. While a bookie has no location, as during
   * the upgrade that introduces zones, it would count as a region of its own, and replicas would move for nothing. The write quorums of a striped
   * ledger overlap, so they cannot always span that many.
   */
  spreadGoal({ ensembleSize, writeQuorumSize }: QuorumSizes): PlacementRule {
    return ensembleSize === writeQuorumSize && this.#areAllLocated() ? { ...this.#rule, minRegionsForDurability: writeQuorumSize } : this.#rule;
  }

  /** Whether a new ensemble would span more regions. */
  canSpreadFurther(sizes: Placed, ensemble: readonly BookieId[]): boolean {
    const regions = new Set(ensemble.map((bookieId) => this.locationOf(bookieId).region));
    if (regions.size === ensemble.length || !this.#areAllLocated()) return false;
    return this.#healthy(sizes, new Set(ensemble)).some(({ bookieId }) => !regions.has(this.locationOf(bookieId).region));
  }

  /** Whether a crowded member could be replaced by a bookie in the same rack that is not crowded. */
  canAvoidCrowded(sizes: Placed, ensemble: readonly BookieId[]): boolean {
    const racks = ensemble.filter((bookieId) => this.#isCrowded(bookieId)).map((bookieId) => this.locationOf(bookieId).rack);
    if (racks.length === 0) return false;
    return this.#healthy(sizes, new Set(ensemble)).some(
      ({ bookieId }) => !this.#isCrowded(bookieId) && racks.includes(this.locationOf(bookieId).rack),
    );
  }

  /** Up to `count` different writable bookies that are not excluded, the healthy ones first, wherever they stand; fewer when there are no more. */
  pick(sizes: Placed, count: number, excluded: ReadonlySet<BookieId>): BookieId[] {
    const usable = shuffled(this.#random, this.#usable(sizes, excluded));
    const isHealthy = (bookie: RegisteredBookie) => !this.#health.isQuarantined(bookie.bookieId);
    const others = usable.filter((bookie) => !isHealthy(bookie));
    return [...usable.filter(isHealthy), ...others].slice(0, count).map((bookie) => bookie.bookieId);
  }

  locationOf(bookieId: BookieId): Location {
    const path = this.#topology?.locationOf(bookieId);
    return this.#parsed.getOrInsertComputed(path, () => parseLocation(path));
  }

  /** 0 in the same rack as this process, 1 in the same region, 2 elsewhere. */
  distanceTo(bookieId: BookieId): number {
    return this.#local === undefined ? 0 : distance(this.#local, this.locationOf(bookieId));
  }

  /** How many writable bookies could be in an ensemble. */
  writableCount(sizes: Placed): number {
    return this.allowed(sizes, this.#writable()).length;
  }

  /** The writable bookies by name, for error texts. */
  describeWritable(sizes?: Placed): string {
    const names = (sizes === undefined ? this.#writable() : this.allowed(sizes, this.#writable())).map((bookie) => bookie.bookieId);
    const groups = bookieGroupsOf(sizes?.customMetadata);
    const rule = groups && `; only bookies of these groups may hold it: ${[...groups.first, ...groups.second].join(', ')}`;
    return `${names.join(', ') || 'none'}${rule ?? ''}`;
  }

  /** Who could take entries and does not, and why, for error texts. Of those that are down, all that joined the cluster are known. */
  describeMissing({ except = [] }: { except?: readonly BookieId[] } = {}): string {
    const up = this.#registry.list().map((bookie) => bookie.bookieId);
    const known = new Set([...up, ...(this.#registry.joined?.() ?? []), ...(this.#topology?.bookieIds() ?? [])]);
    for (const bookieId of except) known.delete(bookieId);
    const reasons = [...known].sort().flatMap((bookieId) => {
      const why = this.#whyMissing(bookieId);
      return why === undefined ? [] : [`${bookieId} (${why})`];
    });
    const { enforceMinNumRacksPerWriteQuorum, minNumRacksPerWriteQuorum } = this.#rule;
    if (!enforceMinNumRacksPerWriteQuorum) return reasons.join(', ');
    const racks = new Set(this.#writable().map((bookie) => this.locationOf(bookie.bookieId).rack));
    const rule = `each write quorum must span ${minNumRacksPerWriteQuorum} racks (enforceMinNumRacksPerWriteQuorum), but the available bookies are in ${[...racks].sort().join(', ') || 'none'}`;
    return [...reasons, rule].join(', ');
  }

  #whyMissing(bookieId: BookieId): string | undefined {
    const registered = this.#registry.get(bookieId);
    if (registered === undefined) return 'down';
    if (!registered.isWritable) return 'read-only';
    return this.#health.isQuarantined(bookieId) ? 'quarantined after a recent failure' : undefined;
  }

  #writable(): RegisteredBookie[] {
    return this.#registry.list().filter((bookie) => bookie.isWritable);
  }

  #usable(sizes: Placed, excluded: ReadonlySet<BookieId>): RegisteredBookie[] {
    return this.allowed(sizes, this.#writable()).filter((bookie) => !excluded.has(bookie.bookieId));
  }

  #spares(sizes: Placed, taken: ReadonlySet<BookieId>): Candidate[] {
    return this.#candidates(this.#healthy(sizes, taken));
  }

  #healthy(sizes: Placed, excluded: ReadonlySet<BookieId>): RegisteredBookie[] {
    return this.#usable(sizes, excluded).filter((bookie) => !this.#health.isQuarantined(bookie.bookieId));
  }

  #areAllLocated(): boolean {
    return this.#registry.list().every(({ bookieId }) => this.#topology?.locationOf(bookieId) !== undefined);
  }

  #isCrowded(bookieId: BookieId): boolean {
    return this.#topology?.isCrowded?.(bookieId) === true;
  }

  /** In random order, crowded bookies last. Among equally placed candidates, the first is chosen. */
  #ordered<T extends { readonly bookieId: BookieId }>(items: readonly T[]): T[] {
    return shuffled(this.#random, items).toSorted((a, b) => Number(this.#isCrowded(a.bookieId)) - Number(this.#isCrowded(b.bookieId)));
  }

  /** Those of the groups that the ledger belongs to. Rather none than others: people keep tenants apart this way. */
  allowed({ customMetadata, ensembleSize }: Placed, bookies: readonly RegisteredBookie[]): readonly RegisteredBookie[] {
    const groups = this.#topology && bookieGroupsOf(customMetadata);
    if (groups === undefined) return bookies;
    const of = (names: readonly string[]) => bookies.filter(({ bookieId }) => names.includes(this.#topology?.groupOf(bookieId) ?? ''));
    const first = of(groups.first);
    return first.length >= ensembleSize ? first : of([...groups.first, ...groups.second]);
  }

  #candidates(bookies: readonly RegisteredBookie[]): Candidate[] {
    return this.#ordered(bookies).map(({ bookieId }) => ({ bookieId, location: this.locationOf(bookieId) }));
  }

  /** All healthy ones and as many of the others as are needed; all of them when it is the rule that is not kept. */
  #healthyAndSome(healthy: readonly RegisteredBookie[], usable: readonly RegisteredBookie[], count: number): readonly RegisteredBookie[] {
    if (healthy.length >= count) return usable;
    const others = usable.filter((bookie) => !healthy.includes(bookie));
    return [...healthy, ...shuffled(this.#random, others).slice(0, count - healthy.length)];
  }
}
