import type { StoredMessage, TopicName } from '@daybook/proto';
import { inOneSlice, recentValues } from '@daybook/runtime/internal';
import { codecOf, isPlainBatch } from '../../../common/codecs/decompress.ts';
import type { Delivery } from '../../../common/contract/topic.ts';
import type { MemoryAccount } from '../../../common/memory/fair-budget.ts';
import { isSmall, type Unpacked, unpack } from '../../../common/payloads/unpack.ts';
import { positionText } from '../../../storage/managed-ledger-api.ts';
import type { RoutingParts } from '../local-owner.ts';
import type { RoutedConsumer } from '../routed-consumer.ts';
import type { DeliveryWriter, Progress } from './delivery-writer.ts';

/** What takes about a millisecond to write as JSON: so many properties, or messages of a batch. */
const valuesAtOnceMax = 500;
/** Decompressing so many bytes costs about as much as writing one value. */
const unpackedBytesPerValue = 256;
/** The estimated memory of a decoded message of a batch. */
const batchedMessageBytes = 256;
const untriedBytesMax = 1024 * 1024;
const unreadable = 'it is corrupt, or larger than 64 MiB when decompressed';

export interface DeliveryQueueParts {
  readonly consumer: RoutedConsumer;
  readonly session: { readonly isWritable: boolean; readonly memory: MemoryAccount; send(text: string): void };
  readonly writer: DeliveryWriter;
  /** The queue has become empty after a wait. */
  drained(): void;
  failed(error: unknown): void;
}

interface Unsent extends Progress {
  readonly topic: TopicName;
  readonly deliveries: readonly Delivery[];
  /** These follow the deliveries. */
  notices: string[] | undefined;
  /** The next delivery. */
  index: number;
  /** That delivery, once it is unpacked. A large one is kept for one step only. */
  current: { readonly unpacked: Unpacked | undefined } | undefined;
}

/**
 * The deliveries of a consumer that are not written yet. Batches and compressed messages can grow a thousandfold, so
 * they are unpacked in slices, and only as fast as the client reads.
 */
export class DeliveryQueue {
  readonly #host: RoutingParts;
  readonly #parts: DeliveryQueueParts;
  #unsent: Unsent[] = [];
  /** How many more messages the client has asked for. */
  #permits: number;
  /** A step is scheduled or running, or an entry is being unpacked. */
  #isBusy = false;
  /** Nothing has been written since the queue was empty. */
  #isUntried = false;
  #chargedBytes = 0;

  constructor(host: RoutingParts, parts: DeliveryQueueParts, permits: number) {
    this.#host = host;
    this.#parts = parts;
    this.#permits = permits;
  }

  /** Nothing waits or runs here, so a message may be written past it. */
  get isIdle(): boolean {
    return this.isEmpty && !this.#isBusy;
  }

  get isEmpty(): boolean {
    return this.#unsent.length === 0;
  }

  /** A wait for the first slice does not count as being full, or non-persistent topics would drop messages on a busy broker. */
  get hasRoom(): boolean {
    return this.isEmpty || (this.#isUntried && this.#chargedBytes < untriedBytesMax);
  }

  add(topic: TopicName, deliveries: readonly Delivery[]): void {
    if (deliveries.length === 0) return;
    const isFirst = this.#unsent.push({ topic, deliveries, notices: undefined, index: 0, sentCount: 0, skippedCount: 0, current: undefined }) === 1;
    if (isFirst && !this.#isBusy) {
      this.#isUntried = true;
      if (deliveries.some(({ message }) => message !== undefined && isPacked(message))) this.#stepInTurn({ hasWaited: false });
      else this.#step({ hasWaited: false });
    }
    this.#charge();
  }

  /** Sends the text after the deliveries so far, which therefore no longer wait for permits. The queue must not be empty. */
  addNotice(text: string): void {
    const last = this.#unsent.at(-1) as Unsent;
    last.notices ??= [];
    last.notices.push(text);
    this.resume();
  }

  /** The deliveries so far no longer wait for permits. */
  sendAll(): void {
    const last = this.#unsent.at(-1);
    if (last !== undefined) last.notices ??= [];
    this.resume();
  }

  /** How many messages may be written now. */
  get #allowedCount(): number {
    return this.#permits <= 0 && this.#unsent.some(({ notices }) => notices !== undefined) ? Number.POSITIVE_INFINITY : this.#permits;
  }

  permit(count: number): void {
    this.#permits = Math.min(this.#permits + count, Number.MAX_SAFE_INTEGER);
    this.resume();
  }

  /** The client may have room again. */
  resume(): void {
    if (!this.#isBusy && this.#canSend) this.#stepInTurn();
  }

  /** Drops the deliveries of one topic, or all. Returns the number of their unsent messages. */
  discard(from?: TopicName): number {
    const isDropped = ({ topic }: Unsent): boolean => from === undefined || topic === from;
    let count = 0;
    for (const { deliveries, index, sentCount } of this.#unsent.filter(isDropped))
      count += deliveries.slice(index).reduce((sum, { messagesCount }) => sum + messagesCount, -sentCount);
    const notices = from === undefined ? [] : this.#unsent.flatMap((unsent) => (isDropped(unsent) && unsent.notices) || []);
    this.#unsent = this.#unsent.filter((unsent) => !isDropped(unsent));
    for (const text of notices) {
      if (this.isEmpty) this.#parts.session.send(text);
      else this.addNotice(text);
    }
    this.#charge();
    return count;
  }

  get #canSend(): boolean {
    const next = this.#unsent[0];
    if (next === undefined || this.#allowedCount <= 0) return false;
    const { message } = next.deliveries[next.index] as Delivery;
    return message === undefined || !isPacked(message) || this.#parts.session.isWritable;
  }

  /** The slice may run at once. Unless that is within `add`, a dispatcher may have found no room, and waits for `drained`. */
  #stepInTurn({ hasWaited } = { hasWaited: true }): void {
    this.#isBusy = true;
    inOneSlice(this.#host.clock, this.#unsent[0]?.topic.tenant ?? '', () => this.#step({ hasWaited })).catch(this.#parts.failed);
    hasWaited = true;
  }

  #step({ hasWaited }: { hasWaited: boolean }): void {
    const { writer, drained, failed } = this.#parts;
    let unpacking: Promise<void> | undefined;
    this.#isUntried = false;
    this.#isBusy = true;
    for (let valuesLeft = valuesAtOnceMax; valuesLeft > 0 && unpacking === undefined && this.#canSend;) {
      const written = this.#writeNext(this.#unsent[0] as Unsent, valuesLeft);
      if (typeof written === 'number') valuesLeft -= written;
      else unpacking = written;
    }
    writer.flush();
    const next = this.#unsent[0];
    const message = next?.deliveries[next.index]?.message;
    if (next !== undefined && message !== undefined && !isSmall(message)) next.current = undefined;
    this.#charge();
    if (unpacking !== undefined) unpacking.then(() => this.#stepInTurn(), failed);
    else if (this.#canSend) this.#host.clock.endOfTurn(() => this.#stepInTurn());
    else this.#isBusy = false;
    if (next === undefined && hasWaited) drained();
  }

  /** Returns the cost in values, or a promise if the entry has to be unpacked first. */
  #writeNext(next: Unsent, valuesMax: number): number | Promise<void> {
    const { consumer, writer } = this.#parts;
    const { topic, sentCount } = next;
    const delivery = next.deliveries[next.index] as Delivery;
    const { message, messagesCount } = delivery;
    let values = 0;
    if (messagesCount > 0 && message !== undefined && next.current === undefined && isPacked(message)) {
      const unpacked = unpackedFor({ clock: this.#host.clock, owner: topic.tenant, memory: this.#host.broker.memory.delivering }, delivery, message);
      if (unpacked instanceof Promise)
        return unpacked.then((late) => {
          next.current = { unpacked: late };
        });
      next.current = { unpacked };
      if (isSmall(message)) values += (message.metadata.uncompressedBytes ?? 0) / unpackedBytesPerValue + (unpacked?.batch?.length ?? 0) / 4;
    }
    const plain = next.current === undefined ? message : next.current.unpacked?.message;
    const batch = next.current?.unpacked?.batch;
    if (batch !== undefined) {
      const count = Math.min(messagesCount - sentCount, this.#allowedCount);
      values += writer.writeBatch(topic, delivery, batch, next, { count, values: valuesMax });
      this.#permits -= next.sentCount - sentCount;
    } else if (messagesCount > 0) {
      // Of an encrypted batch only its readers can tell the messages apart.
      if (plain === undefined || isPlainBatch(plain)) consumer.undeliverable(topic, [delivery.entry.position], unreadable, messagesCount);
      else {
        values += writer.write(topic, delivery, plain);
        this.#permits = Math.max(Math.min(0, this.#permits - 1), this.#permits - messagesCount);
      }
      next.sentCount = messagesCount;
    }
    if (next.sentCount < messagesCount) return values;
    next.sentCount = next.skippedCount = 0;
    next.current = undefined;
    if (++next.index < next.deliveries.length || this.#unsent[0] !== next) return values;
    this.#unsent.shift();
    if (next.notices !== undefined) writer.flush();
    for (const text of next.notices ?? []) this.#parts.session.send(text);
    return values;
  }

  /** What waits here counts towards the connection's memory. */
  #charge(): void {
    let bytes = 0;
    for (const { deliveries, index, current } of this.#unsent) {
      for (let at = index; at < deliveries.length; at++) bytes += bytesOf(deliveries[at] as Delivery);
      const { message, batch } = current?.unpacked ?? {};
      const stored = deliveries[index]?.message;
      if (message !== undefined && stored !== undefined && isSmall(stored))
        bytes += message.payload.length + (batch?.length ?? 0) * batchedMessageBytes;
    }
    const change = bytes - this.#chargedBytes;
    this.#chargedBytes = bytes;
    if (change > 0) this.#parts.session.memory.take(change);
    else if (change < 0) this.#parts.session.memory.release(-change);
  }
}

/** Small batches that go out a few messages at a time, which would otherwise be unpacked for each of them. */
const partlySent = recentValues<{ readonly stored: Buffer; readonly unpacked: Unpacked }>(16 * 1024 * 1024);

function unpackedFor(
  work: Parameters<typeof unpack>[0],
  { entry, acknowledgedIndexes }: Delivery,
  message: StoredMessage,
): ReturnType<typeof unpack> {
  if (acknowledgedIndexes.length === 0 || !isSmall(message)) return unpack(work, message);
  const key = positionText(entry.position);
  const known = partlySent.get(key);
  // A filter gives each of its subscriptions another version of an entry.
  if (known?.stored.equals(entry.payload)) return known.unpacked;
  const unpacked = unpack(work, message);
  if (unpacked === undefined || unpacked instanceof Promise) return unpacked;
  const size = entry.payload.buffer.byteLength + unpacked.message.payload.length + (unpacked.batch?.length ?? 0) * batchedMessageBytes;
  partlySent.set(key, { stored: entry.payload, unpacked }, { size });
  return unpacked;
}

/** The entry of a reassembled message is only its last chunk. */
function bytesOf({ entry, message }: Delivery): number {
  return Math.max(entry.payload.length, message?.payload.length ?? 0);
}

export function isPacked(message: StoredMessage): boolean {
  return isPlainBatch(message) || codecOf(message.metadata) !== undefined;
}
