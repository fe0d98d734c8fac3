import { type BatchedMessage, type KeyValue, type MessageMetadata, messageIdText, type StoredMessage, type TopicName } from '@daybook/proto';
import type { Delivery } from '../../../common/contract/topic.ts';
import type { Batch } from '../../../common/payloads/unpack.ts';

/** A larger payload is encoded anew for each consumer, and so is a later message of a batch. */
const sharedBytesMax = 256 * 1024;
const sharedMessagesMax = 1000;
/** The formats before it are the WebSocket's. */
export const eventFormat = 4;

/** What consumers and readers get of a message beside its payload. */
export interface DeliveredMessage {
  readonly messageId: string;
  readonly properties: readonly KeyValue[];
  readonly publishTimeMs: number;
  readonly redeliveryCount: number;
  /** 0: none. */
  readonly eventTimeMs: number;
  readonly partitionKey: string | undefined;
  /** Of the entry. */
  readonly metadata: MessageMetadata;
}

export interface EncodedMessage {
  readonly text: string;
  /** Whatever else the front end needs to send it. */
  readonly extra: string;
  readonly isShareable: boolean;
}

/** How far a delivery has been written. */
export interface Progress {
  sentCount: number;
  /** How many of its `acknowledgedIndexes` have been passed. */
  skippedCount: number;
}

/** Writing so many bytes costs about as much as one more message or property. */
const bytesPerValue = 512;

/** Takes deliveries apart into messages, which a front end encodes. The writers of one format encode each message once. */
export abstract class DeliveryWriter {
  readonly #format: number;

  constructor(format: number) {
    this.#format = format;
  }

  protected abstract encode(topic: TopicName, message: DeliveredMessage, payload: Buffer, delivery: Delivery): EncodedMessage;
  /** `index` is -1 outside a batch. */
  protected abstract send(text: string, extra: string, topic: TopicName, delivery: Delivery, index: number): void;

  flush(): void {}

  /** Writes a delivery that is one message, and returns the cost in values. {@link flush} has to follow. */
  write(topic: TopicName, delivery: Delivery, { metadata, payload }: StoredMessage): number {
    if (this.#sendEncoded(topic, delivery, -1)) return 1;
    const { entry, redeliveryCount } = delivery;
    const { properties, publishTimeMs, partitionKey, eventTimeMs = 0 } = metadata;
    const { ledgerId, entryId } = entry.position;
    const messageId = messageIdText(ledgerId, entryId, topic.partition ?? -1, -1, 0);
    this.#encodeAndSend(topic, { messageId, properties, publishTimeMs, redeliveryCount, eventTimeMs, partitionKey, metadata }, payload, delivery, -1);
    return properties.length + Math.max(0, payload.length - entry.payload.length) / bytesPerValue;
  }

  /** Like {@link write} for the next messages of a batch, until one of the limits is reached. */
  writeBatch(topic: TopicName, delivery: Delivery, batch: Batch, progress: Progress, limits: { count: number; values: number }): number {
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
      if (own.isCompactedOut || this.#sendEncoded(topic, delivery, index)) continue;
      const messageId = messageIdText(ledgerId, entryId, topic.partition ?? -1, index, batch.length);
      this.#encodeAndSend(
        topic,
        { messageId, properties, publishTimeMs, redeliveryCount, eventTimeMs, partitionKey, metadata },
        payload,
        delivery,
        index,
      );
    }
    return valuesCount;
  }

  /** Where a message's text is among its entry's encodings. Its extra follows, and then a slot for the front end's own use. */
  protected slotOf(index: number): number {
    return 3 * ((eventFormat + 1) * Math.max(0, index) + this.#format);
  }

  /** False unless another writer has encoded the message in this format. */
  #sendEncoded(topic: TopicName, delivery: Delivery, index: number): boolean {
    const slot = this.slotOf(index);
    const encodings = sharedEncodings(delivery);
    const text = encodings?.[slot];
    if (text !== undefined) this.send(text, encodings?.[slot + 1] as string, topic, delivery, index);
    return text !== undefined;
  }

  #encodeAndSend(topic: TopicName, message: DeliveredMessage, payload: Buffer, delivery: Delivery, index: number): void {
    const encodings = sharedEncodings(delivery);
    const { text, extra, isShareable } = this.encode(topic, message, payload, delivery);
    if (encodings !== undefined && isShareable && payload.length <= sharedBytesMax && index < sharedMessagesMax) {
      encodings[this.slotOf(index)] = flattened(text);
      encodings[this.slotOf(index) + 1] = extra;
    }
    this.send(text, extra, topic, delivery, index);
  }
}

/** Undefined if this delivery's text differs from that of other consumers. */
export function sharedEncodings({ encodings, redeliveryCount, mustRunAlone }: Delivery): string[] | undefined {
  return redeliveryCount === 0 && !mustRunAlone ? encodings : undefined;
}

/** Reading a character flattens the string, which every socket would otherwise do. */
export function flattened(text: string): string {
  text.charCodeAt(0);
  return text;
}
