import type { Watch } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import { DaybookError, forEachOf } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import { Refused } from '../shared/error-mapping.ts';
import { atOwner, isPassing } from '../shared/locate-topic.ts';
import { LocalOwner, type RoutingParts } from './local-owner.ts';
import { type Ending, type TopicOwner, topicDeleted } from './topic-owner.ts';
import type { TopicSet } from './topic-sets.ts';

/** This limit keeps all of a tenant's loading slots busy. Topics that load together share their requests. */
const attachingAtOnceMax = 256;
const refreshAgainMs = 1000;
const deletionGapMaxMs = 2000;
/** How long a route waits for a topic that was unloaded or added. */
const movePatienceMs = 30_000;

export interface RoutesOptions extends RoutingParts {
  /** The topic that the client named, or the first of them. */
  readonly topic: TopicName;
  /** Undefined: only `topic`. */
  readonly spread?: Spread | undefined;
  /** Undefined: only while this broker serves the topic. */
  readonly ownerAt?: ((brokerId: string) => Promise<TopicOwner>) | undefined;
}

/** The topics of a client that has several, or partitions. */
export interface Spread {
  readonly topics: TopicSet;
  /** The client has named one scalable topic. */
  readonly isScalable?: boolean;
}

/** A producer's or consumer's part in one topic. It outlives moves of the topic. */
export interface Route {
  readonly topic: TopicName;
  attach(owner: TopicOwner, create: boolean, isAdmitted: boolean): Promise<void>;
  close(isClean: boolean): void;
}

export interface RoutesUser<R> {
  /** Whether losing one topic ends all. */
  readonly needsEveryTopic: boolean;
  /** The other topics are attached only after the first has accepted the client. */
  readonly waitsForFirstTopic?: boolean;
  /** For a client that queues for the first topic: resolves when it has access. Opening does not wait for that. */
  readonly firstTopicGranted?: Promise<void> | undefined;
  /** `isLate`: the topic has appeared after the client connected. */
  routeTo(topic: TopicName, isLate: boolean): R;
  ended(ending: Ending): void;
  removed?(route: R): void;
  /** The set lists such a topic only for a time, and tells whether it was pruned or deleted with its scalable topic. */
  isSegment?(topic: TopicName): boolean;
}

export interface Opening {
  readonly create: boolean;
  /** How long to wait for a topic that is changing owners. */
  readonly patienceMs: number;
  /** See `AtOwnerOptions`. For a single topic only. */
  readonly likelyOwner?: string | undefined;
  isOver?(): boolean;
}

/** Keeps one route attached to each topic of a set, while topics move, appear and are deleted. */
export class Routes<R extends Route> {
  /** The partitions of a topic are in order. */
  all: readonly R[] = [];
  readonly #options: RoutesOptions;
  readonly #user: RoutesUser<R>;
  #watch: Watch | undefined;
  /** True at first: changes wait until the initial routes are attached. */
  #isRefreshing = true;
  #isChanged = false;
  #isClosed = false;

  constructor(options: RoutesOptions, user: RoutesUser<R>) {
    this.#options = options;
    this.#user = user;
  }

  /** Attaches every route or none. Without `ownerAt`, resolves with the owner's id if that is another broker. */
  async open(how: Opening): Promise<string | undefined> {
    const { spread } = this.#options;
    const { waitsForFirstTopic, firstTopicGranted } = this.#user;
    const create = how.create && spread?.topics.isOpen !== true;
    this.#watch = spread?.topics.watch(() => this.#changed());
    try {
      if (spread === undefined && firstTopicGranted === undefined) {
        const route = this.#user.routeTo(this.#options.topic, false);
        this.all = [route];
        return await this.#attach(route, how);
      }
      const routes = this.#add(spread === undefined ? [this.#options.topic] : await spread.topics.list(), false);
      const elsewhere = await this.#attachAll(waitsForFirstTopic ? routes.slice(0, 1) : routes, { ...how, create });
      if (firstTopicGranted !== undefined) this.#afterGrant(() => this.#attachAll(routes.slice(1), { create, patienceMs: movePatienceMs }));
      else if (waitsForFirstTopic) await this.#attachAll(routes.slice(1), { ...how, create });
      void this.#refresh();
      return elsewhere;
    } catch (error) {
      this.close(true);
      throw error;
    }
  }

  /** A route has lost its producer or consumer. */
  lost(route: R, ending: Ending): void {
    if (this.#isClosed || !this.all.includes(route)) return;
    const isDeleted = ending.kind === 'topicDeleted' || ending.kind === 'subscriptionDeleted';
    if (ending.kind === 'moved') this.#reattach(route).catch((error: unknown) => this.fail(error));
    else if (isDeleted && !this.#user.needsEveryTopic) this.#drop(route, ending);
    else this.#end(ending);
  }

  /** Detaches a route until the set lists its topic again. */
  suspend(route: R): void {
    if (this.#isClosed || !this.all.includes(route)) return;
    this.#remove(route);
    this.#changed();
  }

  close(isClean: boolean): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#watch?.stop();
    for (const route of this.all) route.close(isClean);
  }

  /** Adds all missing routes at once, so that a producer never sees a partition count that the topic did not have. */
  #add(names: readonly TopicName[], isLate: boolean): readonly R[] {
    if (this.#isClosed) return [];
    const missing = new Map(names.map((name) => [name.full, name]));
    for (const { topic } of this.all) missing.delete(topic.full);
    const added = Array.from(missing.values(), (name) => this.#user.routeTo(name, isLate));
    this.all = [...this.all, ...added];
    return added;
  }

  #leaveSegments(listed: readonly TopicName[]): void {
    const segments = this.all.filter(({ topic }) => this.#user.isSegment?.(topic));
    const kept = new Set(segments.length === 0 ? [] : listed.map(({ full }) => full));
    for (const route of segments) if (!kept.has(route.topic.full)) this.#remove(route);
  }

  #remove(route: R): void {
    this.all = this.all.filter((other) => other !== route);
    route.close(true);
    this.#user.removed?.(route);
  }

  #drop(route: R, ending: Ending): void {
    const isTopicDeleted = ending.kind === 'topicDeleted';
    const topics = this.#options.spread?.topics;
    if (isTopicDeleted && this.#user.isSegment?.(route.topic)) {
      this.#remove(route);
      this.#changed();
      return;
    }
    if (this.all.length === 1 && !(isTopicDeleted && topics?.isOpen)) {
      this.#end(ending);
      return;
    }
    this.#remove(route);
    // The topic may exist again by now, or its broker may not have heard of it yet.
    if (isTopicDeleted) void this.#refreshLater();
    else if (!topics?.isMultiTopic) void this.#endAfterDeletions(ending);
  }

  /**
   * A consumer never rejoins a partition that has lost its subscription. It stays while the deletion spreads to the others,
   * because only a partition that disconnects a consumer refuses to recreate the subscription.
   */
  async #endAfterDeletions(ending: Ending): Promise<void> {
    const { length } = this.all;
    await this.#options.clock.sleep(deletionGapMaxMs);
    if (this.all.length >= length) this.#end(ending);
  }

  #end(ending: Ending): void {
    if (this.#isClosed) return;
    this.#user.ended(ending);
    this.close(true);
  }

  fail(error: unknown): void {
    const { logger, topic } = this.#options;
    const isExpected = error instanceof DaybookError || error instanceof Refused;
    if (!isExpected) logger.error({ error, topic: topic.full }, 'a session could not be attached to its topic');
    this.#end({ kind: 'serviceRestart', reason: isExpected ? error.message : `Topic ${topic.full} cannot be served: connect again` });
  }

  #changed(): void {
    this.#isChanged = true;
    if (!this.#isRefreshing) void this.#refresh();
  }

  async #refresh(): Promise<void> {
    this.#isRefreshing = true;
    while (this.#isChanged && !this.#isClosed) {
      this.#isChanged = false;
      try {
        const names = (await this.#options.spread?.topics.list()) ?? [];
        const added = this.#add(names, true);
        if (this.all.length === 0 && !this.#options.spread?.topics.isOpen) this.#end(topicDeleted(this.#options.topic));
        const attach = (): Promise<unknown> =>
          Promise.all(added.map((route) => this.#reattach(route).catch((error: unknown) => this.#notAdded(route, error))));
        if (this.#user.firstTopicGranted === undefined) await attach();
        else this.#afterGrant(attach);
        // Only now, so that a consumer always holds its place on some segment.
        this.#leaveSegments(names);
      } catch (error) {
        // The routes of a deleted topic report that themselves.
        if (!topicErrors.NOT_FOUND.is(error)) this.#refreshFailed(error);
      }
    }
    this.#isRefreshing = false;
  }

  #notAdded(route: R, error: unknown): void {
    if (this.#user.needsEveryTopic) {
      this.fail(error);
      return;
    }
    this.#remove(route);
    this.#refreshFailed(error);
  }

  #refreshFailed(error: unknown): void {
    if (error instanceof DaybookError && error.retry === 'later') void this.#refreshLater();
    else this.fail(error);
  }

  async #refreshLater(): Promise<void> {
    await this.#options.clock.sleep(refreshAgainMs);
    this.#changed();
  }

  async #reattach(route: R): Promise<void> {
    try {
      const elsewhere = await this.#attach(route, { create: false, patienceMs: movePatienceMs }, true);
      if (elsewhere !== undefined) this.#end({ kind: 'moved', reason: `Topic ${route.topic.full} is served by another broker now: connect again` });
    } catch (error) {
      if (!topicErrors.NOT_FOUND.is(error) && !(error instanceof Refused && error.status === 404)) throw error;
      // A restore replaces an empty topic with a partitioned one.
      const replacement = await this.#options.broker.partitionedTopics.find(route.topic);
      if (replacement?.isDeleting === false) this.#end({ kind: 'moved', reason: `Topic ${route.topic.full} is partitioned now: connect again` });
      else this.lost(route, topicDeleted(route.topic));
    }
  }

  #afterGrant(attach: () => Promise<unknown>): void {
    this.#user.firstTopicGranted?.then(attach).catch((error: unknown) => this.fail(error));
  }

  async #attachAll(routes: readonly R[], how: Opening): Promise<string | undefined> {
    let elsewhere: string | undefined;
    await forEachOf(routes, Math.min(routes.length, attachingAtOnceMax), async (route) => {
      elsewhere = await this.#attach(route, how);
    });
    return elsewhere;
  }

  /** A new client is refused at once if its name or place is taken. One that moves waits for it. */
  async #attach(route: R, how: Opening, isAdmitted = false): Promise<string | undefined> {
    const { broker, clock, ownerAt } = this.#options;
    const { create, patienceMs, likelyOwner } = how;
    const { topic } = route;
    const passes = (error: unknown): boolean => (error instanceof Refused ? error.status === 503 : isPassing(error, { withPlaces: !create }));
    const isOver = (): boolean => this.#isClosed || how.isOver?.() === true;
    // A non-persistent topic does not exist on its next owner.
    const atPeer =
      ownerAt && (async (brokerId: string) => route.attach(await ownerAt(brokerId), create || topic.domain !== 'persistent', isAdmitted));
    const done = await atOwner(
      { broker, clock, topic, patienceMs, passes, isOver, likelyOwner },
      () => route.attach(new LocalOwner(this.#options), create, isAdmitted),
      atPeer,
    );
    return done.kind === 'elsewhere' ? done.brokerId : undefined;
  }
}
