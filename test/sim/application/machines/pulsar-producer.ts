import { deflateSync } from 'node:zlib';
import {
  type Command,
  type CommandType,
  decodeMessageIdText,
  decodePulsarFrame,
  encodeMessage,
  encodeMessageIdText,
  encodePulsarFrame,
  joinBatch,
  type MessageMetadata,
  messageIdOf,
  type PulsarFrame,
} from '@daybook/proto';
import { binaryPort } from './brokers.js';
import type { Device } from './device.js';
import type { SimSocket } from './network.js';

export interface PulsarMessage {
  readonly text: string;
  readonly key: string | undefined;
  readonly properties: Readonly<Record<string, string>>;
}

export type Packing = 'single' | 'batch' | 'compressed' | 'chunks';

/** The message id that the client library uses, for the parts of a receipt. */
export function idOf(ledgerId: bigint, entryId: bigint, partition: number): string {
  return encodeMessageIdText(messageIdOf(ledgerId, entryId, { partition, batchSize: 0 }));
}

/** Such an id in the form of a search. */
export function placeOf(id: string): string {
  const { ledgerId, entryId, batchIndex } = decodeMessageIdText(id);
  return [ledgerId, entryId, ...(batchIndex < 0 ? [] : [batchIndex])].join(':');
}

/** As much of a Pulsar client as sends to one partition. It never reconnects, and its calls reject once the connection has closed. */
export class PulsarProducer {
  readonly #device: Device;
  readonly #token: string;
  readonly #frames: PulsarFrame[] = [];
  #socket: SimSocket | undefined;
  #wake: () => void = () => {};
  #name: string = '';
  #sequenceId: bigint = 0n;

  constructor(device: Device, token: string) {
    this.#device = device;
    this.#token = token;
  }

  /** Returns the number of the topic's partitions. */
  async connect(address: string, topic: string): Promise<number> {
    await this.#open(address);
    this.#write('PARTITIONED_METADATA', { topic, requestId: 1n });
    const { partitions = 0, response, message } = await this.#next('PARTITIONED_METADATA_RESPONSE');
    if (response === 'Failed') throw new Error(message);
    return partitions;
  }

  async attach(address: string, topic: string): Promise<void> {
    this.#write('LOOKUP', { topic, requestId: 2n });
    const { brokerServiceUrl, proxyThroughServiceUrl, message } = await this.#next('LOOKUP_RESPONSE');
    if (brokerServiceUrl === undefined) throw new Error(message);
    const owner = new URL(brokerServiceUrl);
    await (proxyThroughServiceUrl ? this.#open(address, owner.host) : this.#open(owner.hostname));
    this.#write('PRODUCER', { topic, producerId: 1n, requestId: 3n, metadata: [] });
    this.#name = (await this.#next('PRODUCER_SUCCESS')).producerName;
  }

  /** Sends one message or batch, and returns the receipt of its last entry. */
  async send(messages: readonly PulsarMessage[], packing: Packing): Promise<Command<'SEND_RECEIPT'>> {
    const sequenceId = this.#sequenceId++;
    const entries = this.#entriesOf(messages, packing, sequenceId);
    for (const entry of entries)
      this.#write('SEND', { producerId: 1n, sequenceId, numMessages: messages.length, isChunk: packing === 'chunks' }, entry);
    for (let count = 1; count < entries.length; count++) await this.#next('SEND_RECEIPT');
    return this.#next('SEND_RECEIPT');
  }

  close(): void {
    this.#socket?.destroy();
  }

  #entriesOf(messages: readonly PulsarMessage[], packing: Packing, sequenceId: bigint): Buffer[] {
    const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
    const base = { ...lists, producerName: this.#name, sequenceId, publishTimeMs: this.#device.clock.wallMs() };
    const parts = messages.map(({ text, key, properties }) => ({
      metadata: { properties: Object.entries(properties).map(([key, value]) => ({ key, value })), ...(key !== undefined && { partitionKey: key }) },
      payload: Buffer.from(text),
    }));
    const entry = (more: Partial<MessageMetadata>, payload: Buffer): Buffer => encodeMessage({ metadata: { ...base, ...more }, payload });
    const { metadata, payload } = parts[0] as (typeof parts)[number];
    if (packing === 'single') return [entry(metadata, payload)];
    if (packing === 'chunks') {
      const whole = { ...metadata, uuid: `${this.#name}-${sequenceId}`, chunksCount: 3, totalChunkBytes: payload.length };
      const size = Math.ceil(payload.length / 3);
      return [0, 1, 2].map((chunkId) => entry({ ...whole, chunkId }, payload.subarray(chunkId * size, (chunkId + 1) * size)));
    }
    const batch = joinBatch(parts);
    const batched = { ...metadata, properties: [], messagesInBatch: parts.length, uncompressedBytes: batch.length };
    return [packing === 'batch' ? entry(batched, batch) : entry({ ...batched, compression: 'ZLIB' }, deflateSync(batch))];
  }

  async #open(address: string, proxyToBrokerUrl?: string): Promise<void> {
    this.close();
    const socket = this.#device.connect(address, binaryPort);
    this.#socket = socket;
    let input = Buffer.alloc(0);
    socket.setTimeout(30_000, () => socket.destroy());
    socket.on('error', () => {}).on('close', () => this.#wake());
    socket.on('data', (bytes: Buffer) => {
      input = Buffer.concat([input, bytes]);
      while (input.length >= 4 && input.length >= 4 + input.readUInt32BE()) {
        this.#frames.push(decodePulsarFrame(input.subarray(0, 4 + input.readUInt32BE())));
        input = input.subarray(4 + input.readUInt32BE());
      }
      this.#wake();
    });
    const proof = { authMethodName: 'token', authData: Buffer.from(this.#token) };
    this.#write('CONNECT', { clientVersion: 'simulator', protocolVersion: 21, ...proof, ...(proxyToBrokerUrl && { proxyToBrokerUrl }) });
    await this.#next('CONNECTED');
  }

  #write<T extends CommandType>(type: T, command: Command<T>, payload?: Uint8Array): void {
    this.#socket?.write(encodePulsarFrame(type, command, payload));
  }

  /** Any other frame than the expected one or a ping is a failure. */
  async #next<T extends CommandType>(type: T): Promise<Command<T>> {
    for (;;) {
      const frame = this.#frames.shift();
      if (frame?.type === type) return frame.command as Command<T>;
      if (frame !== undefined && frame.type !== 'PING') throw new Error(`${frame.type} ${'message' in frame.command ? frame.command.message : ''}`);
      if (frame === undefined && this.#socket?.destroyed) throw new Error('the connection has closed');
      if (frame === undefined) await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }
}
