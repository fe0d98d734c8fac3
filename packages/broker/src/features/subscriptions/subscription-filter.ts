import type { Position, TopicName } from '@daybook/proto';
import { authErrors } from '../../common/contract/auth-errors.js';
import { topicErrors } from '../../common/contract/errors.js';
import { rules } from '../../common/contract/gate.js';
import type { SubscribeOptions } from '../../common/contract/topic.js';
import { permissionOf } from '../../common/contract/users.js';
import { filterProperty, type MessageFilter } from '../../common/filters/message-filter.js';
import { parseFilter, storedFilterLimits } from '../../common/filters/parse-filter.js';
import type { Cursor } from '../../storage/managed-ledger-api.js';

/** The filter of a user token. */
export function imposedFilter(topic: TopicName, { caller }: SubscribeOptions): MessageFilter | undefined {
  const permission = caller?.user && permissionOf(caller.user, topic, 'consume');
  // The token was renewed after the request had been checked.
  if (caller?.user !== undefined && permission === undefined) throw authErrors.FORBIDDEN(caller.user.name, rules.consumer);
  return permission?.filter === undefined ? undefined : parseFilter(permission.filter, { limits: storedFilterLimits });
}

/** The filter of a consumer together with that of its token. `none` removes a filter, and undefined leaves it as it is. */
export function wantedFilter(topic: TopicName, options: SubscribeOptions): MessageFilter | 'none' | undefined {
  const { filter: asked, caller } = options;
  const imposed = imposedFilter(topic, options);
  const own = asked?.trim() ? parseFilter(asked) : undefined;
  if (imposed !== undefined && own !== undefined) return imposed.and(own);
  // A user's subscription loses its filter when the token no longer has one.
  return imposed ?? own ?? (asked === undefined && caller?.user === undefined ? undefined : 'none');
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
  return cursor.stats().individuallyDeletedRanges.at(-1)?.upTo ?? cursor.markDelete;
}
