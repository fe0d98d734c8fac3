import { isUtf8 } from 'node:buffer';
import type { Position, TopicName } from '@daybook/proto';
import { LazyMap } from '@daybook/runtime/internal';
import type { Delivery } from '../../common/contract/topic.ts';
import type { ConsumerClient } from '../routing/consumer-client.ts';
import { DeliveryQueue } from '../routing/delivery/delivery-queue.ts';
import { deliveryText } from '../routing/delivery/delivery-text.ts';
import { type DeliveredMessage, DeliveryWriter, type EncodedMessage, eventFormat } from '../routing/delivery/delivery-writer.ts';
import { ReaderPosition, type TopicStart } from '../routing/reader-position.ts';
import { RoutedConsumer, type RoutedConsumerOptions } from '../routing/routed-consumer.ts';
import { partitionIn } from '../routing/topic-origin.ts';
import type { Ending } from '../routing/topic-owner.ts';
import { endId } from '../shared/event-request.ts';
import { type ClientMessageId, idText } from '../shared/message-id-text.ts';
import { jsonText } from '../shared/octet-texts.ts';
import type { EventStream } from './event-stream.ts';

/** A stream ends after so many new partitions or segments. The next one starts without the segments that are finished. */
const addedMax = 64;
/** JSON can make a text six times as long. */
const textBytesMax = 5 * 1024 * 1024;

/** Encodes what a reader receives as server-sent events, and acknowledges the messages that the connection has taken. */
export class EventReader extends DeliveryWriter implements ConsumerClient {
  readonly consumer: RoutedConsumer;
  readonly #stream: EventStream;
  /** It has no permits before {@link begin}: one partition can deliver before the start in another is known. */
  readonly #queue: DeliveryQueue;
  readonly #isPartitioned: boolean;
  #position!: ReaderPosition;
  /** 0 before {@link begin}. */
  #idsMax = 0;
  #origin: string | undefined;
  #unacknowledged: ClientMessageId[] = [];
  /** By partition, the positions that wait behind the queue. */
  readonly #passed = new LazyMap<number, Position>();
  #isAtEnd = false;

  constructor(options: RoutedConsumerOptions, stream: EventStream) {
    super(eventFormat);
    this.#stream = stream;
    this.#isPartitioned = options.spread !== undefined;
    this.consumer = new RoutedConsumer(options, this);
    const drained = (): void => this.#drained();
    const failed = (error: unknown): void => this.consumer.fail(error);
    this.#queue = new DeliveryQueue(options, { consumer: this.consumer, session: stream, writer: this, drained, failed }, 0);
  }

  /** Call it once the consumer is open. `isResumed`: the client has an id already. */
  begin({ isResumed }: { isResumed: boolean }): void {
    this.#idsMax = this.#position.idsCount + addedMax;
    if (isResumed) this.#stream.send(`id: ${this.#id}\n\n`);
    else this.#sendPosition();
    this.#queue.permit(Number.MAX_SAFE_INTEGER);
    this.#drained();
  }

  /** The connection has taken all events so far. */
  written(): void {
    if (this.#unacknowledged.length > 0) this.consumer.acknowledge(this.#unacknowledged.splice(0));
  }

  writable(): void {
    this.#queue.resume();
    this.consumer.writable();
  }

  close(): void {
    this.consumer.close({ isClean: true });
    this.#queue.discard();
  }

  get isWritable(): boolean {
    return this.#queue.hasRoom && this.#stream.isWritable;
  }

  started(starts: readonly TopicStart[]): void {
    this.#position = new ReaderPosition(starts, this.#isPartitioned);
  }

  originTold(origin: string, isChanged: boolean): void {
    // A restored topic lacks the partitions that were added after its backup.
    if (this.#origin === undefined || partitionIn(origin) <= partitionIn(this.#origin)) this.#origin = origin;
    if (!isChanged || this.#idsMax === 0) return;
    this.#stream.send('event: gap\nid: earliest\ndata: {}\n\n');
    this.#stream.close(0, 'the topic has been replaced: connect again');
  }

  deliver(topic: TopicName, deliveries: readonly Delivery[]): void {
    this.#passed.delete(topic.partition ?? -1);
    this.#queue.add(topic, deliveries);
  }

  discard(topic: TopicName): number {
    this.#passed.delete(topic.partition ?? -1);
    return this.#queue.discard(topic);
  }

  /** At once: a client must not get an id behind the gap first. */
  missed(): void {
    this.#stream.sendGap();
  }

  passed({ partition = -1 }: TopicName, position: Position): void {
    this.#passed.set(partition, position);
    this.#sendPassed();
  }

  reachedEnd(): void {
    this.#isAtEnd = true;
    this.#drained();
  }

  ended({ reason }: Ending): void {
    this.#stream.close(0, reason);
  }

  /** JSON on one line, with `text` in place of a `payload` that is UTF-8. */
  protected encode(_topic: TopicName, message: DeliveredMessage, payload: Buffer): EncodedMessage {
    const isText = payload.length <= textBytesMax && isUtf8(payload);
    const body = isText ? `"text":${jsonText(payload.toString())}` : `"payload":"${payload.toString('base64')}"`;
    return { text: deliveryText(message, body), extra: message.messageId, isShareable: true };
  }

  protected send(data: string, messageId: string, { partition = -1 }: TopicName, { entry, message }: Delivery, index: number): void {
    const batch = index < 0 ? undefined : { batchIndexes: [index], batchSize: message?.metadata.messagesInBatch ?? 0 };
    this.#unacknowledged.push({ ...entry.position, partition, ...batch });
    this.#position.advance(partition, messageId);
    this.#stream.send(`id: ${this.#id}\ndata: ${data}\n\n`);
    if (this.#position.idsCount > this.#idsMax) this.#stream.close(0, 'the topic has gained many partitions or segments: connect again');
  }

  /** Any one origin names the cluster and the incarnation of the whole topic. */
  get #id(): string {
    return this.#origin === undefined ? this.#position.text : `${this.#position.text},${this.#origin}`;
  }

  /** The npm package `eventsource` notes an id only if its event has data. */
  #sendPosition(): void {
    this.#stream.send(`event: position\nid: ${this.#id}\ndata: {}\n\n`);
  }

  #sendPassed(): void {
    if (this.#passed.size === 0 || !this.#queue.isEmpty || this.#idsMax === 0) return;
    for (const [partition, position] of this.#passed) this.#position.advance(partition, idText(position, partition));
    this.#passed.clear();
    this.#sendPosition();
  }

  #drained(): void {
    this.#sendPassed();
    if (!this.#isAtEnd) {
      this.consumer.writable();
      return;
    }
    if (!this.#queue.isEmpty || this.#idsMax === 0) return;
    this.#stream.send(`event: end\nid: ${endId}\ndata: {}\n\n`);
    this.#stream.end();
  }
}
