import type { Position } from '@daybook/proto';
import type { Account } from '../../common/contract/accounts.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Work } from '../../common/contract/work.ts';
import type { MessageFilter } from '../../common/filters/message-filter.ts';
import { type Cursor, type ManagedLedger, storesAllBatchesKey } from '../../storage/managed-ledger-api.ts';
import { isPassed } from '../../storage/visibility.ts';
import { awaitsFilterKey } from './base/subscription-id.ts';
import { beginFilterTrial, endFilterTrial, filterTrialStart } from './dispatch/filter-trial.ts';
import { type ScreenedEntry, screen } from './dispatch/screening.ts';
import { cancellationOf } from './jobs/cancelled-jobs.ts';
import { walkLog } from './reading/log-walk.ts';
import type { TopicIndex } from './reading/topic-index.ts';
import type { Subscription } from './subscription.ts';
import { storedFilter, sweptUpTo } from './subscription-filter.ts';

/** A refusal counts no further. */
const discardedCountMax = 500;

export interface FilterChange {
  readonly filter: MessageFilter | undefined;
  /** The filter of a user token. Its user is not due the messages that it rejects. */
  readonly imposed?: MessageFilter | undefined;
}

/** What a search of a topic's messages needs. */
export interface FilterSearch {
  readonly work: Work;
  readonly log: ManagedLedger;
  readonly index: TopicIndex;
  /** Who is charged for it. */
  readonly user: Account | undefined;
}

/** Of a batch, `indexes` has the messages. */
interface Match {
  readonly position: Position;
  readonly indexes: readonly number[] | undefined;
  readonly size: number;
}

/** Rejects with `TOPIC_FILTER_DISCARDS` if the new filter rejects an unacknowledged message that the present one accepts. */
export async function checkFilterChange(search: FilterSearch, subscription: Subscription, { filter, imposed }: FilterChange): Promise<void> {
  const { name, cursor, filter: present } = subscription;
  if (filter === undefined || filter.text === present?.text || filter.text === imposed?.text || cursor.properties.has(awaitsFilterKey)) return;
  const dropped = [present, imposed].reduce<MessageFilter>((all, due) => due?.and(all) ?? all, filter.negated());
  let count = 0;
  for await (const { indexes } of unacknowledgedMatches(search, cursor, dropped)) {
    count += indexes?.length ?? 1;
    if (count >= discardedCountMax) break;
  }
  if (count > 0) throw topicErrors.FILTER_DISCARDS(name, count);
}

/** The messages of a backlog that match, in order. Those that are published meanwhile may be missing. */
export async function* unacknowledgedMatches(search: FilterSearch, cursor: Cursor, filter: MessageFilter): AsyncGenerator<Match> {
  const { work, log, user } = search;
  const isSkipped = (position: Position): boolean => isPassed(log, cursor, position);
  for await (const { entries } of walkLog(search, { filter, after: cursor.markDelete, upTo: log.lastConfirmed, user, isSkipped }))
    for (const entry of entries) {
      const [screened] = await screen(work, filter, [entry], false);
      const match = screened && !isSkipped(entry.position) && matchIn(cursor, screened);
      if (match) yield match;
    }
}

/** Puts the messages of one cursor's backlog that match back into the backlog of another. Durable when it resolves. */
export async function giveBack(search: FilterSearch, { from, to }: Record<'from' | 'to', Cursor>, filter: MessageFilter): Promise<void> {
  for await (const { position, indexes, size } of unacknowledgedMatches(search, from, filter)) {
    if (indexes !== undefined && !to.properties.has(storesAllBatchesKey)) to.setProperties(new Map(to.properties).set(storesAllBatchesKey, 1n));
    const wanted = indexes?.filter((index) => cancellationOf(to, { ...position, batch: { index, size } }) === undefined);
    if (wanted?.length !== 0 && cancellationOf(to, position) === undefined) to.unacknowledge(position, wanted, size);
  }
  await to.flush();
}

function matchIn(cursor: Cursor, { position, message, verdict }: ScreenedEntry): Match | undefined {
  if (verdict === 'none' || verdict === 'unreadable') return undefined;
  const size = message?.metadata.messagesInBatch;
  if (size === undefined) return { position, indexes: undefined, size: 1 };
  const rejected = new Set(verdict === 'all' ? [] : verdict);
  const indexes = cursor.unacknowledgedPart(position, size, { countMax: size }).filter((index) => !rejected.has(index));
  return indexes.length === 0 ? undefined : { position, indexes, size };
}

/** Stores the notes of a durable subscription, and applies their filter. */
export async function storeNotes(subscription: Subscription, notes: ReadonlyMap<string, string>): Promise<void> {
  const { cursor } = subscription;
  const stored = cursor.setNotes(notes);
  const filter = storedFilter(cursor);
  if (filter?.text === subscription.filter?.text) return stored;
  const trialStart = filterTrialStart(cursor);
  if (filter === undefined) endFilterTrial(cursor);
  else if (trialStart === undefined) beginFilterTrial(cursor, sweptUpTo(cursor));
  subscription.setFilter(filter);
  await Promise.all([stored, trialStart && subscription.seek({ position: trialStart, isInclusive: false }, { isReplay: true })]);
}
