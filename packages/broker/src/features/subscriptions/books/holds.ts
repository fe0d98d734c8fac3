import type { Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import type { Attempt, AttemptsRecord } from '../../../common/contract/jobs.ts';
import { refText } from '../../../common/payloads/letter-format.ts';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import type { Consumer } from '../base/consumer.ts';
import type { PendingAcks } from '../base/pending-acks.ts';
import type { Dispatcher } from '../dispatchers/dispatcher.ts';
import type { KeyLanes } from './key-lanes.ts';
import type { Redelivery } from './redelivery.ts';
import { keyOf, splitMessagesMax } from './split-batches.ts';
import { ownReasons, type StoredAttempts } from './stored-attempts.ts';
import type { Unacked } from './unacked.ts';

/** Workers may claim so many messages that this owner has not read, which bounds the memory that they can cause. */
const unreadClaimsMax = 2_000_000;
const recountPauseMs = 1000;

/** The part of `Books` that holds need. */
export interface HeldBooks {
  readonly attempts: StoredAttempts;
  readonly lanes: KeyLanes;
  readonly pending: PendingAcks<Consumer>;
  readonly redelivery: Redelivery<Consumer>;
  readonly dispatcher: Dispatcher | undefined;
  countMessages(): number;
  enter(ref: MessageRef): Unacked | undefined;
  levelOf(ref: MessageRef): Unacked;
  splitHeld(position: Position): void;
  has(position: Position): boolean;
  isSplit(position: Position): boolean;
  isLeaving(ref: MessageRef): boolean;
  refsHeldBy(consumer: Consumer): MessageRef[];
}

/** Begins, extends and ends a consumer's hold on a single message, and restores what the previous owner has stored of that. */
export class Holds {
  readonly #books: HeldBooks;
  readonly #cursor: Cursor;
  readonly #clock: Clock;
  /** An upper bound, because settled claims are taken out only by a recount. */
  #unreadClaimsCount: number = 0;
  #recountMs: number = 0;

  constructor(books: HeldBooks, cursor: Cursor, clock: Clock) {
    this.#books = books;
    this.#cursor = cursor;
    this.#clock = clock;
    books.attempts.forEach((ref, record) => void this.#restore(ref, record));
  }

  #restore(ref: MessageRef, { count = 0, key }: AttemptsRecord): void {
    const level = this.#cursor.isAcknowledged(ref) ? undefined : this.#books.enter(ref);
    if (level === undefined) {
      this.#books.attempts.forgetMessage(ref, ref.batch?.index ?? -1);
      return;
    }
    if (count > 0) level.redelivery.setCount(keyOf(ref), count);
    if (key !== undefined) this.#books.lanes.block(key, refText(ref), ref);
    this.defer(ref);
  }

  /** Lets a message that nobody holds wait for its stored time. False if that has passed. */
  defer(ref: MessageRef): boolean {
    const leftMs = (this.#books.attempts.get(ref)?.untilMs ?? 0) - this.#clock.wallMs();
    if (leftMs <= 0) return false;
    this.#books.levelOf(ref).withdraw(keyOf(ref));
    this.#books.levelOf(ref).redelivery.waitUntil(keyOf(ref), this.#clock.monoMs() + leftMs, undefined);
    return true;
  }

  /** A worker takes a message that it has got earlier, perhaps from another owner of the topic. False if it is no longer its own. */
  claim({ ref, count, key }: Attempt, consumer: Consumer): boolean {
    const position: Position = { ledgerId: ref.ledgerId, entryId: ref.entryId };
    if (ref.batch !== undefined && this.#books.pending.holderOf(position) === consumer) this.#books.splitHeld(position);
    // A batch that cannot be split is held as a whole.
    if (this.#books.pending.has(position))
      return this.#books.pending.holderOf(position) === consumer && count === this.#books.redelivery.countOf(position);
    if (!this.#books.has(position) && !this.#books.isSplit(position) && !this.#admitsUnread(ref)) return false;
    const isOtherShape =
      ref.batch === undefined ? this.#books.isSplit(position) : ref.batch.size > splitMessagesMax || this.#books.redelivery.isWaiting(position);
    const level =
      isOtherShape || this.#books.isLeaving(ref) || (consumer.deadLetters && this.#books.attempts.get(ref)?.isFinal)
        ? undefined
        : this.#books.enter(ref);
    if (level === undefined) return false;
    const own = keyOf(ref);
    const holder = level.pending.holderOf(own);
    const knownCount = level.redelivery.countOf(own);
    if (holder !== undefined) return holder === consumer && count === knownCount;
    if (count < knownCount || this.#books.dispatcher?.admits?.(position, consumer, key) === false) return false;
    level.withdraw(own);
    if (count > knownCount) level.redelivery.setCount(own, count);
    consumer.heldCount++;
    level.pending.add(own, level.pending.open(consumer, undefined));
    this.#books.dispatcher?.gave?.(position, consumer);
    this.#books.lanes.took(ref, key);
    return true;
  }

  #admitsUnread({ batch }: MessageRef): boolean {
    const count = Math.min(batch?.size ?? 1, splitMessagesMax);
    if (this.#unreadClaimsCount + count > unreadClaimsMax && this.#clock.monoMs() >= this.#recountMs) {
      this.#unreadClaimsCount = Math.min(this.#unreadClaimsCount, this.#books.countMessages());
      this.#recountMs = this.#clock.monoMs() + recountPauseMs;
    }
    if (this.#unreadClaimsCount + count > unreadClaimsMax) return false;
    this.#unreadClaimsCount += count;
    return true;
  }

  /** The later messages of this key wait until the message is acknowledged. */
  block(ref: MessageRef, key: string): void {
    const known = this.#books.attempts.get(ref)?.key;
    if (known !== key) this.#books.attempts.update(ref, { key });
    this.#books.lanes.unblock(known, refText(ref));
    this.#books.lanes.block(key, refText(ref), ref);
  }

  /** A held message does not time out before then, also under the topic's next owner. */
  extend(ref: MessageRef, timeoutMs: number): void {
    const { pending } = this.#books.levelOf(ref);
    pending.extend(keyOf(ref), this.#clock.monoMs() + timeoutMs);
    const deadlineMs = pending.deadlineOf(keyOf(ref));
    if (deadlineMs !== undefined)
      this.#books.attempts.update(ref, { untilMs: Math.ceil(this.#clock.wallMs() + deadlineMs - this.#clock.monoMs()), isExtended: true });
  }

  /** A held message becomes ready without a failure. */
  release(ref: MessageRef): void {
    this.#books.levelOf(ref).release(keyOf(ref));
    this.#books.levelOf(ref).redelivery.putAside(keyOf(ref));
    this.#endLease(ref);
  }

  /** The same if its consumer has gone silent. */
  cut(ref: MessageRef, consumer: Consumer, wasAlone: boolean, reason: string = ownReasons.cut): void {
    this.#books.levelOf(ref).cut(keyOf(ref), consumer, wasAlone, reason);
    this.#endLease(ref);
  }

  #endLease(ref: MessageRef): void {
    if ((this.#books.attempts.get(ref)?.untilMs ?? 0) > this.#clock.wallMs()) this.#books.attempts.update(ref, { untilMs: undefined });
  }

  /** Everything that the consumer holds becomes ready. Only a failure raises the redelivery count. */
  takeBack(consumer: Consumer, { isFailure }: { isFailure: boolean }): void {
    const wasAlone = consumer.heldCount <= 1 || consumer.isolation === 'holds-suspect';
    for (const ref of this.#books.refsHeldBy(consumer)) {
      if (isFailure) this.cut(ref, consumer, wasAlone);
      else this.release(ref);
    }
  }
}
