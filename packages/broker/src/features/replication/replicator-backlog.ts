import { comparePositions } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import type { MessageIds, SkipTarget } from '../../common/contract/topic.ts';
import { acknowledgeExpired, type Expired } from '../../storage/cursors/acknowledge-range.ts';
import { type Cursor, justBefore, type ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { TopicReplicator } from './topic-replicator.ts';

/** Skipping and expiry on a replicator's cursor, in the form that subscriptions offer them. Both count entries. */
export class ReplicatorBacklog {
  readonly cursor: Cursor;
  readonly #replicator: TopicReplicator;
  readonly #log: ManagedLedger;
  readonly #clock: Clock;

  constructor(replicator: TopicReplicator, log: ManagedLedger, clock: Clock) {
    this.cursor = replicator.cursor;
    this.#replicator = replicator;
    this.#log = log;
    this.#clock = clock;
  }

  async expire(what: MessageIds | Expired): Promise<number> {
    const count = this.#pass('batchIndexes' in what && what.batchIndexes !== undefined ? justBefore(what) : what);
    this.#replicator.expired.add(this.#clock.monoMs(), count, 0);
    await this.cursor.flush();
    return count;
  }

  async skip(what: SkipTarget): Promise<number> {
    let count: number;
    if (what === 'all') count = this.#pass(this.#log.lastConfirmed);
    else if (typeof what === 'number') count = await this.#skipFirst(what);
    else if ('upTo' in what) count = this.#pass(what.upTo);
    else if ('messagesCount' in what) throw topicErrors.UNSUPPORTED("Skipping a part of a replicator's batch (exact=true)");
    else count = Number(this.cursor.acknowledge(what));
    this.#replicator.wake();
    await this.cursor.flush();
    return count;
  }

  async #skipFirst(count: number): Promise<number> {
    const log = this.#log;
    let skippedCount = 0;
    while (skippedCount < count && this.cursor.backlog > 0 && this.cursor.acknowledge(log.next(this.cursor.markDelete)))
      if (++skippedCount % 10_000 === 0) await this.#clock.sleep(0);
    return skippedCount;
  }

  #pass(what: Expired): number {
    const { backlog, markDelete } = this.cursor;
    if (!('ledgerId' in what)) acknowledgeExpired(this.cursor, what);
    else if (comparePositions(what, markDelete) > 0) this.cursor.acknowledgeUpTo({ ledgerId: what.ledgerId, entryId: what.entryId });
    this.#replicator.wake();
    return backlog - this.cursor.backlog;
  }
}
