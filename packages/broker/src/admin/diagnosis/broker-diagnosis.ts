import { type BookieRegistry, bookieRackOf, createLedgerRecords, paths, readBookieRacks } from '@daybook/metadata';
import { readAccessState, readBookieScaling, readPlacementFacts, readRollback } from '@daybook/metadata/internal';
import type { TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { eachInSteps, inSlices, takeTurn } from '@daybook/runtime/internal';
import type { ClockSkew } from '../../cluster/ownership/clock-skew.ts';
import type { Isolation } from '../../cluster/ownership/isolation.ts';
import { isUsersTopic } from '../../cluster/ownership/lookup.ts';
import { readHold } from '../../cluster/policies/deletion-hold.ts';
import { isBeingDeleted } from '../../cluster/policies/deletion-mark.ts';
import { readRecord, unlessCorrupt } from '../../cluster/policies/records.ts';
import type { TenantAccount } from '../../cluster/quotas/tenant-account.ts';
import type { TenantQuotas } from '../../cluster/quotas/tenant-quotas.ts';
import type { ClusterFacts, History, Survey, SurveyRequest } from '../../common/contract/diagnosis.ts';
import type { Reason } from '../../common/contract/explanation.ts';
import { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import { totalBacklog } from '../../topics/upkeep/idle-backlogs.ts';
import type { BackupHistory } from '../backup/backup-history.ts';
import type { NamespaceFacts } from './namespace-findings.ts';
import { Refreshed } from './refreshed.ts';
import { sliceOwner, TopicSurvey, type TopicSurveyParts } from './topic-survey.ts';
import { TopicWatch } from './topic-watch.ts';
import { TrafficHistory } from './traffic-history.ts';

export interface BrokerDiagnosisParts extends TopicSurveyParts {
  readonly registry: BookieRegistry;
  readonly quotas: TenantQuotas;
  readonly isolation: Pick<Isolation, 'allowed'>;
  readonly backups: Pick<BackupHistory, 'last'>;
}

const sampleMs = 10_000;
/** A broker with more topics skips steps, so that sampling takes a bounded share of its time. */
const topicsPerStepMax = 20_000;
/** At 1,440 bytes for each topic, this is 14.4 MB. */
const topicHistory = { stepMs: 30_000, ringsMax: 10_000 };
const quotasMaxMs = 500;
const namespacesMaxMs = 1500;
const namespacesAtOnceMax = 16;
const totalKey = '';

/** Samples this broker's topics in the background, for their history and for the duration of their conditions. */
export class BrokerDiagnosis {
  readonly #parts: BrokerDiagnosisParts;
  readonly #watch: TopicWatch;
  readonly #survey: TopicSurvey;
  readonly #ofBroker = new TrafficHistory({ stepMs: sampleMs, ringsMax: 1 });
  readonly #ofTopics = new TrafficHistory(topicHistory);
  /** By the quotas that they were measured against, so that a change of those takes effect at once. */
  readonly #reached = new WeakMap<TenantAccount['quotas'], Refreshed<readonly Reason[]>>();
  readonly #namespaces: Refreshed<readonly NamespaceFacts[]>;
  readonly #bookieChangesMs = new Map<string, number>();
  /** The last value of each message counter, by its owner. A topic that is loaded again has new counters. */
  readonly #counted = new WeakMap<object, number>();
  #sampledCount = 0;
  #skews: ClusterFacts['skews'] = [];

  constructor(parts: BrokerDiagnosisParts) {
    this.#parts = parts;
    this.#watch = new TopicWatch(parts.clock);
    this.#survey = new TopicSurvey(parts, this.#watch);
    this.#namespaces = new Refreshed(parts.clock, () => this.#readNamespaces());
  }

  /** Runs until `stop` aborts. */
  async run(): Promise<void> {
    const { clock, stop, logger, topics } = this.#parts;
    topics.onEnded = topics.figures.each((topic: Topic) => this.#count(topic));
    topics.onDeleted = ({ full }) => this.#ofTopics.forget(full);
    const bookies = this.#followBookies();
    for (await clock.sleep(1000, stop); !stop.aborted; await clock.sleep(this.#untilSampleMs(), stop)) {
      await inSlices(clock, sliceOwner, this.#sample()).catch((error: unknown) => logger.error({ error }, 'cannot sample the topics'));
    }
    bookies.stop();
  }

  survey(request: SurveyRequest): Promise<Survey> {
    return this.#survey.run(request);
  }

  /** The last hour of the sum over these topics, or over all, as far as this broker served them. */
  history(names?: readonly TopicName[]): Promise<History> {
    return inSlices(this.#parts.clock, sliceOwner, this.#history(names));
  }

  /** The tenants that have quotas. */
  limitedTenants(): string[] {
    return this.#parts.quotas.accounts().map(({ tenant }) => tenant);
  }

  /** The quotas that a tenant has reached; undefined if the first measurement takes too long. */
  async reachedQuotas(tenant: string): Promise<readonly Reason[] | undefined> {
    const { clock, quotas } = this.#parts;
    const limits = quotas.account(tenant)?.quotas;
    if (limits === undefined) return [];
    const reached = this.#reached.getOrInsertComputed(limits, () => new Refreshed(clock, () => quotas.explain(tenant)));
    return reached.get(quotasMaxMs);
  }

  /** Undefined if the first read takes too long. */
  namespaces(): Promise<readonly NamespaceFacts[] | undefined> {
    return this.#namespaces.get(namespacesMaxMs);
  }

  skewMeasured(skewed: readonly ClockSkew[]): void {
    const sinceMs = (peer: string): number => this.#skews.find((known) => known.peer === peer)?.sinceMs ?? this.#parts.clock.wallMs();
    this.#skews = skewed.map((skew) => ({ ...skew, sinceMs: sinceMs(skew.peer) }));
  }

  async clusterFacts(): Promise<ClusterFacts> {
    const { store, backups } = this.#parts;
    const [rollback, lastBackup, releases, repair, zones, scaling, access, hold] = await Promise.all([
      readRollback(store),
      backups.last(),
      this.#releases(),
      this.#repair(),
      this.#zones(),
      readBookieScaling(store),
      readAccessState(store),
      readHold(store),
    ]);
    return {
      rollback: rollback?.why,
      access,
      hold,
      lastBackup,
      releases,
      repair,
      ...zones,
      scaling,
      ownsLedgerMetadata: store.ledgerOwnerId === undefined,
      skews: this.#skews,
      bookieChangesMs: this.#bookieChangesMs,
    };
  }

  async #readNamespaces(): Promise<NamespaceFacts[]> {
    const { broker, topics, isolation, clock, liveBrokers } = this.#parts;
    const brokerIds = await liveBrokers();
    const all: NamespaceFacts[] = [];
    await forEachOf(await broker.directory.namespaceNames(), namespacesAtOnceMax, async (name) => {
      await takeTurn(clock, sliceOwner, 0.05);
      const policies = await broker.directory.namespace(name).catch((error: Error) => {
        unlessCorrupt(error);
        all.push({ name, policies: {}, failure: error.message });
      });
      if (!policies) return;
      const hasNoBroker = brokerIds.length > 0 && (await isolation.allowed(name, brokerIds)).length === 0;
      const left = isBeingDeleted(policies) ? await topics.list(name).catch(() => undefined) : undefined;
      all.push({ name, policies, hasNoBroker, topicsCount: left?.length });
    });
    return all;
  }

  async #zones(): Promise<Pick<ClusterFacts, 'misplaced' | 'withoutZone'>> {
    const { store, registry } = this.#parts;
    const { zones, misplaced } = await readPlacementFacts(store);
    const up = registry.list().map(({ bookieId }) => bookieId);
    const others = up.filter((bookieId) => !Object.hasOwn(zones, bookieId));
    if (others.length === 0 || others.length === up.length) return { misplaced, withoutZone: [] };
    const racks = await readBookieRacks(store).catch(unlessCorrupt);
    return { misplaced, withoutZone: others.filter((bookieId) => !bookieRackOf(racks ?? {}, bookieId)?.rack) };
  }

  async #releases(): Promise<ClusterFacts['releases']> {
    const { store, registry, liveBrokers } = this.#parts;
    const brokers = (await liveBrokers()).map(async (brokerId) => {
      const found = (await readRecord(store, paths.broker(brokerId)))?.record as { brokerVersionString?: string; featureLevel?: number } | undefined;
      return found === undefined ? [] : [{ member: `broker ${brokerId}`, version: found.brokerVersionString, featureLevel: found.featureLevel }];
    });
    // Apache BookKeeper's bookies have no feature level.
    const bookies = registry
      .list()
      .flatMap(({ bookieId, featureLevel }) => (featureLevel === undefined ? [] : [{ member: `bookie ${bookieId}`, featureLevel }]));
    return [...(await Promise.all(brokers)).flat(), ...bookies];
  }

  async #repair(): Promise<ClusterFacts['repair']> {
    const { store } = this.#parts;
    // Loaded on demand: brokers repair nothing.
    const [{ firstMarkedLedger, isOnlyMisplaced }, { readAuditor }] = await Promise.all([
      import('@daybook/ledger/internal'),
      import('@daybook/ledger/repair'),
    ]);
    const [first, auditor, disabled] = await Promise.all([firstMarkedLedger(store), readAuditor(store), store.get(paths.autoRecoveryDisabled)]);
    const record = first && (await createLedgerRecords(store).read(first.ledgerId).catch(unlessCorrupt));
    return {
      state: disabled !== undefined ? 'disabled' : auditor === undefined ? 'absent' : 'running',
      markedAtMs: first?.mark.markedAtMs || undefined,
      ensembleSize: record?.metadata.ensembleSize,
      isOnlyMisplaced: first && isOnlyMisplaced(first),
    };
  }

  #followBookies(): { stop(): void } {
    const { registry, clock } = this.#parts;
    const states = (): Map<string, boolean> => new Map(registry.list().map(({ bookieId, isWritable }) => [bookieId, isWritable]));
    let before = states();
    return registry.onChange(() => {
      const now = states();
      for (const id of [...before.keys(), ...now.keys()]) if (before.get(id) !== now.get(id)) this.#bookieChangesMs.set(id, clock.wallMs());
      before = now;
    });
  }

  #untilSampleMs(): number {
    return Math.ceil(this.#sampledCount / topicsPerStepMax || 1) * sampleMs - (this.#parts.clock.monoMs() % sampleMs);
  }

  #observe(topic: PersistentTopic): void {
    const { figures } = this.#parts.topics;
    if (topic.state !== 'open') return;
    for (const one of topic.subscriptions.listDurable()) figures.attempt(topic, () => this.#watch.subscription(topic, one), one.name);
    this.#watch.conditions(topic);
  }

  *#sample(): Generator<void, void> {
    const { clock, topics } = this.#parts;
    const loaded = topics.loaded();
    this.#sampledCount = loaded.length;
    yield* eachInSteps(
      loaded,
      100,
      topics.figures.each((topic: PersistentTopic) => this.#observe(topic)),
    );
    // Until the unloaded topics are read, the backlog would seem to have dropped.
    if (!topics.idleBacklogs.isComplete) return;
    const nowMs = clock.monoMs();
    const backlogs = yield* this.#measure();
    yield* this.#ofBroker.record(nowMs, totalOf(backlogs));
    yield* this.#ofTopics.record(nowMs, backlogs);
  }

  *#history(names: readonly TopicName[] | undefined): Generator<void, History> {
    if (names === undefined) return yield* this.#ofBroker.read(totalOf(yield* this.#measure()));
    const wanted = new Map(names.map(({ full }) => [full, 0]));
    for (const [full, backlog] of yield* this.#measure(({ full }) => wanted.has(full))) wanted.set(full, backlog);
    return yield* this.#ofTopics.read(wanted);
  }

  /** Counts the topics' new messages, and returns their backlogs. */
  *#measure(isWanted: (name: TopicName) => boolean = isUsersTopic): Generator<void, Map<string, number>> {
    const { topics } = this.#parts;
    const backlogs = new Map<string, number>();
    // Both lists are taken in one turn, so that a topic is in one of them.
    const idle = topics.idleBacklogs.topics();
    const served = topics.served();
    yield* eachInSteps(idle, 500, ({ name, subscriptions }) => isWanted(name) && backlogs.set(name.full, totalBacklog(subscriptions)));
    const measure = (topic: Topic): void => {
      if (!isWanted(topic.name)) return;
      this.#count(topic);
      backlogs.set(topic.name.full, backlogOf(topic));
    };
    yield* eachInSteps(served, 200, topics.figures.each(measure));
    return backlogs;
  }

  /** Adds the messages since the last call to both histories. */
  #count(topic: Topic): void {
    const inCount = this.#increase(topic.inflow, topic.inflow.messagesCount);
    const outCount =
      topic instanceof PersistentTopic
        ? this.#increase(topic.subscriptions, topic.subscriptions.outTotals().messages)
        : topic.subscriptions.reduce((sum, { traffic }) => sum + this.#increase(traffic, traffic.messagesOutCount), 0);
    if (inCount + outCount === 0 || !isUsersTopic(topic.name)) return;
    this.#ofBroker.count(totalKey, inCount, outCount);
    this.#ofTopics.count(topic.name.full, inCount, outCount);
  }

  #increase(owner: object, value: number): number {
    const increase = value - (this.#counted.get(owner) ?? 0);
    if (increase > 0) this.#counted.set(owner, value);
    return increase;
  }
}

function backlogOf(topic: Topic): number {
  if (!(topic instanceof PersistentTopic)) return 0;
  return topic.subscriptions.durableCursors().reduce((sum, cursor) => sum + (cursor.backlog > 0 ? cursor.backlogMessages : 0), 0);
}

function totalOf(backlogs: ReadonlyMap<string, number>): Map<string, number> {
  let total = 0;
  for (const backlog of backlogs.values()) total += backlog;
  return new Map([[totalKey, total]]);
}
