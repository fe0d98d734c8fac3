export { AppendSession } from '../server/append-session.js';
export { entryOf } from './batches.js';
export { runBookieLife } from './bookie-life.js';
export { runGarbageLife } from './garbage-life.js';
export { entriesPerRun, makeSparseLogs, sparsePayloadBytes } from './sparse-logs.js';
