import { randomUUID } from 'node:crypto';
import { origin } from '@daybook/broker/backup';
import { type ConnectionListener, type PulsarConnection, remoteErrors } from '@daybook/broker/internal';
import { decodeMessage, type MessageMetadata, type Position, type PulsarFrame, verifyMessageChecksum } from '@daybook/proto';
import { requestBytes } from '../backup/topic-writer.ts';
import type { Sides } from './sides.ts';
import { earlier, inspectLog, isAfter, positionIn, statsOf } from './source-log.ts';

export interface SourceEntry {
  readonly position: Position;
  readonly payload: Buffer;
  readonly metadata: MessageMetadata;
}

export interface SourceRange {
  readonly topic: string;
  readonly after: Position;
  readonly upTo: Position;
  /** Reads the compacted view. */
  readonly isCompacted: boolean;
}

/** What a page spends on an entry besides its payload. */
const entryOverheadBytes = 128;
/** Permits count messages, so a change of their size can bring far more bytes than planned. */
const queuedBytesMax = 32 * 1024 * 1024;
/** A silent reader is replaced, and its successor waits twice as long. */
const firstSilenceMs = 2000;
const silenceMaxMs = 16_000;
/** The source reports the end only to a reader that has received nothing, so one that may be there is replaced early. */
const endProbeMs = 200;
/** Less traffic than this is only the connection's keep-alive. */
const trafficBytesMin = 1024;

/**
 * Whole committed entries in order, in pages that fit one request to Daybook. No subscription is stored on the source.
 * The range ends only with its last message or a later one, or when the source reports that it has none. Silence never ends it.
 */
export async function* readSource(sides: Sides, range: SourceRange): AsyncGenerator<SourceEntry[]> {
  for (let { after } = range, silenceMs = firstSilenceMs; isAfter(range.upTo, after);) {
    const connection = await sides.client.connectionFor(range.topic);
    const reader = new SourceReader(sides, connection, { ...range, after }, silenceMs);
    silenceMs *= 2;
    try {
      await reader.open();
      for (let page = await reader.next(); page.length > 0; page = await reader.next()) {
        after = (page.at(-1) as SourceEntry).position;
        silenceMs = firstSilenceMs;
        yield page;
      }
    } finally {
      await reader.close();
    }
    if (!reader.isInterrupted) return;
    if (silenceMs > silenceMaxMs) throw remoteErrors.UNREACHABLE(connection.address, `it has stopped sending the entries of ${range.topic}`);
  }
}

/** The reason why the source's policies forbid reading a topic, if they do. */
export async function readRefusal(sides: Sides, topic: string): Promise<string | undefined> {
  let reader: SourceReader | undefined;
  try {
    reader = new SourceReader(sides, await sides.client.connectionFor(topic), { topic, after: origin, upTo: origin, isCompacted: false }, 0);
    await reader.subscribe();
    return undefined;
  } catch (error) {
    const isForbidden = remoteErrors.REFUSED.is(error) && ['NotAllowedError', 'ConsumerBusy', 'AuthorizationError'].includes(String(error.cause));
    return isForbidden ? error.message : undefined;
  } finally {
    await reader?.close();
  }
}

class SourceReader implements ConnectionListener {
  /** Entries may be missing from here on, so another reader must continue. */
  isInterrupted = false;
  readonly #sides: Sides;
  readonly #connection: PulsarConnection;
  readonly #range: SourceRange;
  readonly #silenceMs: number;
  readonly #consumerId: bigint;
  readonly #name = `daybook-migrate-${randomUUID()}`;
  #upTo: Position;
  #queue: SourceEntry[] = [];
  #queuedBytes = 0;
  #permits = 0;
  #messageBytes = requestBytes / 16;
  #first: Position | undefined;
  #last: Position;
  #hasGap = false;
  #isAtEnd = false;
  /** The source could not name its last message. */
  #isEndUnknown = false;
  #failure: Error | undefined;
  #wake = (): void => {};

  constructor(sides: Sides, connection: PulsarConnection, range: SourceRange, silenceMs: number) {
    this.#silenceMs = silenceMs;
    this.#sides = sides;
    this.#connection = connection;
    this.#range = range;
    this.#upTo = range.upTo;
    this.#last = range.after;
    this.#consumerId = connection.attach(this);
  }

  async subscribe(): Promise<void> {
    const { topic, after: startMessageId, isCompacted: readCompacted } = this.#range;
    const consumerId = this.#consumerId;
    const subscription = { subscription: this.#name, subType: 'Exclusive', durable: false, forceTopicCreation: false } as const;
    const subscribed = this.#connection.request('SUBSCRIBE', { topic, consumerId, startMessageId, readCompacted, ...subscription });
    // Pulsar closes a reader that it redirects without a response.
    await new Promise<unknown>((resolve, reject) => {
      this.#wake = () => reject(this.#failure);
      subscribed.then(resolve, reject);
    });
  }

  async open(): Promise<void> {
    await this.subscribe();
    // Without trailing markers, and before the first open transaction.
    const { lastMessageId } = await this.#connection.request('GET_LAST_MESSAGE_ID', { consumerId: this.#consumerId });
    if (lastMessageId.entryId >= 0) this.#upTo = earlier(this.#upTo, lastMessageId as Position);
    else if (await this.#mayHideLastMessage()) this.#isEndUnknown = true;
    else this.#upTo = this.#last;
    this.#isAtEnd = !isAfter(this.#upTo, this.#last);
  }

  /** Empty at the end, or when the reader is interrupted. */
  async next(): Promise<SourceEntry[]> {
    while (this.#queuedBytes < requestBytes && !this.#isAtEnd) {
      if (this.#failure !== undefined) throw this.#failure;
      this.#addPermits();
      const { receivedBytes } = this.#connection;
      if (await this.#arrival()) continue;
      if (this.#queue.length > 0) break;
      // The next reader learns whether the rest was trimmed or has expired. On a slow link, an entry may still be arriving.
      if (this.#connection.receivedBytes - receivedBytes < trafficBytesMin) {
        this.isInterrupted = true;
        this.#isAtEnd = true;
      }
    }
    if (this.#hasGap && !this.#range.isCompacted && (await this.#wasMoved())) {
      this.isInterrupted = true;
      this.#isAtEnd = true;
      this.#queue = [];
      return [];
    }
    let count = 0;
    let bytes = 0;
    while (count < this.#queue.length && bytes < requestBytes) bytes += (this.#queue[count++] as SourceEntry).payload.length + entryOverheadBytes;
    this.#queuedBytes -= bytes;
    if (this.#queuedBytes < requestBytes) this.#addPermits();
    return this.#queue.splice(0, count);
  }

  async close(): Promise<void> {
    this.#connection.detach(this.#consumerId);
    await this.#connection.request('CLOSE_CONSUMER', { consumerId: this.#consumerId }).catch(() => {});
  }

  frame({ type, command, payload }: PulsarFrame): void {
    if (type === 'CLOSE_CONSUMER') this.closed(remoteErrors.UNREACHABLE(this.#connection.address, `it closed the reader of ${this.#range.topic}`));
    // Both mean that no backlog is left. This reader acknowledges nothing, so the rest are markers and aborted messages.
    if ((type === 'REACHED_END_OF_TOPIC' || type === 'TOPIC_MIGRATED') && this.#isEndUnknown && this.#first === undefined) {
      this.#isAtEnd = true;
      this.#wake();
    }
    if (type !== 'MESSAGE' || this.#isAtEnd || this.#failure !== undefined) return;
    const position = { ledgerId: command.messageId.ledgerId, entryId: command.messageId.entryId } as Position;
    verifyMessageChecksum(payload);
    const { metadata } = decodeMessage(payload);
    const messagesCount = Math.max(1, metadata.messagesInBatch ?? 1);
    this.#permits -= messagesCount;
    this.#messageBytes += ((payload.length + entryOverheadBytes) / messagesCount - this.#messageBytes) / 4;
    this.#first ??= position;
    if (isAfter(position, this.#last) && !isAfter(position, this.#upTo)) {
      this.#hasGap ||= position.ledgerId !== this.#last.ledgerId || position.entryId !== this.#last.entryId + 1;
      this.#last = position;
      this.#queue.push({ position, payload, metadata });
      this.#queuedBytes += payload.length + entryOverheadBytes;
    }
    this.isInterrupted = this.#queuedBytes > queuedBytesMax;
    this.#isAtEnd = this.isInterrupted || !isAfter(this.#upTo, position);
    this.#wake();
  }

  closed(error: Error): void {
    this.#failure ??= error;
    this.#wake();
  }

  #addPermits(): void {
    const wanted = Math.ceil(requestBytes / this.#messageBytes);
    if (this.#isAtEnd || this.#permits > wanted / 2) return;
    this.#connection.send('FLOW', { consumerId: this.#consumerId, messagePermits: wanted - this.#permits });
    this.#permits = wanted;
  }

  #arrival(): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, this.#isEndUnknown && this.#first !== undefined ? endProbeMs : this.#silenceMs, false);
      this.#wake = () => {
        clearTimeout(timer);
        resolve(true);
      };
    });
  }

  /** Pulsar also has no last message for a topic that was terminated on an empty ledger. */
  async #mayHideLastMessage(): Promise<boolean> {
    const { topic, isCompacted } = this.#range;
    const { calls } = this.#sides.source;
    if (isCompacted) return false;
    const { isTerminated, last } = await inspectLog(calls, topic);
    return isTerminated && isAfter(last, this.#last) && !(await statsOf(calls, topic)).ongoingTxnCount;
  }

  /** A gap is a marker, an aborted message or the end of a ledger, unless the TTL has moved the cursor: this reader acknowledges nothing. */
  async #wasMoved(): Promise<boolean> {
    this.#hasGap = false;
    const cursor = (await inspectLog(this.#sides.source.calls, this.#range.topic)).cursors.get(this.#name);
    // A Daybook does not list its readers. An unloaded topic has lost this one, and refuses the request.
    if (cursor === undefined) await this.#connection.request('GET_LAST_MESSAGE_ID', { consumerId: this.#consumerId });
    else if (!isAfter(this.#first as Position, positionIn(cursor.markDeletePosition))) return true;
    // A gap that opens during the request is checked before its page too.
    return this.#hasGap && this.#wasMoved();
  }
}
