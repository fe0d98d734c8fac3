import type { Reason, TopicStats } from './answers.ts';

/** The subscriptions whose backlog on some partition reaches a quota that stops the producers. Any one of them keeps them stopped. */
export function subscriptionsOverQuota(stats: TopicStats, publishing: readonly Reason[], nowMs: number): string[] {
  const quotas = publishing.filter(({ code }) => code === 'backlog-quota');
  const all = Object.values(stats.partitions ?? { stats }).flatMap(({ subscriptions }) => Object.entries(subscriptions));
  const over = all.filter(([, { isDurable, msgBacklog, backlogSize, earliestMsgPublishTimeInBacklog: sinceMs = 0 }]) =>
    quotas.some(({ quotaType, limit = Number.POSITIVE_INFINITY }) => {
      const used = quotaType !== 'message_age' ? backlogSize : sinceMs > 0 ? (nowMs - sinceMs) / 1000 : 0;
      return isDurable && msgBacklog > 0 && used >= limit;
    }),
  );
  return [...new Set(over.map(([name]) => name))].sort();
}
