import { createHash } from 'node:crypto';
import { Queue } from '@daybook/runtime/internal';
import type { MessageFacts } from '../../common/contract/topic.ts';
import { isLeadingChunk } from '../../common/payloads/chunks.ts';

/** The name of a snapshot property that holds a number of chunks instead of a sequence id. Persisted. */
const keyPattern = /^daybook\.chunks\.[0-9a-f]{32}$/;
/** Above this, the message with the oldest chunk is forgotten. */
const messagesMax = 1000;

export type ChunkFacts = Pick<MessageFacts, 'producerName' | 'uuid' | 'chunkId' | 'chunksCount' | 'replicatedFrom'>;

/** For each incomplete message, how many chunks the log has in sequence since the latest first chunk. */
type Progress = Map<string, number>;

/** Consumers join chunks by uuid alone, and a dead letter's chunks can have different producers. */
function keyOf({ producerName, uuid = producerName }: ChunkFacts): string {
  return `daybook.chunks.${createHash('sha256').update(uuid).digest('hex').slice(0, 32)}`;
}

function setProgress(progress: Progress, key: string, count: number | undefined): void {
  progress.delete(key);
  if (count !== undefined) progress.set(key, count);
  if (progress.size > messagesMax) progress.delete(progress.keys().next().value as string);
}

/** Tracks chunked messages for deduplication. Their chunks share a sequence id, so that id cannot tell which of them are stored. */
export class IncompleteMessages {
  readonly #submitted: Progress = new Map();
  readonly #confirmed: Progress = new Map();
  readonly #inFlight = new Queue<{ readonly serial: number; readonly key: string; readonly count: number | undefined }>();
  #submittedCount = 0;
  #confirmedCount = 0;

  /** False if the snapshot property belongs to a producer. */
  restore(key: string, count: bigint): boolean {
    if (!keyPattern.test(key)) return false;
    for (const progress of [this.#submitted, this.#confirmed]) setProgress(progress, key, Number(count));
    return true;
  }

  snapshot(): [string, bigint][] {
    return Array.from(this.#confirmed, ([key, count]) => [key, BigInt(count)]);
  }

  /** Undefined unless the entry belongs to an incomplete message. A first chunk starts a new attempt, whose content may differ. */
  isDuplicate(facts: ChunkFacts): boolean | undefined {
    if (facts.chunkId === undefined) return undefined;
    const count = this.#submitted.get(keyOf(facts));
    return count === undefined ? undefined : facts.chunkId > 0 && facts.chunkId < count;
  }

  /** The next `count` appends are not tracked. */
  skip(count: number): void {
    this.#submittedCount += count;
  }

  /** Records the next append. True if its sequence id counts: the entry is a whole local message, or completes one. */
  submit(facts: ChunkFacts): boolean {
    const serial = this.#submittedCount++;
    const { chunkId } = facts;
    if (facts.replicatedFrom !== undefined) return false;
    if (chunkId === undefined) return true;
    const key = keyOf(facts);
    const expectedId = chunkId === 0 ? 0 : this.#submitted.get(key);
    if (expectedId === undefined || chunkId < expectedId) return false;
    const isComplete = chunkId === expectedId && !isLeadingChunk(facts);
    // After a gap, consumers discard the earlier chunks.
    const count = isComplete ? undefined : chunkId === expectedId ? chunkId + 1 : 0;
    setProgress(this.#submitted, key, count);
    this.#inFlight.push({ serial, key, count });
    return isComplete;
  }

  /** The log has confirmed the oldest `count` appends. */
  confirm(count: number): void {
    this.#confirmedCount += count;
    for (let oldest = this.#inFlight.first; oldest !== undefined && oldest.serial < this.#confirmedCount; oldest = this.#inFlight.first) {
      setProgress(this.#confirmed, oldest.key, oldest.count);
      this.#inFlight.shift();
    }
  }
}
