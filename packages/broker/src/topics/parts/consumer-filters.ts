import type { TopicName } from '@daybook/proto';
import type { SubscribeOptions } from '../../common/contract/topic.js';
import type { MessageFilter } from '../../common/filters/message-filter.js';
import { awaitsFilterKey, hasUsersFilter, markAsUsers } from '../../features/subscriptions/base/subscription-id.js';
import { checkFilterChange, type FilterSearch, storeNotes } from '../../features/subscriptions/filter-changes.js';
import type { Subscription } from '../../features/subscriptions/subscription.js';
import { imposedFilter, notesWithFilter } from '../../features/subscriptions/subscription-filter.js';
import { withholding } from '../../features/subscriptions/withheld-messages.js';
import type { SiblingFilters } from '../base/sibling-filters.js';
import type { WaitingMessages } from '../base/waiting-messages.js';

export interface FilterChangeParts {
  readonly topic: TopicName;
  readonly search: FilterSearch;
  readonly waiting: WaitingMessages;
  readonly siblings: SiblingFilters | undefined;
}

/** Gives a durable subscription the filter of a consumer and its token. Rejects with `TOPIC_FILTER_DISCARDS`. */
export async function changeFilter(
  { topic, search, waiting, siblings }: FilterChangeParts,
  subscription: Subscription,
  filter: MessageFilter | undefined,
  options: Pick<SubscribeOptions, 'caller'>,
): Promise<void> {
  const { name, cursor, filter: present } = subscription;
  const change = { filter, imposed: imposedFilter(topic, options) };
  const isNew = cursor.properties.has(awaitsFilterKey);
  const mayDiscard = isNew || filter?.text === change.imposed?.text;
  if (!mayDiscard && topic.partition !== undefined) await siblings?.check(topic, name, change);
  if (!mayDiscard) await checkFilterChange(search, subscription, change);
  const store = (): Promise<void> => storeNotes(subscription, notesWithFilter(cursor, filter));
  // Without its filter, the subscription decides on every message, also on those that the filter has rejected.
  if (filter === undefined && hasUsersFilter(cursor)) await waiting.passOver(search.log.lastConfirmed);
  if (options.caller?.user === undefined) return store();
  if (present === undefined && !isNew) await waiting.leaving(cursor, []);
  markAsUsers(cursor);
  if (isNew || !search.log.mayWrite('retentionCursors')) return store();
  // The user's own filter is a choice, and has passed the check. So only the token's can withhold.
  await withholding(search, cursor, { present, next: change.imposed }, store);
}
