import { comparePositions } from '@daybook/proto';
import type { SubscribeOptions } from '../../common/contract/topic.ts';
import type { MessageFilter } from '../../common/filters/message-filter.ts';
import { awaitsFilterKey, hasUsersFilter, markAsUsers } from '../../features/subscriptions/base/subscription-id.ts';
import { checkFilterChange, type FilterSearch, storeNotes } from '../../features/subscriptions/filter-changes.ts';
import type { Subscription } from '../../features/subscriptions/subscription.ts';
import { imposedFilter, notesWithFilter } from '../../features/subscriptions/subscription-filter.ts';
import { withholding } from '../../features/subscriptions/withheld-messages.ts';
import type { SiblingFilters } from '../base/sibling-filters.ts';
import type { StartsParts } from './subscription-starts.ts';

export interface FilterChangeParts extends Pick<StartsParts, 'name' | 'waiting' | 'expiredOf'> {
  readonly search: FilterSearch;
  readonly siblings: SiblingFilters | undefined;
}

/** Gives a durable subscription the filter of a consumer and its token. Rejects with `TOPIC_FILTER_DISCARDS`. */
export async function changeFilter(
  { name: topic, search, waiting, siblings, expiredOf }: FilterChangeParts,
  subscription: Subscription,
  filter: MessageFilter | undefined,
  options: Pick<SubscribeOptions, 'caller'>,
): Promise<void> {
  const { name, cursor, filter: present } = subscription;
  const { backlog, markDelete } = cursor;
  const change = { filter, imposed: imposedFilter(topic, options) };
  const isNew = cursor.properties.has(awaitsFilterKey);
  const isOfUser = options.caller?.user !== undefined;
  const mayDiscard = isNew || filter?.text === change.imposed?.text;
  if (!mayDiscard && topic.partition !== undefined) await siblings?.check(topic, name, change);
  if (!mayDiscard) await checkFilterChange(search, subscription, change);
  if (isOfUser && present === undefined && !isNew) await waiting.leaving(cursor, []);
  if (isOfUser) markAsUsers(cursor);
  const store = async (): Promise<void> => {
    if (present !== undefined && hasUsersFilter(cursor)) await waiting.widening(search, cursor, present, filter);
    await storeNotes(subscription, notesWithFilter(cursor, filter));
  };
  // The user's own filter is a choice, and has passed the check. So only the token's can withhold.
  const mayWithhold = isOfUser && !isNew;
  await (mayWithhold ? withholding(search, cursor, { present, next: change.imposed }, store) : store());
  // Messages that have come back may have outlived the TTL meanwhile.
  const expired = cursor.backlog > backlog || comparePositions(cursor.markDelete, markDelete) < 0 ? await expiredOf(cursor) : undefined;
  if (expired !== undefined && !subscription.isLoadingView) await subscription.expire(expired);
}
