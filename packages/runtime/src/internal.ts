// Shared with Daybook's other packages. Not public API: any release may change it.
export { partitionPoint, partitionPointAsync } from './binary-search.js';
export { jsonShapeFault } from './json-shape.js';
export { LazyMap } from './lazy-map.js';
export { OneAtATime } from './one-at-a-time.js';
export { RateLimit } from './rate-limit.js';
export { alignedBufferBytes, alignedMemory, directBlockBytes } from './real/aligned-memory.js';
export { freePort } from './real/free-port.js';
export { onInput } from './real/socket-input.js';
export { callWithinCpu } from './real/worker-deadline.js';
export { serveTasks, WorkerPool } from './real/worker-pool.js';
export { backoffMs } from './retry.js';
export { bytesText } from './text/bytes-text.js';
export { compressionOf } from './text/compression.js';
export { similarNames } from './text/spelling.js';
export { atOnce, eachInSteps, inOneSlice, inSlices, mapInSteps, noteTraffic, takeTurn } from './time-slices.js';
export { flushAtEndOfTurn } from './turn-flush.js';
export { WakeUp } from './wake-up.js';
export { within } from './within.js';
