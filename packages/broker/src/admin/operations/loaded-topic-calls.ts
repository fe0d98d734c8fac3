import { within } from '@daybook/runtime/internal';
import type { LoadedTopicCalls, StatsOptions } from '../../common/contract/admin-calls.ts';
import type { Reason, TopicExplanation } from '../../common/contract/explanation.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { TopicStats } from '../../common/contract/topic-stats.ts';
import { withReadMemory } from '../../common/memory/message-memory.ts';
import { causeForTenants } from '../../features/replication/replicator-status.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import { persistent } from '../../topics/topic/topic.ts';
import { explainLedger } from '../diagnosis/explain-ledger.ts';
import { internalInfoJson, internalStatsJson, ledgerRecords } from '../diagnosis/internal-stats.ts';
import { historyCalls } from '../scan/history-calls.ts';
import type { InboxService } from '../scan/inbox-service.ts';
import { jobCalls } from '../scan/job-calls.ts';
import { LogScan } from '../scan/log-scan.ts';
import type { AdminParts } from './admin-parts.ts';
import { keepersOf } from './loss-checks.ts';

/** After this time, a message that has not been read has no age, and a backlog of batches is estimated. */
const agesMaxMs = 500;
const refreshMaxMs = 2000;

/** Serves the calls that read or maintain a topic, at its owner. */
export function loadedTopicCalls({ broker, clock }: AdminParts, topic: Topic, caller: Caller, inboxes: InboxService): LoadedTopicCalls {
  const { name } = topic;
  const subject = { topic: name.full, broker: broker.brokerId };
  return {
    ...historyCalls({ clock, memory: broker.memory, accounts: broker.accounts }, topic as PersistentTopic, caller),
    ...inboxes.calls(topic as PersistentTopic, caller),
    ...jobCalls({ clock, memory: broker.memory, accounts: broker.accounts }, topic as PersistentTopic, caller),
    async stats(options) {
      await topic.lookAtAges(agesMaxMs, { ofAll: options.getEarliestTimeInBacklog === true });
      return withoutParts(topic.stats(), options);
    },
    async internalStats({ withMetadata }) {
      const stats = topic.internalStats();
      return internalStatsJson(stats, withMetadata ? await ledgerRecords(broker, stats) : undefined);
    },
    async internalInfo() {
      const stats = topic.internalStats();
      const properties = Object.fromEntries(topic.properties);
      return { ...internalInfoJson(stats, await ledgerRecords(broker, stats), topic.stats().topicCreationTimeStamp), properties };
    },
    async explain({ isSuperuser }) {
      await topic.lookAtAges(agesMaxMs, { ofAll: false });
      const ledgerId = topic.internalStats().log.ledgers.at(-1)?.ledgerId;
      const { publishing, subscriptions, replication } = topic.explain();
      return {
        ...subject,
        publishing: withQuotas(topic, publishing, await broker.quotas.explain(name.tenant)),
        subscriptions,
        replication: replication === undefined || isSuperuser ? replication : forTenants(replication),
        ledger:
          ledgerId === undefined ? undefined : { ledgerId, reasons: explainLedger(ledgerId, await broker.ledgerMetadata(ledgerId), broker.bookies) },
      };
    },
    async explainSubscription({ subscription }) {
      await topic.lookAtAges(agesMaxMs, { ofAll: false });
      const { backlog, reasons } = topic.explainSubscription(subscription);
      const quotas = reasons.some(({ code }) => code === 'no-consumers') ? await broker.quotas.explain(name.tenant) : [];
      return { ...subject, subscription, backlog, reasons: [...reasons, ...quotas.filter(({ quota }) => quota === 'maxConnections')] };
    },
    subscriptions: async () => topic.subscriptionNames,
    async notes({ subscription }) {
      const { properties, isReplicated } = topic.storage.notesOf(subscription);
      return { properties: [...properties], isReplicated };
    },
    bytesFrom: async ({ from }) => topic.bytesFrom(from),
    isFinished: () => (topic as PersistentTopic).policiesApplied().then(() => (topic as PersistentTopic).isFinished),
    unconsumedCount: async () => topic.storage.unconsumedCount(),
    keptBy: async () => keepersOf(topic),
    keySlots: async (question) => (await (topic as PersistentTopic).subscriptions.find(question.subscription)?.keySlots?.answer(question)) ?? 'idle',
    scan(request) {
      const work = { clock, owner: name.tenant, memory: broker.memory.delivering };
      const { log, index } = topic.storage;
      return withReadMemory(broker.memory, name.tenant, () => new LogScan({ log, index, name, work, schemas: broker.schemas }, request).run());
    },
    async policies({ isForChange }) {
      if (isForChange && name.partition !== undefined)
        await within(clock, refreshMaxMs, broker.partitionedTopics.refreshPolicies(name)).catch(() => {});
      return topic.policies;
    },
    async setPolicy({ key, value, expected }) {
      if (value !== undefined || Object.keys({ ...topic.policies, ...expected }).length > 0) await topic.setPolicy(key, value, expected);
    },
    isExemptFromExpiry: async () => topic.storage.deadLetters.isExemptFromExpiry,
    compact: async () => persistent(topic, 'Compaction').compact(caller),
    async trim() {
      await topic.storage.index.prepareTrim();
      await topic.storage.trim();
    },
    offload: (request) => topic.storage.startOffload(request, caller),
    offloadStatus: async () => ({ ...topic.storage.log.offload.status, isEnabled: topic.storage.log.offload.isEnabled }),
    async redrive({ change }) {
      const { deadLetters } = topic.storage;
      if (change !== undefined) await (change === 'cancel' ? deadLetters.cancelRedrive() : deadLetters.redrive(change));
      return deadLetters.status;
    },
  };
}

/** Leaves out what the caller does not want to see, or has not asked for. */
function withoutParts(stats: TopicStats, { excludePublishers, excludeConsumers, getEarliestTimeInBacklog }: StatsOptions): TopicStats {
  const blanks = { ...(!getEarliestTimeInBacklog && { earliestMsgPublishTimeInBacklog: 0 }), ...(excludeConsumers && { consumers: [] }) };
  return {
    ...stats,
    ...(!getEarliestTimeInBacklog && { earliestMsgPublishTimeInBacklogs: 0 }),
    ...(excludePublishers && { publishers: [] }),
    subscriptions: Object.fromEntries(Object.entries(stats.subscriptions).map(([name, one]) => [name, { ...one, ...blanks }])),
  };
}

/** Adds the quotas that the tenant has reached. At `maxStoredBytes`, a persistent topic no longer accepts messages. */
function withQuotas({ name }: Topic, reasons: readonly Reason[], reached: readonly Reason[]): Reason[] {
  const relevant = reached.filter(({ quota }) => name.domain === 'persistent' || quota === 'maxConnections' || quota === 'maxSubscriptions');
  const isRefusing = relevant.some(({ quota }) => quota === 'maxStoredBytes');
  return [...reasons.filter(({ code }) => !isRefusing || (code !== 'taking' && code !== 'no-producers')), ...relevant];
}

function forTenants(replication: NonNullable<TopicExplanation['replication']>): TopicExplanation['replication'] {
  return Object.fromEntries(
    Object.entries(replication).map(([cluster, one]) => [cluster, { ...one, reasons: one.reasons.map((cause) => causeForTenants(cause, cluster)) }]),
  );
}
