import { partitionedTopicOf, type StoredMessage, type TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { Delivery } from '../../common/contract/topic.ts';
import { deliveryText } from '../routing/delivery/delivery-text.ts';
import { type DeliveredMessage, DeliveryWriter, type EncodedMessage, flattened, sharedEncodings } from '../routing/delivery/delivery-writer.ts';
import { jsonText } from '../shared/octet-texts.ts';
import type { ClientSession } from './session-socket.ts';

/** A binary frame with more is sent, and the next one begun. V8 would take new pages from the system for each much longer string. */
const frameBytes = 32 * 1024;
const frameMessages = 1000;

/** Writes a text frame for each message, or binary frames with many. */
export class FrameWriter extends DeliveryWriter {
  readonly #session: ClientSession;
  readonly #clock: Clock;
  readonly #isBinary: boolean;
  readonly #isTopicNamed: boolean;
  /** The topic of the last message. */
  #topic: TopicName | undefined;
  #topicMember = '';
  /** The binary frame to come. */
  #members = '';
  #membersCount = 0;
  #payloads = '';

  constructor(session: ClientSession, clock: Clock, { isBinary, isTopicNamed }: { isBinary: boolean; isTopicNamed: boolean }) {
    super(2 * Number(isBinary) + Number(isTopicNamed));
    this.#clock = clock;
    this.#session = session;
    this.#isTopicNamed = isTopicNamed;
    this.#isBinary = isBinary;
  }

  /** Writes and flushes deliveries that are one message each. The binary frame of a single one is kept for its other readers. */
  writeShared(topic: TopicName, deliveries: readonly Delivery[]): void {
    const frames = this.#isBinary && deliveries.length === 1 ? sharedEncodings(deliveries[0] as Delivery) : undefined;
    const slot = this.slotOf(0) + 2;
    const known = frames?.[slot];
    if (known !== undefined) {
      this.#session.sendBinary(known);
      return;
    }
    for (const delivery of deliveries) this.write(topic, delivery, delivery.message as StoredMessage);
    const frame = this.flush();
    if (frames !== undefined && frame !== undefined) frames[slot] = flattened(frame);
  }

  /** Returns the binary frame that it has sent. */
  override flush(): string | undefined {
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

  protected encode(topic: TopicName, message: DeliveredMessage, payload: Buffer, { mustRunAlone }: Delivery): EncodedMessage {
    if (this.#isTopicNamed && topic !== this.#topic) this.#topicMember = `,"topic":${jsonText(partitionedTopicOf(topic).full)}`;
    this.#topic = topic;
    const { deliverAtMs, publishTimeMs } = message.metadata;
    const dueInMs = this.#isBinary && deliverAtMs !== undefined ? Math.ceil(deliverAtMs - this.#clock.wallMs()) : 0;
    const isEarly = dueInMs > 0;
    const delay = deliverAtMs ? `,"delayMs":${deliverAtMs - publishTimeMs}` : '';
    const body = this.#isBinary ? `"size":${payload.length}${delay}` : `"payload":"${payload.toString('base64')}"`;
    const members = `${body}${this.#topicMember}${isEarly ? `,"isEarly":true,"dueInMs":${dueInMs}` : ''}${mustRunAlone ? ',"isSuspect":true' : ''}`;
    return { text: deliveryText(message, members), extra: this.#isBinary ? payload.toString('latin1') : '', isShareable: !isEarly };
  }

  protected send(text: string, payload: string): void {
    if (!this.#isBinary) {
      this.#session.send(text);
      return;
    }
    this.#members = this.#membersCount++ === 0 ? text : `${this.#members},${text}`;
    this.#payloads += payload;
    if (this.#payloads.length >= frameBytes || this.#membersCount >= frameMessages) this.flush();
  }
}
