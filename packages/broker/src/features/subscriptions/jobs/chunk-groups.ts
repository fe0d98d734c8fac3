import { comparePositions, type Position } from '@daybook/proto';
import type { MessageFacts, MessageIds } from '../../../common/contract/topic.ts';
import { chunkedMessageKey, isLeadingChunk } from '../../../common/payloads/chunks.ts';
import { type Cursor, positionText } from '../../../storage/managed-ledger-api.ts';

/** Above this many chunks of complete or of incomplete messages, the oldest are forgotten until they are read again. */
export const chunksMax = 100_000;
/** Finding the oldest key of a Map with many deletions is slow, so eviction runs once for this many chunks. */
const evictionInterval = 1000;
/** A message whose next chunk has not been stored within this time is taken for abandoned by its producer. */
const abandonedAfterMs = 60 * 60 * 1000;

/** An abandoned message must not make a subscription read everything that it has acknowledged since. */
const searchedMax = 10_000;

export interface ChunkGroup {
  /** In order. It includes the chunks of abandoned attempts with the same uuid. */
  readonly leading: readonly Position[];
  readonly last: Position;
  /** How many chunks its producer has made. */
  readonly chunksCount?: number;
}

/** The chunks that belong to one message. Clients may name only the last chunk, and no chunk is of use without the others. */
export class ChunkGroups {
  readonly #cursor: Pick<Cursor, 'isAcknowledged'>;
  /** By uuid, oldest first. */
  readonly #incomplete = new Map<string, Map<string, Position>>();
  #incompleteCount = 0;
  /** When the newest chunk of each of them was stored. */
  readonly #storedMs = new WeakMap<object, number>();
  #reachedMs = 0;
  #addedCount = 0;
  #searchedCount = 0;
  /** By the position of each chunk, oldest first. */
  readonly #complete = new Map<string, ChunkGroup>();
  /** A client that repeats an id must not cause the work for all chunks again. */
  readonly #expanded = { ack: new WeakSet<ChunkGroup>(), nack: new WeakSet<ChunkGroup>() };

  constructor(cursor: Pick<Cursor, 'isAcknowledged'>) {
    this.#cursor = cursor;
  }

  /** Whether the last chunk of an incomplete message is still looked for among acknowledged entries. */
  get isSearching(): boolean {
    return this.#incomplete.size > 0 && this.#searchedCount < searchedMax;
  }

  searched(): void {
    this.#searchedCount++;
  }

  /** Returns the chunk's group, or undefined until the last chunk has been added. */
  add(position: Position, facts: MessageFacts): ChunkGroup | undefined {
    if (++this.#addedCount % evictionInterval === 0) this.#evict();
    const known = this.reopen(position);
    const isLeading = isLeadingChunk(facts);
    if (known !== undefined && (isLeading || known.leading.length >= (facts.chunkId ?? 0))) return known;
    const key = chunkedMessageKey(facts);
    const chunks = this.#takeIncomplete(key);
    if (isLeading) {
      this.#incomplete.set(key, chunks.set(positionText(position), position));
      this.#incompleteCount += chunks.size;
      this.#storedMs.set(chunks, this.#reachedMs);
      this.#searchedCount = 0;
      return undefined;
    }
    const leading = [...(known?.leading ?? []), ...chunks.values()].filter((chunk) => comparePositions(chunk, position) < 0);
    const group = { leading: leading.sort(comparePositions), last: position, chunksCount: (facts.chunkId ?? 0) + 1 };
    for (const chunk of [...leading, position]) this.#complete.set(positionText(chunk), group);
    return group;
  }

  /** The subscription has read an entry of this time. */
  reached(storedAtMs: number): void {
    this.#reachedMs = Math.max(this.#reachedMs, storedAtMs);
  }

  /** The unacknowledged chunks before this position whose messages end after it, in order. */
  unfinishedAt(position: Position): Position[] {
    this.#evict();
    const incomplete = [...this.#incomplete.values()].filter((chunks) => this.#reachedMs - (this.#storedMs.get(chunks) ?? 0) < abandonedAfterMs);
    const later = [...new Set(this.#complete.values())].filter(({ last }) => comparePositions(last, position) > 0);
    return [...incomplete.flatMap((chunks) => [...chunks.values()]), ...later.flatMap(({ leading }) => leading)]
      .filter((chunk) => comparePositions(chunk, position) <= 0 && !this.#cursor.isAcknowledged(chunk))
      .sort(comparePositions);
  }

  /** Lets {@link expand} apply to the chunk's group again, and returns that group. */
  reopen(position: Position): ChunkGroup | undefined {
    const group = this.#complete.get(positionText(position));
    if (group !== undefined) for (const groups of Object.values(this.#expanded)) groups.delete(group);
    return group;
  }

  /** The earliest delivered chunk of this chunk's message. */
  firstOf(position: Position, facts: MessageFacts): Position | undefined {
    return this.#complete.get(positionText(position))?.leading[0] ?? this.#incomplete.get(chunkedMessageKey(facts))?.values().next().value;
  }

  /** The complete message that has this chunk. */
  groupOf(position: Position): ChunkGroup | undefined {
    return this.#complete.get(positionText(position));
  }

  /** The unacknowledged chunks of the message at the start of the backlog, if they are not all of it. */
  restOfCutMessage(first: Position): Position[] {
    const { leading = [], last, chunksCount = 0 } = this.groupOf(first) ?? { last: first };
    const rest = [...leading, last].filter((chunk) => !this.#cursor.isAcknowledged(chunk));
    return rest.length < chunksCount ? rest : [];
  }

  /** Adds the leading chunks to the ids of last chunks, once per delivery and purpose. */
  expand(ids: readonly MessageIds[], purpose: 'ack' | 'nack'): readonly MessageIds[] {
    if (this.#complete.size < evictionInterval) this.#evict();
    if (this.#complete.size === 0) return ids;
    return ids.flatMap((id) => {
      const group = this.#complete.get(positionText(id));
      if (group === undefined || comparePositions(group.last, id) !== 0 || this.#expanded[purpose].has(group)) return id;
      this.#expanded[purpose].add(group);
      return [...group.leading, id];
    });
  }

  #takeIncomplete(key: string): Map<string, Position> {
    const chunks = this.#incomplete.get(key) ?? new Map<string, Position>();
    this.#incomplete.delete(key);
    this.#incompleteCount -= chunks.size;
    return chunks;
  }

  #evict(): void {
    for (const key of this.#incomplete.keys()) {
      if (this.#incompleteCount <= chunksMax) break;
      this.#takeIncomplete(key);
    }
    for (const { leading, last } of this.#complete.values()) {
      if (this.#complete.size <= chunksMax && !this.#cursor.isAcknowledged(last)) break;
      for (const chunk of [...leading, last]) this.#complete.delete(positionText(chunk));
    }
  }
}
