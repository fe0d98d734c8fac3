import { ByteBudget } from '@daybook/runtime';

/** Half of what may be queued for one bookie, so that producers are paused before appends are refused. */
const appendBytesCap = 64 * 1024 * 1024;

/** What is no larger than this never waits for memory: many small messages pass by a few large ones that are stuck. */
export const smallMessageBytes = 64 * 1024;

/**
 * Memory for messages on their way through this process. Each part of the way has its share, so that clients that stop in the middle of a message, or do not
 * read, hold up their like and nobody else. At a bound nothing fails: sockets and logs are not read until there is room again.
 */
export interface MessageMemory {
  /** Messages that come in parts. */
  readonly receiving: ByteBudget;
  /** Appends without an answer. */
  readonly appendBytesMax: number;
  /** Messages read for subscriptions, and what waits for their clients. */
  readonly delivering: ByteBudget;
}

/** `largestBytes`: of one message, in whatever form; each share has room for it. */
export function messageMemory(bytesMax: number, largestBytes: number): MessageMemory {
  const quarter = Math.max(Math.floor(bytesMax / 4), largestBytes);
  // What is being stored is in memory twice, for the bookies and for those who read the newest: the fourth quarter.
  return { receiving: new ByteBudget(quarter), appendBytesMax: Math.min(quarter, appendBytesCap), delivering: new ByteBudget(quarter) };
}
