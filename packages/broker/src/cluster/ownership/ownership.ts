import { metadataErrors, paths, type Watch } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import type { Logger, Random } from '@daybook/runtime';
import { recentValues } from '@daybook/runtime/internal';
import type { Owner } from '../../common/contract/broker.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { managedLedgerErrors } from '../../storage/errors.ts';
import { type Bundles, bundleOf, bundleRanges, bundlesOf, evenBundles } from '../policies/bundles.ts';
import type { Policies } from '../policies/namespace-policies.ts';
import { BundleKeys, type BundleKeysParts, holderOf } from './bundle-keys.ts';
import { type BundleName, Lease } from './lease.ts';
import { chooseBroker, heartbeatBroker } from './lookup.ts';

export interface OwnershipParts extends BundleKeysParts {
  random: Random;
  logger: Logger;
  /** What a namespace without a record (or bundles in it) has. */
  bundlesCountDefault: number;
  policies: (namespaceName: string) => Promise<Policies | undefined>;
  /** Whether a broker has announced its shutdown. It then gets no bundle that another one can take. */
  isEnding?: (brokerId: string) => Promise<boolean>;
  /** Which of these brokers may serve a namespace. */
  allowed: (namespaceName: string, brokerIds: readonly string[]) => Promise<readonly string[]>;
  /** Where a bundle is to be served; undefined: where its hash says. */
  placeOf: (bundle: string) => Promise<string | undefined>;
  /** Why this broker may load no topic at present. */
  refusal: () => Error | undefined;
  /** Another broker has claimed a bundle of ours, or a part of it. */
  taken: (bundle: string) => void;
}

type Owned = { at: 'owned'; lease: Lease };
type BundleState = { at: 'claiming'; done: Promise<Lease> } | Owned | { at: 'releasing'; lease: Lease; done: Promise<void> };

/** Of how many namespaces the bundles are remembered for {@link Ownership.bundleOf}. */
const namespacesMax = 10_000;
const whole = evenBundles(1);

/**
 * Which topics this broker serves: those whose bundle key it holds. When the metadata session ends, everything is given up
 * at once ({@link forgetAll}), and whoever claims next fences the logs. Who holds a key is read, never remembered, except for our own.
 */
export class Ownership {
  readonly #parts: OwnershipParts;
  readonly #keys: BundleKeys;
  /** By key path. */
  readonly #bundles = new Map<string, BundleState>();
  /** On the keys of those that are owned. */
  readonly #watches = new Map<string, Watch>();
  readonly #namespaces = recentValues<Bundles>(namespacesMax);
  /** Keys of the bundles that are being handed over, with the end of each handover. */
  readonly #handovers = new Map<string, Promise<void>>();
  /** Counts the sessions lost: what was begun in an earlier one is void. */
  #epoch = 0;

  constructor(parts: OwnershipParts) {
    this.#parts = parts;
    this.#keys = new BundleKeys(parts);
  }

  /** The bundle a topic falls into, by what is known of its namespace. */
  bundleOf(name: TopicName): string {
    if (heartbeatBroker(name) !== undefined) return bundleOf(name, whole);
    return bundleOf(name, this.#namespaces.get(name.namespaceName) ?? evenBundles(this.#parts.bundlesCountDefault));
  }

  /**
   * Who serves a topic; when nobody does, or a broker that is none any more ({@link LiveBrokers.strikeOff}), who should. Claims nothing. `TOPIC_UNAVAILABLE`: nobody who may
   * is up.
   */
  async owner(name: TopicName): Promise<Owner> {
    const brokerId = await this.#find(name);
    if (brokerId === undefined)
      throw topicErrors.UNAVAILABLE(name.full, 'no active broker is eligible for its namespace, by namespace isolation policy or by name');
    return { brokerId, isSelf: brokerId === this.#parts.brokerId };
  }

  /** Whether this broker serves a topic, or would. */
  async isOwn(name: TopicName): Promise<boolean> {
    return (await this.#find(name)) === this.#parts.brokerId;
  }

  async #find(name: TopicName): Promise<string | undefined> {
    const { store, brokerId, liveBrokers, allowed, placeOf } = this.#parts;
    const heartbeat = heartbeatBroker(name);
    // Anybody can ask for such a topic: no other address than a broker's is connected to for that.
    if (heartbeat !== undefined) return heartbeat === brokerId || (await liveBrokers()).includes(heartbeat) ? heartbeat : undefined;
    const path = await this.#path(name);
    if (this.#bundles.get(path)?.at === 'owned') return brokerId;
    const found = await store.get(path);
    const holder = found === undefined ? undefined : holderOf(found.value);
    const live = await liveBrokers();
    if (holder !== undefined && live.includes(holder)) return holder;
    if (live.length === 0) return brokerId;
    const candidates = await allowed(name.namespaceName, live);
    const place = await placeOf(`${name.namespaceName}/${this.bundleOf(name)}`);
    const choose = (among: readonly string[]): string | undefined =>
      place !== undefined && among.includes(place) ? place : chooseBroker(among, path);
    for (let left = candidates; left.length > 0 && candidates.length > 1;) {
      const chosen = choose(left) as string;
      if (!(await this.#parts.isEnding?.(chosen))) return chosen;
      left = left.filter((other) => other !== chosen);
    }
    return choose(candidates);
  }

  /** Of these topics of one namespace those that this broker serves, or would. Asks once for each bundle. */
  async own(names: readonly TopicName[]): Promise<TopicName[]> {
    const [first] = names;
    if (first === undefined) return [];
    // Learns how many bundles there are.
    await this.isOwn(first);
    const byBundle = Map.groupBy(names, (name) => this.bundleOf(name));
    const own: TopicName[][] = [];
    for (const inBundle of byBundle.values()) if (await this.isOwn(inBundle[0]!)) own.push(inBundle);
    return own.flat();
  }

  /**
   * Makes this broker the one that serves a topic, and returns the lease on its bundle. A health-check topic needs none. `TOPIC_OWNED_ELSEWHERE`: another one was faster;
   * `TOPIC_UNAVAILABLE`: the metadata store cannot say.
   */
  async claim(name: TopicName): Promise<Lease | undefined> {
    const { brokerId, store } = this.#parts;
    const refusal = this.#parts.refusal();
    if (refusal !== undefined) throw topicErrors.UNAVAILABLE(name.full, refusal.message);
    const heartbeat = heartbeatBroker(name);
    if (heartbeat === brokerId) return undefined;
    if (heartbeat !== undefined) throw topicErrors.OWNED_ELSEWHERE(name.full, heartbeat);
    if (store.session !== 'connected') throw topicErrors.UNAVAILABLE(name.full, `the metadata session is ${store.session}`);
    const path = await this.#path(name);
    if (this.#bundles.get(path)?.at !== 'owned') await this.#checkPlacement(name);
    for (;;) {
      this.checkNotMoving(name, path);
      const state = this.#bundles.get(path);
      if (state?.at === 'owned') return state.lease;
      if (state?.at === 'claiming') return await state.done;
      if (state !== undefined) {
        await state.done;
        continue;
      }
      const done = this.#claim(path, name);
      this.#bundles.set(path, { at: 'claiming', done });
      return await done;
    }
  }

  /** False from the moment that the bundle's release begins. */
  holds(lease: Lease): boolean {
    const state = this.#bundles.get(lease.bundle);
    return state?.at === 'owned' && state.lease === lease;
  }

  /** `TOPIC_UNAVAILABLE` while the bundle with this key is being handed over, so that the caller looks the owner up again. */
  checkNotMoving(name: TopicName, path: string | undefined): void {
    if (path !== undefined && this.#handovers.has(path)) throw topicErrors.UNAVAILABLE(name.full, 'its bundle is moving to another broker');
  }

  /**
   * Releases the bundles of a namespace, or one of them, after `closeTopics` has run for each. Claims are refused in
   * between: connected clients would load their topics again at once and keep the bundle here.
   */
  async handOver(namespaceName: string, range: string | undefined, closeTopics: (path: string) => Promise<void>): Promise<void> {
    const isMeant = (path: string): boolean => path === paths.bundleOwner(namespaceName, range ?? bundleNameOf(path).range);
    const move = async (path: string): Promise<void> => {
      try {
        await closeTopics(path);
        await this.release(path);
      } finally {
        this.#handovers.delete(path);
      }
    };
    const meant = [...this.#bundles.keys()].filter(isMeant);
    for (const path of meant) if (!this.#handovers.has(path)) this.#handovers.set(path, Promise.resolve(path).then(move));
    await Promise.all(meant.map((path) => this.#handovers.get(path)));
  }

  heldBundles(): BundleName[] {
    return Array.from(this.#bundles.keys(), bundleNameOf);
  }

  /** The bundles held here that their namespace no longer has. Skips namespaces whose policies are unknown. */
  obsoleteBundles(policiesOf: (namespaceName: string) => Policies | undefined): BundleName[] {
    const current = new Map<Policies, Set<string>>();
    return this.heldBundles().filter(({ namespaceName, range }) => {
      const policies = policiesOf(namespaceName);
      if (policies === undefined) return false;
      const ranges = current.getOrInsertComputed(policies, () => new Set(bundleRanges(bundlesOf(policies, this.#parts.bundlesCountDefault))));
      return !ranges.has(range);
    });
  }

  /** A lookup from before a move must not bring the bundle back. */
  async #checkPlacement(name: TopicName): Promise<void> {
    const { brokerId, placeOf } = this.#parts;
    const place = await placeOf(`${name.namespaceName}/${this.bundleOf(name)}`);
    const isEnding = await this.#parts.isEnding?.(brokerId);
    if (!isEnding && (place === undefined || place === brokerId)) return;
    const owner = (await this.#find(name)) ?? brokerId;
    if (owner !== brokerId && (isEnding || owner === place)) throw topicErrors.OWNED_ELSEWHERE(name.full, owner);
  }

  /** Gives a bundle up: somebody else may claim it. The caller has closed its topics. */
  async release(path: string): Promise<void> {
    const state = this.#bundles.get(path);
    if (state?.at !== 'owned') return;
    const { lease } = state;
    const epoch = this.#epoch;
    const done = this.#release(lease).then(
      () => this.#settle(path, epoch, undefined),
      (error: unknown) => {
        // It may still be ours: as long as the key is there nobody else has it.
        this.#settle(path, epoch, lease.hasEnded ? undefined : state);
        this.#parts.logger.warn({ bundle: path, error }, 'a bundle could not be released');
      },
    );
    // Our own doing: nobody puts it again.
    this.#watches.get(path)?.stop();
    this.#watches.delete(path);
    this.#bundles.set(path, { at: 'releasing', lease, done });
    await done;
  }

  /** A broker that goes gives up what it has, so that nobody waits for its session to time out. */
  async releaseAll(): Promise<void> {
    await Promise.all([...this.#bundles.keys()].map((path) => this.release(path)));
  }

  /** The session is lost, or the broker is cut off. */
  forgetAll(): void {
    this.#epoch++;
    if (this.#parts.store.session === 'lost') this.#keys.sessionLost();
    for (const state of this.#bundles.values()) if (state.at !== 'claiming') void state.lease.end();
    this.#bundles.clear();
    for (const watch of this.#watches.values()) watch.stop();
    this.#watches.clear();
  }

  async #path(name: TopicName): Promise<string> {
    const { namespaceName } = name;
    const bundles = bundlesOf(await this.#parts.policies(namespaceName), this.#parts.bundlesCountDefault);
    this.#namespaces.set(namespaceName, bundles);
    return paths.bundleOwner(namespaceName, bundleOf(name, bundles));
  }

  async #claim(path: string, name: TopicName): Promise<Lease> {
    const epoch = this.#epoch;
    let lease: Lease;
    try {
      const other = await this.#keys.claim(path);
      if (other !== undefined && (await this.#keys.isAbandoned(other))) throw topicErrors.UNAVAILABLE(name.full, 'its bundle is being taken over');
      if (epoch !== this.#epoch) throw topicErrors.UNAVAILABLE(name.full, 'the metadata session was lost');
      if (other !== undefined) throw topicErrors.OWNED_ELSEWHERE(name.full, holderOf(other) ?? '(unknown)');
      const isInUse = (key: string): boolean => [...this.#bundles.values()].some((state) => state.at !== 'claiming' && state.lease.key === key);
      const isEphemeral = this.#keys.isEphemeral(path);
      lease = await Lease.acquire({ ...this.#parts, isEphemeral, isInUse, onRevoked: (revoked) => this.#lose(revoked) }, bundleNameOf(path));
    } catch (error) {
      this.#settle(path, epoch, undefined);
      if (!metadataErrors.UNAVAILABLE.is(error) && !managedLedgerErrors.FENCED.is(error)) throw error;
      throw topicErrors.UNAVAILABLE(name.full, 'its ownership cannot be settled', { cause: error });
    }
    if (epoch !== this.#epoch) {
      void lease.end();
      throw topicErrors.UNAVAILABLE(name.full, 'the metadata session was lost');
    }
    this.#settle(path, epoch, { at: 'owned', lease });
    this.#parts.logger.info({ bundle: path }, 'serving a bundle');
    return lease;
  }

  /** Another broker has claimed the bundle, or a part of it. */
  #lose(lease: Lease): void {
    void lease.end();
    if (!this.holds(lease)) return;
    this.#parts.taken(lease.bundle);
    void this.release(lease.bundle);
  }

  /** Somebody has removed the key of a bundle that we serve: it is put again, unless another broker was faster. */
  async #keyRemoved(lease: Lease): Promise<void> {
    const { logger } = this.#parts;
    const path = lease.bundle;
    if (!this.holds(lease)) return;
    try {
      const other = await this.#keys.claim(path);
      logger.warn({ bundle: path, owner: other && holderOf(other) }, 'the ownership key of a bundle that this broker serves was deleted');
      // Another broker may have come and gone meanwhile.
      if (other !== undefined || (await this.#parts.store.get(lease.key)) === undefined) this.#lose(lease);
    } catch (error) {
      // The watch calls again when the store is back.
      logger.info({ bundle: path, error }, 'the ownership key of a bundle cannot be restored yet');
    }
  }

  async #release(lease: Lease): Promise<void> {
    await this.#keys.release(lease.bundle);
    await lease.end();
    this.#parts.logger.info({ bundle: lease.bundle }, 'released a bundle');
  }

  #settle(path: string, epoch: number, state: BundleState | undefined): void {
    if (epoch !== this.#epoch) return;
    this.#watches.get(path)?.stop();
    this.#watches.delete(path);
    if (state === undefined) this.#bundles.delete(path);
    else this.#bundles.set(path, state);
    if (state?.at === 'owned')
      this.#watches.set(
        path,
        this.#keys.watch(path, () => void this.#keyRemoved(state.lease)),
      );
  }
}

/** The inverse of `paths.bundleOwner`. */
function bundleNameOf(path: string): BundleName {
  const [tenant, namespace, range = ''] = path.split('/').slice(-3).map(decodeURIComponent);
  return { namespaceName: `${tenant}/${namespace}`, range };
}
