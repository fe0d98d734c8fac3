import type { Position, TopicName } from '@daybook/proto';
import { authErrors } from '../../common/contract/auth-errors.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { rules } from '../../common/contract/gate.ts';
import type { SubscribeOptions } from '../../common/contract/topic.ts';
import { permissionOf } from '../../common/contract/users.ts';
import { filterProperty, type MessageFilter } from '../../common/filters/message-filter.ts';
import { filterOfPermission, parseFilter, storedFilterLimits } from '../../common/filters/parse-filter.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import { latestOf } from '../../storage/position-order.ts';

/** The filter of a user token. */
export function imposedFilter(topic: TopicName, { caller }: Pick<SubscribeOptions, 'caller'>): MessageFilter | undefined {
  const permission = caller?.user && permissionOf(caller.user, topic, 'consume');
  // The token was renewed after the request had been checked.
  if (caller?.user !== undefined && permission === undefined) throw authErrors.FORBIDDEN(caller.user.name, rules.consumer);
  return permission && filterOfPermission(permission);
}

/**
 * Whether the connected consumers are the same user's, with older tokens that impose another filter. Throws `AUTH_REFUSED` if one of them has
 * a newer token or one of the same second, so that the caller's client fetches a new one.
 */
export function supersedes(topic: TopicName, { caller }: SubscribeOptions, connected: readonly Pick<SubscribeOptions, 'caller'>[]): boolean {
  const { issuedAtS = Number.NaN } = caller?.user ?? {};
  const imposed = imposedFilter(topic, { caller })?.text;
  const rivals = connected.filter((other) => other.caller?.role === caller?.role && imposedFilter(topic, other)?.text !== imposed);
  const leadsS = rivals.map((other) => issuedAtS - Number(other.caller?.user?.issuedAtS));
  if (leadsS.some((leadS) => leadS <= 0))
    throw authErrors.REFUSED('a newer token of this user, or one of the same second, has given the subscription another filter');
  return rivals.length === connected.length && leadsS.every((leadS) => leadS > 0);
}

/** The filter of a consumer together with that of its token. `none` removes a filter, and undefined leaves it as it is. */
export function wantedFilter(topic: TopicName, options: Pick<SubscribeOptions, 'caller' | 'filter'>): MessageFilter | 'none' | undefined {
  const { filter: asked, caller } = options;
  const imposed = imposedFilter(topic, options);
  const own = asked?.trim() ? parseFilter(asked) : undefined;
  if (imposed !== undefined && own !== undefined) return imposed.and(own);
  // A user's subscription loses its filter when the token no longer has one.
  return imposed ?? own ?? (asked === undefined && caller?.user === undefined ? undefined : 'none');
}

/** The same for a read that has no stored filter to keep or remove. */
export function readingFilter(topic: TopicName, options: Pick<SubscribeOptions, 'caller' | 'filter'>): MessageFilter | undefined {
  const wanted = wantedFilter(topic, options);
  return wanted === 'none' ? undefined : wanted;
}

/** Whether a consumer asks for a filter or gets one from its token, and whether it is a user's then. */
export function comingFilter(
  topic: TopicName,
  options: Pick<SubscribeOptions, 'caller' | 'filter'>,
): { isFiltered: boolean; isUsersFilter: boolean } {
  const isFiltered = typeof wantedFilter(topic, options) === 'object';
  return { isFiltered, isUsersFilter: isFiltered && options.caller?.user !== undefined };
}

/** Throws `TOPIC_FILTER_INVALID`. */
export function filterIn(notes: ReadonlyMap<string, string>): MessageFilter | undefined {
  return filterOf(notes.get(filterProperty));
}

export function filterOf(text: string | undefined): MessageFilter | undefined {
  return text?.trim() ? parseFilter(text, { limits: storedFilterLimits }) : undefined;
}

/** An earlier release may have stored any text under the name. */
export function storedFilter({ notes }: Cursor): MessageFilter | undefined {
  try {
    return filterIn(notes);
  } catch (error) {
    if (topicErrors.FILTER_INVALID.is(error)) return undefined;
    throw error;
  }
}

export function notesWithFilter({ notes }: Cursor, filter: MessageFilter | undefined): Map<string, string> {
  const changed = new Map(notes);
  if (filter === undefined) changed.delete(filterProperty);
  else changed.set(filterProperty, filter.text);
  return changed;
}

/** About where the previous owner had got to in applying the filter. */
export function sweptUpTo(cursor: Cursor): Position {
  return latestOf(cursor.markDelete, cursor.stats().individuallyDeletedRanges.at(-1)?.upTo, cursor.lastPartialBatch);
}
