import { type Clock, forEachOf, type Logger } from '@daybook/runtime';
import type { ServedTopics } from '../registry/topics.ts';
import type { PersistentTopic } from '../topic/persistent-topic.ts';
import { type SubscriptionBacklog, totalBacklog } from '../upkeep/idle-backlogs.ts';

/** A scrape waits this long for the ages and message counts of backlogs, then uses the last known ages and estimated counts. */
const agesMaxMs = 500;
const readAtOnceMax = 16;

export interface LabelledMetricsOptions {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'warn'>;
  readonly topicsMax: number;
  readonly clusterName: string;
}

export interface RankedTopic {
  readonly topic: string;
  readonly backlog: number;
  readonly loaded?: PersistentTopic;
  /** Empty for a loaded topic. */
  readonly idle: readonly SubscriptionBacklog[];
}

export type Selection = (scrape: object) => {
  /** Loaded persistent topics, and unloaded ones with a backlog, largest backlog first. */
  readonly ranked: readonly RankedTopic[];
  /** The first `topicsMax` of them. */
  readonly reported: readonly RankedTopic[];
  readonly omittedCount: number;
  /** The backlogs of the reported topics' durable subscriptions, read once per scrape. */
  backlogs(): Promise<(readonly [topic: string, subscriptions: readonly SubscriptionBacklog[]])[]>;
};

async function readBacklogs(
  { figures }: ServedTopics,
  reported: readonly RankedTopic[],
  clock: Clock,
): ReturnType<ReturnType<Selection>['backlogs']> {
  const deadlineMs = clock.monoMs() + agesMaxMs;
  await forEachOf(reported, readAtOnceMax, async ({ loaded }) => loaded?.lookAtAges(deadlineMs - clock.monoMs(), { ofAll: true }));
  return reported.flatMap(({ topic, loaded, idle }) => {
    const subscriptions = loaded === undefined ? idle : figures.attempt(loaded, () => durableOf(loaded));
    return subscriptions === undefined ? [] : [[topic, subscriptions] as const];
  });
}

function durableOf({ subscriptions, oldest }: PersistentTopic): SubscriptionBacklog[] {
  return subscriptions
    .list()
    .filter(({ cursor }) => cursor.isDurable)
    .map(({ name, cursor }) => ({
      name,
      backlog: cursor.backlogMessages,
      entriesCount: cursor.backlog,
      oldestMs: oldest.lastKnown(cursor)?.dueMs,
    }));
}

/** Chooses the topics that get series of their own. */
export function selection(topics: ServedTopics, { clock, logger, topicsMax }: LabelledMetricsOptions): Selection {
  // The collectors of one scrape share the ranking.
  const selections = new WeakMap<object, ReturnType<Selection>>();
  let hasWarned = false;
  return (scrape) => {
    const known = selections.get(scrape);
    if (known !== undefined) return known;
    const ranked = largestBacklogFirst(topics);
    const omittedCount = topicsMax === 0 ? 0 : Math.max(0, ranked.length - topicsMax);
    if (omittedCount > 0 && !hasWarned) {
      logger.warn(
        { topicMetricsMax: topicsMax, omittedCount },
        'more topics than topicMetricsMax: /metrics lists only those with the largest backlogs',
      );
    }
    hasWarned = omittedCount > 0;
    const reported = ranked.slice(0, topicsMax);
    let reading: ReturnType<typeof readBacklogs> | undefined;
    const current = { ranked, reported, omittedCount, backlogs: () => (reading ??= readBacklogs(topics, reported, clock)) };
    selections.set(scrape, current);
    return current;
  };
}

function largestBacklogFirst(topics: ServedTopics): RankedTopic[] {
  const all = new Map<string, RankedTopic>();
  for (const [topic, idle] of topics.idleBacklogs.subscriptions()) all.set(topic, { topic, backlog: totalBacklog(idle), idle });
  for (const loaded of topics.loaded()) {
    const topic = loaded.name.full;
    topics.figures.attempt(loaded, () => all.set(topic, { topic, backlog: totalBacklog(durableOf(loaded)), loaded, idle: [] }));
  }
  return [...all.values()].sort((a, b) => b.backlog - a.backlog);
}
