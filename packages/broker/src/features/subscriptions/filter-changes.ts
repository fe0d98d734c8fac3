import { topicErrors } from '../../common/contract/errors.js';
import type { Work } from '../../common/contract/work.js';
import type { MessageFilter } from '../../common/filters/message-filter.js';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.js';
import { isPassed } from '../../storage/visibility.js';
import { beginFilterTrial, endFilterTrial, filterTrialStart } from './dispatch/filter-trial.js';
import { type ScreenedEntry, screen } from './dispatch/screening.js';
import type { TopicIndex } from './reading/topic-index.js';
import type { Subscription } from './subscription.js';
import { storedFilter, sweptUpTo } from './subscription-filter.js';

/** The cursor property of a subscription whose first consumer may choose any filter: its creator, or the first one of a replicated copy. Persisted. */
export const awaitsFilterKey = 'daybook.awaitsFilter';

const readLimits = { entriesMax: 500, bytesMax: 1024 * 1024 };

export interface FilterChange {
  readonly filter: MessageFilter | undefined;
  /** The filter of a user token. Its user is not due the messages that it rejects. */
  readonly imposed?: MessageFilter | undefined;
  /** Who is charged for checking the change. */
  readonly user?: string | undefined;
}

/** Rejects with `TOPIC_FILTER_DISCARDS` if the new filter rejects an unacknowledged message that the present one accepts. */
export async function checkFilterChange(
  work: Work,
  log: ManagedLedger,
  index: TopicIndex,
  subscription: Subscription,
  { filter, imposed, user }: FilterChange,
): Promise<void> {
  const { name, cursor, filter: present } = subscription;
  if (filter === undefined || filter.text === present?.text || filter.text === imposed?.text || cursor.properties.has(awaitsFilterKey)) return;
  const dropped = [present, imposed].reduce<MessageFilter>((all, due) => due?.and(all) ?? all, filter.negated());
  for (let after = cursor.markDelete; !subscription.isClosed && log.countBetween(after, log.lastConfirmed) > 0; ) {
    const { entries, upTo } = await index.read(dropped, after, readLimits, user);
    const open = entries.filter(({ position }) => !isPassed(log, cursor, position));
    const screened = await screen(work, dropped, open, false);
    const count = screened.reduce((sum, entry) => sum + matchesCount(cursor, entry), 0);
    if (count > 0) throw topicErrors.FILTER_DISCARDS(name, count);
    after = screened.length < open.length ? (screened.at(-1) as ScreenedEntry).position : upTo;
  }
}

/** Whether {@link checkFilterChange} has found such a message. */
export function isRefused(check: Promise<void>): Promise<boolean> {
  return check.then(
    () => false,
    (error: unknown) => topicErrors.FILTER_DISCARDS.is(error) || Promise.reject(error),
  );
}

/** Counts the unacknowledged messages of an entry that the filter has matched. */
function matchesCount(cursor: Cursor, { position, message, verdict }: ScreenedEntry): number {
  if (verdict === 'none' || verdict === 'unreadable') return 0;
  const size = message?.metadata.messagesInBatch ?? 1;
  return size - new Set([...(verdict === 'all' ? [] : verdict), ...cursor.acknowledgedPart(position, size)]).size;
}

/** Stores the notes of a durable subscription, and applies their filter. With `rejectsBacklog`, the filter's trial covers the backlog too. */
export async function storeNotes(subscription: Subscription, notes: ReadonlyMap<string, string>, { rejectsBacklog = false } = {}): Promise<void> {
  const { cursor } = subscription;
  const stored = cursor.setNotes(notes);
  const filter = storedFilter(cursor);
  if (filter?.text === subscription.filter?.text) return stored;
  const trialStart = filterTrialStart(cursor);
  if (filter === undefined) endFilterTrial(cursor);
  else if (trialStart === undefined) beginFilterTrial(cursor, rejectsBacklog ? cursor.markDelete : sweptUpTo(cursor));
  subscription.setFilter(filter);
  await Promise.all([stored, trialStart && subscription.seek({ position: trialStart, isInclusive: false }, { isReplay: true })]);
}
