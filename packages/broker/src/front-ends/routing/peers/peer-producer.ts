import type { MessageFacts } from '../../../common/contract/topic.ts';
import type { Ending, PartitionProducer, ProducerListener } from '../topic-owner.ts';
import { publishOverheadBytes } from '../topic-owner.ts';
import type { ClientChannel } from './client-channel.ts';
import { FrameBatch } from './frame-batch.ts';
import type { Body, Handlers } from './peer-messages.ts';
import { fromWireError } from './peer-messages.ts';

/** Bounds what the owner buffers for a producer whose topic is blocked. */
const inFlightBytesMax = 2 * 1024 * 1024;

/** A producer on another broker's topic: its sequence and its window of publishes in flight. `served-producer.ts` is the other end. */
export class PeerProducer<Tag> implements PartitionProducer<Tag> {
  producerName = '';
  topicEpoch: number | undefined;
  /** The owner's last known size limit. */
  batchBytesMax = 0;
  readonly handlers: Handlers;
  readonly #channel: ClientChannel;
  readonly #listener: ProducerListener<Tag>;
  readonly #entries = new FrameBatch<Buffer>((batch) => this.#channel.send('publish', { needsOrder: this.#listener.needsOrder }, batch));
  /** By the serial numbers with which the owner refers to the entries: 0, 1, 2, ... */
  readonly #inFlight = new Map<number, { readonly tag: Tag; readonly bytes: number }>();
  #inFlightBytes = 0;
  #nextSerial = 0;
  #lastSequenceId = -1n;
  /** The highest sequence id that the owner's deduplication may know. */
  #highestSequenceId = -1n;
  #isBlocked = false;
  #whenDrained: (() => void) | undefined;

  constructor(channel: ClientChannel, initialSequenceId: bigint | undefined, listener: ProducerListener<Tag>) {
    this.#channel = channel;
    this.#listener = listener;
    this.handlers = {
      producerAttached: ({ producerName, topicEpoch, lastSequenceId, payloadBytesMax }) => {
        channel.confirm();
        this.producerName = producerName;
        this.topicEpoch = topicEpoch;
        this.batchBytesMax = payloadBytesMax;
        this.#highestSequenceId = BigInt(lastSequenceId);
        this.#lastSequenceId = initialSequenceId ?? this.#highestSequenceId;
        listener.attached(this);
      },
      published: (report) => this.#published(report),
    };
  }

  nextSequenceId(own?: bigint): bigint {
    this.#lastSequenceId = own ?? this.#lastSequenceId + 1n;
    return this.#lastSequenceId;
  }

  isDuplicate(sequenceId: bigint): boolean {
    return sequenceId <= this.#highestSequenceId;
  }

  get isFull(): boolean {
    return this.#isBlocked || this.#inFlightBytes >= inFlightBytesMax;
  }

  onDrain(task: () => void): void {
    this.#whenDrained = task;
  }

  publish(entry: Uint8Array, facts: MessageFacts, tag: Tag, heldBytes: number): void {
    const bytes = Math.max(heldBytes, entry.length) + publishOverheadBytes;
    const highest = facts.highestSequenceId ?? facts.sequenceId;
    if (highest > this.#highestSequenceId) this.#highestSequenceId = highest;
    this.#inFlight.set(this.#nextSerial++, { tag, bytes });
    this.#inFlightBytes += bytes;
    this.#entries.add(Buffer.from(entry), entry.length);
  }

  close(isClean = true): void {
    this.#entries.flush();
    this.#channel.close(isClean);
  }

  #published({ outcomes, originals, isBlocked, payloadBytesMax }: Body<'published'>): void {
    this.batchBytesMax = payloadBytesMax;
    for (const outcome of outcomes) {
      const tag = this.#take(outcome[0]);
      if (outcome.length === 3) this.#listener.stored(tag, outcome[1], outcome[2], originals?.[outcome[0]]);
      else this.#listener.failed(tag, fromWireError(outcome[1]));
    }
    this.#isBlocked = isBlocked;
    const task = this.#whenDrained;
    if (this.isFull) return;
    this.#whenDrained = undefined;
    task?.();
  }

  /** Publishes in flight have an unknown outcome, so the client has to reconnect and resend them. */
  ended(ending: Ending): void {
    this.#listener.ended(ending.kind === 'moved' && this.#inFlight.size > 0 ? { ...ending, kind: 'serviceRestart' } : ending);
  }

  #take(serial: number): Tag {
    const publish = this.#inFlight.get(serial);
    if (publish === undefined) throw new Error(`publish ${serial} is not in flight`);
    this.#inFlight.delete(serial);
    this.#inFlightBytes -= publish.bytes;
    return publish.tag;
  }
}
