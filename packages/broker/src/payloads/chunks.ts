import type { Position, StoredMessage } from '@daybook/proto';
import { comparePositions } from '@daybook/proto';
import type { Delivery, MessageFacts, MessageIds } from '../contract/topic.js';
import { positionText } from '../managed-ledger/managed-ledger-api.js';
import { plainBytesMax } from './decompress.js';

/** True for every chunk of a message but its last. */
export function isLeadingChunk({ chunkId, chunksCount = 1 }: Pick<MessageFacts, 'chunkId' | 'chunksCount'>): boolean {
  return chunkId !== undefined && chunkId !== chunksCount - 1;
}

/** The estimated memory overhead of a buffered chunk. */
const chunkOverheadBytes = 1024;

interface Incomplete {
  readonly payloads: Map<number, Buffer>;
  readonly positions: Position[];
  bytes: number;
}

/** Reassembles chunked messages for a client that cannot do so itself. The whole message has the id of its last chunk. */
export class ChunkJoiner {
  readonly #incomplete = new Map<string, Incomplete>();
  #bytes = 0;
  /** The leading chunks of each delivered message, by the position of its last chunk. */
  readonly #leading = new Map<string, { readonly last: Position; readonly positions: readonly Position[] }>();
  readonly #lost: (ids: readonly Position[]) => void;

  /** `lost` gets the chunks of a message that is too large, or whose first chunks this consumer has not received. */
  constructor(lost: (ids: readonly Position[]) => void) {
    this.#lost = lost;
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
    const { uuid = '', chunkId = 0, chunksCount = 1, ...metadata } = message.metadata;
    const parts: Incomplete = this.#incomplete.get(uuid) ?? { payloads: new Map(), positions: [], bytes: 0 };
    parts.payloads.set(chunkId, Buffer.from(message.payload));
    if (isLeadingChunk(message.metadata)) {
      this.#incomplete.set(uuid, parts);
      parts.positions.push(entry.position);
      parts.bytes += entry.payload.length + chunkOverheadBytes;
      this.#bytes += entry.payload.length + chunkOverheadBytes;
      for (const oldest of this.#incomplete.keys()) {
        if (this.#bytes <= plainBytesMax) break;
        this.#remove(oldest);
      }
      return undefined;
    }
    this.#remove(uuid);
    if (parts.payloads.size !== chunksCount) return void this.#lost([...parts.positions, entry.position]);
    this.#leading.set(positionText(entry.position), { last: entry.position, positions: parts.positions });
    const payload = Buffer.concat([...parts.payloads].sort(([a], [b]) => a - b).map(([, bytes]) => bytes));
    return { entry, redeliveryCount, messagesCount: 1, acknowledgedIndexes: [], message: { ...message, metadata, payload } };
  }

  #remove(uuid: string): void {
    this.#bytes -= this.#incomplete.get(uuid)?.bytes ?? 0;
    this.#incomplete.delete(uuid);
  }
}
