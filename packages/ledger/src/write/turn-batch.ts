import { type AppendBatch, AppendBatchBuilder, type Digest, type EntryId, entryPayloadBytesMax, type LedgerId } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { Queue, recentMonoMs } from '@daybook/runtime/internal';
import { storesEntry } from '../base/distribution.ts';
import { ledgerErrors } from '../base/errors.ts';
import type { QuorumSizes } from '../base/quorum.ts';
import type { BatchQueue, PendingBatch } from './batch-queue.ts';
import { allocateBlob, detachBlob, releaseBlob } from './blob-memory.ts';

/** A batch with its bytes: one blob for all members (E = Qw), or one per index with only its entries (E > Qw). */
export interface TurnBatch extends PendingBatch {
  readonly blobs: readonly (AppendBatch | undefined)[];
  /** Sends after which a bookie service may still read the blobs. */
  borrowersCount?: number;
}

/** The blob for one index; the state machine sends a batch only to indexes that have one. */
export function blobFor(batch: TurnBatch, index: number): AppendBatch {
  return (batch.blobs.length === 1 ? batch.blobs[0] : batch.blobs[index]) as AppendBatch;
}

const stallMs = 1000;

/** A stalled writer keeps its batches for long. Each small one would retain a whole slab of other writers' traffic, outside any limit. */
export function detachIfStalled(batch: TurnBatch, retained: BatchQueue<TurnBatch>): TurnBatch {
  const oldest = retained.get(retained.firstNumber);
  if (oldest === undefined || batch.builtAtMs - oldest.builtAtMs < stallMs) return batch;
  return { ...batch, blobs: batch.blobs.map((blob) => blob && detachBlob(blob)) };
}

export interface TurnBatcherOptions {
  sizes: QuorumSizes;
  ledgerId: LedgerId;
  masterKey: Uint8Array;
  digest: Digest;
  isRecovery: boolean;
  isDeferredSync?: boolean;
}

/** Collects the entries pushed in one turn of the event loop into as few batches as their size limit allows. Each entry is encoded once per blob it goes into. */
export class TurnBatcher {
  readonly #sizes: QuorumSizes;
  readonly #builders: readonly AppendBatchBuilder[];
  readonly #sealed = new Queue<TurnBatch>();
  #sealedBytes = 0;
  /** The size of the unsealed batches of all builders. */
  #openBytes = 0;
  #number = 0;
  #firstEntryId = 0;
  #lastEntryId = -1;
  #length = 0;
  #builtAtMs = 0;

  constructor(options: TurnBatcherOptions) {
    const { sizes, ledgerId, masterKey, digest, isRecovery, isDeferredSync = false } = options;
    this.#sizes = sizes;
    const count = sizes.ensembleSize === sizes.writeQuorumSize ? 1 : sizes.ensembleSize;
    const builderOptions = { ledgerId, masterKey, digest, isRecovery, isDeferredSync, allocate: allocateBlob, release: releaseBlob };
    this.#builders = Array.from({ length: count }, () => new AppendBatchBuilder(builderOptions));
  }

  /** Bytes collected and not yet taken. */
  get bytes(): number {
    return this.#sealedBytes + this.#openBytes;
  }

  /** Copies the payload. `length` counts all payload bytes of the ledger up to and including this entry. */
  add(entryId: EntryId, lastAddConfirmed: EntryId, length: number, payload: Uint8Array, clock: Pick<Clock, 'monoMs'>, checkedFrom?: number): void {
    if (payload.length > entryPayloadBytesMax) throw ledgerErrors.TOO_LARGE(payload.length, entryPayloadBytesMax);
    if (this.#openBytes > 0 && !this.#hasRoomFor(payload.length)) this.#seal();
    if (this.#openBytes === 0) {
      this.#firstEntryId = entryId;
      this.#builtAtMs = recentMonoMs(clock);
    }
    this.#lastEntryId = entryId;
    this.#length = length;
    for (let index = 0; index < this.#builders.length; index++) {
      if (this.#builders.length > 1 && !storesEntry(this.#sizes, index, entryId)) continue;
      const builder = this.#builders[index] as AppendBatchBuilder;
      const before = builder.bytes;
      builder.add(entryId, lastAddConfirmed, length, payload, checkedFrom);
      this.#openBytes += builder.bytes - before;
    }
  }

  /** Everything collected so far, in order. */
  take(): readonly TurnBatch[] {
    this.#seal();
    this.#sealedBytes = 0;
    return this.#sealed.takeAll();
  }

  #hasRoomFor(payloadBytes: number): boolean {
    for (const builder of this.#builders) if (!builder.hasRoomFor(payloadBytes)) return false;
    return true;
  }

  #seal(): void {
    const bytes = this.#openBytes;
    if (bytes === 0) return;
    this.#openBytes = 0;
    this.#sealedBytes += bytes;
    this.#sealed.push({
      number: this.#number++,
      firstEntryId: this.#firstEntryId,
      lastEntryId: this.#lastEntryId,
      bytes,
      lengthUpTo: this.#length,
      builtAtMs: this.#builtAtMs,
      borrowersCount: 0,
      blobs: this.#builders.map(finishedBlob),
    });
  }
}

function finishedBlob(builder: AppendBatchBuilder): AppendBatch | undefined {
  return builder.count === 0 ? undefined : builder.finish();
}
