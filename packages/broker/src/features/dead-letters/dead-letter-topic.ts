import type { Position } from '@daybook/proto';
import { comparePositions, decodeMessage } from '@daybook/proto';
import type { RedriveRequest, RedriveStatus } from '../../common/contract/dead-letters.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { TopicFeature } from '../../common/contract/topic-feature.ts';
import { firstLetterIn, originTopicOf } from '../../common/payloads/letter-format.ts';
import { acknowledgeExpired, type Expired } from '../../storage/cursors/acknowledge-range.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { CursorProperty } from '../../storage/stored-state.ts';
import { deadLetterCursor, isSubscriptionCursor, waitingCursor } from '../../storage/stored-state.ts';
import { type Cancellation, noteCancelled } from '../subscriptions/jobs/cancelled-jobs.ts';
import { hasLettersKey } from './letter-access.ts';
import type { RedriveParts } from './redrive.ts';
import { Redrive, releaseLetters } from './redrive.ts';

export interface DeadLetterTopicParts extends RedriveParts {
  /** {@link DeadLetterTopic.isExemptFromExpiry} may have changed, and with it the topic's deletion rules. */
  marked(): void;
  /** Dead letters are about to be stored. */
  expectsLetters(): void;
}

/**
 * A property of the dead-letter cursor, for topics that a client has chosen as its target. It says whether the namespace's
 * TTL and eviction apply. Without it they do not. Persisted.
 */
const inheritedExpiryKey: CursorProperty = 'daybook.inheritedExpiry';
const inheritedExpiry = { applies: 1n, afterOrdinaryMessage: 2n } as const;

/** Opens the cursor that holds dead letters. A new one starts with the backlog of the slowest subscription, or with the waiting messages. */
export async function holdDeadLetters(log: ManagedLedger): Promise<Cursor> {
  const known = log.cursors.get(deadLetterCursor);
  if (known !== undefined) return known;
  const [slowest = log.cursors.get(waitingCursor)] = [...log.cursors.values()]
    .filter(isSubscriptionCursor)
    .sort((a, b) => comparePositions(a.markDelete, b.markDelete));
  const cursor = await log.openCursor(deadLetterCursor, slowest?.markDelete ?? log.beforeFirst);
  if (slowest !== undefined) cursor.acknowledgeLike(slowest);
  return cursor;
}

/**
 * A topic in its role as a dead-letter topic. An internal cursor holds every message until a durable subscription
 * acknowledges it or a redrive moves it, so dead letters need no subscription to survive.
 */
export class DeadLetterTopic implements TopicFeature {
  readonly #parts: DeadLetterTopicParts;
  #cursor: Cursor | undefined;
  #redrive: Redrive | undefined;
  #isClosed = false;

  constructor(parts: DeadLetterTopicParts) {
    this.#parts = parts;
    this.#cursor = parts.log.cursors.get(deadLetterCursor);
    if (this.#cursor !== undefined) this.#redrive = new Redrive(parts, this.#cursor);
  }

  get pendingCount(): number {
    return this.#parts.log.cursors.get(deadLetterCursor)?.backlog ?? 0;
  }

  get status(): RedriveStatus {
    return { status: 'NOT_RUN', moved: 0, skipped: 0, lastError: '', ...this.#redrive?.progress, pending: this.pendingCount };
  }

  /** True if only a TTL or eviction quota that is set on this topic expires its messages. */
  get isExemptFromExpiry(): boolean {
    return this.#cursor !== undefined && this.#cursor.properties.get(inheritedExpiryKey) !== inheritedExpiry.applies;
  }

  /**
   * Call before the broker stores a consumer's dead letters. The consumer may name any topic that it can publish to, so a
   * topic with other messages keeps its expiry and its retention policy.
   */
  async expectFromBroker({ hasRetention }: { hasRetention: boolean }): Promise<void> {
    if (this.#parts.log.entriesCount === 0) await this.#hold(inheritedExpiry.afterOrdinaryMessage);
    else if (!hasRetention) await this.#hold(inheritedExpiry.applies);
    await this.#closeToPatterns();
  }

  /** Call when a client says that it publishes dead letters. An empty topic then keeps them as a subscription would. */
  async expectFromClient(): Promise<void> {
    if (this.#parts.log.entriesCount === 0) await this.#hold(inheritedExpiry.applies);
    await this.#closeToPatterns();
  }

  async #closeToPatterns(): Promise<void> {
    const { log } = this.#parts;
    if (this.#cursor === undefined && !log.properties.has(hasLettersKey)) await log.setProperties((all) => all.set(hasLettersKey, ''));
    this.#parts.expectsLetters();
  }

  /** Runs for every message that is not a dead letter. */
  ordinaryMessagePublished(): void {
    const cursor = this.#cursor;
    if (cursor?.properties.get(inheritedExpiryKey) !== inheritedExpiry.afterOrdinaryMessage) return;
    this.#setInheritedExpiry(cursor, true);
  }

  /**
   * Runs before every message of a topic that is named like a dead-letter topic. A role that merely produces must not
   * escape the namespace's expiry by inventing such a name, nor make real dead letters expire.
   */
  publishingUnderName({ mayBeDeadLetter, isAppending }: { mayBeDeadLetter: boolean; isAppending: boolean }): void {
    if (this.#cursor === undefined || mayBeDeadLetter === this.isExemptFromExpiry) return;
    if (mayBeDeadLetter || (!isAppending && this.#parts.log.entriesCount === 0)) this.#setInheritedExpiry(this.#cursor, !mayBeDeadLetter);
  }

  #setInheritedExpiry(cursor: Cursor, applies: boolean): void {
    const properties = new Map(cursor.properties).set(inheritedExpiryKey, inheritedExpiry.applies);
    if (!applies) properties.delete(inheritedExpiryKey);
    cursor.setProperties(properties);
    // New deletion rules replace the publish control, which is in use right now.
    this.#parts.host.clock.endOfTurn(() => this.#parts.marked());
  }

  async #hold(expiry?: bigint): Promise<void> {
    const cursor = await holdDeadLetters(this.#parts.log);
    if (this.#isClosed) throw topicErrors.UNAVAILABLE(this.#parts.name.full, 'it is being closed');
    if (this.#cursor !== undefined) return;
    if (expiry !== undefined) cursor.setProperties(new Map(cursor.properties).set(inheritedExpiryKey, expiry));
    this.#cursor = cursor;
    this.#redrive = new Redrive(this.#parts, cursor);
    this.#parts.marked();
    await cursor.flush();
  }

  /** Starts a redrive, durably. Repeating the request of a running one has no effect. `TOPIC_REDRIVE_RUNNING`, `TOPIC_NO_DEAD_LETTERS`. */
  async redrive(request: RedriveRequest): Promise<void> {
    if (this.#redrive === undefined && !(await this.#endsWithDeadLetter())) throw topicErrors.NO_DEAD_LETTERS(this.#parts.name.full);
    await this.#hold();
    await this.#redrive?.start(request);
  }

  async cancelRedrive(): Promise<void> {
    await this.#redrive?.cancel();
  }

  /** Whether a redrive would move this letter. */
  isPending(letter: Position): boolean {
    if (this.#cursor !== undefined) return !this.#cursor.isAcknowledged(letter);
    const cursors = [...this.#parts.log.cursors.values()].filter(isSubscriptionCursor);
    return cursors.length === 0 || cursors.some((cursor) => !cursor.isAcknowledged(letter));
  }

  /** Takes these letters out of the pending ones, and keeps every redrive from moving them. Durable when it resolves. */
  async cancel(letters: readonly Pick<Cancellation, 'ref' | 'isJob'>[]): Promise<void> {
    const cursor = this.#cursor;
    const nowMs = this.#parts.host.clock.wallMs();
    if (cursor !== undefined) for (const { ref, isJob } of letters) noteCancelled(cursor, ref, { nowMs, isJob });
    const refs = letters.map(({ ref }) => ref);
    await Promise.all([releaseLetters(this.#parts, cursor, refs), cursor?.flush()]);
  }

  evict(expiredOf: (cursor: Cursor) => Expired): void {
    const cursor = this.#parts.log.cursors.get(deadLetterCursor);
    if (cursor !== undefined) acknowledgeExpired(cursor, expiredOf(cursor));
  }

  truncate(upTo: Position): void {
    this.evict(() => upTo);
  }

  stop(): void {
    this.#isClosed = true;
    this.#redrive?.close();
  }

  /** Recognizes a dead-letter topic with a custom name that a client or an earlier release has filled. */
  async #endsWithDeadLetter(): Promise<boolean> {
    const { host, name, log } = this.#parts;
    const entry = await log.readOne(log.lastConfirmed);
    const letter = entry && (await firstLetterIn({ clock: host.clock, owner: name.tenant }, entry.position, decodeMessage(entry.payload)));
    return letter !== undefined && originTopicOf(letter) !== undefined;
  }
}
