import type { ConsumerMessage } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { type Attempt, isOverdue, type Member, type Subscription, transitMs } from './subscription.ts';

/* When a message comes, and when it comes again: leases, retries and idle workers. */

const oneWorker = defineCheck('job-twice-at-once', 'jobs.md', 'Each job goes to one worker');
const extendHolds = defineCheck('job-extended', 'jobs.md', '`extend` takes up to a day and can be repeated.');
const extendRefuses = defineCheck(
  'job-extend-refusal',
  'jobs.md',
  'It rejects with `REFUSED` if the worker no longer holds the job, so that the work can stop.',
);
const keepsJob = defineCheck(
  'job-kept',
  'jobs.md',
  'A worker keeps its running jobs when it reconnects, when its topic moves and when a broker restarts or crashes.',
);
const noRetryUsed = defineCheck('retry-used-up', 'jobs.md', "A reconnect, a deployment or a broker's crash uses up no retry.");
const backoff = defineCheck(
  'retry-early',
  'jobs.md',
  'When a handler throws, the message returns after a delay that doubles from `retryDelayMs` (1 s) to `retryDelayMaxMs` (1 minute).',
);
const givesUp = defineCheck(
  'retry-too-often',
  'jobs.md',
  'After `maxRetries`, or at once for a `FinalError`, it moves to the topic `TOPIC-SUBSCRIPTION-DLQ`.',
);
const counted = defineCheck(
  'redelivery-count',
  'jobs.md',
  "The broker stores each job's count, reason, retry time and extension, so they survive moves, restarts and crashes.",
);
const prompt = defineCheck('job-waits', 'jobs.md', 'For long jobs, turn batching and prefetching off, so that each goes to an idle worker.');

/** A message that is due reaches an idle consumer within this time. */
const promptMs = 4000;

/** The attempt is not recorded yet. */
export function checkTiming(subscription: Subscription, attempt: Attempt, message: ConsumerMessage): void {
  const { sent, topic } = attempt;
  if (!subscription.hasMemory || subscription.wasDeleted || topic.mayBeDiscarded(sent)) return;
  if (subscription.wasRedriven(sent, topic) && subscription.movesOf(sent, topic).length > 1) return;
  const before = subscription.recentAttemptsAt(sent, topic);
  if (before.some((one) => subscription.sleptThrough(attempt.member, one))) return;
  for (const holder of before) if (holder.outcome === 'running') checkLease(subscription, attempt, holder);
  checkRetry(subscription, attempt, before, message.redeliveryCount);
  checkNoExtraCount(subscription, attempt, message.redeliveryCount);
  checkPromptness(subscription, attempt, before);
}

function checkLease(subscription: Subscription, { member, sent }: Attempt, holder: Attempt): void {
  const { world } = subscription;
  if (subscription.attemptsAt(sent).some((one) => isOverdue(one, world.nowMs))) return;
  if (!subscription.isKept(holder) && member !== holder.member) return;
  const who = member === holder.member ? 'it' : holder.member.name;
  const text = (): string => `${member.name} got ${sent.name} while ${who} was still handling it`;
  const inCalm = holder.extendedMs === undefined || member === holder.member ? oneWorker : extendHolds;
  subscription.check(subscription.isCalm(holder.begunMs) ? inCalm : keepsJob, false, text);
}

/** `isRefused` is the result of a call of `extend` that began at `calledMs`. */
export function checkExtension(subscription: Subscription, attempt: Attempt, calledMs: number, isRefused: boolean): void {
  const { world, settings } = subscription;
  const { member, sent, topic, begunMs } = attempt;
  const recent = subscription.recentAttemptsAt(sent, topic);
  if (settings.ackTimeoutMs === undefined || !recent.includes(attempt) || subscription.wasDeleted || topic.mayBeDiscarded(sent)) return;
  const last = recent.findLast((one) => one === attempt || one.begunMs < calledMs);
  if (isRefused) {
    const holds = !recent.some((one) => isOverdue(one, world.nowMs));
    if (subscription.isCalm(begunMs))
      subscription.check(extendRefuses, !holds, () => `${member.name} was refused more time for ${sent.name}, which it held`);
    else if (subscription.isKept(attempt)) subscription.check(keepsJob, !holds, () => `${member.name} was refused more time for ${sent.name}`);
  } else if (last !== undefined && last.member !== member && last.outcome !== 'died' && !isOverdue(last, world.nowMs))
    subscription.check(
      extendRefuses,
      last.outcome === 'failed' || !subscription.isCalm(begunMs),
      () => `${member.name} got more time for ${sent.name}, which had gone to ${last.member.name}`,
    );
}

/** The delay after the last of these failures. */
function retryDelayMs({ settings }: Subscription, failures: readonly Attempt[]): number {
  const { retryDelayMs: firstMs = 1000, retryDelayMaxMs: maxMs = 60_000 } = settings;
  return failures.at(-1)?.delayMs ?? Math.min(firstMs * 2 ** (failures.length - 1), Math.max(firstMs, maxMs));
}

function checkRetry(subscription: Subscription, { member, sent, topic }: Attempt, before: readonly Attempt[], redeliveryCount: number): void {
  const { world, settings } = subscription;
  if (before.some((one) => isOverdue(one, world.nowMs))) return;
  // The broker has heard of these failures.
  const failures = before.filter((one) => ['failed', 'final'].includes(one.outcome) && subscription.isReported(one, transitMs));
  const last = failures.at(-1);
  const got = `${member.name} got ${sent.name}`;
  const isFirst = subscription.attemptsAt(sent).length === 0 && subscription.movesOf(sent, topic).length === 0 && subscription.isCalm(0);
  const isCounted = isFirst ? redeliveryCount === 0 : redeliveryCount >= failures.length;
  subscription.check(counted, isCounted, () => `${got} with the redeliveryCount ${redeliveryCount} after ${failures.length} failures`);
  if (last === undefined) return;
  if (settings.deadLetters !== undefined) {
    const isSpent = last.outcome === 'final' || failures.length > settings.deadLetters.maxRetries;
    if (!subscription.check(givesUp, !isSpent, () => `${got} again after ${failures.length} failures, the last one ${last.outcome}`)) return;
  }
  if (last !== before.at(-1)) return;
  const waitedMs = world.nowMs - last.endedMs;
  const delayMs = retryDelayMs(subscription, failures);
  subscription.check(backoff, waitedMs >= delayMs - 2, () => `${got} again after ${Math.round(waitedMs)} ms instead of ${delayMs} ms`);
}

function checkNoExtraCount(subscription: Subscription, { member, sent, topic }: Attempt, redeliveryCount: number): void {
  const { world, wasUpset } = subscription;
  // A worker that does not return in time looks like one that its job has killed.
  if (member.style === 'binary' || wasUpset || !world.isReachable(0) || subscription.movesOf(sent, topic).length > 0) return;
  // A handler that runs on may outlast several timeouts.
  if (subscription.attemptsAt(sent).some((one) => isOverdue(one, world.nowMs))) return;
  const { length } = subscription.attemptsAt(sent).filter(({ outcome }) => outcome === 'failed' || outcome === 'final');
  const text = (): string => `${member.name} got ${sent.name} with the redeliveryCount ${redeliveryCount} after ${length} failures`;
  subscription.check(noRetryUsed, redeliveryCount <= length, text);
}

/** Since when the consumer could have taken a message. */
function idleSinceMs({ allAttempts: attempts, keepsKeyOrder, settings }: Subscription, member: Member): number {
  if (member.leavingMs !== undefined || member.readyMs === undefined) return Number.POSITIVE_INFINITY;
  const endsMs = attempts.filter((one) => one.member === member).map(({ endedMs }) => endedMs);
  // The messages of a busy key may fill a small prefetch, which a timeout also makes small.
  const busyMax = keepsKeyOrder && (member.prefetchCount ?? settings.ackTimeoutMs) !== undefined ? 0 : member.concurrency - 1;
  return Math.max(member.readyMs, member.resumedMs, endsMs.sort((a, b) => b - a)[busyMax] ?? 0);
}

function checkPromptness(subscription: Subscription, { member, sent, topic }: Attempt, before: readonly Attempt[]): void {
  const { world, members, moves, keepsKeyOrder, settings } = subscription;
  const all = subscription.allAttempts;
  const isLimited = settings.concurrencyPerKey !== undefined;
  // A failure during a move may belong to either side of it.
  const own = subscription.attemptsAt(sent).filter((one) => one.outcome !== 'done' || before.includes(one));
  const last = own.at(-1);
  const retryMs = last?.outcome === 'failed' || last?.outcome === 'final' ? last.endedMs + retryDelayMs(subscription, own) : last?.leaseEndMs;
  // An open transaction holds back the messages after it.
  const storedMs = topic.sent.filter(({ begunMs }) => begunMs <= (sent.endedMs ?? world.nowMs)).map(({ endedMs = world.nowMs }) => endedMs);
  const isHeldBy = (other: Attempt): boolean =>
    !before.includes(other) && (other.sent.key === sent.key ? keepsKeyOrder || isLimited : keepsKeyOrder && other.member !== member);
  const heldMs = all.filter(isHeldBy).map(({ endedMs }) => endedMs);
  const changesMs = members.flatMap(({ leavingMs, goneMs = world.nowMs, resumedMs }) => [resumedMs, leavingMs === undefined ? 0 : goneMs]);
  const dueMs = Math.max(sent.dueMs ?? 0, retryMs ?? 0, ...storedMs, ...heldMs, ...changesMs, ...moves.map(({ untilMs }) => untilMs));
  const isQueue = !keepsKeyOrder && members.every(({ prefetchCount }) => prefetchCount === 0) && topic.sent.every((one) => 'job' in one.properties);
  const idle = (isQueue ? members : [member]).find((one) => Math.max(dueMs, idleSinceMs(subscription, one)) < world.nowMs - promptMs);
  const hasTimeouts = settings.ackTimeoutMs !== undefined && all.some((one) => one.sent !== sent && isOverdue(one, world.nowMs));
  // Nobody knows when a message without a receipt was stored.
  if (idle === undefined || hasTimeouts || sent.outcome === 'unknown' || !subscription.isCalm(Math.min(dueMs, sent.begunMs))) return;
  if (!isQueue && members.length > 1 && all.some((one) => one.member !== member && one.endedMs > world.nowMs - promptMs)) return;
  const waitedMs = Math.round(world.nowMs - Math.max(dueMs, idleSinceMs(subscription, idle)));
  const what = last === undefined ? sent.name : `the retry of ${sent.name}`;
  subscription.check(prompt, false, () => `${what} waited ${waitedMs} ms for ${member.name} while ${idle === member ? 'that' : idle.name} was idle`);
}
