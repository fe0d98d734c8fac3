import { type Check, defineCheck } from '../../checks.ts';
import type { Sent, Topic } from '../topics.ts';
import { type Attempt, isOverdue, type Subscription, transitMs } from './subscription.ts';

/* Which job may begin next, with a limit per key or with priorities. */

export const keyLimit: Check = defineCheck('key-limit', 'jobs.md', 'All workers together run at most `concurrencyPerKey` jobs of a key');
export const keyTurns: Check = defineCheck('key-turns', 'jobs.md', 'Keys take turns, however many jobs one of them has waiting.');
export const priorities: Check = defineCheck(
  'topic-priority',
  'jobs.md',
  'With `isPrioritized`, a topic is served only while the earlier ones have nothing to deliver',
);

/** The attempt is not recorded yet. */
export function checkFairness(subscription: Subscription, attempt: Attempt): void {
  const { settings, members, moves } = subscription;
  if (!subscription.hasMemory || subscription.wasDeleted) return;
  if (settings.concurrencyPerKey !== undefined) checkLimit(subscription, attempt, settings.concurrencyPerKey);
  // Only then does the order in which jobs begin show the broker's choices.
  const isInOrder = members.length === 1 && attempt.member.prefetchCount === 0 && attempt.member.pausedMs === 0;
  if (!isInOrder || !subscription.isCalm(0) || moves.some(({ kind }) => kind !== 'start')) return;
  if (settings.concurrencyPerKey !== undefined) checkTurns(subscription, attempt);
  if (settings.isPrioritized) checkPriority(subscription, attempt);
}

function checkLimit(subscription: Subscription, attempt: Attempt, limit: number): void {
  const { world } = subscription;
  const { member, sent } = attempt;
  const holdsSlot = (one: Attempt): boolean =>
    subscription.isKept(one) &&
    subscription.isUnmoved(one) &&
    !subscription.attemptsAt(one.sent).some((other) => isOverdue(other, world.nowMs) || other.outcome === 'done');
  if (sent.key === undefined || !holdsSlot(attempt)) return;
  const running = subscription.allAttempts.filter((one) => one.outcome === 'running' && one.sent.key === sent.key && holdsSlot(one));
  const names = (): string => running.map((one) => `${one.sent.name} in ${one.member.name}`).join(', ');
  subscription.check(keyLimit, running.length < limit, () => `${member.name} got ${sent.name} of ${sent.key} beside ${names()}`);
}

/** The messages that have never been delivered and that nothing holds back, each with the time since which that is so. */
function waitingIn(subscription: Subscription, topic: Topic): { sent: Sent; sinceMs: number }[] {
  const { world, allAttempts, settings, members } = subscription;
  const sharesKeysWith = (other: Topic): boolean => settings.concurrencyPerKey !== undefined || (subscription.keepsKeyOrder && other === topic);
  return topic.sent.flatMap((sent) => {
    if (sent.dueMs !== undefined || subscription.owingMove(sent, topic) === undefined || subscription.attemptsAt(sent).length > 0) return [];
    const ofKey = allAttempts.filter((one) => sharesKeysWith(one.topic) && one.sent.key === sent.key);
    if (ofKey.some(({ outcome }) => outcome !== 'done')) return [];
    // An open transaction holds back the messages after it.
    const storedMs = topic.sent.filter(({ begunMs }) => begunMs <= (sent.endedMs ?? world.nowMs)).map(({ endedMs = world.nowMs }) => endedMs);
    return { sent, sinceMs: Math.max(members[0]?.readyMs ?? world.nowMs, ...storedMs, ...ofKey.map(({ endedMs }) => endedMs)) + transitMs };
  });
}

function checkTurns(subscription: Subscription, { member, sent, topic }: Attempt): void {
  if (topic.shape !== 'plain') return;
  const firsts = [...subscription.attempts.values()].flatMap((attempts) => attempts.slice(0, 1));
  const turnsSince = (sinceMs: number): number =>
    firsts.filter((one) => one.topic === topic && one.sent.key === sent.key && one.begunMs > sinceMs).length;
  // "Each chunk of a chunked message takes a turn of its own."
  const waiting = waitingIn(subscription, topic);
  const chunkedKeys = topic.sent.filter(({ isChunked }) => isChunked).map(({ key }) => key);
  const passed = waiting.find((one) => one.sent.key !== sent.key && !chunkedKeys.includes(one.sent.key) && turnsSince(one.sinceMs) >= 2);
  subscription.check(keyTurns, passed === undefined, () => `${member.name} got a third job of ${sent.key} while ${passed?.sent.name} was waiting`);
}

function checkPriority(subscription: Subscription, { member, sent, topic }: Attempt): void {
  const { world, topics } = subscription;
  const earlier = topics.slice(0, topics.indexOf(topic)).flatMap((one) => waitingIn(subscription, one));
  const passed = earlier.find(({ sinceMs }) => sinceMs < world.nowMs);
  subscription.check(
    priorities,
    passed === undefined,
    () => `${member.name} got ${sent.name} while ${passed?.sent.name} of an earlier topic was waiting`,
  );
}
