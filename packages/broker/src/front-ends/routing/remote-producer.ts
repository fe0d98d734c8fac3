import type { EntryId, LedgerId } from '@daybook/proto';
import type { StoredId } from '../../common/contract/idempotency.js';
import type { MessageFacts } from '../../common/contract/topic.js';
import type { Ending, PartitionProducer, ProducerListener } from './topic-owner.js';
import { publishOverheadBytes } from './unanswered.js';

/** Bounds what the owner buffers for a producer whose topic is blocked. */
const inFlightBytesMax = 2 * 1024 * 1024;

/** Carries entries to the owner, which refers to them by their serial numbers: 0, 1, 2, ... */
export interface PublishTransport {
  /** Both arguments are valid during the call only. */
  send(entry: Uint8Array, facts: MessageFacts): void;
  close(): void;
}

export interface RemoteIdentity {
  readonly producerName: string;
  readonly topicEpoch: number | undefined;
  /** The highest sequence id that the owner's deduplication knows. */
  readonly lastSequenceId: bigint;
  readonly initialSequenceId: bigint | undefined;
}

/** A producer on another broker's topic: its sequence and its window of publishes in flight. */
export class RemoteProducer<Tag> implements PartitionProducer<Tag> {
  readonly producerName: string;
  readonly topicEpoch: number | undefined;
  /** The owner's last known size limit. */
  batchBytesMax = 0;
  /** Whether the client has supplied a sequence id. */
  isNumbered = false;
  readonly #transport: PublishTransport;
  readonly #listener: ProducerListener<Tag>;
  readonly #inFlight = new Map<number, { readonly tag: Tag; readonly bytes: number }>();
  #inFlightBytes = 0;
  #nextSerial = 0;
  #lastSequenceId: bigint;
  #highestSequenceId: bigint;
  #isBlocked = false;
  #whenDrained: (() => void) | undefined;

  constructor(identity: RemoteIdentity, transport: PublishTransport, listener: ProducerListener<Tag>) {
    this.producerName = identity.producerName;
    this.topicEpoch = identity.topicEpoch;
    this.#lastSequenceId = identity.initialSequenceId ?? identity.lastSequenceId;
    this.#highestSequenceId = identity.lastSequenceId;
    this.#transport = transport;
    this.#listener = listener;
  }

  nextSequenceId(own?: bigint): bigint {
    this.isNumbered ||= own !== undefined;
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
    this.#transport.send(entry, facts);
  }

  close(): void {
    this.#transport.close();
  }

  /** @internal For the transport, as are the methods below. */
  stored(serial: number, ledgerId: LedgerId, entryId: EntryId, original?: StoredId): void {
    this.#listener.stored(this.#take(serial), ledgerId, entryId, original);
  }

  failed(serial: number, error: Error): void {
    this.#listener.failed(this.#take(serial), error);
  }

  /** Follows each group of outcomes. */
  reported({ isBlocked }: { readonly isBlocked: boolean }): void {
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
