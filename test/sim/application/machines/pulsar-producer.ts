import { deflateSync } from 'node:zlib';
import { type Command, decodeMessageIdText, encodeMessage, encodeMessageIdText, joinBatch, type MessageMetadata, messageIdOf } from '@daybook/proto';
import type { Device } from './device.ts';
import { PulsarConnection } from './pulsar-connection.ts';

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

/** As much of a Pulsar client as sends to one partition. */
export class PulsarProducer extends PulsarConnection {
  readonly #device: Device;
  #name: string = '';
  #sequenceId: bigint = 0n;

  constructor(device: Device, token: string) {
    super(device, token);
    this.#device = device;
  }

  async attach(address: string, topic: string): Promise<void> {
    await this.lookUp(address, topic);
    this.write('PRODUCER', { topic, producerId: 1n, requestId: 3n, metadata: [] });
    this.#name = (await this.next('PRODUCER_SUCCESS')).producerName;
  }

  /** Sends one message or batch, and returns the receipt of its last entry. */
  async send(messages: readonly PulsarMessage[], packing: Packing): Promise<Command<'SEND_RECEIPT'>> {
    const sequenceId = this.#sequenceId++;
    const entries = this.#entriesOf(messages, packing, sequenceId);
    for (const entry of entries)
      this.write('SEND', { producerId: 1n, sequenceId, numMessages: messages.length, isChunk: packing === 'chunks' }, entry);
    for (let count = 1; count < entries.length; count++) await this.next('SEND_RECEIPT');
    return this.next('SEND_RECEIPT');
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
}
