import { decodeMessage, type Position, parseTopicName, partitionedTopicOf, type TopicName } from '@daybook/proto';
import { OneAtATime } from '@daybook/runtime/internal';
import type { Action, BrokerCalls, ClientCalls, LoadedTopicCalls, Step, TopicCalls } from '../../common/contract/admin-calls.ts';
import { type CallRequest, dispatch, type Requester, type TopicRef } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { isUsedBy, recordRole } from '../../features/subscriptions/base/subscription-roles.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { namespaceMetrics, ownRows } from '../diagnosis/topic-rows.ts';
import { viewerOf } from '../diagnosis/viewer.ts';
import { InboxService } from '../scan/inbox-service.ts';
import { applyAction, applyNamespaceStep, applyStep, checkAction } from './actions.ts';
import { type AdminParts, callerOf } from './admin-parts.ts';
import { deleteIfConsumed, prepareDeletion } from './consumed-deletion.ts';
import { deletePartitionedHere } from './deletions.ts';
import type { ClusterErasure } from './erasure.ts';
import { findKeys } from './find-keys.ts';
import { checkTag } from './incarnation-tags.ts';
import { loadedTopicCalls } from './loaded-topic-calls.ts';
import { checkConsumed, checkLoss } from './loss-checks.ts';
import { checkNamespace } from './namespace-operations.ts';

export type AdminServiceParts = AdminParts & { readonly broker: { readonly erasure: ClusterErasure } };

/** The receiving end of the services `topic` and `broker`. */
export class AdminService {
  readonly #parts: AdminServiceParts;
  readonly #turns = new OneAtATime();
  readonly #inboxes: InboxService;

  constructor(parts: AdminServiceParts) {
    this.#parts = parts;
    this.#inboxes = new InboxService({ clock: parts.clock, memory: parts.broker.memory, accounts: parts.broker.accounts }, parts.stop);
  }

  async serveTopic(request: CallRequest<'topic'>): Promise<unknown> {
    const ref = { name: parseTopicName(request.topic), incarnation: request.incarnation };
    const calls: Partial<TopicCalls> = this.#topicCalls(ref, request);
    if (request.name in calls) return dispatch(calls, request);
    const topic = await this.#parts.broker.topics.loadExisting(ref);
    return dispatch<Partial<TopicCalls>>(loadedTopicCalls(this.#parts, topic, callerOf(request), this.#inboxes), request);
  }

  async serveBroker(request: CallRequest<'broker'>, clientCalls: ClientCalls | undefined): Promise<unknown> {
    return dispatch<Partial<BrokerCalls>>({ ...this.#brokerCalls(callerOf(request)), ...clientCalls }, request);
  }

  #topicCalls(ref: TopicRef, requester: Requester): Omit<TopicCalls, keyof LoadedTopicCalls> {
    const { topics } = this.#parts.broker;
    const caller = callerOf(requester);
    const cursorOf = async (name: string): Promise<Cursor | undefined> =>
      ((await topics.loadExisting(ref)) as PersistentTopic).subscriptions.find(name)?.cursor;
    return {
      check: async ({ action }) => checkAction((await topics.loadExisting(ref)) as PersistentTopic, action),
      apply: async ({ action, step }) => {
        if (step !== undefined) return this.#applyStep(ref.name, action, step, caller);
        if (action.kind === 'subscribe' && ref.name.domain !== 'persistent') throw topicErrors.ONLY_BY_CLIENTS();
        if (action.kind === 'unsubscribe' && action.tag !== undefined) return this.#unsubscribeTagged(ref, action);
        const mayCreate = action.kind === 'subscribe' && ref.incarnation === undefined;
        const topic = await (mayCreate ? topics.load(ref.name, { create: true }, caller) : topics.loadExisting(ref));
        await checkLoss(topic, action);
        return applyAction(topic, action, caller);
      },
      connectionsCount: async ({ ifConsumed }) => {
        const topic = await topics.loadExisting(ref);
        if (ifConsumed) checkConsumed(topic);
        return topic.connectionsCount + ('publishing' in topic ? topic.publishing.producers.replicators.size : 0);
      },
      isUsedBy: async ({ subscription, roles }) => {
        const cursor = await cursorOf(subscription);
        return (cursor && isUsedBy(cursor, roles)) ?? null;
      },
      recordUse: async ({ subscription, role }) => {
        const cursor = await cursorOf(subscription);
        if (cursor !== undefined) recordRole(cursor, role);
      },
      lastSequenceIds: async () => {
        const ids = await (await topics.loadExisting(ref)).storage.lastSequenceIds();
        return Object.fromEntries(Array.from(ids, ([producerName, id]) => [producerName, String(id)]));
      },
      delete: async ({ force, ifConsumed }) => {
        if (ifConsumed) await topics.loadExisting(ref);
        return topics.delete(ref.name, { force, incarnation: ref.incarnation, check: ifConsumed ? checkConsumed : undefined }, caller);
      },
      storedSends: async (resends) => ((await topics.loadExisting(ref)) as PersistentTopic).publishing.storedSends(resends),
      findKeys: (question) => findKeys(this.#parts.broker, ref, question),
      applyMarked: async ({ action, mark }) => applyNamespaceStep((await topics.loadExisting(ref)) as PersistentTopic, action, mark, caller),
      unload: () => topics.unload(ref.name, caller),
      findLetters: async ({ sender, wanted, cancels }) => [...(await topics.letterbox.arrived(ref.name, sender, new Set(wanted), { cancels }))],
      storeLetters: ({ sender, positions, entries }) => {
        const letters = positions.map((position, at) => ({ position, message: decodeMessage(Buffer.from(entries[at] as string, 'base64')) }));
        return topics.letterbox.send(ref.name, sender, letters);
      },
      prepareDeletion: (deletion) => prepareDeletion(this.#parts, ref, deletion, requester),
      deletePartitioned: ({ force, ifConsumed }) =>
        ifConsumed
          ? this.#turns.run(ref.name.full, () => deleteIfConsumed(this.#parts, ref, force, requester))
          : deletePartitionedHere(this.#parts, ref, force, requester),
    };
  }

  async #unsubscribeTagged(ref: TopicRef, action: Extract<Action, { kind: 'unsubscribe' }>): Promise<null> {
    const topic = (await this.#parts.broker.topics.loadExisting(ref)) as PersistentTopic;
    const mark = await checkAction(topic, action);
    checkTag(action.tag, `Subscription ${action.subscription}`, ref, [mark]);
    topic.assertOpen();
    await topic.subscriptions.delete(action.subscription, action.isForced, mark[2]);
    return null;
  }

  /** The record is read after the load, so a step never reaches a recreated topic. Several brokers may send the same one. */
  #applyStep(name: TopicName, action: Action, { operationId, mark }: Step, caller: Caller): Promise<Position | null> {
    const { topics, partitionedTopics } = this.#parts.broker;
    return this.#turns.run(name.full, async () => {
      const topic = (await topics.load(name, { create: false }, caller)) as PersistentTopic;
      if ((await partitionedTopics.find(partitionedTopicOf(name)))?.operationId === operationId)
        await applyStep(topic, action, mark, { caller, random: this.#parts.random });
      topic.assertOpen();
      return topic.log.terminatedAt ?? null;
    });
  }

  #brokerCalls(caller: Caller): Omit<BrokerCalls, keyof ClientCalls> {
    const { broker, clock } = this.#parts;
    const { topics, partitionedTopics, quotas, replication, diagnosis } = broker;
    return {
      survey: async ({ purpose, identity }) => {
        const { isSuperuser, may } = await viewerOf(broker, clock, identity);
        return diagnosis.survey({ purpose, isSuperuser, maySee: (topic, name) => may(name === undefined ? 'topic user' : 'consumer', topic, name) });
      },
      history: (body) => diagnosis.history(body.topics?.map((full) => parseTopicName(full))),
      namespaceMetrics: () => namespaceMetrics(topics, clock),
      topicRows: (wanted) => ownRows(broker, clock, wanted),
      liveTopics: async ({ namespaceName }) => topics.live(namespaceName),
      async tellPositions() {
        const withReaders = topics.loaded().filter(({ subscriptions }) => subscriptions.readers.count > 0);
        await Promise.all(withReaders.map(({ subscriptions }) => subscriptions.readers.tellPositions()));
      },
      refreshPolicies: ({ topic }) => partitionedTopics.refreshPolicies(parseTopicName(topic)),
      applyClusters: ({ namespaceName, topic }) => replication.applyLists(namespaceName, topic === undefined ? undefined : parseTopicName(topic)),
      usage: ({ tenant }) => quotas.brokerUsage(tenant),
      unload: ({ namespaceName, bundle }) => topics.handover.unload(namespaceName, bundle, caller),
      sweep: (request) => broker.erasure.sweep(request),
      checkNamespace: (change) => checkNamespace(this.#parts, change, caller),
    };
  }
}
