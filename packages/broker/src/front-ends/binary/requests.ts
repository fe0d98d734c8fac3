import type { Command, KeyValue, PulsarFrame, ServerError } from '@daybook/proto';
import { takeTurn } from '@daybook/runtime/internal';
import type { ConnectionUse } from '../../common/contract/connections.ts';
import type { InitialPosition } from '../../common/contract/topic.ts';
import { BinaryConsumer } from './consumer-session.ts';
import { lookup, partitionedMetadata } from './lookups.ts';
import type { Peer } from './peer.ts';
import { auditRefusal, noRequest } from './peer.ts';
import { BinaryProducer } from './producer-session.ts';
import { RunningSeeks } from './running-seeks.ts';
import { ScalableSessions, sendSessionFailure } from './scalable-sessions.ts';
import { getOrCreateSchema, getSchema } from './schemas.ts';
import type { Failure } from './server-errors.ts';
import { failureOf, Rejection } from './server-errors.ts';
import { getTopics, TopicListWatcher } from './topic-lists.ts';
import { coordinatorWork } from './transactions.ts';

/** Beyond so many requests in progress, the connection is not read. */
const runningMax = 5000;
/** One read can bring a thousand requests. After this many, the connection waits for its turn. */
const requestsPerTurn = 4;
const requestsCpuMs = 0.5;
/** Producers, consumers and topic watchers of one connection together. */
const sessionsMax = 50_000;
/** The names and metadata of all producers of one connection together. They stay in memory for the statistics. */
const producerBytesMax = 64 * 1024 * 1024;
/** The memory of one pair of metadata beside its texts. */
const pairOverheadBytes = 64;
/** Pulsar's limit. */
const consumerMetadataLengthMax = 1024;
/** For how long sends may still arrive for a closed producer. Pulsar waits as long. */
const closedProducerMs = 30_000;

/** The fields that commands with a response have in common. */
interface Request {
  readonly requestId?: bigint;
  readonly topic?: string;
  readonly subscription?: string;
  readonly namespace?: string;
}

interface ClosedProducer {
  readonly closedAtMs: number;
  /** The error for the next PRODUCER command with this id. */
  readonly unreported: Failure | undefined;
}

/** The producers, consumers and watchers of one authenticated connection, and the routing of its commands to them. */
export class Requests {
  readonly #peer: Peer;
  readonly #producers = new Map<bigint, BinaryProducer>();
  readonly #consumers = new Map<bigint, BinaryConsumer>();
  readonly #watchers = new Map<bigint, TopicListWatcher>();
  /** Where readers that have sought start when they subscribe again, by consumer id. */
  readonly #nextStarts = new Map<bigint, InitialPosition>();
  readonly #seeks = new RunningSeeks();
  /** By id, oldest first. */
  readonly #closedProducers = new Map<bigint, ClosedProducer>();
  readonly #scalable: ScalableSessions;
  #producerBytes = 0;
  #runningCount = 0;
  #startedCount = 0;

  constructor(peer: Peer) {
    this.#peer = peer;
    this.#scalable = new ScalableSessions(peer);
  }

  /** False for a command that clients must not send. Commands for unknown consumers are dropped: they may have crossed a close by the broker. */
  handle(frame: PulsarFrame): boolean {
    const { type, command, payload } = frame;
    if (type === 'SEND') return this.#send(command, payload);
    if (type === 'ACK') this.#acknowledge(frame);
    else if (type === 'FLOW') this.#consumers.get(command.consumerId)?.permit(command.messagePermits);
    else if (type === 'REDELIVER_UNACKNOWLEDGED_MESSAGES') this.#consumers.get(command.consumerId)?.redeliver(command);
    else {
      const work = this.#workFor(frame);
      if (work === undefined) return false;
      if (++this.#startedCount % requestsPerTurn === 0) this.#yield();
      void this.#run(frame, work);
    }
    return true;
  }

  writable(): void {
    this.#scalable.writable();
    const [first] = this.#consumers;
    for (const consumer of this.#consumers.values()) consumer.writable();
    // Whichever is woken first can fill the socket, so they take turns.
    if (first !== undefined && this.#consumers.delete(first[0])) this.#consumers.set(...first);
  }

  *uses(): Generator<ConnectionUse> {
    for (const sessions of [this.#producers, this.#consumers]) for (const { use } of sessions.values()) if (use !== undefined) yield use;
  }

  /** Resolves when all sends in flight have their responses, and the group members have shut down. */
  async drain(): Promise<void> {
    const sends = [...this.#producers.values()].map((producer) => new Promise<void>((resolve) => producer.drain(resolve)));
    await Promise.all([...sends, this.#scalable.drain()]);
  }

  close(): void {
    this.#scalable.close();
    for (const sessions of [this.#producers, this.#consumers, this.#watchers]) for (const session of sessions.values()) session.close();
  }

  #workFor(frame: PulsarFrame): (() => Promise<void> | void) | undefined {
    const { type, command } = frame;
    const peer = this.#peer;
    if (type === 'LOOKUP') return () => lookup(peer, command);
    if (type === 'PARTITIONED_METADATA') return () => partitionedMetadata(peer, command);
    if (type === 'GET_TOPICS_OF_NAMESPACE') return () => getTopics(peer, command);
    if (type === 'GET_SCHEMA') return () => getSchema(peer, command);
    if (type === 'GET_OR_CREATE_SCHEMA') return () => getOrCreateSchema(peer, command);
    if (type === 'PRODUCER') return () => this.#addProducer(command);
    if (type === 'CLOSE_PRODUCER') return () => this.#closeProducer(command);
    if (type === 'SUBSCRIBE') return () => this.#subscribe(command);
    if (type === 'CLOSE_CONSUMER') return () => this.#closeConsumer(command);
    if (type === 'SEEK') return () => this.#seek(command);
    if (type === 'UNSUBSCRIBE') return () => this.#consumer(command).unsubscribe(command);
    if (type === 'GET_LAST_MESSAGE_ID') return () => this.#consumer(command).lastMessageId(command.requestId);
    if (type === 'CONSUMER_STATS') return () => this.#consumer(command, 'ConsumerNotFound').stats(command.requestId);
    if (type === 'WATCH_TOPIC_LIST') return () => this.#watch(command);
    if (type === 'WATCH_TOPIC_LIST_CLOSE') return () => this.#closeWatcher(command);
    return this.#scalable.workFor(frame) ?? coordinatorWork(peer, frame);
  }

  #yield(): void {
    const { parts, socket, identity } = this.#peer;
    socket.hold('turn');
    void takeTurn(parts.clock, `role ${identity.role}`, requestsCpuMs).then(() => socket.release('turn'));
  }

  async #run(frame: PulsarFrame, work: () => Promise<void> | void): Promise<void> {
    const { type } = frame;
    const { requestId = noRequest, topic, subscription, namespace } = frame.command as Request;
    const peer = this.#peer;
    if (++this.#runningCount === runningMax) peer.socket.hold(this);
    try {
      await work();
    } catch (error) {
      // These two record their own outcome.
      if (type !== 'SEEK' && type !== 'UNSUBSCRIBE')
        auditRefusal(peer, type.toLowerCase().replaceAll('_', '-'), error, { topic, subscription, namespace });
      const isLookup = type === 'LOOKUP' || type === 'PARTITIONED_METADATA';
      const failure = { requestId, ...failureOf(error, peer.parts.logger, isLookup ? 'MetadataError' : 'ServiceNotReady') };
      if (isLookup) peer.send(`${type}_RESPONSE`, { ...failure, response: 'Failed' });
      else if (type === 'GET_SCHEMA' || type === 'GET_OR_CREATE_SCHEMA' || type === 'CONSUMER_STATS') peer.send(`${type}_RESPONSE`, failure);
      else if (!sendSessionFailure(peer, frame, failure)) peer.send('ERROR', failure);
    }
    this.#runningCount--;
    peer.socket.release(this);
  }

  /** Some clients ignore CLOSE_PRODUCER. Only the end of their connection makes them reconnect. */
  #send(command: Command<'SEND'>, entry: Buffer): boolean {
    const producer = this.#producers.get(command.producerId);
    producer?.send(command, entry);
    return producer !== undefined || this.#recentlyClosed(command.producerId) !== undefined;
  }

  #recentlyClosed(id: bigint): ClosedProducer | undefined {
    const closed = this.#closedProducers.get(id);
    return closed !== undefined && this.#peer.parts.clock.monoMs() - closed.closedAtMs < closedProducerMs ? closed : undefined;
  }

  #noteClosed(id: bigint, unreported: Failure | undefined): void {
    this.#closedProducers.delete(id);
    this.#closedProducers.set(id, { closedAtMs: this.#peer.parts.clock.monoMs(), unreported });
    for (const oldest of this.#closedProducers.keys()) {
      if (this.#closedProducers.size <= sessionsMax && this.#recentlyClosed(oldest) !== undefined) return;
      this.#closedProducers.delete(oldest);
    }
  }

  #acknowledge(frame: PulsarFrame & { type: 'ACK' }): void {
    const { command } = frame;
    const { consumerId, requestId } = command;
    const respond = (failure?: Failure): void => {
      if (requestId !== undefined) this.#peer.send('ACK_RESPONSE', { consumerId, requestId, ...failure });
    };
    const consumer = this.#consumers.get(consumerId);
    const result = consumer === undefined ? ({ error: 'ConsumerNotFound', message: 'Consumer not found' } as const) : consumer.acknowledge(command);
    if (result instanceof Promise) void this.#run(frame, () => result.then(respond));
    else respond(result);
  }

  #consumer({ consumerId }: { readonly consumerId: bigint }, error: ServerError = 'MetadataError'): BinaryConsumer {
    const consumer = this.#consumers.get(consumerId);
    if (consumer === undefined) throw new Rejection(error, 'Consumer not found');
    return consumer;
  }

  async #addProducer(command: Command<'PRODUCER'>): Promise<void> {
    const { producerId: id } = command;
    const known = this.#producers.get(id);
    if (known !== undefined) return known.confirm(command);
    const unreported = this.#recentlyClosed(id)?.unreported;
    if (unreported !== undefined) {
      this.#noteClosed(id, undefined);
      throw new Rejection(unreported.error, unreported.message);
    }
    const { producerName = '', metadata = [] } = command;
    const bytes = producerName.length + lengthOf(metadata) + pairOverheadBytes * metadata.length;
    if (this.#producerBytes + bytes > producerBytesMax)
      throw new Rejection(
        'NotAllowedError',
        `The names and metadata of a connection's producers may have at most ${producerBytesMax} bytes together`,
      );
    const producer = new BinaryProducer(this.#peer, id, (failure) => {
      this.#producers.delete(id);
      this.#producerBytes -= bytes;
      this.#noteClosed(id, failure);
    });
    await this.#add(this.#producers, id, producer, () => {
      this.#producerBytes += bytes;
      return producer.open(command);
    });
  }

  async #closeProducer(command: Command<'CLOSE_PRODUCER'>): Promise<void> {
    const producer = this.#producers.get(command.producerId);
    if (producer !== undefined) await new Promise<void>((resolve) => producer.drain(resolve));
    this.#peer.send('SUCCESS', command);
  }

  async #subscribe(command: Command<'SUBSCRIBE'>): Promise<void> {
    const { consumerId: id } = command;
    const known = this.#consumers.get(id);
    if (known !== undefined) return known.confirm(command.requestId);
    if (lengthOf(command.metadata) > consumerMetadataLengthMax)
      throw new Rejection('NotAllowedError', `Consumer metadata may have at most ${consumerMetadataLengthMax} characters`);
    const consumer = new BinaryConsumer(this.#peer, command, (nextStart) => {
      this.#consumers.delete(id);
      if (nextStart !== undefined) this.#nextStarts.set(id, nextStart);
    });
    await this.#add(this.#consumers, id, consumer, async () => {
      await this.#seeks.settled(consumer.sharedName);
      await consumer.open(this.#nextStarts.get(id));
    });
    this.#nextStarts.delete(id);
  }

  #seek(command: Command<'SEEK'>): Promise<void> {
    const consumer = this.#consumer(command);
    return this.#seeks.add(consumer.sharedName, consumer.seek(command));
  }

  #closeConsumer(command: Command<'CLOSE_CONSUMER'>): void {
    this.#consumers.get(command.consumerId)?.close();
    this.#nextStarts.delete(command.consumerId);
    this.#peer.send('SUCCESS', command);
  }

  #watch(command: Command<'WATCH_TOPIC_LIST'>): Promise<void> {
    this.#watchers.get(command.watcherId)?.close();
    const watcher = new TopicListWatcher(this.#peer, command, () => this.#watchers.delete(command.watcherId));
    return this.#add(this.#watchers, command.watcherId, watcher, () => watcher.open());
  }

  #closeWatcher(command: Command<'WATCH_TOPIC_LIST_CLOSE'>): void {
    this.#watchers.get(command.watcherId)?.close();
    this.#peer.send('SUCCESS', command);
  }

  async #add<S extends { close(): void }>(sessions: Map<bigint, S>, id: bigint, session: S, open: () => Promise<void>): Promise<void> {
    if (this.#producers.size + this.#consumers.size + this.#watchers.size + this.#nextStarts.size >= sessionsMax) {
      throw new Rejection('NotAllowedError', `A connection may have at most ${sessionsMax} producers, consumers and watchers`);
    }
    sessions.set(id, session);
    try {
      await open();
    } catch (error) {
      session.close();
      throw error;
    }
  }
}

function lengthOf(pairs: readonly KeyValue[] = []): number {
  return pairs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
}
