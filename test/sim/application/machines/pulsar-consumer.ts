import { inflateSync } from 'node:zlib';
import type { ConsumerMessage, ConsumerOptions } from '@daybook/client';
import { batchIn, type Command, decodeMessage, type StoredMessage, type WireMessageId } from '@daybook/proto';
import type { Device } from './device.ts';
import { PulsarConnection } from './pulsar-connection.ts';

export interface PulsarTarget extends Pick<ConsumerOptions, 'type' | 'prefetchCount'> {
  readonly addresses: readonly string[];
  readonly token: string;
  readonly topic: string;
  readonly subscription: string;
  /** As Pulsar's C++ and Python clients: it sends FLOW at half of its queue, groups acknowledgements, and acknowledges only whole batches. */
  readonly isLikePython?: boolean;
}

type Message = Pick<ConsumerMessage, 'id' | 'topic' | 'key' | 'properties' | 'payload' | 'text' | 'redeliveryCount' | 'ack'>;
type Entry = Command<'MESSAGE'> & { payload: Buffer };

/** The connection to one partition. */
interface Link {
  readonly connection: PulsarConnection;
  /** By message: the chunks that have arrived. */
  readonly chunks: Map<string, { id: WireMessageId; payload: Buffer }[]>;
  /** The messages that were taken since the last FLOW. */
  takenCount: number;
  /** The acknowledgements that wait for their group. */
  readonly grouped: WireMessageId[];
}

const consumerId = 1n;
const groupMs = 100;
const discoveryMs = 20_000;
/** The broker pings twice in this time. */
const idleMs = 70_000;

/** As much of a Pulsar client as consumes a topic from its earliest message, by default with acknowledgements by batch index. It reconnects for ever. */
export class PulsarConsumer {
  readonly #device: Device;
  readonly #target: PulsarTarget;
  readonly #attached: Set<Link> = new Set();
  readonly #partitions: Promise<void>[] = [];
  readonly #ready: Promise<void>;
  #queue: { link: Link; message: Message }[] = [];
  #isClosed: boolean = false;
  #attemptsCount: number = 0;
  #wake: () => void = () => {};
  #becomeReady: () => void = () => {};

  constructor(device: Device, target: PulsarTarget) {
    this.#device = device;
    this.#target = target;
    this.#ready = new Promise((resolve) => (this.#becomeReady = resolve));
    void this.#discover();
  }

  ready(): Promise<void> {
    return this.#ready;
  }

  async receive(): Promise<Message | undefined> {
    while (this.#queue.length === 0 && !this.#isClosed) await new Promise<void>((resolve) => (this.#wake = resolve));
    const next = this.#isClosed ? undefined : this.#queue.shift();
    if (next !== undefined) this.#take(next.link);
    return next?.message;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#wake();
    for (const link of this.#attached) {
      flush(link);
      link.connection.write('CLOSE_CONSUMER', { consumerId, requestId: 5n });
    }
    await Promise.all(this.#partitions);
  }

  #take(link: Link): void {
    const { isLikePython, prefetchCount = 1000 } = this.#target;
    if (++link.takenCount < (isLikePython ? prefetchCount / 2 : 1)) return;
    link.connection.write('FLOW', { consumerId, messagePermits: link.takenCount });
    link.takenCount = 0;
  }

  #acknowledge(link: Link, ids: readonly WireMessageId[]): void {
    const isFirst = link.grouped.length === 0;
    link.grouped.push(...ids);
    if (!this.#target.isLikePython) flush(link);
    else if (isFirst) this.#device.clock.after(groupMs, () => flush(link));
  }

  #nextAddress(): string {
    const { addresses } = this.#target;
    return addresses[this.#attemptsCount++ % addresses.length] as string;
  }

  async #discover(): Promise<void> {
    const { token, topic } = this.#target;
    while (!this.#isClosed) {
      const connection = new PulsarConnection(this.#device, token);
      const count = await connection.connect(this.#nextAddress(), topic).catch(() => -1);
      connection.close();
      const names = count === 0 ? [topic] : Array.from({ length: count }, (_, index) => `${topic}-partition-${index}`);
      for (const name of names.slice(this.#partitions.length)) this.#partitions.push(this.#follow(name));
      await this.#device.clock.sleep(count < 0 ? 1000 : discoveryMs);
    }
  }

  async #follow(partition: string): Promise<void> {
    for (let pauseMs = 100; !this.#isClosed; pauseMs = Math.min(2 * pauseMs, 5000)) {
      const link: Link = {
        connection: new PulsarConnection(this.#device, this.#target.token, idleMs),
        chunks: new Map(),
        takenCount: 0,
        grouped: [],
      };
      await this.#read(link, partition).catch(() => {});
      link.connection.close();
      this.#attached.delete(link);
      this.#queue = this.#queue.filter((one) => one.link !== link);
      if (!this.#isClosed) await this.#device.clock.sleep(pauseMs);
    }
  }

  async #read(link: Link, topic: string): Promise<void> {
    const { subscription, type: subType = 'Exclusive', prefetchCount = 1000 } = this.#target;
    const { connection } = link;
    const address = this.#nextAddress();
    await connection.connect(address, topic);
    await connection.lookUp(address, topic);
    const rest = { consumerName: this.#device.name, initialPosition: 'Earliest' } as const;
    connection.write('SUBSCRIBE', { topic, subscription, subType, consumerId, requestId: 4n, ...rest, metadata: [], subscriptionProperties: [] });
    await connection.next('SUCCESS');
    if (this.#isClosed) return;
    if (this.#attached.add(link).size === this.#partitions.length) this.#becomeReady();
    connection.write('FLOW', { consumerId, messagePermits: Math.max(1, prefetchCount) });
    for (;;) {
      const messages = this.#messagesIn(link, await connection.next('MESSAGE'));
      if (messages.length === 0) this.#take(link);
      this.#queue.push(...messages.map((message) => ({ link, message })));
      this.#wake();
    }
  }

  #messagesIn(link: Link, { messageId, redeliveryCount = 0, ackSet = [], payload: entry }: Entry): Message[] {
    const { chunks } = link;
    const { metadata, payload: stored } = decodeMessage(entry);
    const id = { ledgerId: messageId.ledgerId, entryId: messageId.entryId, ackSet: [] };
    const messageOf = (part: Part, index: number, ids: WireMessageId[]): Message => ({
      id: `${id.ledgerId}:${id.entryId}:${index}`,
      topic: this.#target.topic,
      key: part.metadata.partitionKey,
      properties: Object.fromEntries(part.metadata.properties.map(({ key, value }) => [key, value])),
      payload: part.payload,
      text: part.payload.toString(),
      redeliveryCount,
      ack: () => this.#acknowledge(link, ids),
    });
    if (metadata.uuid !== undefined) {
      const parts = [...(chunks.get(metadata.uuid) ?? []).slice(0, metadata.chunkId), { id, payload: stored }];
      chunks.set(metadata.uuid, parts);
      const whole = { metadata, payload: Buffer.concat(parts.map(({ payload }) => payload)) };
      return parts.length === metadata.chunksCount
        ? [
            messageOf(
              whole,
              -1,
              parts.map((part) => part.id),
            ),
          ]
        : [];
    }
    const payload = metadata.compression === 'ZLIB' ? inflateSync(stored) : stored;
    const batch = batchIn({ metadata, payload });
    if (batch === undefined) return [messageOf({ metadata, payload }, -1, [id])];
    const isOpen = (index: number): boolean => ackSet.length === 0 || (((ackSet[index >> 6] ?? 0n) >> BigInt(index & 63)) & 1n) === 1n;
    const open = new Set([...batch.keys()].filter(isOpen));
    return Array.from(open, (index) => {
      const message = messageOf(batch[index] as Part, index, [{ ...id, ackSet: allBut(index, batch.length) }]);
      const ack = (): void => {
        if (open.delete(index) && open.size === 0) this.#acknowledge(link, [id]);
      };
      return this.#target.isLikePython ? { ...message, ack } : message;
    });
  }
}

function flush({ connection, grouped }: Link): void {
  if (grouped.length > 0) connection.write('ACK', { consumerId, ackType: 'Individual', messageId: grouped.splice(0) });
}

interface Part {
  readonly metadata: Pick<StoredMessage['metadata'], 'partitionKey' | 'properties'>;
  readonly payload: Buffer;
}

/** The bits of the messages that stay unacknowledged. */
function allBut(index: number, size: number): bigint[] {
  const bits = ((1n << BigInt(size)) - 1n) ^ (1n << BigInt(index));
  return Array.from({ length: Math.ceil(size / 64) }, (_, word) => BigInt.asIntN(64, bits >> BigInt(64 * word)));
}
