import { type EntryId, type LedgerId, MessageEncoder, type TopicName } from '@daybook/proto';
import { topicErrors } from '../../common/contract/errors.ts';
import type { StoredId } from '../../common/contract/idempotency.ts';
import { Refused } from '../shared/error-mapping.ts';
import { type Opening, type Route, Routes, type RoutesOptions } from './routes.ts';
import type { Ending, PartitionProducer, ProducerListener, ProducerRequest, TopicOwner } from './topic-owner.ts';

export interface ProducerClient<Tag> extends Pick<ProducerListener<Tag>, 'needsOrder' | 'failed' | 'ended'> {
  /** `partition` is -1 for a plain topic. */
  stored(tag: Tag, ledgerId: LedgerId, entryId: EntryId, partition: number, original?: StoredId): void;
  /** {@link RoutedProducer.isReady} may have turned true. */
  resume(): void;
  /** The epoch that an exclusive producer had on a partition before it reconnected. */
  previousEpoch?(index: number): number | undefined;
  /** All partitions are attached, with these epochs. */
  attached?(epochs: readonly (number | undefined)[]): void;
}

/** A partition that is ready for publishing. */
export interface Partition<Tag> {
  readonly producer: Pick<PartitionProducer<Tag>, 'producerName' | 'batchBytesMax' | 'isDuplicate' | 'publish'>;
  readonly encoder: MessageEncoder;
  /** Use this instead of the producer's: the sequence continues after a move. */
  nextSequenceId(own?: bigint): bigint;
  /** Whether so many messages from this sequence id on may be one entry; absent: always. */
  mayShareEntry?(first: bigint, count: number): boolean;
}

interface Shared<Tag> {
  readonly client: ProducerClient<Tag>;
  readonly routes: Routes<ProducerRoute<Tag>>;
  readonly detached: Set<Route>;
  granted(): void;
  /** For a partitioned topic. */
  readonly isConverted: (() => Promise<boolean>) | undefined;
}

const converted: Ending = { kind: 'serviceRestart', reason: 'the topic has become scalable: reconnect and resend unconfirmed messages' };

/** Segments take another kind of producer. */
function untilScalable(options: RoutesOptions): RoutesOptions {
  const { spread } = options;
  if (spread === undefined) return options;
  const list = async (): Promise<readonly TopicName[]> => {
    const names = await spread.topics.list();
    if (names[0]?.isScalable) throw new Refused(503, converted.reason);
    return names;
  };
  return { ...options, spread: { ...spread, topics: { ...spread.topics, list } } };
}

/** A producer on one topic, or on all partitions of one. */
export class RoutedProducer<Tag> {
  readonly #shared: Shared<Tag>;
  /** The partitions that were used since they last had room. */
  readonly #used: ProducerRoute<Tag>[] = [];

  constructor(options: RoutesOptions, request: ProducerRequest, client: ProducerClient<Tag>) {
    const routeTo = (topic: TopicName): ProducerRoute<Tag> => {
      const topicEpoch = client.previousEpoch?.(options.spread === undefined ? 0 : (topic.partition ?? 0));
      return new ProducerRoute(topic, topicEpoch === undefined ? request : { ...request, topicEpoch }, this.#shared);
    };
    // Partition 0 is the lock. Otherwise, exclusive producers could each get some partitions, and block or fence each other.
    const waitsForFirstTopic = (request.accessMode ?? 'Shared') !== 'Shared';
    let granted = (): void => {};
    const firstTopicGranted =
      request.accessMode === 'WaitForExclusive'
        ? new Promise<void>((resolve) => {
            granted = resolve;
          })
        : undefined;
    const routes = new Routes(untilScalable(options), {
      needsEveryTopic: true,
      waitsForFirstTopic,
      firstTopicGranted,
      routeTo,
      ended: (ending) => client.ended(ending),
    });
    const isConverted = async (): Promise<boolean> => (await options.broker.partitionedTopics.find(options.topic))?.layout !== undefined;
    const mayBeConverted = options.spread !== undefined && options.topic.partition === undefined;
    this.#shared = { client, routes, detached: new Set(), granted, isConverted: mayBeConverted ? isConverted : undefined };
  }

  /** See {@link Routes.open}. */
  open(how: Opening): Promise<string | undefined> {
    return this.#shared.routes.open(how);
  }

  get partitionsCount(): number {
    return this.#shared.routes.all.length;
  }

  get isAttached(): boolean {
    return this.#shared.detached.size === 0;
  }

  /** False while any partition is moving or full, because the next message may be for that one. */
  get isReady(): boolean {
    if (!this.isAttached) return false;
    const { all } = this.#shared.routes;
    if (all.length === 1) return (all[0] as ProducerRoute<Tag>).hasRoom;
    while (this.#used.at(-1)?.hasRoom) this.#used.pop();
    return this.#used.length === 0;
  }

  /** Only while {@link isAttached}. The result is valid in this turn. */
  partition(index: number): Partition<Tag> & { readonly producer: PartitionProducer<Tag> } {
    const { all } = this.#shared.routes;
    const route = all[index] as ProducerRoute<Tag>;
    if (all.length > 1) this.#used.push(route);
    return route;
  }

  /** Without `isClean`, no entry that still waits is published. */
  close(isClean = true): void {
    this.#shared.routes.close(isClean);
  }
}

class ProducerRoute<Tag> implements Route, Partition<Tag>, ProducerListener<Tag> {
  readonly topic: TopicName;
  producer!: PartitionProducer<Tag>;
  encoder!: MessageEncoder;
  readonly #shared: Shared<Tag>;
  readonly #leaving = new AbortController();
  #request: ProducerRequest;
  #lastSequenceId: bigint | undefined;
  #isDrainAwaited = false;

  constructor(topic: TopicName, request: ProducerRequest, shared: Shared<Tag>) {
    this.topic = topic;
    this.#request = request;
    this.#shared = shared;
    this.#lastSequenceId = request.initialSequenceId;
    shared.detached.add(this);
  }

  attach(owner: TopicOwner, create: boolean, isAdmitted: boolean): Promise<void> {
    const target = { topic: this.topic, create, signal: this.#leaving.signal };
    // A relayed client may have been admitted by its own broker.
    if (isAdmitted) this.#request = { ...this.#request, isAdmitted };
    return owner.addProducer(target, { ...this.#request, initialSequenceId: this.#lastSequenceId }, this);
  }

  attached(producer: PartitionProducer<Tag>): void {
    if (this.#leaving.signal.aborted) {
      producer.close();
      return;
    }
    const { producerName, topicEpoch } = producer;
    this.#request = { ...this.#request, producerName: producerName || undefined, topicEpoch };
    this.producer = producer;
    this.encoder = new MessageEncoder(producerName);
    this.#isDrainAwaited = false;
    const { client, routes, detached } = this.#shared;
    detached.delete(this);
    this.#shared.granted();
    if (topicEpoch !== undefined && detached.size === 0) client.attached?.(routes.all.map((route) => route.producer.topicEpoch));
    client.resume();
  }

  /** If false, the client is resumed later. */
  get hasRoom(): boolean {
    if (!this.producer.isFull) return true;
    if (this.#isDrainAwaited) return false;
    this.#isDrainAwaited = true;
    this.producer.onDrain(() => {
      this.#isDrainAwaited = false;
      this.#shared.client.resume();
    });
    return false;
  }

  nextSequenceId(own?: bigint): bigint {
    this.#lastSequenceId = this.producer.nextSequenceId(own);
    return this.#lastSequenceId;
  }

  get needsOrder(): boolean {
    return this.#shared.client.needsOrder;
  }

  stored(tag: Tag, ledgerId: LedgerId, entryId: EntryId, original?: StoredId): void {
    this.#shared.client.stored(tag, ledgerId, entryId, this.topic.partition ?? -1, original);
  }

  failed(tag: Tag, error: Error): void {
    const { client, routes, isConverted } = this.#shared;
    if (isConverted === undefined || !topicErrors.TERMINATED.is(error)) {
      client.failed(tag, error);
      return;
    }
    // A conversion seals the partitions, which is no reason to fail a message.
    isConverted().then(
      (isSealed) => (isSealed ? routes.lost(this, converted) : client.failed(tag, error)),
      (cause: Error) => routes.lost(this, { kind: 'serviceRestart', reason: cause.message }),
    );
  }

  ended(ending: Ending): void {
    this.#shared.detached.add(this);
    this.#shared.routes.lost(this, ending);
  }

  close(isClean = true): void {
    if (!this.#shared.detached.has(this)) this.producer.close(isClean);
    this.#shared.detached.add(this);
    this.#leaving.abort();
  }
}
