import { type BatchedMessage, type MessageMetadata, messageIdText, partitionedTopicOf, type StoredMessage, type TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { Delivery, MessageIds } from '../../common/contract/topic.js';
import type { Batch } from '../../common/payloads/unpack.js';
import { type DeliveredMessage, deliveryText, jsonText } from './answer-frames.js';
import type { ClientSession } from './session-socket.js';

/** A binary frame with more is sent, and the next one begun. V8 would take new pages from the system for each much longer string. */
const frameBytes = 32 * 1024;
/** A larger payload is encoded anew for each consumer. */
const sharedBytesMax = 256 * 1024;
const frameMessages = 1000;

/** How far a delivery has been written. */
export interface Progress {
  sentCount: number;
  /** How many of its `acknowledgedIndexes` have been passed. */
  skippedCount: number;
}

/** Writing so many bytes costs about as much as one more message or property. */
const bytesPerValue = 512;

/** Turns deliveries into frames: a text frame for each message, or binary ones with many. */
export class DeliveryWriter {
  readonly #session: ClientSession;
  readonly #clock: Clock;
  readonly #isBinary: boolean;
  readonly #isTopicNamed: boolean;
  /** The topic of the last delivery. */
  #topic: TopicName | undefined;
  #partition = -1;
  #topicMember = '';
  /** The binary frame to come. */
  #members = '';
  #membersCount = 0;
  #payloads = '';

  constructor(session: ClientSession, { clock, isBinary, isTopicNamed }: { clock: Clock; isBinary: boolean; isTopicNamed: boolean }) {
    this.#clock = clock;
    this.#session = session;
    this.#isTopicNamed = isTopicNamed;
    this.#isBinary = isBinary;
  }

  /** Writes a delivery that is one message, and returns the cost in values. {@link flush} has to follow. */
  write(topic: TopicName, delivery: Delivery, { metadata, payload }: StoredMessage): number {
    if (topic !== this.#topic) this.#switchTo(topic);
    if (this.#addEncoded(delivery, 0)) return 1;
    const { entry, redeliveryCount } = delivery;
    const { properties, publishTimeMs, partitionKey, eventTimeMs = 0 } = metadata;
    // A broker of an older release delivers a batch message by message.
    const { ledgerId, entryId, batchIndexes, batchSize = 0 }: MessageIds = entry.position;
    const messageId = messageIdText(ledgerId, entryId, this.#partition, batchIndexes?.[0] ?? -1, batchSize);
    this.#add({ messageId, properties, publishTimeMs, redeliveryCount, eventTimeMs, partitionKey, metadata }, payload, delivery, 0);
    return properties.length + Math.max(0, payload.length - entry.payload.length) / bytesPerValue;
  }

  /** Like {@link write} for the next messages of a batch, until one of the limits is reached. */
  writeBatch(topic: TopicName, delivery: Delivery, batch: Batch, progress: Progress, limits: { count: number; values: number }): number {
    if (topic !== this.#topic) this.#switchTo(topic);
    const { entry, redeliveryCount, acknowledgedIndexes } = delivery;
    const { ledgerId, entryId } = entry.position;
    const metadata = delivery.message?.metadata as MessageMetadata;
    const { publishTimeMs } = metadata;
    let valuesCount = 0;
    for (let left = limits.count; left > 0 && valuesCount < limits.values; left--) {
      while (acknowledgedIndexes[progress.skippedCount] === progress.sentCount + progress.skippedCount) progress.skippedCount++;
      const index = progress.sentCount++ + progress.skippedCount;
      const { metadata: own, payload } = batch.at(index) as BatchedMessage;
      const { properties, partitionKey, eventTimeMs = 0 } = own;
      valuesCount += 1 + properties.reduce((sum, { key, value }) => sum + 1 + (key.length + value.length) / bytesPerValue, 0);
      valuesCount += (payload.length + (partitionKey?.length ?? 0)) / bytesPerValue;
      if (own.isCompactedOut || this.#addEncoded(delivery, index)) continue;
      const messageId = messageIdText(ledgerId, entryId, this.#partition, index, batch.length);
      this.#add({ messageId, properties, publishTimeMs, redeliveryCount, eventTimeMs, partitionKey, metadata }, payload, delivery, index);
    }
    return valuesCount;
  }

  /** Writes and flushes deliveries that are one message each. The binary frame of a single one is kept for its other readers. */
  writeShared(topic: TopicName, deliveries: readonly Delivery[]): void {
    const frames = this.#isBinary && deliveries.length === 1 ? sharedEncodings(deliveries[0] as Delivery) : undefined;
    const slot = this.#slotOf(0) + 2;
    const known = frames?.[slot];
    if (known !== undefined) return void this.#session.sendBinary(known);
    for (const delivery of deliveries) this.write(topic, delivery, delivery.message as StoredMessage);
    const frame = this.flush();
    if (frames !== undefined && frame !== undefined) frames[slot] = flattened(frame);
  }

  /** Returns the binary frame that it has sent. */
  flush(): string | undefined {
    if (this.#membersCount === 0) return undefined;
    const list = `[${this.#members}]`;
    const { length } = list;
    const frame = String.fromCharCode(length >>> 24, (length >>> 16) & 0xff, (length >>> 8) & 0xff, length & 0xff) + list + this.#payloads;
    this.#session.sendBinary(frame);
    this.#members = '';
    this.#membersCount = 0;
    this.#payloads = '';
    return frame;
  }

  #switchTo(topic: TopicName): void {
    this.#topic = topic;
    this.#partition = topic.partition ?? -1;
    if (this.#isTopicNamed) this.#topicMember = `,"topic":${jsonText(partitionedTopicOf(topic).full)}`;
  }

  /** Where the text of a message is among its entry's encodings. For binary frames, its payload and its whole frame follow. */
  #slotOf(index: number): number {
    return 12 * index + 6 * Number(this.#isBinary) + 3 * Number(this.#isTopicNamed);
  }

  /** False unless another consumer's socket has encoded the message in this form. */
  #addEncoded(delivery: Delivery, index: number): boolean {
    const slot = this.#slotOf(index);
    const encodings = sharedEncodings(delivery);
    const text = encodings?.[slot];
    if (text !== undefined) this.#addText(text, encodings?.[slot + 1] as string);
    return text !== undefined;
  }

  #add(message: DeliveredMessage, payload: Buffer, delivery: Delivery, index: number): void {
    const encodings = sharedEncodings(delivery);
    const { deliverAtMs } = message.metadata;
    const dueInMs = this.#isBinary && deliverAtMs !== undefined ? Math.ceil(deliverAtMs - this.#clock.wallMs()) : 0;
    const isEarly = dueInMs > 0;
    const text = deliveryText(
      message,
      `${this.#isBinary ? `"size":${payload.length}` : `"payload":"${payload.toString('base64')}"`}${this.#topicMember}${isEarly ? `,"isEarly":true,"dueInMs":${dueInMs}` : ''}${delivery.isSuspect ? ',"isSuspect":true' : ''}`,
    );
    const octets = this.#isBinary ? payload.toString('latin1') : '';
    if (encodings !== undefined && !isEarly && payload.length <= sharedBytesMax && index < frameMessages) {
      encodings[this.#slotOf(index)] = flattened(text);
      encodings[this.#slotOf(index) + 1] = octets;
    }
    this.#addText(text, octets);
  }

  #addText(text: string, payload: string): void {
    if (!this.#isBinary) return void this.#session.send(text);
    this.#members = this.#membersCount++ === 0 ? text : `${this.#members},${text}`;
    this.#payloads += payload;
    if (this.#payloads.length >= frameBytes || this.#membersCount >= frameMessages) this.flush();
  }
}

/** Undefined if this delivery's text differs from that of other consumers. */
function sharedEncodings({ encodings, redeliveryCount, isSuspect }: Delivery): string[] | undefined {
  return redeliveryCount === 0 && !isSuspect ? encodings : undefined;
}

/** Reading a character flattens the string, which every socket would otherwise do. */
function flattened(text: string): string {
  text.charCodeAt(0);
  return text;
}
