import { paths, type Watch } from '@daybook/metadata';
import { type Command, type PulsarFrame, partitionedTopicOf, type TopicName, type WireSchema } from '@daybook/proto';
import { below, type Clock, type DaybookError, type Timer } from '@daybook/runtime';
import { backoffMs } from '@daybook/runtime/internal';
import { readRecord } from '../../../cluster/policies/records.ts';
import type { BrokerContext } from '../../../common/broker-context.ts';
import { markersOnlyKey } from '../../../common/contract/replication.ts';
import type { Schema } from '../../../common/contract/schemas.ts';
import { storedForm, wireForm } from '../../../common/schemas/wire-schema.ts';
import { replicationErrors } from '../errors.ts';
import type { OutboundEntry, RemoteLink, RemoteListener, RemoteProducer, RemoteProducerRequest } from '../remote-link.ts';
import type { RemoteTopics } from '../remote-topics.ts';
import { clusterAccess } from './cluster-access.ts';
import { isRefusalOf, remoteErrors, serverErrorOf } from './errors.ts';
import { PulsarClient } from './pulsar-client.ts';
import type { ConnectionListener, PulsarConnection } from './pulsar-connection.ts';
import { SegmentProducers } from './segment-producers.ts';

export interface BinaryLinkParts extends BrokerContext {
  readonly version: string;
  readonly remoteTopics: Pick<RemoteTopics, 'prepare' | 'segmentsFor'>;
}

/** A topic whose receipts have stopped. The remote may have stopped reading the whole connection because of it. */
interface Stall {
  readonly lane: number;
  readonly count: number;
}

interface Remote {
  readonly client: PulsarClient;
  readonly watch: Watch;
  readonly stalls: WeakMap<TopicName, Stall>;
  /** See {@link SegmentProducers}. */
  readonly storedAhead: WeakMap<TopicName, Set<string>>;
  /** A remote throttles a topic by pausing its connection, which must not delay other tenants. */
  readonly tenantLanes: Map<string, number>;
}

const tenantLanesCount = 32;
const stallLanesCount = 16;
const receiptMsMin = 30_000;
const receiptMsMax = 240_000;
const messageBytesDefault = 5 * 1024 * 1024;
/** Brokers accept frames of 10 KiB more than their message size. The command needs some of that. */
const entryPaddingBytes = 10 * 1024 - 128;

/** Reaches remote clusters over Pulsar's binary protocol. A tenant's topics share one connection to each remote broker, until they stall. */
export class BinaryLink implements RemoteLink {
  readonly #parts: BinaryLinkParts;
  readonly #remotes = new Map<string, Remote>();

  constructor(parts: BinaryLinkParts) {
    this.#parts = parts;
  }

  async openProducer(request: RemoteProducerRequest, listener: RemoteListener): Promise<RemoteProducer> {
    const { cluster, topic } = request;
    const { client, storedAhead } = this.#remote(cluster);
    const segments = await this.#parts.remoteTopics.segmentsFor(cluster, topic);
    if (segments === undefined) {
      await checkPartitions(await client.serviceConnection(), topic).catch(async (error: unknown) => {
        if (topic.partition === undefined || !replicationErrors.PARTITIONS_DIFFER.is(error)) throw error;
        await this.#parts.remoteTopics.prepare(cluster, topic);
        await checkPartitions(await client.serviceConnection(), topic);
      });
      return this.#open(request, topic.full, listener);
    }
    if (!storedAhead.has(topic)) storedAhead.set(topic, new Set());
    const producers = new SegmentProducers(storedAhead.get(topic) as Set<string>);
    try {
      for (const { name, hashRange } of segments) await producers.add(hashRange, (own) => this.#open(request, name, own));
      producers.start(listener);
      return producers;
    } catch (error) {
      producers.close();
      throw error;
    }
  }

  async #open(request: RemoteProducerRequest, remoteName: string, listener: RemoteListener): Promise<RemoteProducer> {
    const { cluster, topic } = request;
    const { clock, random } = this.#parts;
    const { client, stalls, tenantLanes } = this.#remote(cluster);
    if (!tenantLanes.has(topic.tenant)) tenantLanes.set(topic.tenant, tenantLanes.size % tenantLanesCount);
    const { lane = tenantLanes.get(topic.tenant), count = 0 } = stalls.get(topic) ?? {};
    const producer = new BinaryProducer(
      await client.connectionFor(remoteName, lane),
      { ...topic, full: remoteName },
      {
        clock,
        receiptMs: backoffMs(count, receiptMsMin, receiptMsMax),
        stalled: () => stalls.set(topic, { lane: tenantLanesCount + below(random, stallLanesCount), count: count + 1 }),
      },
    );
    await producer.open(request, listener);
    return producer;
  }

  close(): void {
    for (const cluster of this.#remotes.keys()) this.#forget(cluster);
  }

  #remote(cluster: string): Remote {
    const known = this.#remotes.get(cluster);
    if (known !== undefined) return known;
    const { clock, store, version } = this.#parts;
    const path = paths.cluster(cluster);
    let usedVersion: number | undefined;
    const access = async (): ReturnType<typeof clusterAccess> => {
      const found = await readRecord(store, path);
      if (found === undefined) throw remoteErrors.CLUSTER_INVALID(cluster, 'it does not exist');
      usedVersion ??= found.version;
      return clusterAccess(cluster, found.record);
    };
    const reconnectIfChanged = async (): Promise<void> => {
      if ((await store.get(path))?.version !== usedVersion && this.#remotes.get(cluster) === remote) this.#forget(cluster);
    };
    const remote: Remote = {
      client: new PulsarClient(cluster, { clock, access, clientVersion: `Daybook-replicator-${version}` }),
      // After a failed read, the store calls again.
      watch: store.watch(path, () => void reconnectIfChanged().catch(() => {})),
      stalls: new WeakMap(),
      storedAhead: new WeakMap(),
      tenantLanes: new Map(),
    };
    this.#remotes.set(cluster, remote);
    return remote;
  }

  #forget(cluster: string): void {
    const remote = this.#remotes.get(cluster);
    this.#remotes.delete(cluster);
    remote?.watch.stop();
    remote?.client.close();
  }
}

/** A producer would create a plain topic under a partition's name, or beside a partitioned topic, where no consumer looks. */
async function checkPartitions(connection: PulsarConnection, topic: TopicName): Promise<void> {
  const { full } = partitionedTopicOf(topic);
  const { partitions = 0 } = await connection
    .request('PARTITIONED_METADATA', { topic: full, metadataAutoCreationEnabled: false })
    .catch((error: Error) => {
      if (serverErrorOf(error) === 'TopicNotFound') return { partitions: 0 };
      throw isRefusalOf('scalableTopic', error) ? replicationErrors.PARTITIONS_DIFFER(full, 'is scalable') : error;
    });
  if (topic.partition === undefined ? partitions === 0 : partitions > topic.partition) return;
  throw replicationErrors.PARTITIONS_DIFFER(full, partitions === 0 ? 'is missing or not partitioned' : `has ${partitions} partitions`);
}

interface ReceiptWatch {
  readonly clock: Clock;
  readonly receiptMs: number;
  stalled(): void;
}

interface Send {
  readonly sequenceId: bigint;
  readonly position: OutboundEntry['position'];
}

/** Numbers its sends itself, because the sequence ids of different original producers would make responses ambiguous. */
class BinaryProducer implements RemoteProducer, ConnectionListener {
  readonly #connection: PulsarConnection;
  readonly #topic: TopicName;
  readonly #watch: ReceiptWatch;
  readonly #id: bigint;
  readonly #unconfirmed: Send[] = [];
  #listener: RemoteListener | undefined;
  #nextSequenceId = 0n;
  #extraFrameBytes = 0;
  /** Pulsar may report an error before the receipts of earlier sends. */
  #refusal: Command<'SEND_ERROR'> | undefined;
  #failure: Error | undefined;
  #isClosed = false;
  #progressMs = 0;
  #timer: Timer | undefined;

  constructor(connection: PulsarConnection, topic: TopicName, watch: ReceiptWatch) {
    this.#connection = connection;
    this.#topic = topic;
    this.#watch = watch;
    this.#id = connection.attach(this);
  }

  get description(): string {
    return `${this.#connection.localAddress} -> ${this.#connection.address}`;
  }

  get entryBytesMax(): number {
    const { maxMessageSize = 0 } = this.#connection.server;
    return (maxMessageSize > 0 ? maxMessageSize : messageBytesDefault) + entryPaddingBytes + this.#extraFrameBytes;
  }

  get isWritable(): boolean {
    return this.#connection.isWritable;
  }

  async open({ producerName, isForMarkers }: RemoteProducerRequest, listener: RemoteListener): Promise<void> {
    const connection = this.#connection;
    const topic = this.#topic.full;
    const metadata = isForMarkers ? [{ key: markersOnlyKey, value: 'true' }] : undefined;
    // A topic that requires encryption still checks each message.
    const create = (schema?: WireSchema): Promise<Command<'PRODUCER_SUCCESS'>> =>
      connection.request('PRODUCER', { topic, producerId: this.#id, producerName, encrypted: true, metadata, schema });
    try {
      const { extraFrameBytes = 0 } = await create().catch(async (error: unknown) => {
        if (serverErrorOf(error) !== 'IncompatibleSchema') throw error;
        // The topic admits only producers with a schema.
        return create((await connection.request('GET_SCHEMA', { topic })).schema);
      });
      this.#extraFrameBytes = extraFrameBytes;
      if (this.#failure !== undefined) throw this.#failure;
    } catch (error) {
      this.close();
      throw error;
    }
    this.#listener = listener;
  }

  send({ parts, position, messagesCount: numMessages, isChunk }: OutboundEntry): void {
    if (this.#isClosed) return;
    const sequenceId = this.#nextSequenceId++;
    if (this.#unconfirmed.push({ sequenceId, position }) === 1) {
      this.#progressMs = this.#watch.clock.monoMs();
      this.#timer ??= this.#watch.clock.after(this.#watch.receiptMs, () => this.#checkProgress());
    }
    if (this.#refusal !== undefined) return;
    const command = { producerId: this.#id, sequenceId, numMessages, isChunk: isChunk || undefined, marker: position === undefined || undefined };
    this.#connection.send('SEND', command, parts);
  }

  async schemaVersion(schema: Schema): Promise<Uint8Array> {
    const request = { topic: this.#topic.full, schema: wireForm(this.#topic, schema) };
    const { schemaVersion = [] } = await this.#connection.request('GET_OR_CREATE_SCHEMA', request);
    if (schemaVersion.length !== 0 && schemaVersion.length !== 8)
      throw remoteErrors.UNREACHABLE(this.#connection.address, 'it sent an invalid schema version');
    return Uint8Array.from(schemaVersion);
  }

  latestSchema(): Promise<Schema | undefined> {
    return this.#connection.request('GET_SCHEMA', { topic: this.#topic.full }).then(
      ({ schema }) => storedForm(schema),
      (error: unknown) => (serverErrorOf(error) === 'TopicNotFound' ? undefined : Promise.reject(error)),
    );
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#listener = undefined;
    this.#timer?.cancel();
    this.#connection.detach(this.#id);
    this.#connection.request('CLOSE_PRODUCER', { producerId: this.#id }).catch(() => {});
  }

  frame({ type, command }: PulsarFrame): void {
    if (type === 'SEND_RECEIPT') this.#confirm(command);
    else if (type === 'SEND_ERROR') this.#refusal = this.#refusal && this.#refusal.sequenceId < command.sequenceId ? this.#refusal : command;
    else this.#fail(remoteErrors.UNREACHABLE(this.#connection.address, 'it closed the producer'), false);
    const refusal = this.#refusal;
    const oldestId = this.#unconfirmed[0]?.sequenceId;
    if (refusal === undefined || (oldestId !== undefined && refusal.sequenceId > oldestId)) return;
    this.#fail(this.#connection.refusal(refusal.error, refusal.message), refusal.sequenceId === oldestId);
  }

  writable(): void {
    this.#listener?.writable();
  }

  closed(error: DaybookError): void {
    const { clock, receiptMs, stalled } = this.#watch;
    if (this.#unconfirmed.length > 0 && clock.monoMs() - this.#progressMs >= Math.min(receiptMs, receiptMsMin) / 2) stalled();
    this.#fail(error, false);
  }

  #confirm({ sequenceId, highestSequenceId = 0n, messageId }: Command<'SEND_RECEIPT'>): void {
    const oldest = this.#unconfirmed[0];
    const position = this.#connection.server.featureFlags?.supportsReplDedupByLidAndEid ? oldest?.position : undefined;
    const isExpected =
      position === undefined
        ? sequenceId === oldest?.sequenceId
        : Number(sequenceId) === position.ledgerId && Number(highestSequenceId) === position.entryId;
    if (!isExpected) {
      const why = `it sent the receipt ${sequenceId}:${highestSequenceId} out of turn`;
      this.#fail(remoteErrors.UNREACHABLE(this.#connection.address, why), false);
      return;
    }
    this.#unconfirmed.shift();
    this.#progressMs = this.#watch.clock.monoMs();
    this.#listener?.confirmed(position !== undefined && messageId !== undefined && messageId.ledgerId < 0);
  }

  #checkProgress(): void {
    const { clock, receiptMs } = this.#watch;
    this.#timer = undefined;
    if (this.#unconfirmed.length === 0) return;
    const leftMs = this.#progressMs + receiptMs - clock.monoMs();
    if (leftMs > 0) this.#timer = clock.after(leftMs, () => this.#checkProgress());
    else this.#connection.close(`it confirmed no message of ${this.#topic.full} for ${receiptMs / 1000} s`);
  }

  #fail(error: Error, isRefused: boolean): void {
    const listener = this.#listener;
    this.#failure ??= error;
    this.close();
    listener?.failed(error, isRefused);
  }
}
