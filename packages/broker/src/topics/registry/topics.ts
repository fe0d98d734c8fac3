import { paths, type Watch } from '@daybook/metadata';
import { managedLedgerName, parseTopicName, partitionedTopicOf, type TopicName } from '@daybook/proto';
import { DaybookError } from '@daybook/runtime';
import { inSlices, KeyedSlots, takeTurn } from '@daybook/runtime/internal';
import { heartbeatBroker } from '../../cluster/ownership/lookup.ts';
import { cuttingOverKey } from '../../cluster/policies/auto-creation.ts';
import { LiveRecords } from '../../cluster/policies/live-records.ts';
import { MessageRate } from '../../cluster/policies/message-rate.ts';
import type { LogSource } from '../../common/contract/backups.ts';
import type { Topics } from '../../common/contract/broker.ts';
import type { TopicRef } from '../../common/contract/calls.ts';
import type { DeadLetterPublisher } from '../../common/contract/dead-letters.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { partitionIndexes, sortedNames } from '../../common/contract/topic-groups.ts';
import { isCoordinatorTopic, transactionErrors } from '../../common/contract/transactions.ts';
import { allOf } from '../../common/contract/watches.ts';
import { hasDeadLetterName, possibleSourcesOf } from '../../common/payloads/letter-format.ts';
import { attemptEach } from '../../common/rules/attempt-each.ts';
import { ClusterDeadLetterPublisher, LocalDeadLetterPublisher } from '../../features/dead-letters/dead-letter-publisher.ts';
import { holdDeadLetters } from '../../features/dead-letters/dead-letter-topic.ts';
import type { RecoveredParticipant } from '../../features/transactions/participant-recovery.ts';
import { recoverParticipant, transactionsKey } from '../../features/transactions/participant-recovery.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { newRecordCache } from '../../storage/records/record-log.ts';
import { FigureFailures } from '../base/figure-failures.ts';
import { GroupRates } from '../base/group-rates.ts';
import { namedKey, sourcesIn, userProperties } from '../base/log-properties.ts';
import type { SharedPolicies } from '../base/own-policies.ts';
import { SiblingFilters } from '../base/sibling-filters.ts';
import type { LosableTopic, TopicHost } from '../base/topic-host.ts';
import { type Creation, CreationRules, checkNotCuttingOver } from '../partitions/creation-rules.ts';
import { NonPersistentTopic } from '../topic/non-persistent-topic.ts';
import { PersistentTopic } from '../topic/persistent-topic.ts';
import type { Topic } from '../topic/topic.ts';
import { IdleBacklogs } from '../upkeep/idle-backlogs.ts';
import { BundledTopics } from './bundled-topics.ts';
import { Handover, type HandoverParts } from './handover.ts';
import { InterruptedDeletions } from './interrupted-deletions.ts';
import { laterTopics } from './later-topics.ts';
import { Preloading } from './preloading.ts';
import type { ServedTopicsParts } from './served-topics-parts.ts';
import { checkIncarnation, refTo, withIdentity } from './topic-identities.ts';
import { TopicListing } from './topic-listing.ts';

interface OpenRequest {
  name: TopicName;
  creation: Creation;
  /** Of a topic that is new. */
  properties?: ReadonlyMap<string, string>;
  /** Who causes an automatic creation. */
  caller?: Caller | undefined;
  /** No client has requested the topic yet, so the load takes none of the clients' slots. */
  isPreload?: boolean;
}

/** A deletion at the topic's owner. */
interface TopicDeletion {
  readonly force: boolean;
  readonly incarnation?: string | undefined;
  /** Runs in the turn that closes the topic, which must be loaded, and throws to keep it. */
  readonly check?: ((topic: Topic) => void) | undefined;
}

type CheckedRequest = OpenRequest & { isNew: boolean; epoch: number };
type RecoveredTopic = { recovered: RecoveredParticipant | undefined; shared: SharedPolicies | undefined };

type OpeningEntry = { at: 'opening'; opened: Promise<Topic>; bundle: string | undefined };
type ServedEntry = { at: 'served'; topic: Topic; bundle: string | undefined };
/** opening -> served -> ending (then it leaves the map). One per topic, so that whatever happens to a topic happens one after the other. */
type Entry = OpeningEntry | ServedEntry | { at: 'ending'; ended: Promise<void>; bundle: string | undefined; topic?: Topic };

/** For each tenant, so that one that opens many topics at once delays neither the event loop nor the others' loads. */
const openingSlots = { slotsMax: 64, holdMaxMs: 1000 };
const openingCpuMs = 1;

/** The topics this broker serves. */
export class ServedTopics implements Topics {
  readonly #parts: ServedTopicsParts;
  readonly #host: TopicHost;
  readonly #entries = new BundledTopics<Entry>();
  readonly listing: TopicListing;
  readonly creation: CreationRules;
  readonly #opening: KeyedSlots;
  readonly #openingAhead: KeyedSlots;
  readonly deletions: InterruptedDeletions;
  readonly #live: LiveRecords;
  readonly #groupRates: GroupRates;
  /** Of topics that are not loaded. */
  readonly idleBacklogs: IdleBacklogs;
  readonly figures: FigureFailures;
  readonly handover: Handover;
  readonly #preloading: Preloading;
  /** Stores dead letters and redriven messages in the topics of this broker. */
  readonly letterbox: DeadLetterPublisher;
  /** Called when a topic has been unloaded, deleted or lost, and its counters are final. */
  onEnded: ((topic: Topic) => void) | undefined;
  /** For a topic that was loaded, this follows `onEnded`. */
  onDeleted: ((name: TopicName) => void) | undefined;
  /** Counts the sessions lost: a topic that was being opened in an earlier one is not served. */
  #epoch = 0;
  #isClosed = false;

  constructor(parts: ServedTopicsParts) {
    this.#parts = parts;
    const { clock } = parts;
    this.letterbox = new LocalDeadLetterPublisher({
      clock,
      isAuthorizing: parts.isAuthorizing,
      load: (name, { create }) => this.#load(name, create ? 'for-dead-letters' : 'never', undefined),
    });
    const letterbox = new ClusterDeadLetterPublisher(parts);
    const live = new LiveRecords({ ...parts, pathOf: paths.namespace, read: parts.policies });
    this.#live = live;
    this.#groupRates = new GroupRates(parts, (group) => live.tellAgain(({ resource_group_name: name }) => name === group));
    this.figures = new FigureFailures(parts);
    this.#host = {
      ...parts,
      figures: this.figures,
      others: parts,
      siblingFilters: new SiblingFilters(parts),
      mayBeDeadLetters: (topic, role) => this.#mayBeDeadLetters(topic, role),
      recordCache: newRecordCache(),
      letterbox,
      get brokerPolicies() {
        return parts.brokerPolicies();
      },
      publishRate: parts.publishRate && new MessageRate(clock, 'Broker', parts.publishRate),
      dispatchRate: parts.dispatchRate && new MessageRate(clock, 'Broker', parts.dispatchRate),
      groupRate: (name) => this.#groupRates.of(name),
      accountOf: (tenant) => parts.quotas.account(tenant),
      followPolicies: (namespaceName, listener) => live.follow(namespaceName, listener),
      lost: (topic, error) => this.#lost(topic, error),
      hasSchema: async (topic) => (await parts.schemas.find(topic)) !== undefined,
    };
    this.listing = new TopicListing(parts);
    this.creation = new CreationRules(parts, (tenant) => this.servedOf(tenant));
    this.#opening = new KeyedSlots(clock, openingSlots);
    this.#openingAhead = new KeyedSlots(clock, { ...openingSlots, slotsMax: 512 });
    this.deletions = new InterruptedDeletions(parts, {
      entryOf: (name) => this.#entries.get(name.full),
      underWay: (name) => this.#underWay(name),
      delete: (name, incarnation) => this.delete(name, { force: true, incarnation }),
      end: (name, bundle, work) => this.#end(name.full, bundle, () => work().then(() => this.#releaseUnused(bundle, name.full))),
    });
    this.idleBacklogs = new IdleBacklogs(parts);
    this.#preloading = new Preloading({
      unloadedBeside: (name) => this.own(name.namespaceName, this.bundleOf(name)),
      isLeftOpen: async (name) => !this.#entries.has(name.full) && parts.ledgers.isLeftOpen(managedLedgerName(name)),
      holds: (lease) => !this.#isClosed && parts.ownership.holds(lease),
      load: async (name) => this.#entries.has(name.full) || this.#open({ name, creation: 'never', isPreload: true }),
    });
    this.handover = new Handover({
      ownership: parts.ownership,
      idleBacklogs: this.idleBacklogs,
      unloadIf: this.#unloadIf.bind(this),
      isLoaded: (name) => this.isLoaded(name),
      unused: () => this.served().flatMap(({ name, connectionsCount }) => (connectionsCount === 0 ? name : [])),
      // A topic that is being opened may not know its bundle yet.
      namesIn: (path) => [...this.#entries].flatMap(([full, { bundle = path }]) => (bundle === path ? full : [])),
    });
  }

  load(name: TopicName, options: { create: boolean }, caller?: Caller): Promise<Topic> {
    return this.#load(name, options.create ? 'automatic' : 'never', caller);
  }

  /** Rejects with `TOPIC_NOT_FOUND` if the topic is missing, or is another incarnation. */
  async loadExisting(ref: TopicRef): Promise<Topic> {
    const topic = await this.#load(ref.name, 'never', undefined);
    await checkIncarnation(this.#parts, ref);
    return topic;
  }

  /** The topic if it is being unloaded, or has just been. */
  ending(name: TopicName): Topic | undefined {
    const entry = this.#entries.get(name.full);
    return entry?.at === 'ending' ? entry.topic : undefined;
  }

  /** Names the incarnation that exists now, or rejects with `TOPIC_NOT_FOUND`. */
  refTo(name: TopicName): Promise<TopicRef> {
    return refTo(this.#parts, name);
  }

  /** The logs that this topic or partition was restored from. It need not be loaded here. */
  async sourcesOf(name: TopicName): Promise<LogSource[]> {
    return sourcesIn((await this.#parts.ledgers.properties(managedLedgerName(name))) ?? new Map());
  }

  async #load(name: TopicName, creation: Creation, caller: Caller | undefined): Promise<Topic> {
    for (;;) {
      const entry = this.#entries.get(name.full);
      // The caller that opens the topic resumes first, so an exclusive producer keeps its place before one that waits.
      if (entry === undefined) return await this.#open({ name, creation, caller });
      if (entry.at === 'served') return entry.topic;
      if (entry.at === 'ending') {
        this.#parts.ownership.checkNotMoving(name, entry.bundle);
        await entry.ended;
        continue;
      }
      try {
        return await entry.opened;
      } catch (error) {
        // Whoever began it did not want a new topic, or nothing but a new one.
        const isOfAnother = topicErrors.EXISTS.is(error) || (creation !== 'never' && topicErrors.NOT_FOUND.is(error));
        if (!isOfAnother) throw error;
      }
    }
  }

  async #mayBeDeadLetters(name: TopicName, role: string): Promise<boolean> {
    if ((await this.#parts.consumesIn?.(name.namespaceName, role)) !== false) return true;
    for (const source of possibleSourcesOf(name)) if ((await this.exists(source)) || (await this.creation.isPartitioned(source))) return true;
    return false;
  }

  bundleOf(name: TopicName): string {
    return this.#parts.ownership.bundleOf(name);
  }

  isLoaded(name: TopicName): boolean {
    return this.loadedAs(name) !== undefined;
  }

  loadedAs(name: TopicName): Topic | undefined {
    const entry = this.#entries.get(name.full);
    return entry?.at === 'served' ? entry.topic : undefined;
  }

  /** Those with a log. */
  loaded(): readonly PersistentTopic[] {
    return this.served().filter((topic) => topic instanceof PersistentTopic);
  }

  /** Loaded here, in no order. */
  served(): readonly Topic[] {
    return servedIn(this.#entries.values());
  }

  servedOf(tenant: string): readonly Topic[] {
    return servedIn(this.#entries.ofTenant(tenant));
  }

  /** Full names of the namespace's non-persistent topics that this broker serves, sorted: nobody else knows them. */
  live(namespaceName: string): string[] {
    const topics = this.served().filter(({ name }) => name.domain === 'non-persistent' && name.namespaceName === namespaceName);
    return topics.map(({ name }) => name.full).sort();
  }

  /** Creates a topic by name; `TOPIC_EXISTS`. */
  async create(name: TopicName, properties: ReadonlyMap<string, string>): Promise<void> {
    while (this.#underWay(name) !== undefined) await this.#underWay(name);
    if (this.#entries.has(name.full)) throw topicErrors.EXISTS();
    this.#parts.tombstones.lift(name.full);
    await this.#open({ name, creation: 'explicit', properties: new Map(userProperties(properties)).set(namedKey, '') });
  }

  /** `TOPIC_NOT_FOUND`; `TOPIC_IN_USE` unless forced (then all sessions end with `topic-deleted`). Refuses automatic creation for a few seconds afterwards. */
  async delete(name: TopicName, { force, incarnation, check }: TopicDeletion, caller?: Caller): Promise<void> {
    const { ledgers, ownership } = this.#parts;
    if (isCoordinatorTopic(name)) throw transactionErrors.COORDINATOR_TOPIC();
    const log = managedLedgerName(name);
    const epoch = this.#epoch;
    if (name.partition !== undefined) await this.#parts.partitioned.migratePolicies(partitionedTopicOf(name));
    for (;;) {
      while (this.#underWay(name) !== undefined) await this.#underWay(name);
      this.#checkSession(name, epoch);
      const entry = this.#entries.get(name.full);
      if (entry?.at === 'served') {
        if (incarnation !== undefined) await checkIncarnation(this.#parts, { name, incarnation });
        if (this.#entries.get(name.full) !== entry) continue;
        check?.(entry.topic);
        return this.#deleteServed(entry, force, caller);
      }
      if (check !== undefined) throw topicErrors.UNAVAILABLE(name.full, 'it has just been unloaded');
      // Before the claim, as in `#checkOpening`.
      if (!(await ledgers.exists(log))) throw topicErrors.NOT_FOUND(name.full);
      const lease = await ownership.claim(name);
      this.#checkSession(name, epoch);
      if (this.#entries.has(name.full) || (lease !== undefined && !ownership.holds(lease))) continue;
      const bundle = lease?.bundle ?? '';
      return this.#end(name.full, bundle, async () => {
        try {
          // Until here another broker may have deleted or recreated it.
          await checkIncarnation(this.#parts, { name, incarnation });
          if (!(await ledgers.exists(log))) throw topicErrors.NOT_FOUND(name.full);
          await ledgers.delete(log, lease?.store);
          this.onDeleted?.(name);
        } finally {
          await this.#releaseUnused(bundle, name.full);
        }
      });
    }
  }

  /** One that was found unused in this very turn. */
  async deleteUnused(topic: Topic): Promise<boolean> {
    const entry = this.#entries.get(topic.name.full);
    if (entry?.at !== 'served' || entry.topic !== topic) return false;
    await this.#deleteServed(entry, false, undefined);
    return true;
  }

  /** Sessions get `unloaded`; the topic's state is made durable; the ownership is given up. `TOPIC_NOT_FOUND`. */
  async unload(name: TopicName, caller?: Caller): Promise<void> {
    const wasLoaded = await this.#unloadIf(name, () => true, caller);
    if (!wasLoaded && !(await this.exists(name))) throw topicErrors.NOT_FOUND(name.full);
    if (wasLoaded && name.domain === 'persistent') void this.idleBacklogs.read(name);
  }

  async #unloadIf(...[name, isMeant, caller]: Parameters<HandoverParts['unloadIf']>): Promise<boolean> {
    while (this.#underWay(name) !== undefined) await this.#underWay(name);
    const entry = this.#entries.get(name.full);
    if (entry?.at !== 'served' || !isMeant({ bundle: entry.bundle, isUsed: entry.topic.connectionsCount > 0 })) return false;
    await this.#end(name.full, entry.bundle, () => entry.topic.unload().then(() => this.#releaseUnused(entry.bundle, name.full)));
    this.#parts.logger.info({ topic: name.full, caller: caller?.address }, 'topic unloaded');
    return true;
  }

  /** Full names of all topics of a namespace, sorted, from the metadata: any broker can answer. */
  list(namespaceName: string): Promise<string[]> {
    return this.listing.withGroups(namespaceName, (groups, { clock, owner }) => inSlices(clock, owner, sortedNames(groups)));
  }

  /** Calls when a namespace may have other topics. */
  watch(namespaceName: string, changed: () => void): Watch {
    const { store } = this.#parts;
    return allOf([paths.topicsOfNamespace(namespaceName), paths.partitionedTopics(namespaceName)].map((path) => store.watch(path, changed)));
  }

  /** Those with more to compact than their policies want. */
  compactDue(): void {
    for (const { compaction, effectivePolicies: policies, isSealed } of this.loaded()) {
      const threshold = Number(policies?.compaction_threshold ?? 0);
      // A sealed segment will never reach the threshold.
      if (threshold > 0 && compaction.bytesSince >= (isSealed ? 1 : threshold) && compaction.status.status !== 'RUNNING') compaction.start();
    }
  }

  /** The broker's settings have changed. */
  settingsChanged(): void {
    this.#live.tellAgain();
  }

  /** Resolves once the loaded topics of a namespace have its stored policies. */
  refreshPolicies(namespaceName: string): Promise<void> {
    return this.#live.refresh(namespaceName);
  }

  quotasChanged(tenant: string): void {
    this.#live.tellAgain((_, namespaceName) => namespaceName.startsWith(`${tenant}/`));
  }

  /** Completes splits whose unload did not arrive. Other brokers can already claim the new bundles. */
  async unloadSplitBundles(): Promise<void> {
    const obsolete = this.#parts.ownership.obsoleteBundles((namespaceName) => this.#live.known(namespaceName));
    await attemptEach(obsolete, ({ namespaceName, range }) => this.handover.unload(namespaceName, range));
  }

  /** Of all topics of a namespace, or of one of its bundles, those that this broker serves, or would. */
  async own(namespaceName: string, bundle?: string): Promise<TopicName[]> {
    const { ownership, clock } = this.#parts;
    const all = await this.list(namespaceName);
    const own: TopicName[] = [];
    for (let from = 0; from < all.length; from += 500) {
      const names = all.slice(from, from + 500).map((full) => parseTopicName(full));
      await takeTurn(clock, (names[0] as TopicName).tenant, 1);
      own.push(...(await ownership.own(names)).filter((name) => bundle === undefined || ownership.bundleOf(name) === bundle));
    }
    return own;
  }

  /** The full names of those topics that lack a durable subscription, and were created after another of them got it. */
  laterThan(subscription: string, names: readonly TopicName[]): Promise<ReadonlySet<string>> {
    return laterTopics(this.#parts, subscription, names);
  }

  async exists(name: TopicName): Promise<boolean> {
    if (this.isLoaded(name)) return true;
    // Of a non-persistent topic there is no log: it exists while it is served.
    return name.partition === undefined ? this.#parts.ledgers.exists(managedLedgerName(name)) : this.#isPartition(name);
  }

  /** Whether a partitioned topic says so: a log may be there or not. */
  async #isPartition(name: TopicName): Promise<boolean> {
    const topic = await this.#parts.partitioned.find(partitionedTopicOf(name));
    if (topic === undefined || topic.isDeleting) return false;
    const index = name.partition ?? 0;
    return topic.layout === undefined ? index < topic.partitions : partitionIndexes(topic).includes(index);
  }

  /** The metadata session is lost: nothing is ours any more. Sessions end now; logs are closed behind their back, and fencing does the rest. */
  abandonAll(error: Error): void {
    this.#epoch++;
    this.idleBacklogs.forgetAll();
    for (const entry of this.#entries.values()) {
      if (entry.at === 'served') this.#lost(entry.topic, error);
    }
  }

  /** A bundle belongs to another broker now: the same for its topics. */
  abandon(bundle: string): void {
    for (const entry of this.#entries.values()) {
      if (entry.at === 'served' && entry.bundle === bundle)
        this.#lost(entry.topic, topicErrors.OWNED_ELSEWHERE(entry.topic.name.full, 'another broker'));
    }
  }

  /** Unloads everything; nothing is loaded any more. Each bundle is free for others as soon as its own topics are closed, whatever the rest still waits for. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#groupRates.close();
    const warn = (full: string, error: unknown): void => this.#parts.logger.warn({ topic: full, error }, 'a topic did not close cleanly');
    const work = [...this.#entries].map(([full]) => this.#unloadIf(parseTopicName(full), () => true).catch((error) => warn(full, error)));
    await Promise.all(work);
  }

  /**
   * What is happening to a topic, to be waited for; undefined when nothing is. Ask again after waiting, and act in the same turn: of all who have waited only one
   * comes first.
   */
  #underWay({ full }: TopicName): Promise<unknown> | undefined {
    const entry = this.#entries.get(full);
    if (entry?.at === 'ending') return entry.ended;
    return entry?.at === 'opening' ? entry.opened.catch(() => {}) : undefined;
  }

  #open(request: OpenRequest): Promise<Topic> {
    const { name } = request;
    if (this.#isClosed) throw topicErrors.UNAVAILABLE(name.full, 'this broker is shutting down');
    const opened = Promise.resolve().then(() => this.#openNow(request, entry));
    const entry: OpeningEntry = { at: 'opening', opened, bundle: undefined };
    this.#entries.set(name.full, entry);
    return opened;
  }

  async #openNow(request: OpenRequest, entry: OpeningEntry): Promise<Topic> {
    const { name } = request;
    const epoch = this.#epoch;
    const serve = async (isNew: boolean): Promise<Topic> => {
      const topic = await this.#openTopic({ ...request, isNew, epoch }, entry);
      this.#entries.set(name.full, { at: 'served', topic, bundle: entry.bundle });
      this.idleBacklogs.forget(name.full);
      return topic;
    };
    // A new topic holds no slot while it waits for its limits. Its namespace may be deleted meanwhile.
    const create = (): Promise<Topic> => this.#inSlot(request, () => this.creation.checkNamespace(name).then(() => serve(true)));
    try {
      const existing = await this.#inSlot(request, async () => ((await this.#checkOpening(request)) ? undefined : serve(false)));
      return existing ?? (await (heartbeatBroker(name) === undefined ? this.creation.admit(name, 1, create, request.caller) : serve(true)));
    } catch (error) {
      this.#entries.delete(name.full);
      throw asUnavailable(name, error);
    }
  }

  /** After a session loss, another broker may have served, deleted or recreated the topic. */
  #checkSession(name: TopicName, epoch: number): void {
    if (epoch !== this.#epoch) throw topicErrors.UNAVAILABLE(name.full, 'the metadata session was lost');
  }

  #inSlot<T>({ name, isPreload }: OpenRequest, work: () => Promise<T>): Promise<T> {
    const refuse = (): Promise<T> => Promise.reject(topicErrors.UNAVAILABLE(name.full, 'this broker is shutting down'));
    return (isPreload ? this.#openingAhead : this.#opening).run(name.tenant, async () => {
      await takeTurn(this.#parts.clock, name.tenant, openingCpuMs);
      return await (this.#isClosed ? refuse() : work());
    });
  }

  /** Returns whether the topic is new. It runs before the claim, so that a request for a missing topic leaves nothing behind. */
  async #checkOpening({ name, creation, caller }: OpenRequest): Promise<boolean> {
    const isNew = name.partition === undefined && !(await this.#parts.ledgers.exists(managedLedgerName(name)));
    if (name.partition !== undefined && !(await this.#isPartition(name))) throw topicErrors.NOT_FOUND(name.full);
    if (isNew) await this.creation.check(name, creation, caller);
    else if (creation === 'explicit') throw topicErrors.EXISTS();
    return isNew;
  }

  async #openTopic({ name, creation, properties = new Map(), caller, isNew, epoch }: CheckedRequest, entry: OpeningEntry): Promise<Topic> {
    const { ledgers, ownership, clock, logger } = this.#parts;
    const startMs = clock.monoMs();
    const lease = await ownership.claim(name);
    this.#entries.assign(name.full, entry, lease?.bundle ?? '');
    const auditCreation = (): void => {
      if (isNew && caller !== undefined) this.#parts.audit?.created({ caller, action: 'create-topic', target: { topic: name.full } });
    };
    if (name.domain === 'non-persistent') {
      auditCreation();
      return new NonPersistentTopic(this.#host, name, properties);
    }
    const policies = this.#live.known(name.namespaceName) ?? (await this.#parts.policies(name.namespaceName)) ?? {};
    // A partition's log is created on first use.
    if (policies[cuttingOverKey] && creation === 'automatic' && !(await ledgers.exists(managedLedgerName(name)))) checkNotCuttingOver(name, policies);
    const options = { ...this.#parts.ledgerOptions(policies), hashRange: await this.#parts.partitioned.hashRangeOf(name) };
    // Opening would fence the next owner, or recreate a topic that it has deleted.
    this.#checkSession(name, epoch);
    const log = await ledgers.open(managedLedgerName(name), options, withIdentity(this.#parts, name, properties), lease?.store);
    const prepare = async (): Promise<RecoveredTopic> => {
      if (isNew && (await this.creation.isPartitioned(name))) {
        await log.delete();
        throw topicErrors.IS_PARTITIONED(name.full);
      }
      auditCreation();
      return this.#recover(name, log);
    };
    const { recovered, shared } = await prepare().catch(async (error: unknown) => {
      // The next load would reuse an open log, even in a later metadata session.
      await log.close();
      throw error;
    });
    if (epoch !== this.#epoch || lease?.hasEnded || this.#isClosed) {
      await Promise.allSettled([log.close(), recovered?.stateLog.log.close()]);
      throw topicErrors.UNAVAILABLE(name.full, this.#isClosed ? 'this broker is shutting down' : 'this broker lost its bundle');
    }
    logger.info({ topic: name.full, tookMs: Math.round(clock.monoMs() - startMs) }, 'topic loaded');
    if (!isNew && lease !== undefined) this.#preloading.loaded(name, lease, clock.monoMs());
    return new PersistentTopic(this.#host, name, log, recovered, shared);
  }

  async #recover(name: TopicName, log: ManagedLedger): Promise<RecoveredTopic> {
    // The retention policy is not known yet.
    log.keepAfter = log.beforeFirst;
    if (hasDeadLetterName(name)) await holdDeadLetters(log);
    const shared = await this.#parts.partitioned.sharedPoliciesOf(name);
    return { shared, recovered: log.properties.has(transactionsKey) ? await recoverParticipant(this.#host, log) : undefined };
  }

  async #deleteServed({ topic, bundle }: ServedEntry, force: boolean, caller: Caller | undefined): Promise<void> {
    const { full } = topic.name;
    const count = topic.connectionsCount;
    if (count > 0) {
      if (!force) throw topicErrors.IN_USE(count);
      this.#parts.tombstones.add(full);
    }
    await this.#end(full, bundle, async () => {
      await topic.delete();
      // For a persistent topic, the deletion of its log does this.
      if (topic instanceof NonPersistentTopic) await this.#parts.forget(topic.name);
      await this.#releaseUnused(bundle, full);
    });
    this.onDeleted?.(topic.name);
    this.#parts.logger.info({ topic: full, caller: caller?.address }, 'topic deleted');
  }

  #lost(topic: LosableTopic, error: Error): void {
    const { full } = topic.name;
    const entry = this.#entries.get(full);
    if (entry?.at !== 'served' || entry.topic !== topic) return;
    this.#parts.logger.warn({ topic: full, error }, 'topic released');
    this.#end(full, entry.bundle, () => topic.abandon(error)).catch((failure: unknown) =>
      this.#parts.logger.debug({ topic: full, error: failure }, 'the log of a released topic did not close cleanly'),
    );
  }

  /** Runs the end of a topic; whoever wants it meanwhile waits. */
  async #end(full: string, bundle: string | undefined, work: () => Promise<void>): Promise<void> {
    const before = this.#entries.get(full);
    if (before?.at === 'served') this.#parts.quotas.account(before.topic.name.tenant)?.storage?.closing(before.topic);
    const done = work();
    const settle = () => {
      if (this.#entries.get(full) === entry) this.#entries.delete(full);
      if (before?.at === 'served') this.onEnded?.(before.topic);
    };
    this.idleBacklogs.forget(full);
    const entry: Entry = { at: 'ending', ended: done.then(settle, settle), bundle, ...(before?.at === 'served' && { topic: before.topic }) };
    this.#entries.set(full, entry);
    await entry.ended;
    await done;
  }

  /** With its last topic a whole bundle is free to go elsewhere. */
  async #releaseUnused(bundle: string | undefined, except: string): Promise<void> {
    if (bundle === undefined || bundle === '') return;
    if (this.#entries.isNeeded(bundle, except)) this.#entries.leaveBundle(except);
    else await this.#parts.ownership.release(bundle);
  }
}

function servedIn(entries: Iterable<Entry>): Topic[] {
  const topics: Topic[] = [];
  for (const entry of entries) if (entry.at === 'served') topics.push(entry.topic);
  return topics;
}

/** What passes by itself is one thing for those who want a topic: it is unavailable right now. */
function asUnavailable(name: TopicName, error: unknown): unknown {
  if (!(error instanceof DaybookError) || error.retry !== 'later' || /^(TOPIC|TENANT)_/.test(error.code)) return error;
  return topicErrors.UNAVAILABLE(name.full, error.message, { cause: error });
}
