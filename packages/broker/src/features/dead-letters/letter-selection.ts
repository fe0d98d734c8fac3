import type { Letter, MessageRef } from '../../common/contract/dead-letters.ts';
import { chunkFactsOf, refText } from '../../common/payloads/letter-format.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import { ChunkGroups } from '../subscriptions/jobs/chunk-groups.ts';

/** Picks the letters that a redrive names, or all of them. The id of any chunk selects all chunks of its message. */
export class LetterSelection {
  /** Named chunks whose message has not ended yet. */
  readonly incompleteIds = new Set<string>();
  readonly #messageIds: readonly string[] | undefined;
  readonly #chunks: ChunkGroups;

  constructor(messageIds: readonly string[] | undefined, source: Cursor) {
    this.#messageIds = messageIds;
    this.#chunks = new ChunkGroups(source);
  }

  /** Takes the letters in log order, and returns those to move now. */
  add({ position, message }: Letter): MessageRef[] {
    if (this.#messageIds === undefined) return [position];
    const own = refText(position);
    // Outside a batch, a third number is the partition that a REST publish returned.
    if (this.#messageIds.some((id) => id === own || id.startsWith(`${own}:`))) this.incompleteIds.add(own);
    const leading = message.metadata.chunkId === undefined ? [] : this.#chunks.add(position, chunkFactsOf(message))?.leading;
    if (leading === undefined) return [];
    const positions = [...leading, position];
    const named = positions.map(refText).filter((id) => this.incompleteIds.has(id));
    for (const id of named) this.incompleteIds.delete(id);
    return named.length > 0 ? positions : [];
  }
}
