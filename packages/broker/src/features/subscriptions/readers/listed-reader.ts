import { comparePositions, type Position } from '@daybook/proto';
import { topicErrors } from '../../../common/contract/errors.ts';
import type { EndReason, InitialPosition, MessageIds, SeekTarget, SkipTarget } from '../../../common/contract/topic.ts';
import type { Traffic } from '../../../common/contract/traffic.ts';
import { type Cursor, justBefore } from '../../../storage/managed-ledger-api.ts';
import { isHeld, skipAborted } from '../../../storage/visibility.ts';
import { explain, type Obstacle } from '../base/explain.ts';
import type { Throttle } from '../base/throttle.ts';
import type { ListedConsumer, ListedSubscription } from '../reading/listed-subscription.ts';
import type { ReaderParts } from '../reading/subscription-parts.ts';
import type { Reader } from './reader.ts';

/** Shows a reader to operators as a non-durable subscription, as Pulsar does. It is made for one look, and has the state of that moment. */
export class ListedReader implements ListedSubscription {
  readonly name: string;
  readonly traffic: Traffic;
  readonly throttle: Throttle;
  readonly isDurable = false;
  readonly type = 'Exclusive';
  readonly #parts: ReaderParts;
  readonly #reader: Reader;
  #cursor: Cursor | undefined;

  constructor(parts: ReaderParts, reader: Reader) {
    this.#parts = parts;
    this.#reader = reader;
    ({ name: this.name, traffic: this.traffic, throttle: this.throttle } = reader);
  }

  /** What a subscription in the reader's place would have acknowledged. */
  get cursor(): Cursor {
    if (this.#cursor !== undefined) return this.#cursor;
    const { markDelete, position, window } = this.#reader;
    const cursor = this.#parts.log.openTransientCursor(this.name, markDelete);
    let after = markDelete;
    for (const held of window.held) {
      cursor.acknowledgeUnread(after, justBefore(held));
      if (held.batch?.done.size) cursor.acknowledgePart(held, [...held.batch.done], held.batch.size);
      after = held;
    }
    cursor.acknowledgeUnread(after, position);
    skipAborted(this.#parts.log, cursor);
    this.#cursor = cursor;
    return cursor;
  }

  get consumers(): readonly [ListedConsumer] {
    return [this.activeConsumer];
  }

  get activeConsumer(): ListedConsumer {
    const reader = this.#reader;
    const { consumerName, caller, connectedSinceMs, session, traffic, window } = reader;
    const end = (reason: EndReason): void => reader.end(reason);
    return { consumerName, caller, connectedSinceMs, session, traffic, permits: window, heldCount: window.usedCount, end };
  }

  get reader(): ListedSubscription['reader'] {
    const { walk, position } = this.#reader;
    return walk ?? { position, isReading: false, isReadingAgain: false, isWaitingForAppend: true };
  }

  get unackedCount(): number {
    return this.#reader.window.usedCount;
  }

  get missedCount(): number {
    return this.#reader.missedCount + (this.#reader.walk?.removedCount ?? 0);
  }

  get undeliverableCount(): number {
    return this.#reader.undeliverable?.count ?? 0;
  }

  get lastMarkDeleteAdvancedMs(): number {
    return this.traffic.lastAckedMs;
  }

  explain(): Obstacle[] {
    const { log, host } = this.#parts;
    const { consumerName: name, window, session, walk, position, undeliverable } = this.#reader;
    const backlogCount = this.cursor.backlog;
    const isHeldBack = backlogCount > 0 && isHeld(log, log.next(position));
    const consumer = { name, permitsAvailable: window.available, isWritable: session.isWritable, heldCount: window.usedCount };
    const obstacles = explain({
      backlogCount,
      earlierCount: this.traffic.messagesOutCount === 0 ? this.#reader.earlierCount : 0,
      heldCount: window.held.length,
      consumers: [consumer],
      heldBy: isHeldBack ? host.transactions?.heldBy : undefined,
      readFailure: walk?.failure,
      isWaitingForMemory: walk?.isWaitingForMemory,
      rate: this.throttle.limitedBy,
    });
    return [...obstacles, ...(undeliverable?.explain() ?? [])];
  }

  async seek(to: SeekTarget, { isReplay = false } = {}): Promise<void> {
    const { start } = await this.#parts.host.starts.placeOf(to, this.cursor, isReplay);
    const reader = this.#reader;
    const place = this.#parts.readers.placeOf(start);
    if (reader.isClosed || (isReplay && comparePositions(place.position, reader.position) > 0)) return;
    const heldCount = reader.window.release([...reader.window.held]);
    reader.moveTo(place);
    reader.session.repositioned?.(start, heldCount);
  }

  async skip(what: SkipTarget): Promise<number> {
    if (what === 'all') return this.expire(this.#parts.log.lastConfirmed);
    if (typeof what === 'object' && 'upTo' in what) return this.expire(what.upTo);
    throw topicErrors.UNSUPPORTED('Skipping single messages of a reader');
  }

  /** The reader is told of the gap. */
  async expire(upTo: MessageIds): Promise<number> {
    const reader = this.#reader;
    const start: InitialPosition = { position: upTo, isInclusive: false };
    const place = this.#parts.readers.placeOf(start);
    const isPassed = (held: Position): boolean => comparePositions(held, place.position) <= 0;
    const unreadCount = reader.isClosed ? 0 : this.#parts.log.countBetween(reader.position, place.position);
    const heldCount = reader.window.release(reader.window.held.filter(isPassed));
    if (unreadCount > 0) {
      reader.moveTo(place);
      reader.missed(unreadCount);
    }
    reader.writable();
    return heldCount + unreadCount;
  }
}
