import type { Sent } from '../topics.ts';
import { type Entry, isOlder, sharePartition } from './log.ts';

export type Start =
  | { readonly kind: 'earliest' | 'latest' }
  | { readonly kind: 'last'; readonly count: number }
  | { readonly kind: 'time'; readonly atMs: number }
  | { readonly kind: 'id'; readonly sent: Sent };

/** Where a message lies, seen from a start. */
export type Side = 'before' | 'after' | 'unsure';

/** The broker has chosen the start between these two times. */
export interface Opening {
  readonly openedMs: number;
  readonly readyMs: number;
  readonly hasWrongTimes: boolean;
  /** An id also passes the ancestors of its segment. */
  readonly hasSegments: boolean;
  /** Whether the message is stored and passes the filters, for certain or perhaps. */
  counts(entry: Entry): boolean;
  mayCount(entry: Entry): boolean;
}

export function sidesOf(start: Start, opening: Opening, log: readonly Entry[]): (entry: Entry) => Side {
  const byTime = ({ sent, storedMs }: Entry, fromMs: number, untilMs: number): Side =>
    storedMs < fromMs ? 'before' : sent.begunMs > untilMs ? 'after' : 'unsure';
  switch (start.kind) {
    case 'earliest':
      return () => 'after';
    case 'latest':
      return (entry) => byTime(entry, opening.openedMs, opening.readyMs);
    case 'time':
      return (entry) =>
        opening.hasWrongTimes ? 'unsure' : byTime(entry, Math.min(start.atMs - 1, opening.openedMs), Math.min(start.atMs + 1, opening.readyMs));
    case 'last':
      return sidesOfLast(start.count, opening, log);
    case 'id': {
      const origin = log.find(({ sent }) => sent === start.sent) as Entry;
      return (entry) => {
        if (sharePartition(entry, origin)) return entry.rank <= origin.rank ? 'before' : 'after';
        const mayBeInAncestor = opening.hasSegments && entry.sent.begunMs <= origin.storedMs;
        return entry.id === undefined || mayBeInAncestor ? 'unsure' : 'after';
      };
    }
  }
}

function sidesOfLast(count: number, opening: Opening, log: readonly Entry[]): (entry: Entry) => Side {
  const certain = log.filter((entry) => entry.storedMs < opening.openedMs && opening.counts(entry));
  const possible = log.filter((entry) => entry.sent.begunMs <= opening.readyMs && opening.mayCount(entry));
  return (entry) => {
    if (entry.sent.begunMs > opening.readyMs) return 'after';
    if (certain.filter((other) => isOlder(entry, other)).length >= count) return 'before';
    return possible.filter((other) => other !== entry && !isOlder(other, entry)).length < count ? 'after' : 'unsure';
  };
}
