import type { Position, TopicName } from '@daybook/proto';
import type { Schema } from '../../common/contract/schemas.ts';

/** The way to other clusters: Pulsar's binary protocol in a broker (remote/binary-link.ts), and direct calls in the simulator. */
export interface RemoteLink {
  /** Connects to the topic of the same name. Settles within a bounded time. The listener is called only after it has resolved. */
  openProducer(request: RemoteProducerRequest, listener: RemoteListener): Promise<RemoteProducer>;
  close(): void;
}

export interface RemoteProducerRequest {
  readonly cluster: string;
  readonly topic: TopicName;
  readonly producerName: string;
  /** It will send no entries. */
  readonly isForMarkers: boolean;
}

export interface OutboundEntry {
  /** The entry in its stored format, in pieces. */
  readonly parts: readonly Uint8Array[];
  /** Its position in the source topic; undefined for a marker. */
  readonly position: Position | undefined;
  /** Of its first message. */
  readonly key?: string | undefined;
  readonly messagesCount: number;
  readonly isChunk: boolean;
}

export interface RemoteProducer {
  /** The connection, for statistics. */
  readonly description: string;
  /** The remote broker would close the connection on a larger entry. */
  readonly entryBytesMax: number;
  /** False while much waits to be written. */
  readonly isWritable: boolean;
  send(entry: OutboundEntry): void;
  /** Registers a schema with the remote topic, and returns its version there. */
  schemaVersion(schema: Schema): Promise<Uint8Array>;
  /** Undefined if the remote topic has none. */
  latestSchema(): Promise<Schema | undefined>;
  /** The listener is not called afterwards. */
  close(): void;
}

export interface RemoteListener {
  /** The oldest unconfirmed send is stored. `isKnownPosition`: the remote dropped it, because it has had this source position. */
  confirmed(isKnownPosition: boolean): void;
  writable(): void;
  /** The producer is closed. `isRefused`: the remote responded to the oldest unconfirmed send with this error. */
  failed(error: Error, isRefused: boolean): void;
}
