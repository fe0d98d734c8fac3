import type { Position } from '@daybook/proto';
import { comparePositions, decodeMessage } from '@daybook/proto';
import type { RedriveRequest, RedriveStatus, TopicDeadLetters } from '../contract/dead-letters.js';
import { topicErrors } from '../contract/errors.js';
import type { Cursor, ManagedLedger } from '../managed-ledger/managed-ledger-api.js';
import { deadLetterCursor, isBrokersCursor } from '../managed-ledger/managed-ledger-api.js';
import { lettersIn, originTopicOf } from './letter-format.js';
import type { RedriveParts } from './redrive.js';
import { Redrive } from './redrive.js';

export interface DeadLetterTopicParts extends RedriveParts {
  /** The topic has become a dead-letter topic, which changes its deletion rules. */
  marked(): void;
}

/** Opens the cursor that holds dead letters. A new one starts with the backlog of the slowest subscription, or with everything. */
export async function holdDeadLetters(log: ManagedLedger): Promise<Cursor> {
  const known = log.cursors.get(deadLetterCursor);
  if (known !== undefined) return known;
  const [slowest] = [...log.cursors.values()]
    .filter(({ name }) => !isBrokersCursor(name))
    .sort((a, b) => comparePositions(a.markDelete, b.markDelete));
  const cursor = await log.openCursor(deadLetterCursor, slowest?.markDelete ?? log.beforeFirst);
  for (const range of slowest?.stats().individuallyDeletedRanges ?? []) acknowledgeRange(log, cursor, range);
  return cursor;
}

/** Acknowledges the entries in (after, upTo], and none before them. */
export function acknowledgeRange(log: ManagedLedger, cursor: Cursor, { after, upTo }: { after: Position; upTo: Position }): void {
  if (comparePositions(cursor.markDelete, after) >= 0) cursor.acknowledgeUpTo(upTo);
  else for (let at = log.next(after), left = log.countBetween(after, upTo); left > 0; left--, at = log.next(at)) cursor.acknowledge(at);
}

/**
 * A topic in its role as a dead-letter topic. An internal cursor holds every message until a durable subscription
 * acknowledges it or a redrive moves it, so dead letters need no subscription to survive.
 */
export class DeadLetterTopic implements TopicDeadLetters {
  readonly #parts: DeadLetterTopicParts;
  #redrive: Redrive | undefined;
  #isClosed = false;

  constructor(parts: DeadLetterTopicParts) {
    this.#parts = parts;
    const cursor = parts.log.cursors.get(deadLetterCursor);
    if (cursor !== undefined) this.#redrive = new Redrive(parts, cursor);
  }

  get pendingCount(): number {
    return this.#parts.log.cursors.get(deadLetterCursor)?.backlog ?? 0;
  }

  get status(): RedriveStatus {
    return { status: 'NOT_RUN', moved: 0, skipped: 0, lastError: '', ...this.#redrive?.progress, pending: this.pendingCount };
  }

  async hold(): Promise<void> {
    const cursor = await holdDeadLetters(this.#parts.log);
    if (this.#isClosed) throw topicErrors.UNAVAILABLE(this.#parts.name.full, 'it is being closed');
    if (this.#redrive !== undefined) return;
    this.#redrive = new Redrive(this.#parts, cursor);
    this.#parts.marked();
  }

  async redrive(request: RedriveRequest): Promise<void> {
    if (this.#redrive === undefined && !(await this.#endsWithDeadLetter())) throw topicErrors.NO_DEAD_LETTERS(this.#parts.name.full);
    await this.hold();
    await this.#redrive?.start(request);
  }

  async cancelRedrive(): Promise<void> {
    await this.#redrive?.cancel();
  }

  close(): void {
    this.#isClosed = true;
    this.#redrive?.close();
  }

  /** Recognizes a dead-letter topic with a custom name that a client or an earlier release has filled. */
  async #endsWithDeadLetter(): Promise<boolean> {
    const { log } = this.#parts;
    const entry = await log.readOne(log.lastConfirmed);
    return entry !== undefined && lettersIn(entry.position, decodeMessage(entry.payload)).some(({ message }) => originTopicOf(message) !== undefined);
  }
}
