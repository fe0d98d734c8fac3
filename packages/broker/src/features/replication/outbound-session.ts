import { encodeMessage, type Position, type TopicName } from '@daybook/proto';
import type { Marker } from '../../common/contract/replication.ts';
import { positionText } from '../../storage/managed-ledger-api.ts';
import { replicationErrors } from './errors.ts';
import type { OutboundEntry, RemoteListener, RemoteProducer } from './remote-link.ts';
import { RemoteSchemas } from './remote-schemas.ts';
import type { ReplicationHost } from './replication-host.ts';

/** An entry that waits for its receipt. */
export interface SentEntry {
  readonly position: Position;
  /** Its receipt also acknowledges the skipped entries up to here. */
  upTo: Position;
  readonly storedAtMs: number;
  readonly messagesCount: number;
  readonly bytes: number;
  /** The remote cannot have had it before. */
  readonly isNew: boolean;
}

export interface SessionOwner {
  confirmed(entry: SentEntry, isKnownPosition: boolean): void;
  writable(): void;
  /** `refused`: the entry that the remote rejected. */
  failed(error: Error, refused: Position | undefined): void;
}

type MarkerDone = (isConfirmed: boolean) => void;

/** One life of a replicator's producer. A failure ends the session with everything that is in flight or cached in it. */
export class OutboundSession implements RemoteListener {
  readonly entries: SentEntry[] = [];
  /** Undefined until it is connected, and after its end. */
  producer: RemoteProducer | undefined;
  connectedSinceMs = 0;
  #isForMarkers = false;
  readonly #host: ReplicationHost;
  readonly #topic: TopicName;
  readonly #cluster: string;
  readonly #owner: SessionOwner;
  readonly schemas: RemoteSchemas;
  #waitingMarkers: { readonly marker: Marker; readonly after: Position; readonly done: MarkerDone }[] = [];
  /** Each with the number of entries that were sent before it. */
  readonly #sentMarkers: { readonly entriesBefore: number; readonly done: MarkerDone }[] = [];
  #confirmedCount = 0;
  #isClosed = false;

  constructor(host: ReplicationHost, topic: TopicName, cluster: string, owner: SessionOwner) {
    this.#host = host;
    this.#topic = topic;
    this.#cluster = cluster;
    this.#owner = owner;
    this.schemas = new RemoteSchemas(host, topic);
  }

  get acceptsEntries(): boolean {
    return this.producer !== undefined && !this.#isForMarkers;
  }

  async open(producerName: string, { isForMarkers = false } = {}): Promise<void> {
    this.#isForMarkers = isForMarkers;
    const producer = await this.#host.link.openProducer({ cluster: this.#cluster, topic: this.#topic, producerName, isForMarkers }, this);
    if (this.#isClosed) return producer.close();
    this.producer = producer;
    this.connectedSinceMs = this.#host.clock.wallMs();
  }

  /** Throws `REPLICATION_ENTRY_REFUSED` if the entry is too large for the remote. */
  send(entry: OutboundEntry, sent: SentEntry): void {
    const { producer } = this;
    if (producer === undefined) return;
    const bytes = entry.parts.reduce((sum, { length }) => sum + length, 0);
    if (bytes > producer.entryBytesMax)
      throw replicationErrors.ENTRY_REFUSED(positionText(sent.position), `its ${bytes} bytes exceed the remote broker's maxMessageSize`);
    this.entries.push(sent);
    producer.send(entry);
  }

  async registerSchema(localVersion: number): Promise<void> {
    if (this.producer !== undefined) await this.schemas.register(this.producer, localVersion);
  }

  queueMarker(marker: Marker, after: Position): Promise<boolean> {
    return new Promise((done) => this.#waitingMarkers.push({ marker, after, done }));
  }

  /** Sends the markers whose position has been confirmed. */
  sendMarkers(isConfirmed: (position: Position) => boolean): void {
    if (this.#waitingMarkers.length === 0) return;
    const { clock, clusterName } = this.#host;
    const all = this.#waitingMarkers;
    this.#waitingMarkers = [];
    for (const waiting of all) {
      if (!isConfirmed(waiting.after)) {
        this.#waitingMarkers.push(waiting);
        continue;
      }
      const { type: markerType, payload } = waiting.marker;
      const metadata = {
        producerName: 'pulsar.marker',
        sequenceId: 0n,
        publishTimeMs: Math.floor(clock.wallMs()),
        markerType,
        replicatedFrom: clusterName,
        replicateTo: [this.#cluster],
        properties: [],
        encryptionKeys: [],
        compactedBatchIndexes: [],
      };
      this.#sentMarkers.push({ entriesBefore: this.#confirmedCount + this.entries.length, done: waiting.done });
      this.producer?.send({ parts: [encodeMessage({ metadata, payload })], position: undefined, messagesCount: 1, isChunk: false });
    }
  }

  confirmed(isKnownPosition: boolean): void {
    if (this.#isMarkerOldest) {
      this.#sentMarkers.shift()?.done(true);
      return;
    }
    const entry = this.entries.shift();
    if (entry === undefined) return;
    this.#confirmedCount++;
    this.#owner.confirmed(entry, isKnownPosition);
  }

  writable(): void {
    this.#owner.writable();
  }

  failed(error: Error, isRefused: boolean): void {
    if (this.#isClosed) return;
    const refused = isRefused && !this.#isMarkerOldest ? this.entries[0]?.position : undefined;
    this.#owner.failed(error, refused);
  }

  close(): void {
    this.#isClosed = true;
    this.schemas.close();
    this.producer?.close();
    this.producer = undefined;
    this.entries.length = 0;
    for (const { done } of [...this.#waitingMarkers.splice(0), ...this.#sentMarkers.splice(0)]) done(false);
  }

  get #isMarkerOldest(): boolean {
    return this.#sentMarkers[0]?.entriesBefore === this.#confirmedCount;
  }
}
