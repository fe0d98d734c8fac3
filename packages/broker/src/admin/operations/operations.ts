import { deleteKey, paths } from '@daybook/metadata';
import { type Position, parseTopicName, partitionOf, type TopicName } from '@daybook/proto';
import { uuid } from '@daybook/runtime';
import { OneAtATime } from '@daybook/runtime/internal';
import { isTransient } from '../../cluster/calls/cluster-calls.ts';
import { createRecord, readRecord } from '../../cluster/policies/records.ts';
import type { Action, Mark } from '../../common/contract/admin-calls.ts';
import type { PartitionedTopic } from '../../common/contract/broker.ts';
import { type Outcome, type Requester, resultsOf, type TopicRef } from '../../common/contract/calls.ts';
import { isLimitReached, topicErrors } from '../../common/contract/errors.ts';
import { partitionRefs } from '../../common/contract/topic-groups.ts';
import { attemptEach } from '../../common/rules/attempt-each.ts';
import { isGrowth } from '../../topics/partitions/partition-growth.ts';
import type { AdminParts } from './admin-parts.ts';
import { checkTag, requireTags } from './incarnation-tags.ts';
import { NamespaceOperations, type NamespacePlan } from './namespace-operations.ts';
import { isAlreadyDone, settled } from './outcomes.ts';
import { checkWholeTopic, producerOf, replaced, withLock } from './producer-termination.ts';

/** An operation that has passed its check. Persisted, under its id. */
interface Plan {
  readonly topic: string;
  readonly action: Action;
  /** Of the partitions that it changes, by index. */
  readonly marks: Readonly<Record<number, Mark>>;
}

type Results = (Position | null)[];

/** How long a split or an operation may stay unfinished before the brokers of its partitions complete it. */
const takeOverMs = { layout: 1000, operation: 3000 };
/** A plan is stored before its operation begins, so one that seems unused is kept for this long. */
const unusedPlanMaxMs = 600_000;
const attemptsMax = 20;
/** A request that waits for longer than this behind others is refused, because its client may have given up. */
const beginMaxMs = 20_000;

/**
 * Runs actions on all partitions or segments of a topic. Every partition is checked first. The plan is then stored, and the topic's
 * record names it until every step has run. So an operation is refused with nothing changed, or is completed by any broker.
 */
export class Operations {
  readonly namespaces: NamespaceOperations;
  readonly #parts: AdminParts;
  readonly #turns = new OneAtATime();
  /** The topics with unfinished work that this broker watches. */
  readonly #watched = new Set<string>();
  /** When this broker first saw each plan, on its monotonic clock. */
  #seenMs = new Map<string, number>();

  constructor(parts: AdminParts) {
    this.#parts = parts;
    this.namespaces = new NamespaceOperations(parts);
  }

  async run(name: TopicName, topic: PartitionedTopic, action: Action, requester: Requester): Promise<Results> {
    const isBlocked = unfinishedIn(topic) !== undefined;
    if (name.domain !== 'persistent' || (freesSpace(action) && isBlocked)) return this.#runUnstored(name, topic, action, requester);
    const deadlineMs = this.#parts.clock.monoMs() + beginMaxMs;
    return this.#turns.run(name.full, async () => {
      for (let attempt = 0; attempt < attemptsMax && this.#parts.clock.monoMs() < deadlineMs; attempt++) {
        const results = await this.#attempt({ name, incarnation: topic.incarnation }, action, requester);
        if (results !== undefined) return results;
      }
      throw topicErrors.UNAVAILABLE(name.full, 'other operations on it keep coming first');
    });
  }

  /** Completes the unfinished operation, split or merge of a topic. Makes a growth start over. Returns the record from then. */
  async complete(name: TopicName): Promise<PartitionedTopic | undefined> {
    const { partitionedTopics, scalableTopics } = this.#parts.broker;
    for (;;) {
      const topic = await partitionedTopics.find(name);
      if (topic === undefined || topic.isDeleting) return undefined;
      if (topic.operationId !== undefined) await this.#resume(name, topic.operationId);
      else if (topic.layout?.pending !== undefined) await scalableTopics.complete(name, { ...topic, layout: topic.layout });
      else return topic;
    }
  }

  /** Runs a split, merge or conversion. Its steps are in the layout, so the plan only names the topic. */
  async changeLayout<T>(name: TopicName, change: () => Promise<T>): Promise<T> {
    const { store, random } = this.#parts;
    const path = paths.operation(uuid(random));
    await createRecord(store, path, { topic: name.full });
    const result = await change().catch(async (error: unknown) => {
      if (!isTransient(error)) await deleteKey(store, path);
      throw error;
    });
    await deleteKey(store, path);
    return result;
  }

  /** A partition of the topic is loaded here. Clients load the partitions, so no work that blocks one stays unfinished. */
  notice(name: TopicName, topic: PartitionedTopic): void {
    if (unfinishedIn(topic) !== undefined && !this.#watched.has(name.full)) void this.#takeOver(name);
  }

  /** Completes the operations on topics without clients. Several brokers may do so at once. */
  async completeAll(): Promise<void> {
    const { store, clock, broker } = this.#parts;
    const ids = await store.children(paths.operations);
    this.#seenMs = new Map(ids.map((id) => [id, this.#seenMs.get(id) ?? clock.monoMs()]));
    await attemptEach(this.#seenMs, async ([id, seenMs]) => {
      const plan = await this.#planOf<Plan | NamespacePlan>(id);
      if (plan === undefined) return;
      if ('work' in plan) return this.namespaces.resume(id, plan);
      const name = parseTopicName(plan.topic);
      const topic = await broker.partitionedTopics.find(name);
      if (topic !== undefined && unfinishedIn(topic) !== undefined) await this.complete(name);
      else if (clock.monoMs() - seenMs >= unusedPlanMaxMs) await deleteKey(store, paths.operation(id));
    });
  }

  /** Undefined if the topic has changed since the check. */
  async #attempt({ name, incarnation }: TopicRef, asked: Action, requester: Requester): Promise<Results | undefined> {
    const { store, random, broker } = this.#parts;
    const topic = await this.complete(name);
    if (topic === undefined || topic.incarnation !== incarnation) throw topicErrors.NOT_FOUND(name.full);
    checkWholeTopic(asked, name, topic, broker.features);
    const action = withLock(asked, topic);
    const partitions = partitionRefs(name, topic);
    const outcomes = await broker.cluster.atEach(partitions, requester).call('check', () => ({ action }));
    if (freesSpace(action) && outcomes.some((one) => 'error' in one && mayPass(one.error))) return this.#runUnstored(name, topic, action, requester);
    const checks = settled(outcomes);
    if (action.kind === 'unsubscribe' && action.tag !== undefined) {
      requireTags(name);
      checkTag(action.tag, `Subscription ${action.subscription}`, topic, checks);
    }
    const marks = Object.fromEntries(partitions.flatMap(({ name: { partition } }, at) => (checks[at] ? [[partition, checks[at]]] : [])));
    const plan: Plan = { topic: name.full, action, marks };
    const id = uuid(random);
    await createRecord(store, paths.operation(id), plan);
    if (await broker.partitionedTopics.beginOperation(name, topic, id, action.kind === 'terminate' && action.producer === undefined))
      return settled(await this.#execute(name, id, plan, requester));
    await deleteKey(store, paths.operation(id));
    return undefined;
  }

  /** An interrupted request has to be repeated. */
  async #runUnstored(name: TopicName, topic: PartitionedTopic, action: Action, requester: Requester): Promise<Results> {
    const { cluster, partitionedTopics } = this.#parts.broker;
    const partitions = partitionRefs(name, topic);
    const results = settled(await cluster.atEach(partitions, requester).call('apply', () => ({ action })));
    if (action.kind !== 'subscribe' && action.kind !== 'terminate') return results;
    await partitionedTopics.fenceGrowth(name);
    const grown = await partitionedTopics.find(name);
    if (grown?.incarnation !== topic.incarnation || grown.partitions <= topic.partitions) return results;
    return this.#runUnstored(name, grown, action, requester).catch((error: unknown) => (isAlreadyDone(error) ? results : Promise.reject(error)));
  }

  async #resume(name: TopicName, id: string): Promise<void> {
    const { broker, logger } = this.#parts;
    const plan = await this.#planOf(id);
    if (plan === undefined || (await this.#isStaleExpiry(name, plan))) {
      if (plan !== undefined) logger.warn({ topic: name.full, action: plan.action }, 'abandoned an unfinished operation: repeat the request');
      return broker.partitionedTopics.endOperation(name, id);
    }
    for (const outcome of await this.#execute(name, id, plan, {}))
      if ('error' in outcome && !isAlreadyDone(outcome.error))
        logger.warn({ topic: name.full, error: outcome.error }, 'a partition refused its step');
  }

  /** An inactive subscription may be in use again, so an expiry is checked anew. The next search for inactive ones deletes any rest. */
  async #isStaleExpiry(name: TopicName, { action, marks }: Plan): Promise<boolean> {
    if (action.kind !== 'unsubscribe' || !action.isExpiry) return false;
    const outcomes = await this.#parts.broker.cluster.atEach(markedPartitions(name, marks)).call('check', () => ({ action }));
    return outcomes.some((outcome) => 'error' in outcome && !isAlreadyDone(outcome.error));
  }

  /** Rejects, and leaves the operation unfinished, if a partition is unavailable. */
  async #execute(name: TopicName, operationId: string, { action, marks }: Plan, requester: Requester): Promise<Outcome<Position | null>[]> {
    const { broker } = this.#parts;
    const stepOf = ({ partition }: TopicName) => ({ action, step: { operationId, mark: marks[partition as number] as Mark } });
    const applyAt = async (partitions: TopicRef[]): Promise<Outcome<Position | null>[]> => {
      const outcomes = await broker.cluster.atEach(partitions, requester).call('apply', stepOf);
      resultsOf(outcomes.filter((outcome) => 'error' in outcome && mayPass(outcome.error)));
      return outcomes;
    };
    const lock = producerOf(action)?.lock;
    if (lock !== undefined) {
      // The lock decides: it has either admitted the producer's successor, or will admit none.
      const [first] = await applyAt([{ name: partitionOf(name, lock) }]);
      if (first === undefined || 'error' in first || first.result === null) {
        await broker.partitionedTopics.endOperation(name, operationId);
        return [first !== undefined && 'error' in first ? first : { error: replaced() }];
      }
      await broker.partitionedTopics.terminateLayout(name, operationId);
    }
    const outcomes = await applyAt(markedPartitions(name, marks));
    await broker.partitionedTopics.endOperation(name, operationId);
    return outcomes;
  }

  async #planOf<P = Plan>(id: string): Promise<P | undefined> {
    return (await readRecord(this.#parts.store, paths.operation(id)))?.record as P | undefined;
  }

  async #takeOver(name: TopicName): Promise<void> {
    const { clock, stop, logger, broker } = this.#parts;
    this.#watched.add(name.full);
    for (
      let seen: string | number | undefined;
      !stop.aborted;
      await clock.sleep(takeOverMs[typeof seen === 'string' ? 'operation' : 'layout'], stop)
    ) {
      try {
        const topic = await broker.partitionedTopics.find(name);
        const unfinished = topic && unfinishedIn(topic);
        if (unfinished === undefined) break;
        if (unfinished === seen) await this.complete(name);
        seen = unfinished;
      } catch (error) {
        logger.warn({ topic: name.full, error }, 'cannot complete an operation, split or merge; retrying');
      }
    }
    this.#watched.delete(name.full);
  }
}

/** What a broker may have to complete: the id of an operation, or the epoch of a layout that is changing. */
function unfinishedIn({ operationId, layout, isDeleting }: PartitionedTopic): string | number | undefined {
  return isDeleting || isGrowth(operationId) ? undefined : (operationId ?? (layout?.pending && layout.epoch));
}

function markedPartitions(name: TopicName, marks: Plan['marks']): TopicRef[] {
  return Object.keys(marks).map((index) => ({ name: partitionOf(name, Number(index)) }));
}

/** These actions must also work on full disks, and while another operation cannot end. They then run without a plan. */
function freesSpace({ kind }: Action): boolean {
  return kind === 'truncate' || kind === 'expire';
}

function mayPass(error: unknown): boolean {
  return (isTransient(error) && !isLimitReached(error) && !isAlreadyDone(error)) || topicErrors.UPGRADE_PENDING.is(error);
}
