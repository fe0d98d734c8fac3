import { deleteKey, paths } from '@daybook/metadata';
import { parseTopicName } from '@daybook/proto';
import { forEachOf, uuid } from '@daybook/runtime';
import { directoryErrors } from '../../cluster/policies/errors.ts';
import { changeRecord, createRecord } from '../../cluster/policies/records.ts';
import type { Action, NamespaceChange, NamespaceStep } from '../../common/contract/admin-calls.ts';
import { type Requester, resultsOf } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { replicatorPrefix } from '../../common/contract/replication.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { checkAction } from './actions.ts';
import type { AdminParts } from './admin-parts.ts';
import { checkDeletable, emptyAndDeleteNamespace, emptyAndDeleteTenant, unlessMissing } from './deletions.ts';

/** Work on a whole namespace or tenant. Repeating it reaches no later message, and no successor of its target. */
type Work = { readonly kind: NamespaceChange['kind']; readonly steps: readonly NamespaceStep[] } | ForcedDeletion;

interface ForcedDeletion {
  readonly kind: 'deleteNamespace' | 'deleteTenant';
  readonly name: string;
  readonly incarnation: string;
}

/** Persisted while `brokerId` serves the request. That is empty once the request has failed, and has left the work to any broker. */
export interface NamespacePlan {
  readonly work: Work;
  readonly brokerId: string;
}

/** A record of the metadata store holds less than 1 MiB. */
const stepsPerPlanMax = 200;
const stepsAtOnceMax = 32;
const leavePauseMs = 5000;

/** Stores the work on a namespace or tenant while it runs, so that another broker completes it if this one dies. */
export class NamespaceOperations {
  readonly #parts: AdminParts;
  readonly #runningIds = new Set<string>();

  constructor(parts: AdminParts) {
    this.#parts = parts;
  }

  /** Every topic is checked first, so a refusal changes nothing. */
  async change(change: NamespaceChange, requester: Requester = {}): Promise<void> {
    const steps = resultsOf(await this.#parts.broker.cluster.everywhere(requester).call('checkNamespace', change)).flat();
    const works: Work[] = [];
    for (let from = 0; from < steps.length; from += stepsPerPlanMax)
      works.push({ kind: change.kind, steps: steps.slice(from, from + stepsPerPlanMax) });
    await this.#run(works, requester);
  }

  /** The plan outlives a failed request, because its target is half deleted by then. */
  async delete(work: ForcedDeletion, requester: Requester): Promise<void> {
    const { store, random, broker, clock, stop } = this.#parts;
    await checkDeletable(this.#parts, work.name);
    const id = uuid(random);
    const path = paths.operation(id);
    const leave = async (): Promise<void> => {
      const disown = (): Promise<boolean> => changeRecord(store, path, (plan) => ({ ...plan, brokerId: '' }));
      while (!stop.aborted && (await disown().catch(() => undefined)) === undefined) await clock.sleep(leavePauseMs, stop);
    };
    this.#runningIds.add(id);
    try {
      await createRecord(store, path, { brokerId: broker.brokerId, work });
      await this.#execute(work, requester, false);
      await deleteKey(store, path);
    } catch (error) {
      if (isGone(error)) await deleteKey(store, path);
      else void leave();
      throw error;
    } finally {
      this.#runningIds.delete(id);
    }
  }

  /** The plans also go when the work fails, because the client then learns of that, and may decide against it. */
  async #run(works: readonly Work[], requester: Requester): Promise<void> {
    const { store, random, broker } = this.#parts;
    const { brokerId } = broker;
    const plans = new Map(works.map((work) => [uuid(random), work]));
    for (const id of plans.keys()) this.#runningIds.add(id);
    try {
      await forEachOf(plans, stepsAtOnceMax, async ([id, work]) => void (await createRecord(store, paths.operation(id), { brokerId, work })));
      for (const work of works) await this.#execute(work, requester, false);
    } finally {
      const removing = forEachOf(plans.keys(), stepsAtOnceMax, async (id) => void (await deleteKey(store, paths.operation(id))));
      await removing.finally(() => {
        for (const id of plans.keys()) this.#runningIds.delete(id);
      });
    }
  }

  /** Completes a plan unless its broker is still at work. */
  async resume(id: string, { work, brokerId }: NamespacePlan): Promise<void> {
    const { store, broker } = this.#parts;
    if (brokerId === broker.brokerId ? this.#runningIds.has(id) : (await broker.liveBrokers()).includes(brokerId)) return;
    // The request may have ended since the plan was read.
    if ((await store.get(paths.operation(id))) === undefined) return;
    await this.#execute(work, {}, true).catch((error: unknown) => {
      if (!isGone(error)) throw error;
    });
    await deleteKey(store, paths.operation(id));
  }

  async #execute(work: Work, requester: Requester, isResumed: boolean): Promise<void> {
    if (!('steps' in work))
      return (work.kind === 'deleteTenant' ? emptyAndDeleteTenant : emptyAndDeleteNamespace)(this.#parts, work.name, work.incarnation, requester);
    await forEachOf(work.steps, stepsAtOnceMax, async ([topic, incarnation, subscription, mark]) => {
      const owner = this.#parts.broker.cluster.at({ name: parseTopicName(topic), incarnation }, requester);
      await owner.call('topic', 'applyMarked', { action: actionOf(work.kind, subscription), mark }).catch((error: unknown) => {
        // A client that still waits learns that it must repeat its request.
        if (!(isResumed && topicErrors.OTHER_INCARNATION.is(error))) unlessMissing(error);
      });
    });
  }
}

/** Checks a change on the topics of this broker, and returns its steps. */
export async function checkNamespace({ broker: { topics } }: AdminParts, change: NamespaceChange, caller: Caller): Promise<NamespaceStep[]> {
  const { kind, subscription } = change;
  const steps: NamespaceStep[] = [];
  for (const name of await topics.own(change.namespaceName, change.bundle)) {
    const topic = (await topics.load(name, { create: false }, caller)) as PersistentTopic;
    const { incarnation = '' } = await topics.refTo(name);
    const names = topic.subscriptionNames.filter((one) => one === (subscription ?? one));
    // A replicator's backlog is cleared only by its name.
    if (kind === 'skip' && subscription?.startsWith(replicatorPrefix) && names.length === 0 && topic.internalStats().reading.has(subscription))
      names.push(subscription);
    for (const one of names) steps.push([name.full, incarnation, one, await checkAction(topic, actionOf(kind, one))]);
  }
  return steps;
}

function isGone(error: unknown): boolean {
  return directoryErrors.NAMESPACE_NOT_FOUND.is(error) || directoryErrors.TENANT_NOT_FOUND.is(error);
}

function actionOf(kind: NamespaceChange['kind'], subscription: string): Action {
  return kind === 'skip' ? { kind, subscription } : { kind, subscription, isForced: false };
}
