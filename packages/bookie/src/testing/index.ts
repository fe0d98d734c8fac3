export { AppendSession } from '../server/append-session.ts';
export { entryOf } from './batches.ts';
export { runBookieLife } from './bookie-life.ts';
export { runGarbageLife } from './garbage-life.ts';
