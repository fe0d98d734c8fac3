import { defineCheck } from '../../checks.ts';
import { type Attempt, isOverdue, type Move, type Subscription } from './subscription.ts';

/* A job's signal fires if the attempt is over, and only then. */

const sentence = 'The signal fires in these cases:';
const hasCause = defineCheck('signal-false', 'reference/jobs.md', sentence);
const fires = defineCheck('signal-missing', 'reference/jobs.md', sentence);
const firesFirst = defineCheck('job-twice', 'jobs.md', "Two handlers never run one job, unless the first one's signal has fired.");

/** A connected worker learns of a loss within this time. */
const noticeMs = 2000;
/** A worker has reconnected so long after the end of a fault. */
const reconnectMs = 15_000;

/** The signal has just fired. */
export function checkSignal(subscription: Subscription, attempt: Attempt, reason: Error): void {
  const { world } = subscription;
  const { member, sent } = attempt;
  const isContested = subscription.attemptsAt(sent).some((one) => isOverdue(one, world.nowMs) || (one !== attempt && one.outcome === 'done'));
  const hasGivenUp = subscription.upsets.some((upset) => upset.member === member && upset.fromMs <= world.nowMs + 1);
  // A worker cannot tell a broker that is down from one that it cannot reach.
  const isLate = !subscription.isCalm(attempt.begunMs) && /could not be reached in time|timeout has passed/.test(reason.message);
  const mayBeOver =
    isContested || hasGivenUp || !subscription.hasMemory || !subscription.isUnmoved(attempt) || !subscription.isKept(attempt) || isLate;
  subscription.check(hasCause, mayBeOver, () => `the signal of ${sent.name} has fired in ${member.name}: ${reason.message}`);
}

/** The attempt begins, and is not recorded yet. No fault excuses a second handler, but a blocked thread cannot fire a signal. */
export function checkOnlyHandler(subscription: Subscription, { sent, member }: Attempt): void {
  const { world, upsets } = subscription;
  for (const other of subscription.attemptsAt(sent)) {
    if (other.outcome !== 'running' || !subscription.isUnmoved(other) || !subscription.hasMemory || !subscription.reportsJobs(other.member)) continue;
    const wasBlocked = upsets.some((upset) => upset.member === other.member && upset.fromMs <= world.nowMs && upset.untilMs >= other.begunMs);
    if (other.member.leavingMs !== undefined || subscription.wasRedriven(sent, other.topic)) continue;
    const isExtended = (other.extendedUntilMs ?? 0) > world.nowMs;
    const isUnaware = other.signal?.aborted === false && !wasBlocked;
    const text = (): string =>
      `${member.name} got ${sent.name}, which ${other.member.name} ${isExtended ? 'had extended' : 'ran with a silent signal'}`;
    subscription.check(firesFirst, !isExtended && !isUnaware, text);
  }
}

/** The handler ends, and its signal has not fired. */
export function checkSilence(subscription: Subscription, attempt: Attempt): void {
  const cause = lossOf(subscription, attempt);
  subscription.check(
    fires,
    cause === undefined,
    () => `the signal of ${attempt.sent.name} has not fired in ${attempt.member.name}, although ${cause}`,
  );
}

function lossOf(subscription: Subscription, attempt: Attempt): string | undefined {
  const { world } = subscription;
  const { member, sent, topic, begunMs, leaseEndMs } = attempt;
  const knownMs = world.nowMs - noticeMs;
  if ((member.goneMs ?? world.nowMs) < knownMs) return 'its consumer has closed';
  if (subscription.mayBeHandedOver(attempt)) return undefined;
  const isConnected =
    subscription.isCalm(begunMs) || (subscription.reportsJobs(member) && !subscription.wasUpset && world.isCalm(world.nowMs - reconnectMs));
  if (!isConnected || subscription.wasDeleted || topic.mayBeDiscarded(sent) || !subscription.hasMemory) return undefined;
  const moves = subscription.movesOf(sent, topic);
  const hasEnded = ({ kind, fromMs, untilMs, isCertain, fate }: Move): boolean =>
    fromMs > begunMs && untilMs < knownMs && (kind === 'seek' ? fate(sent, topic) === 'owed' && subscription.isCalm(begunMs) : isCertain === true);
  const move = moves.find(hasEnded);
  if (move !== undefined) return `a ${move.kind} has ended it`;
  if (moves.length > 0) return undefined;
  if (leaseEndMs < knownMs) return 'it has timed out';
  const next = subscription.attemptsAt(sent).find((one) => one.begunMs > begunMs && one.begunMs < knownMs);
  return next && `it has gone to ${next.member.name}`;
}
