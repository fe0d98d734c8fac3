import type { Action, Keeper } from '../../common/contract/admin-calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { filterIn, filterOf } from '../../features/subscriptions/subscription-filter.ts';
import { checkProperties } from '../../storage/chain/ledger-list.ts';
import { checkOwnId } from '../../topics/base/foreign-ids.ts';
import { passesIn } from '../../topics/base/retention-records.ts';
import { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import type { Topic } from '../../topics/topic/topic.ts';

/** Refuses an action before it creates or changes anything. */
export function checkRequest(action: Action): void {
  if ('properties' in action && action.properties !== undefined) filterIn(new Map(action.properties));
  if (action.kind === 'subscribe')
    checkProperties(
      Array.from(action.properties ?? [], ([key, value]) => ({ key, value })),
      [],
    );
}

/** Rejects if an action would discard unconsumed messages of one topic or partition, although it does not ask for that. */
export async function checkLoss(topic: Topic, action: Action): Promise<void> {
  if (!(topic instanceof PersistentTopic)) return;
  const { log, name, subscriptions } = topic;
  if (action.kind === 'subscribe' && typeof action.initial === 'object') {
    checkOwnId(log, name.full, action.initial.position);
  } else if (action.kind === 'unsubscribe' && action.ifConsumed) {
    subscriptions.applyFilters();
    const { backlog, backlogMessages } = subscriptions.listed(action.subscription).cursor;
    if (backlog > 0) throw topicErrors.UNCONSUMED(`Subscription ${action.subscription} of ${name.full}`, backlogMessages);
  } else if (action.kind === 'annotate' && action.properties !== undefined && !action.mayDiscard) {
    const change = { filter: filterIn(new Map(action.properties)), imposed: filterOf(action.imposedFilter) };
    await subscriptions.checkFilterChange(action.subscription, change);
  }
}

export function checkConsumed(topic: Topic): void {
  const count = topic instanceof PersistentTopic ? topic.storage.unconsumedCount() : 0;
  if (count > 0) throw topicErrors.UNCONSUMED(`Topic ${topic.name.full}`, count);
}

/** Why a deletion of the topic would lose messages, apart from the backlogs. */
export function keepersOf(topic: Topic): Keeper[] {
  if (!(topic instanceof PersistentTopic)) return [];
  const { log, compaction } = topic;
  const { retention } = topic.deletionRules;
  const keepers: Keeper[] = [];
  if (!retention.isDefault && retention.ageMs > 0 && retention.bytes > 0 && log.entriesCount > 0) keepers.push('retention');
  if ((compaction.last?.bytes ?? 0) > 0) keepers.push('compaction');
  if (passesIn(log.properties, 0).some(({ after, upTo, isRequested }) => !isRequested && log.countBetween(after, upTo) > 0))
    keepers.push('unreceived');
  return keepers;
}
