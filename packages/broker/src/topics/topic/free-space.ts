import { comparePositions, type Position } from '@daybook/proto';
import type { Logger } from '@daybook/runtime';
import type { CursorChoice } from '../../features/subscriptions/reading/backlog-size.ts';
import { withheldCursorOf } from '../../features/subscriptions/withheld-messages.ts';
import { snapshotCursors } from '../../storage/stored-state.ts';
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

/** Expires everything up to here, for the chosen durable subscriptions. */
export function evictBacklogs({ name, log, subscriptions }: TopicParts, upTo: Position, isChosen: CursorChoice, logger: Pick<Logger, 'info'>): void {
  for (const subscription of subscriptions.listDurable()) {
    const { cursor } = subscription;
    if (!isChosen(cursor)) continue;
    withheldCursorOf(log, cursor.name)?.acknowledgeUpTo(upTo);
    if (comparePositions(cursor.markDelete, upTo) >= 0) continue;
    if (subscription.isLoadingView) {
      cursor.releasedUpTo = upTo;
      continue;
    }
    subscription.expire(upTo).catch((error: unknown) => {
      logger.info({ topic: name.full, subscription: cursor.name, error }, 'an eviction is not durable yet');
    });
  }
}
