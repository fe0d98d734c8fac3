import { constants, type PerformanceEntry, PerformanceObserver, performance } from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Enough for a small heap to be marked a few times a second at most, whatever passes through. */
const headroomBytesDefault = 48 * 1024 * 1024;
/** Marking costs in proportion to the heap, so a larger one may double, up to this growth. */
const doublingBytesMax = 192 * 1024 * 1024;
/** Keeps the cost of marking linear for the largest heaps. */
const growingPercentMin = 15;

/** By how many per cent of what is live the heap has to be allowed to grow, so that it grows by `headroomBytes`. */
export function growingPercent(liveBytes: number, headroomBytes: number): number {
  const growthBytes = Math.max(headroomBytes, Math.min(liveBytes, doublingBytesMax));
  return Math.max(growingPercentMin, Math.ceil((growthBytes / Math.max(liveBytes, 1)) * 100));
}

/**
 * These flags make V8 count buffers into the heap that {@link growingPercent} is about. By default, buffers have a limit of their own of 64 MiB, which grows
 * by 30 per cent at most, and V8 marks the whole heap whenever so much has passed through. V8 prints a complaint if a later version drops a flag.
 */
export const bufferAccountingFlags: readonly string[] = ['--external-memory-accounted-in-global-limit', '--external-memory-max-growing-factor=100'];

/**
 * Lets V8's heap grow by so many bytes (default 48 MiB), or by more if it is large, before all of it is marked again. V8 takes buffers that come and go (what sockets and files deliver,
 * what is sent) for growth, and decides by shares of what is live: a process that moves 100 MB/s through a heap of 10 MB marks it ten times a second, on all
 * cores; one with a large heap takes four times of it. For the whole process, until it ends; never keeps it alive.
 */
export function keepHeapHeadroom(headroomBytes: number = headroomBytesDefault, setFlags: (flags: string) => void = setFlagsFromString): void {
  const adjust = (): void => setFlags(`--heap-growing-percent=${growingPercent(getHeapStatistics().used_heap_size, headroomBytes)}`);
  for (const flag of bufferAccountingFlags) setFlags(flag);
  // A collection during a lull finds no messages alive. Dropping their hidden classes would deoptimize the whole publish path.
  setFlags('--retain-maps-for-n-gc=100');
  // After one stall, V8 would take messages for long-lived and keep allocating them in the old generation.
  setFlags('--no-allocation-site-pretenuring');
  adjust();
  // Right after it has been marked, what is used is what is live.
  const observer = new PerformanceObserver((list) => {
    if (list.getEntries().some(isMajor)) adjust();
  });
  observer.observe({ entryTypes: ['gc'] });
}

/** Fewer bytes are not worth a pause. */
const idleBytesMin = 32 * 1024 * 1024;
/** A busier event loop is serving clients, who would notice the pause. */
const idleUtilizationMax = 0.05;

/**
 * Gives back the buffers of large messages once a process is idle: V8 looks for garbage while new objects are made, so that what a burst left may stay for
 * ever. Collects once after a burst, never under load; never keeps the process alive.
 */
export function releaseBuffersWhenIdle(intervalMs = 5000): void {
  let bytesThen = 0;
  let bytesKept = 0;
  let loopThen = performance.eventLoopUtilization();
  const lowerBytesKept = (): void => {
    bytesKept = Math.min(bytesKept, getHeapStatistics().external_memory);
  };
  const look = (): void => {
    const { external_memory: bytes } = getHeapStatistics();
    const { utilization } = performance.eventLoopUtilization(loopThen);
    const isIdle = utilization < idleUtilizationMax && Math.abs(bytes - bytesThen) < idleBytesMin / 32;
    if (isIdle && bytes > bytesKept + idleBytesMin) {
      startIncrementalCollection();
      bytesKept = bytes;
      // The next burst may begin before the next interval.
      setTimeout(lowerBytesKept, intervalMs / 10).unref();
    }
    lowerBytesKept();
    bytesThen = bytes;
    loopThen = performance.eventLoopUtilization();
  };
  setInterval(look, intervalMs).unref();
}

/**
 * A full `gc()` would block the event loop and drop the retained hidden classes, which deoptimizes the publish path.
 * With the stress flag, V8 starts an ordinary incremental collection after the young one.
 */
function startIncrementalCollection(): void {
  setFlagsFromString('--expose-gc');
  const gc = runInNewContext('gc') as (isYoungOnly: true) => void;
  // Set last: if an allocation starts the marking first, V8 turns the young collection into a full one.
  setFlagsFromString('--stress-incremental-marking');
  gc(true);
  setFlagsFromString('--no-expose-gc --no-stress-incremental-marking');
}

/** Node gives entries of this kind a `detail` that their type does not know. */
function isMajor(entry: PerformanceEntry & { detail?: { kind?: number } }): boolean {
  return entry.detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}
