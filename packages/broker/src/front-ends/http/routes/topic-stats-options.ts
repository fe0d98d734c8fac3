import type { TopicStats } from '../../../common/contract/topic-stats.js';
import { flag, type JsonSchema } from '../route.js';

export const statsFlags: Readonly<Record<string, JsonSchema>> = { excludePublishers: flag, excludeConsumers: flag, getEarliestTimeInBacklog: flag };

/** Leaves out what the caller does not want to see (`excludePublishers`, `excludeConsumers`), or has not asked for (`getEarliestTimeInBacklog`). */
export function withoutParts(stats: TopicStats, query: Readonly<Record<string, string | undefined>>): TopicStats {
  const isSet = (name: string) => query[name]?.toLowerCase() === 'true';
  let out = isSet('getEarliestTimeInBacklog') ? stats : withoutTimes(stats);
  if (isSet('excludePublishers')) out = { ...out, publishers: [] };
  if (isSet('excludeConsumers')) out = { ...out, subscriptions: withoutConsumers(out.subscriptions) };
  return out;
}

function withoutTimes(stats: TopicStats): TopicStats {
  const subscriptions = Object.entries(stats.subscriptions).map(([name, one]) => [name, { ...one, earliestMsgPublishTimeInBacklog: 0 }]);
  return { ...stats, earliestMsgPublishTimeInBacklogs: 0, subscriptions: Object.fromEntries(subscriptions) as TopicStats['subscriptions'] };
}

function withoutConsumers(subscriptions: TopicStats['subscriptions']): TopicStats['subscriptions'] {
  return Object.fromEntries(Object.entries(subscriptions).map(([name, stats]) => [name, { ...stats, consumers: [] }]));
}
