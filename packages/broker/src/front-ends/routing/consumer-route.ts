import { comparePositions, type Position, type TopicName } from '@daybook/proto';
import type { Failure } from '../../common/contract/dead-letters.ts';
import type { WorkerNotice, WorkerReport } from '../../common/contract/jobs.ts';
import type { Delivery, InitialPosition, MessageIds, SubscribeOptions } from '../../common/contract/topic.ts';
import type { MemoryAccount } from '../../common/memory/fair-budget.ts';
import { smallMessageBytes } from '../../common/memory/message-memory.ts';
import { ChunkJoiner } from '../../common/payloads/chunks.ts';
import { Refused } from '../shared/error-mapping.ts';
import type { ConsumerClient } from './consumer-client.ts';
import { Departure } from './departure.ts';
import type { Route } from './routes.ts';
import { type ConsumerListener, type Ending, ownerLost, type PartitionConsumer, type TopicOwner } from './topic-owner.ts';
import type { WindowHolder } from './window-shares.ts';

/** The consumer that a route is part of. */
export interface RouteParent {
  readonly isWritable: boolean;
  readonly joinsChunks: boolean;
  /** For the events that concern no other route. */
  readonly client: Pick<ConsumerClient, 'repositioned' | 'prefetchExpired' | 'passed'>;
  /** What the client has asked for. */
  readonly subscribe: SubscribeOptions;
  /** The same for one route, as a new object. */
  subscribeOptionsOf(route: ConsumerRoute): SubscribeOptions;
  /** Its earlier deliveries wait for those of other routes. */
  holdsBack(route: ConsumerRoute): boolean;
  started(): void;
  originTold(origin: string, isChanged: boolean): void;
  missed(): void;
  reachedEnd(): void;
  attached(consumer: PartitionConsumer): void;
  deliver(route: ConsumerRoute, deliveries: readonly Delivery[]): void;
  notice(route: ConsumerRoute, notice: WorkerNotice): void;
  discard(route: ConsumerRoute, isReset: boolean): void;
  /** Opens the account for a route's incomplete chunked messages. */
  chunkMemory(route: ConsumerRoute, movedBytes: () => number): MemoryAccount;
  chunksLost(route: ConsumerRoute, ids: readonly Position[]): void;
  lost(route: ConsumerRoute, ending: Ending): void;
}

/** A consumer's part in one topic. While the topic moves, its commands wait here. */
export class ConsumerRoute implements Route, ConsumerListener, WindowHolder {
  readonly topic: TopicName;
  /** Where it first started; undefined until the owner has reported that. */
  start: InitialPosition | undefined;
  consumer: PartitionConsumer | undefined;
  /** 0 in credit flow, and before the first attempt to attach. */
  windowSize = 0;
  /** Acknowledgements since the parent last checked that the owner keeps up. */
  unprobedCount = 0;
  /** The topic is terminated, and all of it was delivered. */
  isAtEnd = false;
  readonly #parent: RouteParent;
  readonly #isDurable: boolean;
  /** Created for the first chunk. */
  #chunks: ChunkJoiner | undefined;
  #chunkMemory: MemoryAccount | undefined;
  #chargedBytes = 0;
  readonly #leaving = new Departure();
  /** Each gets undefined if the route is closed first. */
  #waiting: ((consumer: PartitionConsumer | undefined) => void)[] | undefined;
  #consumerName: string | undefined;
  /** For a non-durable subscription this follows the deliveries, so that it continues there after a move. */
  #initial: InitialPosition;
  /** Takes precedence. A new start for each delivery would outlive the young generation when a topic has many readers. */
  #lastDelivered: Position | undefined;

  constructor(topic: TopicName, initial: InitialPosition, parent: RouteParent) {
    this.topic = topic;
    this.#initial = initial;
    this.#parent = parent;
    ({ isDurable: this.#isDurable, consumerName: this.#consumerName } = parent.subscribe);
  }

  attach(owner: TopicOwner, create: boolean, isAdmitted: boolean): Promise<void> {
    const options = this.#parent.subscribeOptionsOf(this);
    options.initial = this.#start;
    options.consumerName = this.#consumerName;
    options.isAdmitted ||= isAdmitted;
    options.hasHadTurn &&= !isAdmitted;
    if (options.flow.kind === 'window') {
      this.windowSize ||= options.flow.size;
      if (options.flow.size !== this.windowSize) options.flow = { kind: 'window', size: this.windowSize };
    }
    return owner.subscribe({ topic: this.topic, create, signal: this.#leaving }, options, this);
  }

  starting(start: InitialPosition): void {
    this.#startAt(start);
    if (this.start !== undefined) return;
    this.start = start;
    this.#parent.started();
  }

  originTold(origin: string, isChanged: boolean): void {
    if (isChanged) this.discard(true);
    this.#parent.originTold(origin, isChanged);
  }

  repositioned(start: InitialPosition): void {
    this.discard(true);
    if (this.#isDurable) return;
    this.#startAt(start);
    this.#parent.client.repositioned?.(start);
  }

  attached(consumer: PartitionConsumer, consumerName?: string): void {
    if (this.#leaving.aborted) {
      consumer.close({ isClean: true });
      return;
    }
    this.consumer = consumer;
    this.#consumerName ??= consumerName;
    this.#runWaiting(consumer);
    this.#parent.attached(consumer);
  }

  get isWritable(): boolean {
    return this.#parent.isWritable && !this.#parent.holdsBack(this);
  }

  deliver(entries: readonly Delivery[]): void {
    if (entries.some(isChunk) && this.#parent.joinsChunks) this.#chunks ??= new ChunkJoiner((ids) => this.#parent.chunksLost(this, ids));
    const deliveries = this.#chunks?.join(entries) ?? entries;
    this.#chargeChunks();
    const last = deliveries.at(-1);
    if (last === undefined) return;
    if (!this.#isDurable) this.#lastDelivered = last.entry.position;
    this.#parent.deliver(this, deliveries);
  }

  notice(notice: WorkerNotice): void {
    this.#parent.notice(this, notice);
  }

  /** The answer to a notice of an earlier owner has no effect. */
  report(report: WorkerReport): void {
    this.#whenAttached((consumer) => consumer?.report?.(report));
  }

  missed(): void {
    this.#parent.missed();
  }

  passed(position: Position): void {
    const start = this.#start;
    if (typeof start === 'object' && comparePositions(position, start.position) <= 0) return;
    if (this.#chunks?.bytes || this.#parent.holdsBack(this)) return;
    this.#lastDelivered = position;
    // The start may not have been told yet.
    this.start = this.#start;
    if (this.#parent.subscribe.hasPositionNotices) this.#parent.client.passed?.(this.topic, position);
  }

  reachedEnd(): void {
    this.isAtEnd = true;
    this.#parent.reachedEnd();
  }

  prefetchExpired(position: Position): void {
    this.#parent.client.prefetchExpired?.(position);
  }

  expired({ message }: Delivery): void {
    if (message?.metadata.chunkId === undefined) return;
    this.#chunks?.abandon(message.metadata);
    this.#chargeChunks();
  }

  discard(isReset = false): void {
    this.#chunks?.clear();
    this.#chargeChunks();
    this.#parent.discard(this, isReset);
  }

  ended(ending: Ending): void {
    this.consumer = undefined;
    // The subscription redelivers them.
    if (this.#isDurable) this.discard();
    const hasLostItsPlace = ending.kind === 'moved' && !this.#isDurable && this.#start === 'latest';
    this.#parent.lost(this, hasLostItsPlace ? { ...ending, kind: 'serviceRestart' } : ending);
  }

  acknowledge(ids: readonly MessageIds[]): void {
    if (this.consumer !== undefined) this.consumer.acknowledge(this.withChunks(ids));
    else this.#whenAttached((consumer) => consumer && this.acknowledge(ids));
  }

  /** The ids, with the earlier chunks of chunked messages. The route then forgets those. */
  withChunks(ids: readonly MessageIds[]): readonly MessageIds[] {
    return this.#chunks?.withChunks(ids) ?? ids;
  }

  acknowledgeUpTo(ids: readonly MessageIds[]): void {
    for (const id of ids) this.#chunks?.forgetUpTo(id);
    this.#whenAttached((consumer) => consumer?.acknowledge(ids, { isCumulative: true }));
  }

  negativeAcknowledge(ids: readonly MessageIds[], delayMs: number | undefined, failure?: Failure): void {
    this.#whenAttached((consumer) => consumer?.negativeAcknowledge(this.withChunks(ids), delayMs, failure));
  }

  async resizeWindow(size: number): Promise<number | undefined> {
    // If the owner is lost meanwhile, the route attaches again with its former size.
    const usedCount = await Promise.resolve(this.consumer?.resizeWindow?.(size)).catch(() => undefined);
    if (usedCount !== undefined) this.windowSize = size;
    return usedCount;
  }

  /** Runs a request in order with the other commands. Rejects with status 503 if the owner or the route goes away first. */
  call<T>(request: (consumer: PartitionConsumer) => T | Promise<T>): T | Promise<T> {
    if (this.consumer !== undefined) return request(this.consumer);
    return new Promise((resolve, reject) => {
      this.#whenAttached((consumer) => (consumer === undefined ? reject(new Refused(503, ownerLost.reason)) : resolve(request(consumer))));
    });
  }

  close(isClean: boolean): void {
    this.consumer?.close({ isClean });
    this.consumer = undefined;
    this.#leaving.abort();
    this.#chunks?.clear();
    this.#chunkMemory?.close();
    this.#runWaiting(undefined);
  }

  #runWaiting(consumer: PartitionConsumer | undefined): void {
    const tasks = this.#waiting;
    this.#waiting = undefined;
    if (tasks !== undefined) for (const task of tasks) task(consumer);
  }

  get #start(): InitialPosition {
    return this.#lastDelivered === undefined ? this.#initial : { position: this.#lastDelivered, isInclusive: false };
  }

  #startAt(start: InitialPosition): void {
    this.#initial = start;
    this.#lastDelivered = undefined;
  }

  #chargeChunks(): void {
    const chunks = this.#chunks;
    if (chunks === undefined) return;
    // Evicting a consumer with a few small chunks would free nothing.
    const change = (chunks.bytes > smallMessageBytes ? chunks.bytes : 0) - this.#chargedBytes;
    if (change === 0 || this.#leaving.aborted) return;
    this.#chargedBytes += change;
    this.#chunkMemory ??= this.#parent.chunkMemory(this, () => chunks.receivedBytes);
    if (change > 0) this.#chunkMemory.take(change);
    else this.#chunkMemory.release(-change);
  }

  #whenAttached(task: (consumer: PartitionConsumer | undefined) => void): void {
    if (this.consumer !== undefined || this.#leaving.aborted) {
      task(this.consumer);
      return;
    }
    this.#waiting ??= [];
    this.#waiting.push(task);
  }
}

function isChunk({ message }: Delivery): boolean {
  return message?.metadata.chunkId !== undefined;
}
