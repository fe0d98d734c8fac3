import { comparePositions, type Position, type TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { InitialPosition, SeekTarget } from '../../common/contract/topic.ts';
import type { Compaction } from '../../features/compaction/compaction.ts';
import { withCreation } from '../../features/subscriptions/base/creation-time.ts';
import { hasUsersFilter } from '../../features/subscriptions/base/subscription-id.ts';
import { skipCancelled } from '../../features/subscriptions/jobs/cancelled-jobs.ts';
import type { SubscriptionHost } from '../../features/subscriptions/reading/subscription-parts.ts';
import { startingAt } from '../../features/subscriptions/reading/view-position.ts';
import { acknowledgeExpired, type Expired } from '../../storage/cursors/acknowledge-range.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { skipAborted } from '../../storage/visibility.ts';
import { checkOwnId } from '../base/foreign-ids.ts';
import type { FirstSubscription } from '../base/own-policies.ts';
import { endsWaiting, waitingCursorOf } from '../base/retention-rule.ts';
import { begun, replayFrom, resolvedStart, startInView, startOf } from '../base/start-position.ts';
import type { WaitingMessages } from '../base/waiting-messages.ts';

export interface StartsParts {
  readonly name: TopicName;
  readonly log: ManagedLedger;
  readonly compaction: Compaction;
  readonly waiting: WaitingMessages;
  /** Undefined for a plain topic. */
  readonly first: FirstSubscription | undefined;
  /** What has outlived the TTL in a backlog that has just begun or grown backwards. */
  expiredOf(cursor: Cursor): Promise<Expired | undefined> | undefined;
}

export interface NewCursor {
  readonly initial: InitialPosition;
  readonly properties: Cursor['properties'];
  /** See `SubscribeOptions`. */
  readonly isStartUnnamed?: boolean | undefined;
  /** Whether its first consumer reads compacted; undefined if that is not known. */
  readonly readsView?: boolean;
  /** It continues a subscription of a parent segment or of another cluster. */
  readonly isCopy?: boolean;
}

interface CursorStart {
  readonly mark: Position;
  readonly properties: Cursor['properties'];
}

/** Decides where a topic's subscriptions start, and where a seek takes them. */
export class SubscriptionStarts {
  readonly #parts: StartsParts;
  readonly #clock: Clock;

  constructor(parts: StartsParts, clock: Clock) {
    this.#parts = parts;
    this.#clock = clock;
  }

  /** Whether the waiting messages are for this subscription. Each user's filter is the first for its own. */
  async isFirst(name: string, isUsersFilter: boolean): Promise<boolean> {
    const { first } = this.#parts;
    const other = this.#otherThan(name);
    return first === undefined || isUsersFilter ? other === undefined : (await first.decide(name, other)) === name;
  }

  #otherThan(name: string): string | undefined {
    for (const cursor of this.#parts.log.cursors.values()) if (cursor.name !== name && endsWaiting(cursor)) return cursor.name;
    return undefined;
  }

  /** Creates the cursor of a durable subscription, and returns it with its start. */
  async open(name: string, wanted: NewCursor): Promise<{ cursor: Cursor; initial: InitialPosition }> {
    const { log, compaction, waiting, expiredOf } = this.#parts;
    const { isStartUnnamed, isCopy, readsView } = wanted;
    const isUsersFilter = hasUsersFilter({ properties: wanted.properties, notes: new Map() });
    const creation = { wallMs: this.#clock.wallMs(), nextLedgerId: await log.nextLedgerIdMin() };
    // One that names its start is the first too, and the other partitions must know.
    const mayBeFirst = isStartUnnamed || (!isCopy && !isUsersFilter && this.#otherThan(name) === undefined);
    const takesWaiting = mayBeFirst && (await this.isFirst(name, isUsersFilter)) && isStartUnnamed;
    const stored = takesWaiting && !(readsView && compaction.view !== undefined) ? waitingCursorOf(log) : undefined;
    const initial = takesWaiting ? 'earliest' : wanted.initial;
    const start = stored === undefined ? initial : { position: stored.markDelete, isInclusive: false };
    const { mark, properties } = this.at(start, readsView !== false, withCreation(wanted.properties, creation));
    const cursor = begun(await log.openCursor(name, mark, await waiting.starting(mark, properties)), initial);
    if (stored !== undefined) cursor.acknowledgeLike(stored);
    // Expiry spares the compacted view, which it may be about to read.
    const expired = readsView === false || compaction.view === undefined ? await expiredOf(cursor) : undefined;
    if (expired !== undefined) acknowledgeExpired(cursor, expired);
    return { cursor, initial };
  }

  /** `mayReadView`: false if its first consumer is known not to read compacted. */
  at(initial: InitialPosition, mayReadView: boolean, properties?: Cursor['properties']): CursorStart {
    const { log, compaction } = this.#parts;
    const mark = mayReadView && compaction.view !== undefined ? startInView(log, initial) : startOf(log, initial);
    return { mark, properties: startingAt(log, mark, properties) };
  }

  /** See `SubscriptionHost.starts`. */
  async placeOf(to: SeekTarget, moved: Cursor, isReplay: boolean): ReturnType<SubscriptionHost['starts']['placeOf']> {
    const { name, log, compaction, waiting } = this.#parts;
    if (typeof to === 'object' && 'position' in to) checkOwnId(log, name.full, to.position, moved);
    const start = await resolvedStart(log, to, compaction);
    if (moved.isDurable && !isReplay) await waiting.skipping(moved, this.at(start, true).mark);
    const move = async (cursor: Cursor): Promise<void> => {
      const { mark, properties } = this.at(start, true, cursor.properties);
      const isReplayAhead = isReplay && comparePositions(mark, cursor.markDelete) >= 0;
      if (!isReplayAhead) cursor.setProperties(properties);
      const isDurable = isReplayAhead ? replayFrom(log, cursor, mark) : cursor.reset(mark);
      if (!isReplayAhead) begun(cursor, start);
      skipAborted(log, cursor);
      skipCancelled(cursor);
      await isDurable;
      await cursor.flush();
    };
    return { start, move };
  }
}
