import { type LineMessage, plainBytesMax, qualifiedUuid } from '@daybook/broker/internal';
import { isPacked, noteTooLarge, unpackingFault } from './import-payloads.ts';
import type { Note } from './message-forms.ts';

/** Where a message stands in the file: its number among the messages, and its line. */
export interface Place {
  readonly index: number;
  readonly line: number;
}

interface Incomplete {
  readonly places: Place[];
  readonly chunksCount: number | undefined;
  bytes: number;
  /** Kept only to check that they decompress. Undefined once they no longer fit in memory. */
  payloads: Buffer[] | undefined;
}

export function isChunk({ metadata }: LineMessage): boolean {
  return metadata.chunkId !== undefined || (metadata.chunksCount ?? 1) > 1;
}

/** Follows the chunks of a file, and reports those that no consumer could join into a message. */
export class ChunkCheck {
  readonly #incomplete = new Map<string, Incomplete>();
  readonly #unusable: (places: readonly Place[], cause: string) => void;
  #keptBytes = 0;

  constructor(unusable: (places: readonly Place[], cause: string) => void) {
    this.#unusable = unusable;
  }

  /** True if the chunk completes a message. */
  async add(message: LineMessage, place: Place, note: Note): Promise<boolean> {
    const { chunkId, chunksCount } = message.metadata;
    const key = `${message.partition} ${qualifiedUuid(message.metadata)}`;
    if (chunkId === 0 && (chunksCount ?? 1) > 0) {
      this.#abandon(key);
      this.#incomplete.set(key, { places: [], chunksCount, bytes: 0, payloads: isPacked(message) ? [] : undefined });
    }
    const parts = this.#incomplete.get(key);
    if (parts === undefined || chunkId !== parts.places.length || chunksCount !== parts.chunksCount) {
      this.#unusable([place], 'this chunk does not follow the previous chunk of its message, so the message is incomplete');
      return false;
    }
    parts.places.push(place);
    if (parts.payloads !== undefined && this.#keptBytes + message.payload.length > 2 * plainBytesMax) this.#release(parts);
    parts.payloads?.push(message.payload);
    parts.bytes += message.payload.length;
    if (parts.payloads !== undefined) this.#keptBytes += message.payload.length;
    if (parts.places.length < (chunksCount ?? 1)) return false;
    const fault = await joiningFault(message, parts, note);
    this.#release(parts);
    this.#incomplete.delete(key);
    if (fault !== undefined) this.#unusable(parts.places, fault);
    return fault === undefined;
  }

  end(): void {
    for (const key of this.#incomplete.keys()) this.#abandon(key);
  }

  #abandon(key: string): void {
    const parts = this.#incomplete.get(key);
    if (parts === undefined) return;
    this.#release(parts);
    this.#incomplete.delete(key);
    this.#unusable(
      parts.places,
      `the chunked message is incomplete: the file has ${parts.places.length} of its ${parts.chunksCount} chunks in order`,
    );
  }

  #release(parts: Incomplete): void {
    if (parts.payloads !== undefined) this.#keptBytes -= parts.bytes;
    parts.payloads = undefined;
  }
}

async function joiningFault(last: LineMessage, { places, bytes, payloads }: Incomplete, note: Note): Promise<string | undefined> {
  const { uuid, chunkId, totalChunkBytes, ...metadata } = last.metadata;
  if (places.length > 1 && uuid === undefined) return 'the chunks have no "uuid"';
  // Encryption makes each chunk longer.
  if (places.length > 1 && totalChunkBytes !== bytes && !metadata.encryptionKeys?.length)
    return `the chunks have ${bytes} bytes, but "totalChunkSize" is ${totalChunkBytes ?? 'missing'}`;
  if (bytes > plainBytesMax) {
    noteTooLarge(note);
    return undefined;
  }
  return payloads && unpackingFault({ ...last, metadata, payload: Buffer.concat(payloads) }, note);
}
