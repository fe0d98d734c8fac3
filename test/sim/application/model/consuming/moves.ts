import type { Sent, Topic } from '../topics.ts';
import type { Fate, Move, Subscription } from './subscription.ts';

/* What each way to position a subscription does to the messages. */

export type Target = 'earliest' | 'latest' | { readonly timeMs: number } | { readonly sent: Sent; readonly topic: Topic };

/** Publish times are whole milliseconds. */
const roundingMs = 2;

function isStoredBefore({ outcome, endedMs = Number.POSITIVE_INFINITY }: Sent, timeMs: number): boolean {
  return outcome === 'confirmed' && endedMs < timeMs - roundingMs;
}

function fateAt(target: Target, move: Move, sent: Sent, topic: Topic): Fate {
  if (sent.begunMs > move.untilMs) return move.kind === 'start' ? 'owed' : 'untouched';
  const mayBeGone = (one: Sent): boolean => topic.mayBeDiscarded(one) || one.begunMs <= move.trimmedUntilMs;
  const replayed = mayBeGone(sent) ? 'either' : 'owed';
  if (target === 'earliest') return replayed;
  if (target === 'latest') return isStoredBefore(sent, move.fromMs) ? 'skipped' : 'either';
  if ('timeMs' in target) return sent.begunMs > target.timeMs + roundingMs ? replayed : isStoredBefore(sent, target.timeMs) ? 'skipped' : 'either';
  if (topic !== target.topic) return 'repeatable';
  if (mayBeGone(target.sent)) return 'either';
  if (sent === target.sent || topic.precedes(target.sent, sent)) return replayed;
  if (topic.precedes(sent, target.sent)) return 'skipped';
  if (isStoredBefore(target.sent, sent.begunMs)) return replayed;
  return isStoredBefore(sent, target.sent.begunMs) ? 'skipped' : 'either';
}

/** Adds a move that has begun. Without a target, it may lead anywhere. */
export function beginMove(subscription: Subscription, kind: Move['kind'], target: () => Target | undefined): Move {
  const move: Move = {
    kind,
    fromMs: subscription.world.nowMs,
    untilMs: Number.POSITIVE_INFINITY,
    trimmedUntilMs: Number.POSITIVE_INFINITY,
    fate(sent, topic) {
      const to = target();
      if (to !== undefined) return fateAt(to, move, sent, topic);
      return sent.begunMs <= move.untilMs ? 'either' : kind === 'start' ? 'owed' : 'untouched';
    },
  };
  subscription.moves.push(move);
  return move;
}

/** One whose result is unknown may still take effect for `laterMs`. */
export function endMove({ world, topics }: Subscription, move: Move, laterMs: number = 0): void {
  if (move.untilMs <= world.nowMs) return;
  move.untilMs = world.nowMs + laterMs;
  move.trimmedUntilMs = topics[0]?.trimmedUntilMs ?? -1;
}
