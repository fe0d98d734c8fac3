import { comparePositions, type Position } from '@daybook/proto';
import type { Logger } from '@daybook/runtime';
import type { CursorChoice } from '../../features/subscriptions/reading/backlog-size.ts';
import { withheldCursorOf } from '../../features/subscriptions/withheld-messages.ts';
import { acknowledgeExpired, type Expired } from '../../storage/cursors/acknowledge-range.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { snapshotCursors } from '../../storage/stored-state.ts';
import type { Cut } from '../base/delays.ts';
import type { TopicParts } from './topic-parts.ts';

/**
 * Frees what the default retention keeps, because a quota is nearly reached. Once it is reached, this trims the current ledger too if every
 * subscription has acknowledged it. Without a subscription or a waiting message, connected readers count instead.
 */
export async function freeForQuota(topic: TopicParts, { isReached }: { isReached: boolean }): Promise<void> {
  const { log, subscriptions, publishing } = topic;
  if (topic.isLoading) return;
  await topic.checkAges();
  await log.trim({ isSpaceShort: true });
  const durable = topic.backlogCursors();
  const cursors = durable.length > 0 ? durable : subscriptions.listAll().map(({ cursor }) => cursor);
  if (!isReached || cursors.some(({ backlog }) => backlog > 0)) return;
  if (snapshotCursors.some((name) => log.cursors.get(name)?.backlog)) await publishing.takeSnapshots();
  await log.trimIfConsumed({ isSpaceShort: true });
}

/** For a topic that stays loaded only for this: does now what eviction, expiry and trimming would do within a while. */
export async function applyLimitsNow(topic: TopicParts): Promise<void> {
  const { log, subscriptions, publishing } = topic;
  await topic.checkAges();
  await publishing.control?.quota?.firstCheck;
  await publishing.takeSnapshots();
  await Promise.all(subscriptions.durableCursors().map((cursor) => cursor.flush()));
  await log.trim();
}

/** Applies a cut to the chosen backlogs. Each has its own acknowledgements, so what is taken between delayed entries differs. */
export function evictBacklogs(topic: TopicParts, cut: Cut, isChosen: CursorChoice, logger: Pick<Logger, 'info'>): void {
  const { name, log, delays, subscriptions } = topic;
  for (const subscription of subscriptions.listDurable()) {
    const { cursor } = subscription;
    if (!isChosen(cursor)) continue;
    const withheld = withheldCursorOf(log, cursor.name);
    if (withheld !== undefined) acknowledgeExpired(withheld, delays.expired(withheld, cut));
    if (comparePositions(cursor.markDelete, cut.upTo) >= 0) continue;
    const expired = delays.expired(cursor, cut);
    if (subscription.isLoadingView) {
      cursor.releasedUpTo = leadingEnd(log, cursor, expired);
      continue;
    }
    subscription.expire(expired).catch((error: unknown) => {
      logger.info({ topic: name.full, subscription: cursor.name, error }, 'an eviction is not durable yet');
    });
  }
  const expiredOf = (cursor: Cursor): Expired => (isChosen(cursor) ? delays.expired(cursor, cut) : []);
  subscriptions.waiting.evict(expiredOf);
  for (const feature of topic.features) feature.evict?.(expiredOf);
}

/** The position before the first unacknowledged entry that stays. */
function leadingEnd(log: ManagedLedger, cursor: Cursor, expired: Expired): Position {
  if ('ledgerId' in expired) return expired;
  let end = cursor.markDelete;
  for (const { after, upTo } of expired) {
    const next = cursor.nextUnacknowledged(end);
    if (next !== undefined && log.countBetween(log.previous(next), after) > 0) break;
    end = upTo;
  }
  return end;
}
