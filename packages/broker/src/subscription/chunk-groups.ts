import type { Position } from '@daybook/proto';
import type { MessageFacts, MessageIds } from '../contract/topic.js';
import { positionText } from '../managed-ledger/managed-ledger-api.js';
import { chunkedMessageKey, isLeadingChunk } from '../payloads/chunks.js';

/** Above this many chunks, the subscription evicts the oldest groups. It redelivers their earlier chunks after a reconnect. */
const chunksMax = 100_000;

/**
 * The chunks of delivered messages. Clients may name only the last chunk when they reject or acknowledge a message, and a
 * last chunk that comes again alone is of no use to them.
 */
export class ChunkGroups {
  /** By uuid while a message is incomplete, then by the position of its last chunk. Oldest first. */
  readonly #groups = new Map<string, Position[]>();
  #count = 0;

  delivered(position: Position, facts: MessageFacts): void {
    const openKey = `uuid ${chunkedMessageKey(facts.uuid ?? '')}`;
    const isLeading = isLeadingChunk(facts);
    const key = isLeading ? openKey : positionText(position);
    const earlier = this.#take(openKey);
    if (isLeading) earlier.push(position);
    else this.#take(key);
    if (earlier.length > 0) this.#groups.set(key, earlier);
    this.#count += earlier.length;
    for (const oldest of this.#groups.keys()) {
      if (this.#count <= chunksMax) break;
      this.#take(oldest);
    }
  }

  /** Adds the earlier chunks to the ids of last chunks, and forgets them. */
  expand(ids: readonly MessageIds[]): readonly MessageIds[] {
    return this.#groups.size === 0 ? ids : ids.flatMap((id) => [...this.#take(positionText(id)), id]);
  }

  #take(key: string): Position[] {
    const positions = this.#groups.get(key) ?? [];
    this.#groups.delete(key);
    this.#count -= positions.length;
    return positions;
  }
}
