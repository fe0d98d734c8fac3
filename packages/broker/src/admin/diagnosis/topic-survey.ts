import type { TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { eachInSteps, inSlices, takeTurn, within } from '@daybook/runtime/internal';
import { isUsersTopic } from '../../cluster/ownership/lookup.ts';
import { defaultRetention } from '../../cluster/policies/ageing.ts';
import { backlogLimits } from '../../cluster/policies/backlog-quota.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { Survey, SurveyRequest, TopicCondition } from '../../common/contract/diagnosis.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import { deadLetterCursor, isBrokersCursor } from '../../storage/stored-state.ts';
import { beingLoaded } from '../../topics/publish/explain-publishing.ts';
import type { PolicySources } from '../../topics/registry/overdue-topics.ts';
import { topicsWhose } from '../../topics/registry/overdue-topics.ts';
import type { ServedTopics } from '../../topics/registry/topics.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { countBacklog } from '../../topics/topic/persistent-topic-stats.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import { ageExcess, sizeExcess } from '../../topics/upkeep/backlog-quota.ts';
import { type IdleTopic, isDue, totalBacklog } from '../../topics/upkeep/idle-backlogs.ts';
import type { ClusterBookies } from '../bookies/bookie-operations.ts';
import { firstOf } from './findings.ts';
import { placementReason } from './placement-findings.ts';
import { Refreshed } from './refreshed.ts';
import { hasPrivateSubscriptions, slowestOf, type TopicWatch } from './topic-watch.ts';

export interface TopicSurveyParts extends BrokerContext {
  readonly topics: ServedTopics;
  readonly broker: PolicySources & { readonly bookieOperations: Pick<ClusterBookies, 'placementObstacle'> };
}

/** The owner of the diagnosis's sliced jobs, which gets one tenant's share of the CPU. */
export const sliceOwner = 'diagnosis';
/** How long a survey waits for reads that only refine it. */
const refiningMaxMs = 250;
const metadataMaxMs = 1000;
const readAtOnceMax = 16;
const unsubscribedMax = 1000;

/** Describes this broker's topics: the loaded ones from memory, the others from `IdleBacklogs`. */
export class TopicSurvey {
  readonly #parts: TopicSurveyParts;
  readonly #watch: TopicWatch;
  /** Brings the unloaded topics up to date. Its result is the brokers that were live then. */
  readonly #catchUp: Refreshed<string>;
  #caughtUpWith: string | undefined;

  constructor(parts: TopicSurveyParts, watch: TopicWatch) {
    const { clock, topics, stop } = parts;
    this.#parts = parts;
    this.#watch = watch;
    this.#catchUp = new Refreshed(clock, async () => {
      const brokers = (await parts.liveBrokers()).join();
      await topics.idleBacklogs.readChanges(stop, (name) => topics.isLoaded(name));
      return brokers;
    });
  }

  async run(request: SurveyRequest): Promise<Survey> {
    const { clock, topics } = this.#parts;
    const isWanted = ({ name }: { name: TopicName }): boolean => isUsersTopic(name) && request.maySee(name);
    const [isCurrent, agesMs] = await Promise.all([this.#isCurrent(), this.#readAges(isWanted)]);
    const survey: Required<Survey> = {
      subscriptions: [],
      conditions: [],
      unsubscribed: [],
      unreadable: [],
      gaps: isCurrent ? [] : ['its unloaded topics have not all been read yet'],
    };
    const limited: IdleTopic[] = [];
    const unsubscribed: IdleTopic[] = [];
    let staleCount = 0;
    const add = (topic: PersistentTopic | IdleTopic): void => {
      // A topic may have closed since the list was taken.
      if (!isWanted(topic) || ('log' in topic && topic.state === 'closed')) return;
      if ('log' in topic) this.#addLoaded(topic, { survey, request, agesMs });
      else if (!topics.isLoaded(topic.name)) {
        this.#addIdle(topic, survey, request);
        if (topic.failure !== undefined) staleCount++;
        if (totalBacklog(topic.subscriptions) > 0 || (topic.unsubscribed ?? topic.policies) !== undefined) limited.push(topic);
        if (topic.waiting === 'known' && topic.deadLetters === undefined) unsubscribed.push(topic);
      }
    };
    const all = [...topics.loaded(), ...topics.idleBacklogs.all()];
    await inSlices(clock, sliceOwner, eachInSteps(all, 100, topics.figures.each(add)));
    const addFailures = (topic: Topic | IdleTopic): unknown => isWanted(topic) && this.#addFailures(topic, survey, request);
    await inSlices(clock, sliceOwner, eachInSteps([...topics.served(), ...topics.idleBacklogs.all()], 500, addFailures));
    if (staleCount > 0) survey.gaps.push(`${staleCount} of its unloaded topics cannot be read`);
    const privateTopics = new Set<string>();
    const excesses = await within(clock, metadataMaxMs, this.#idleRefusals(limited, privateTopics, request)).catch(() => undefined);
    if (excesses === undefined) survey.gaps.push('the backlog quotas of its unloaded topics cannot be read');
    const growing = await within(clock, metadataMaxMs, this.#idleUnsubscribed(unsubscribed)).catch(() => undefined);
    if (growing === undefined) survey.gaps.push('the retention of its unloaded topics cannot be read');
    const largest = firstOf(survey.unsubscribed.concat(growing ?? []), unsubscribedMax, (a, b) => b.bytes - a.bytes);
    const subscriptions = survey.subscriptions.map((one) => (privateTopics.has(one.topic) ? { ...one, unattendedMs: undefined } : one));
    return {
      ...survey,
      subscriptions,
      conditions: survey.conditions.concat(excesses ?? []),
      unsubscribed: await inSlices(clock, sliceOwner, largest),
    };
  }

  /** Whether the unloaded topics are known. They change hands whenever a broker comes or goes. */
  async #isCurrent(): Promise<boolean> {
    const { clock, topics, liveBrokers } = this.#parts;
    const brokers = (await within(clock, metadataMaxMs, liveBrokers()).catch(() => undefined))?.join();
    if (brokers === undefined) return false;
    const isOutdated = brokers !== this.#caughtUpWith || !topics.idleBacklogs.isComplete;
    this.#caughtUpWith = await this.#catchUp.get(isOutdated ? 2 * refiningMaxMs : refiningMaxMs, { isOutdated });
    return brokers === this.#caughtUpWith && topics.idleBacklogs.isComplete;
  }

  /** Reads the oldest message of each backlog whose mark has moved, for a limited time. A busy cursor moves on at once, so its age is returned. */
  async #readAges(isWanted: (topic: PersistentTopic) => boolean): Promise<ReadonlyMap<Cursor, number>> {
    const { clock, topics } = this.#parts;
    const unknown: [PersistentTopic, Cursor][] = [];
    const collect = (topic: PersistentTopic): void => {
      for (const cursor of topic.log.cursors.values()) {
        const isShown = cursor.name === deadLetterCursor || !isBrokersCursor(cursor.name);
        if (isShown && topic.oldest.known(cursor) === undefined && cursor.backlog > 0 && isWanted(topic)) unknown.push([topic, cursor]);
      }
    };
    await inSlices(clock, sliceOwner, eachInSteps(topics.loaded(), 200, topics.figures.each(collect)));
    // Those that were never read come first, so that busy subscriptions cannot starve them.
    const isNew = ([{ oldest }, cursor]: [PersistentTopic, Cursor]): boolean => oldest.lastKnown(cursor) === undefined;
    const agesMs = new Map<Cursor, number>();
    let isInTime = true;
    const reading = forEachOf([...unknown.filter(isNew), ...unknown.filter((one) => !isNew(one))], readAtOnceMax, async ([topic, cursor]) => {
      if (!isInTime) throw new Error('out of time');
      await takeTurn(clock, sliceOwner, 0.1);
      const [times] = await Promise.allSettled([topic.oldest.read(cursor), countBacklog(topic, cursor, () => isInTime)]);
      if (times.status === 'fulfilled' && times.value !== undefined) agesMs.set(cursor, Math.max(0, clock.wallMs() - times.value.dueMs));
    });
    await within(clock, refiningMaxMs, reading).catch(() => undefined);
    isInTime = false;
    return agesMs;
  }

  #addLoaded(
    topic: PersistentTopic,
    { survey, request, agesMs }: { survey: Survey; request: SurveyRequest; agesMs: ReadonlyMap<Cursor, number> },
  ): void {
    for (const subscription of topic.subscriptions.listDurable()) {
      const { cursor, name } = subscription;
      if (!request.maySee(topic.name, name)) continue;
      const surveyed = this.#parts.topics.figures.attempt(topic, () => this.#watch.subscription(topic, subscription), name);
      if (surveyed === undefined) continue;
      if (request.purpose === 'problems' && surveyed.backlog === 0) continue;
      survey.subscriptions.push(surveyed.ageMs === undefined && agesMs.has(cursor) ? { ...surveyed, ageMs: agesMs.get(cursor) } : surveyed);
    }
    for (const { backlog, markDelete } of topic.subscriptions.waiting.backlogs)
      if (backlog > 0) survey.unsubscribed.push({ topic: topic.name.full, bytes: topic.log.bytesAfter(markDelete) });
    survey.conditions.push(
      ...this.#watch.conditions(topic),
      ...this.#watch.replicators(topic, request.isSuperuser === true),
      ...this.#watch.snapshots(topic),
      ...this.#misplaced(topic.name, topic.policies, topic.effectivePolicies ?? {}, request),
    );
  }

  #addFailures(topic: Topic | IdleTopic, { unreadable }: Required<Survey>, request: SurveyRequest): void {
    const { clock, topics } = this.#parts;
    const idle = 'failure' in topic && topic.failure !== undefined ? [{ ...topic.failure, subscription: undefined, isLoaded: false }] : [];
    for (const { subscription, isLoaded, cause, sinceMs } of [...topics.figures.of(topic).map((one) => ({ ...one, isLoaded: true })), ...idle])
      if (request.maySee(topic.name, subscription))
        unreadable.push({ topic: topic.name.full, subscription, isLoaded, cause, forMs: clock.monoMs() - sinceMs });
  }

  /** Only for a topic with a `persistence` of its own. The others are covered by the check of their namespace. */
  #misplaced({ full }: TopicName, own: Readonly<Policies>, effective: Readonly<Policies>, { isSuperuser = false }: SurveyRequest): TopicCondition[] {
    const obstacle = own.persistence === undefined ? undefined : this.#parts.broker.bookieOperations.placementObstacle(effective);
    return obstacle === undefined ? [] : [{ kind: 'failing-writes', topic: full, forMs: null, reason: placementReason(obstacle, isSuperuser) }];
  }

  #addIdle({ name, subscriptions, deadLetters, isLoading }: IdleTopic, survey: Survey, request: SurveyRequest): void {
    for (const one of subscriptions) {
      const { name: subscription, backlog, oldestMs, isOfUser } = one;
      if ((request.purpose === 'problems' && backlog === 0) || !request.maySee(name, subscription)) continue;
      const ageMs = this.#ageOf(oldestMs);
      const unattendedMs = isDue(one) && deadLetters === undefined && !isOfUser ? (ageMs ?? null) : undefined;
      survey.subscriptions.push({
        topic: name.full,
        subscription,
        isLoaded: false,
        backlog,
        delayedCount: one.delayedCount || undefined,
        consumers: 0,
        rateIn: 0,
        ackRate: 0,
        ageMs,
        unattendedMs,
      });
    }
    if (isLoading) survey.conditions.push({ kind: 'failing-writes', topic: name.full, forMs: null, reason: beingLoaded({ properties: new Map() }) });
    if (deadLetters === undefined) return;
    const forMs = this.#ageOf(deadLetters.oldestMs) ?? null;
    survey.conditions.push({ kind: 'dead-letters', topic: name.full, forMs, count: deadLetters.backlog, isBeingHandled: false });
  }

  /** Of the largest unloaded topics with waiting messages, those that have no retention. */
  async #idleUnsubscribed(topics: readonly IdleTopic[]): Promise<Survey['unsubscribed']> {
    const { broker, clock } = this.#parts;
    const bytesOf = ({ space }: IdleTopic): number => space?.bytes ?? 0;
    const largest = await inSlices(
      clock,
      sliceOwner,
      firstOf(topics, unsubscribedMax, (a, b) => bytesOf(b) - bytesOf(a)),
    );
    const growing = await topicsWhose(
      broker,
      { clock, owner: sliceOwner },
      largest,
      (_, effective) => effective.retention_policies === defaultRetention,
    );
    return growing.map((topic) => ({ topic: topic.name.full, bytes: bytesOf(topic) }));
  }

  /** The policies that would stop the next producer of an unloaded topic. Also collects the topics with private subscriptions. */
  async #idleRefusals(topics: readonly IdleTopic[], privateTopics: Set<string>, request: SurveyRequest): Promise<TopicCondition[]> {
    const { broker, clock } = this.#parts;
    const found: TopicCondition[] = [];
    await topicsWhose(broker, { clock, owner: sliceOwner }, topics, ({ name, subscriptions, unsubscribed }, effective, levels) => {
      found.push(...this.#misplaced(name, levels.topic, effective, request));
      if (hasPrivateSubscriptions(levels.namespace)) privateTopics.add(name.full);
      const limits = backlogLimits(effective);
      const waiting = unsubscribed !== undefined && effective.retention_policies === defaultRetention ? [{ ...unsubscribed, name: undefined }] : [];
      const backlogs = [...subscriptions.filter(({ backlog }) => backlog > 0), ...waiting];
      const { name: slowest, bytes = 0 } = slowestOf(backlogs) ?? {};
      const ageMs = backlogs.reduce((most, { oldestMs }) => Math.max(most, this.#ageOf(oldestMs) ?? 0), 0);
      const excess = (bytes > 0 && bytes >= limits.bytes ? sizeExcess(limits, bytes) : undefined) ?? ageExcess(limits, ageMs);
      if (excess !== undefined)
        found.push({ kind: 'backlog-quota', topic: name.full, forMs: null, excess, retention: levels.topic.retention_policies, slowest });
      return excess !== undefined;
    });
    return found;
  }

  #ageOf(storedAtMs: number | undefined): number | undefined {
    return storedAtMs === undefined ? undefined : Math.max(0, this.#parts.clock.wallMs() - storedAtMs);
  }
}
