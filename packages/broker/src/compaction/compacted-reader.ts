import type { Position } from '@daybook/proto';
import { comparePositions } from '@daybook/proto';
import { idList } from '../contract/defaults.js';
import { topicErrors } from '../contract/errors.js';
import type { ConsumerSession, CreditPool, Delivery, EndReason, MessageIds, SubscribeOptions, TopicConsumer } from '../contract/topic.js';
import { positionText } from '../managed-ledger/managed-ledger-api.js';
import { EntryDelivery } from '../subscription/consumer.js';
import { indexesExcept } from '../subscription/split-batches.js';
import { decodeCompactedEntry } from './compacted-entry.js';

export type Subscribe = (options: SubscribeOptions, session: ConsumerSession) => Promise<TopicConsumer>;

export interface CompactedReaderParts {
  readonly options: SubscribeOptions;
  readonly session: ConsumerSession;
  /** The compacted view of everything up to a position. */
  readonly compacted: { readonly subscribe: Subscribe; readonly entriesCount: number; readonly upTo: Position };
  /** Subscribes to the topic itself. */
  readonly subscribe: Subscribe;
  /** The client has acknowledged the whole compacted view. */
  consumed(): void;
  closed(): void;
}

/** The index of a message that is not part of a batch. */
const single = -1;

/**
 * A consumer that gets the compacted view, and then the rest of the topic. Two inner consumers take turns, with one
 * pool of permits. On a durable subscription, the second also acknowledges the entries that compaction has dropped.
 */
export class CompactedReader implements TopicConsumer {
  readonly #parts: CompactedReaderParts;
  /** The unacknowledged messages of each delivered entry, in the order of the log. */
  readonly #held = new Map<string, { readonly position: Position; readonly indexes: Set<number>; readonly slots: 0 | 1 }>();
  #available: number;
  /** Entries of the compacted view that are still to be read. */
  #leftCount: number;
  #first: TopicConsumer | undefined;
  #second!: TopicConsumer;
  #isActive = true;
  #isClosed = false;

  private constructor(parts: CompactedReaderParts) {
    const { flow } = parts.options;
    this.#parts = parts;
    this.#available = flow.kind === 'window' ? flow.size : 0;
    this.#leftCount = parts.compacted.entriesCount;
  }

  static async open(parts: CompactedReaderParts): Promise<CompactedReader> {
    const reader = new CompactedReader(parts);
    const { options, compacted, subscribe } = parts;
    const initial = options.isDurable ? options.initial : { position: compacted.upTo, isInclusive: false };
    reader.#second = await subscribe({ ...options, initial, flow: reader.#flow(() => reader.#leftCount === 0) }, reader.#session(false));
    try {
      if (reader.#leftCount > 0) {
        const flow = reader.#flow(() => reader.#isActive);
        reader.#first = await compacted.subscribe(
          { ...options, type: 'Exclusive', isDurable: false, initial: 'earliest', flow },
          reader.#session(true),
        );
      }
    } catch (error) {
      reader.close();
      throw error;
    }
    return reader;
  }

  get consumerName(): string {
    return this.#second.consumerName;
  }

  get markDelete(): Position {
    return this.#second.markDelete;
  }

  permit(count: number): void {
    this.#available += count;
    this.writable();
  }

  writable(): void {
    this.#first?.writable();
    this.#second.writable();
  }

  acknowledge(given: MessageIds | readonly MessageIds[], options?: { readonly isCumulative?: boolean }): void {
    const ids = idList(given);
    let count = 0;
    for (const id of ids) {
      for (const { position } of options?.isCumulative ? this.#held.values() : []) {
        if (comparePositions(position, id) >= 0) break;
        count += this.#release(position);
      }
      count += this.#release(id);
    }
    if (this.#parts.options.isDurable) this.#second.acknowledge(ids, options);
    this.#checkConsumed();
    if (this.#parts.options.flow.kind === 'window' && count > 0) this.permit(count);
  }

  /** The client subscribes again, and so receives whatever it has not acknowledged. */
  negativeAcknowledge(): void {
    this.ended('unloaded');
  }

  async seek(): Promise<void> {
    throw topicErrors.UNSUPPORTED('seek of a compacted reader');
  }

  async unsubscribe(): Promise<void> {
    await this.#second.unsubscribe();
    this.close();
  }

  isEndOfTopic(): boolean {
    return this.#leftCount === 0 && this.#second.isEndOfTopic();
  }

  hasPassed(position: Position): boolean {
    return this.#leftCount === 0 && this.#second.hasPassed(position);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#first?.close();
    this.#second.close({ isClean: true });
    this.#parts.closed();
  }

  /** The compacted view was replaced, or the topic is gone. */
  ended(reason: EndReason | 'outrun'): void {
    if (this.#isClosed) return;
    this.close();
    this.#parts.session.ended(reason);
  }

  /** Returns how many slots become free. */
  #release(id: MessageIds): number {
    const held = this.#held.get(positionText(id));
    if (held === undefined) return 0;
    const count = (id.batchIndexes ?? [...held.indexes]).filter((index) => held.indexes.delete(index)).length;
    if (held.indexes.size === 0) {
      this.#held.delete(positionText(id));
      // This covers the messages of the batch that compaction has dropped.
      this.#second.acknowledge([held.position]);
    }
    return count * held.slots;
  }

  #checkConsumed(): void {
    const [oldest] = this.#held.values();
    if (this.#leftCount === 0 && (oldest === undefined || !this.#isInView(oldest.position))) this.#parts.consumed();
  }

  #isInView(position: Position): boolean {
    return comparePositions(position, this.#parts.compacted.upTo) <= 0;
  }

  #flow(isOpen: () => boolean): SubscribeOptions['flow'] {
    const available = () => (isOpen() ? this.#available : 0);
    const take = (count: number) => {
      this.#available -= count;
    };
    const pool: CreditPool = {
      get available() {
        return available();
      },
      take,
    };
    return { kind: 'credit', pool };
  }

  #session(isCompacted: boolean): ConsumerSession {
    const { session } = this.#parts;
    return {
      get isWritable() {
        return session.isWritable;
      },
      deliver: (deliveries) => this.#deliver(deliveries, isCompacted),
      ended: (reason) => this.ended(reason),
      repositioned: () => session.repositioned?.(),
      reachedEnd: () => this.#leftCount === 0 && session.reachedEnd?.(),
      activeChanged: (isActive) => {
        this.#isActive = isActive;
        this.#first?.writable();
        session.activeChanged?.(isActive);
      },
    };
  }

  #deliver(deliveries: readonly Delivery[], isCompacted: boolean): void {
    const positions = deliveries.map(({ entry }) => entry.position);
    const isDropped = (position: Position): boolean => this.#isInView(position) && !this.#held.has(positionText(position));
    // A reader gets nothing twice: when it reconnects, it says where it was.
    if (isCompacted) this.#first?.acknowledge(positions);
    else this.#second.acknowledge(this.#parts.options.isDurable ? positions.filter(isDropped) : positions);
    const wanted = isCompacted
      ? deliveries.flatMap((delivery) => this.#unpacked(delivery) ?? [])
      : deliveries.filter(({ entry }) => !this.#isInView(entry.position));
    for (const { messagesCount } of deliveries) this.#available += messagesCount;
    for (const {
      entry: { position },
      message,
      acknowledgedIndexes,
      messagesCount,
    } of wanted) {
      const size = message?.metadata.messagesInBatch;
      const indexes = new Set(size === undefined ? [single] : indexesExcept(size, acknowledgedIndexes));
      this.#available -= messagesCount;
      const { isDurable, flow } = this.#parts.options;
      if (isDurable || flow.kind === 'window') this.#held.set(positionText(position), { position, indexes, slots: messagesCount === 0 ? 0 : 1 });
    }
    if (wanted.length > 0) this.#parts.session.deliver(wanted);
    if (!isCompacted || this.#isClosed) return;
    this.#leftCount -= deliveries.length;
    if (this.#leftCount === 0) this.#second.writable();
  }

  /** The entry as it was in the topic; undefined if it lies before this consumer's start. */
  #unpacked({ entry: stored, messagesCount }: Delivery): Delivery | undefined {
    const { initial } = this.#parts.options;
    const { entry, droppedIndexes } = decodeCompactedEntry(stored.payload);
    if (typeof initial === 'object') {
      const order = comparePositions(entry.position, initial.position);
      if (order < 0 || (order === 0 && !initial.isInclusive)) return undefined;
    }
    return Object.assign(new EntryDelivery(entry), { acknowledgedIndexes: droppedIndexes, messagesCount: messagesCount - droppedIndexes.length });
  }
}
