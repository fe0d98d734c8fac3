import type { Position, StoredMessage } from '@daybook/proto';
import { comparePositions, murmur3 } from '@daybook/proto';
import { crc32c } from '@daybook/runtime';
import { LazyMap } from '@daybook/runtime/internal';
import { positionText } from '../../storage/managed-ledger-api.ts';
import { plainBytesMax } from '../codecs/decompress.ts';
import type { Delivery, MessageFacts, MessageIds } from '../contract/topic.ts';

/** True for every chunk of a message but its last. */
export function isLeadingChunk({ chunkId, chunksCount = 1 }: Pick<MessageFacts, 'chunkId' | 'chunksCount'>): boolean {
  return chunkId !== undefined && chunkId !== chunksCount - 1;
}

type ChunkIdentity = Pick<MessageFacts, 'uuid' | 'replicatedFrom'>;

/** Producers in different clusters may have the same name, and then use the same uuids. */
export function qualifiedUuid({ uuid = '', replicatedFrom }: ChunkIdentity): string {
  return replicatedFrom === undefined ? uuid : JSON.stringify([replicatedFrom, uuid]);
}

/** Identifies a chunked message in memory. A producer chooses the uuid, so a long one is replaced by two hashes. */
export function chunkedMessageKey(chunk: ChunkIdentity): string {
  const uuid = qualifiedUuid(chunk);
  if (uuid.length <= 200) return uuid;
  const bytes = Buffer.from(uuid);
  return `${bytes.length} ${murmur3(bytes)} ${crc32c(bytes)}`;
}

/** The estimated memory overhead of a buffered chunk. */
const chunkOverheadBytes = 1024;

interface Chunk {
  readonly position: Position;
  readonly chunkId: number;
  readonly chunksCount: number;
  readonly payload: Buffer;
}

/** The chunks with one uuid, by position. A restarted producer reuses uuids, so they may belong to several attempts. */
interface Incomplete {
  readonly chunks: Map<string, Chunk>;
  bytes: number;
}

/** Reassembles chunked messages for a client that cannot do so itself. The whole message has the id of its last chunk. */
export class ChunkJoiner {
  readonly #incomplete = new LazyMap<string, Incomplete>();
  #bytes = 0;
  #receivedBytes = 0;
  /** The leading chunks of each delivered message, by the position of its last chunk. */
  readonly #leading = new LazyMap<string, { readonly last: Position; readonly positions: readonly Position[] }>();
  readonly #lost: (ids: readonly Position[]) => void;

  /** `lost` gets the chunks of a message that is too large, or whose first chunks this consumer has not received. */
  constructor(lost: (ids: readonly Position[]) => void) {
    this.#lost = lost;
  }

  /** The memory of incomplete messages. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Grows with every chunk. */
  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  /** Drops the incomplete messages. */
  clear(): void {
    this.#incomplete.clear();
    this.#bytes = 0;
  }

  /** Drops the incomplete message that this chunk belongs to. */
  abandon(chunk: ChunkIdentity): void {
    this.#remove(qualifiedUuid(chunk));
  }

  join(deliveries: readonly Delivery[]): readonly Delivery[] {
    if (deliveries.every(({ message }) => message?.metadata.chunkId === undefined)) return deliveries;
    return deliveries.flatMap((delivery) =>
      delivery.message?.metadata.chunkId === undefined ? delivery : (this.#add(delivery, delivery.message) ?? []),
    );
  }

  /** Adds the leading chunks to the ids of an acknowledgement, positive or negative. */
  withChunks(ids: readonly MessageIds[]): readonly MessageIds[] {
    if (this.#leading.size === 0) return ids;
    return ids.flatMap((id) => {
      const positions = this.#leading.get(positionText(id))?.positions ?? [];
      this.#leading.delete(positionText(id));
      return [...positions, id];
    });
  }

  /** After a cumulative acknowledgement. */
  forgetUpTo(mark: Position): void {
    for (const [key, { last }] of this.#leading) if (comparePositions(last, mark) <= 0) this.#leading.delete(key);
  }

  #add({ entry, redeliveryCount }: Delivery, message: StoredMessage): Delivery | undefined {
    const { uuid: _, chunkId = 0, chunksCount = 1, ...metadata } = message.metadata;
    const uuid = qualifiedUuid(message.metadata);
    const chunk = { position: entry.position, chunkId, chunksCount, payload: Buffer.from(message.payload) };
    this.#receivedBytes += chunk.payload.length;
    const parts: Incomplete = this.#incomplete.get(uuid) ?? { chunks: new Map(), bytes: 0 };
    if (isLeadingChunk(message.metadata)) {
      const bytes = parts.chunks.has(positionText(entry.position)) ? 0 : entry.payload.length + chunkOverheadBytes;
      parts.chunks.set(positionText(entry.position), chunk);
      this.#incomplete.set(uuid, parts);
      parts.bytes += bytes;
      this.#bytes += bytes;
      for (const oldest of this.#incomplete.keys()) {
        if (this.#bytes <= plainBytesMax) break;
        this.#remove(oldest);
      }
      return undefined;
    }
    this.#remove(uuid);
    const earlier = [...parts.chunks.values()].sort((a, b) => comparePositions(a.position, b.position));
    // Chunks of abandoned attempts are settled along with the message, since nothing else would ever acknowledge them.
    const positions = earlier.map(({ position }) => position).filter((position) => comparePositions(position, entry.position) < 0);
    const payload = joined(earlier.slice(0, positions.length), chunk);
    if (payload === undefined) {
      this.#lost([...positions, entry.position]);
      return undefined;
    }
    this.#leading.set(positionText(entry.position), { last: entry.position, positions });
    return { entry, redeliveryCount, messagesCount: 1, acknowledgedIndexes: [], message: { ...message, metadata, payload } };
  }

  #remove(uuid: string): void {
    this.#bytes -= this.#incomplete.get(uuid)?.bytes ?? 0;
    this.#incomplete.delete(uuid);
  }
}

/** The payload from the newest of each earlier chunk; undefined if one is missing. */
function joined(earlier: readonly Chunk[], last: Chunk): Buffer | undefined {
  const payloads = [last.payload];
  for (const { chunkId, chunksCount, payload } of earlier.toReversed())
    if (chunksCount === last.chunksCount && chunkId === last.chunkId - payloads.length) payloads.push(payload);
  return payloads.length === last.chunksCount ? Buffer.concat(payloads.reverse()) : undefined;
}
