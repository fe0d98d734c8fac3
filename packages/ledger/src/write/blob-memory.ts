/*
 * Reuses the memory of large append batches, for all writers of a process. A new buffer for each would cost a page fault per
 * 4 KiB, and make V8 mark its whole heap several times per second.
 */

import { type AppendBatch, decodeAppendBatch } from '@daybook/proto';
import { BufferViews } from '@daybook/runtime/internal';

/** Sizes are rounded up to a multiple of this. Smaller blobs than two steps are not worth keeping. */
const stepBytes = 16 * 1024;
const blobBytesMax = 2 * 1024 * 1024;
const spareBytesMax = 16 * 1024 * 1024;

interface Spares {
  bytes: number;
  readonly bySize: Map<number, ArrayBuffer[]>;
}

/** A full collection frees them, including the sizes that are no longer in use. */
let spares: WeakRef<Spares> | undefined;
const lent = new WeakSet<ArrayBufferLike>();

/** Small blobs are cut from slabs that are never reused. Node.js does the same, but allocates again after every 8 KiB. */
const slabBytes = 64 * 1024;
const views = new BufferViews();
let slab = Buffer.alloc(0);
let slabUsedBytes = 0;

export function allocateBlob(bytes: number): Buffer {
  if (bytes < stepBytes) return allocateSmall(bytes);
  if (bytes < 2 * stepBytes || bytes > blobBytesMax) return Buffer.allocUnsafe(bytes);
  const size = Math.ceil(bytes / stepBytes) * stepBytes;
  const kept = spares?.deref();
  const spare = kept?.bySize.get(size)?.pop();
  if (kept !== undefined && spare !== undefined) kept.bytes -= size;
  const blob = spare === undefined ? Buffer.allocUnsafeSlow(size) : Buffer.from(spare);
  lent.add(blob.buffer);
  return blob;
}

function allocateSmall(bytes: number): Buffer {
  if (slabUsedBytes + bytes > slab.length) {
    slab = Buffer.allocUnsafeSlow(slabBytes);
    slabUsedBytes = 0;
  }
  slabUsedBytes += bytes;
  return views.of(slab, slabUsedBytes - bytes, slabUsedBytes);
}

/** Copies a small blob out of its slab. */
export function detachBlob(blob: AppendBatch): AppendBatch {
  if (blob.bytes.length >= stepBytes) return blob;
  const bytes = Buffer.allocUnsafeSlow(blob.bytes.length);
  bytes.set(blob.bytes);
  return decodeAppendBatch(bytes);
}

/** Nobody may read `blob` afterwards. One that is never released is left to the garbage collector. */
export function releaseBlob(blob: Buffer): void {
  if (blob.length < stepBytes || !lent.delete(blob.buffer)) return;
  const memory = blob.buffer as ArrayBuffer;
  let kept = spares?.deref();
  if (kept === undefined || kept.bytes + memory.byteLength > spareBytesMax) {
    kept = { bytes: 0, bySize: new Map() };
    spares = new WeakRef(kept);
  }
  kept.bytes += memory.byteLength;
  kept.bySize.getOrInsertComputed(memory.byteLength, () => []).push(memory);
}
