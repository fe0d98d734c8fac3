import type { BatchedMessage, StoredMessage } from '@daybook/proto';
import { batchIn } from '@daybook/proto';
import { indexBatch } from '@daybook/proto/internal';
import type { Clock } from '@daybook/runtime';
import { inSlices } from '@daybook/runtime/internal';
import { codecOf, decompress, isLoaded, isPlainBatch, loadCodec, plainBytesMax, withPlainPayload } from '../codecs/decompress.ts';
import type { Work } from '../contract/work.ts';
import type { FairBudget } from '../memory/fair-budget.ts';
import { inWorker } from '../workers/in-worker.ts';
import { type LargePayload, LargePayloads } from './large-payloads.ts';

/** An entry within these limits is unpacked in place, in a few milliseconds. */
const small = { decompressedBytes: 256 * 1024, plainBytes: 1024 * 1024, messagesCount: 5000 };

/** The messages of a batch. A large one decodes them on demand. */
export interface Batch {
  readonly length: number;
  at(index: number): BatchedMessage | undefined;
}

export interface Unpacked {
  /** Without compression, unless it is encrypted or a single chunk. */
  readonly message: StoredMessage;
  /** Undefined for a single message, and for a batch that is encrypted or corrupt. */
  readonly batch: Batch | undefined;
}

export interface UnpackWork extends Work {
  /** Is charged for a large payload while that is cached. */
  readonly memory?: FairBudget | undefined;
}

const caches = new WeakMap<Clock, LargePayloads>();

function cacheOf(clock: Clock): LargePayloads {
  if (!caches.has(clock)) caches.set(clock, new LargePayloads(clock));
  return caches.get(clock) as LargePayloads;
}

export function isSmall(message: StoredMessage): boolean {
  const { metadata, payload } = message;
  if (isPlainBatch(message) && ((metadata.messagesInBatch ?? 0) > small.messagesCount || payload.length > small.plainBytes)) return false;
  return codecOf(metadata) === undefined || Math.max(payload.length, metadata.uncompressedBytes ?? 0) <= small.decompressedBytes;
}

/**
 * Decompresses an entry and splits its batch; undefined if the payload is corrupt or too large. The result is a promise only
 * if there is something to wait for. All readers share a large entry, so they must not keep it while they wait for a client.
 */
export function unpack(work: UnpackWork, stored: StoredMessage): Unpacked | undefined | Promise<Unpacked | undefined> {
  const codec = codecOf(stored.metadata);
  const size = stored.metadata.uncompressedBytes ?? 0;
  if (codec !== undefined && size > plainBytesMax) return undefined;
  if (!isSmall(stored)) {
    const complete = (found: LargePayload | undefined): Unpacked | undefined =>
      found && { message: codec === undefined ? stored : withPlainPayload(stored, found.plain), batch: found.batch };
    const found = cacheOf(work.clock).get(work, stored, () => unpackLarge(work, stored));
    return found instanceof Promise ? found.then(complete) : complete(found);
  }
  if (codec !== undefined && !isLoaded(codec)) return loadCodec(codec).then(() => unpack(work, stored));
  const plain = codec === undefined ? stored.payload : decompress(codec, stored.payload, size);
  const message = plain && (codec === undefined ? stored : withPlainPayload(stored, plain));
  return message && { message, batch: isPlainBatch(message) ? batchIn(message) : undefined };
}

async function unpackLarge(work: Work, stored: StoredMessage): Promise<LargePayload | undefined> {
  const { metadata, payload } = stored;
  const codec = codecOf(metadata);
  const plain = codec === undefined ? payload : await inWorker(work, 'decompress', codec, payload, metadata.uncompressedBytes ?? 0);
  if (plain === undefined) return undefined;
  return { plain, batch: isPlainBatch(stored) ? await inSlices(work.clock, work.owner, indexBatch({ metadata, payload: plain })) : undefined };
}

/** Runs `read` over an unpacked entry in slices. An owner reads one large entry at a time. */
export function readUnpacked<T>(work: UnpackWork, stored: StoredMessage, read: (unpacked: Unpacked | undefined) => Generator<void, T>): Promise<T> {
  function* readSmall(): Generator<void, T | Promise<T>> {
    const unpacked = unpack(work, stored);
    return unpacked instanceof Promise ? unpacked.then(readInSlices) : yield* read(unpacked);
  }
  const readInSlices = (unpacked: Unpacked | undefined): Promise<T> => inSlices(work.clock, work.owner, read(unpacked));
  if (isSmall(stored)) return inSlices(work.clock, work.owner, readSmall()) as Promise<T>;
  return cacheOf(work.clock).reads.run(work.owner, async () => readInSlices(await unpack(work, stored)));
}

/** Visits every message, as part of a sliced job. */
export function* eachMessage(batch: Batch, visit: (message: BatchedMessage, index: number) => void): Generator<void, void> {
  for (let index = 0, valuesCount = 0; index < batch.length; index++) {
    const message = batch.at(index) as BatchedMessage;
    visit(message, index);
    valuesCount += 1 + message.metadata.properties.length + ((message.metadata.partitionKey?.length ?? 0) >> 8);
    if (valuesCount < 1000) continue;
    valuesCount = 0;
    yield;
  }
}
