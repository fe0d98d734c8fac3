export { type AppendChannel, AppendSession, type AppendSessionOptions } from '../server/append-session.js';
export { entryOf } from './batches.js';
export { type BookieLifeOptions, runBookieLife } from './bookie-life.js';
export { type GarbageLifeOptions, type GarbageLifeReport, runGarbageLife } from './garbage-life.js';
export { entriesPerRun, makeSparseLogs, sparsePayloadBytes } from './sparse-logs.js';
