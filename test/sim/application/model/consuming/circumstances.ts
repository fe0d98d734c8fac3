import type { Subscription } from './subscription.ts';

/** Whether a message may have waited in a consumer for as long as its acknowledgement timeout. */
function wasHeldUp({ settings, members, allAttempts, world }: Subscription): boolean {
  const { ackTimeoutMs = Number.POSITIVE_INFINITY } = settings;
  return members.some((member) => {
    const own = allAttempts.filter((attempt) => attempt.member === member);
    const busyMs = own.reduce((sum, { begunMs, endedMs }) => sum + Math.min(endedMs, world.nowMs) - begunMs, 0);
    return busyMs + member.pausedMs > ackTimeoutMs / 2;
  });
}

/** What a subscription has been through. It ends each failure's detail, and tells known failures apart. */
export function circumstancesOf(subscription: Subscription): string {
  const { world, settings, members, moves, topics, wasUpset } = subscription;
  const facts = {
    [`${settings.type} on a ${topics[0]?.shape} topic`]: true,
    ackUpToHere: members[0]?.style === 'ack-up-to-here',
    binary: members[0]?.style === 'binary',
    'several topics': topics.length > 1,
    'several consumers': members.length > 1,
    'dead letters': settings.deadLetters !== undefined,
    'a limit per key': settings.concurrencyPerKey !== undefined,
    priorities: settings.isPrioritized === true,
    'a timeout': settings.ackTimeoutMs !== undefined,
    'a busy or paused consumer': wasHeldUp(subscription),
    'a delayed message': topics.some(({ sent }) => sent.some(({ dueMs }) => dueMs !== undefined)),
    ...Object.fromEntries(moves.map(({ kind }) => [kind, kind !== 'start'])),
    'a refused unsubscribe': members.some(({ wasRefused }) => wasRefused),
    'a closed consumer': members.some(({ leavingMs, hasDied }) => leavingMs !== undefined && !hasDied),
    'a dead or blocked worker': wasUpset,
    'no start at the earliest': settings.start !== 'earliest',
    [world.isCalm(0) ? 'no fault' : 'a fault']: true,
  };
  return Object.keys(facts)
    .filter((name) => facts[name])
    .join(', ');
}
