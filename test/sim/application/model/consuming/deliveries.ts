import type { ConsumerMessage } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { Sent, Topic } from '../topics.ts';
import { type Attempt, isOverdue, type Member, type Move, type Subscription } from './subscription.ts';

/* Whether a consumer may get this message now. */

const asSent = defineCheck('consumer-as-sent', 'client.md', 'A message also has `id`, `topic`, `key`, `properties` and `publishTime`.');
const filtered = defineCheck('consumer-filter', 'client.md', "A consumer's filter is stored with its subscription");
const notEarly = defineCheck('consumer-early', 'jobs.md', 'never early, also across restarts');
export const staysCancelled = defineCheck(
  'cancel-holds',
  'jobs.md',
  'The subscription does not deliver a cancelled job again, not even after a replay or a redrive.',
);
const sameId = defineCheck(
  'consumer-id',
  'recipes.md',
  'Store the message id in the same transaction as its effect, so that the duplicate changes nothing.',
);
const start = defineCheck('consumer-start', 'client.md', 'later ones start at the end, unless you set `start`.');
const seek = defineCheck('consumer-seek-skips', 'client.md', "`consumer.seek('earliest')`, or `'latest'`, a date or a message.");
const noRepeat = defineCheck('consumer-repeat', 'client.md', 'A subscription remembers what has been acknowledged.');
const keyOrder = defineCheck(
  'consumer-key-order',
  'client.md',
  'Kept. A retry holds back only its key, and `concurrency` runs different keys at once.',
);
const topicOrder = defineCheck('consumer-topic-order', 'scalable-topics.md', '| Order | Per topic |');
const oneAtATime = defineCheck('consumer-key-at-once', 'client.md', '`concurrency` runs different keys at once.');
const oneActive = defineCheck('consumer-one-active', 'client.md', 'The active consumer, or a standby when that leaves');

/** An acknowledgement is stored within this time. */
const storedMs = 10_000;

/** Checks what a consumer has got, and returns which message that is. */
export function identify(subscription: Subscription, member: Member, message: ConsumerMessage): { sent: Sent; topic: Topic } | undefined {
  const { world } = subscription;
  const topic = subscription.topics.find((one) => one.isNamed(message.topic));
  const sent = topic?.find(message.text);
  // A tombstone has no name.
  if (topic !== undefined && message.payload.length === 0) return undefined;
  const got = `${member.name} got ${message.text.slice(0, 12)}`;
  subscription.check(asSent, sent !== undefined && sent.outcome !== 'refused', () => `${got} of ${message.topic}, which was not stored there`);
  if (topic === undefined || sent === undefined) return undefined;
  const isIntact = message.key === sent.key && Object.entries(sent.properties).every(([name, value]) => message.properties[name] === value);
  subscription.check(asSent, isIntact, () => `${got} with the key ${message.key} and ${JSON.stringify(message.properties)}`);
  subscription.check(filtered, subscription.matches(sent), () => `${got}, which its filter rejects`);
  const earlyMs = (sent.dueMs ?? 0) - world.nowMs;
  // As in Pulsar, only the client library holds them back for these types.
  const isUndelayed = member.style === 'binary' && ['Exclusive', 'Failover'].includes(subscription.settings.type as string);
  subscription.check(notEarly, earlyMs <= 1 || isUndelayed, () => `${got} ${Math.round(earlyMs)} ms early`);
  return { sent, topic };
}

/** The attempt is not recorded yet. */
export function checkDelivery(subscription: Subscription, attempt: Attempt): void {
  const { sent, topic, member } = attempt;
  const others = subscription.allAttempts;
  checkId(subscription, attempt, others);
  checkOverlap(subscription, attempt, others);
  if (!subscription.hasMemory) return;
  const skipping = subscription.skippingMove(sent, topic);
  // Another consumer may have slept through the seek.
  const isKnown = (move: Move): boolean => subscription.members.length === 1 || subscription.isCalm(move.fromMs);
  const isSkipped = skipping !== undefined && (skipping.kind === 'start' || isKnown(skipping));
  const text = (): string => `${member.name} got ${sent.name}, which lies before the position of the ${skipping?.kind}`;
  subscription.check(skipping?.kind === 'start' ? start : seek, !isSkipped, text);
  checkRepeat(subscription, attempt);
  checkNotCancelled(subscription, attempt);
  if (subscription.keepsKeyOrder) checkOrder(subscription, attempt, others);
}

function checkId(subscription: Subscription, { sent, topic, id, member }: Attempt, others: readonly Attempt[]): void {
  if (subscription.wasDeleted) return;
  // Pulsar's clients see the position of a redriven message.
  const isExcused = (other: Attempt): boolean =>
    subscription.wasRedriven(sent, topic) && [member, other.member].some(({ style }) => style === 'binary');
  const clash = others.find((other) => (other.sent === sent ? other.id !== id && !isExcused(other) : other.id === id));
  subscription.check(sameId, clash === undefined, () => `${sent.name} has the id ${id}, and ${clash?.sent.name} had ${clash?.id}`);
}

/** A consumer may have prefetched the job before, unless it is newer or its only seek has dropped that. */
function checkNotCancelled(subscription: Subscription, { sent, topic, member }: Attempt): void {
  const { moves, members, world } = subscription;
  const cancellation = subscription.cancellationOf(sent, topic);
  if (cancellation === undefined || subscription.wasDeleted || moves.some(({ kind }) => kind === 'unsubscribe')) return;
  const isReplayed = moves.some(({ kind, fromMs, untilMs }) => kind === 'seek' && fromMs > cancellation.untilMs && untilMs < world.nowMs);
  const isNew = member.openedMs > cancellation.untilMs || (isReplayed && members.length === 1 && subscription.isCalm(cancellation.fromMs));
  subscription.check(staysCancelled, !isNew, () => `${member.name} got ${sent.name}, which was cancelled as ${cancellation.answer}`);
}

function checkRepeat(subscription: Subscription, attempt: Attempt): void {
  const { world } = subscription;
  const { sent, topic, member } = attempt;
  const before = subscription.recentAttemptsAt(sent, topic);
  // A seek replays both a message and its redriven copy.
  const hasCopy = subscription.wasRedriven(sent, topic) && subscription.movesOf(sent, topic).length > 1;
  if (hasCopy || before.some((one) => isOverdue(one, world.nowMs))) return;
  if (before.every((one) => one.member !== member) && subscription.mayBeHandedOver(attempt)) return;
  // A worker that was blocked or cut off handles what it has prefetched before it learns that others have.
  const isKnown = (one: Attempt): boolean =>
    subscription.isReported(one, storedMs) && (subscription.isKept(attempt) || subscription.isCalm(one.begunMs, one.endedMs + storedMs));
  const done = before.find((one) => one.outcome === 'done' && isKnown(one));
  const agoMs = Math.round(world.nowMs - (done?.endedMs ?? 0));
  subscription.check(
    noRepeat,
    done === undefined,
    () => `${member.name} got ${sent.name}, which ${done?.member.name} had acknowledged ${agoMs} ms before`,
  );
}

/** A discarded or skipped message holds back no key, although a consumer may have prefetched it. */
function mayBeLeftOver(subscription: Subscription, sent: Sent, topic: Topic): boolean {
  const fate = subscription.movesOf(sent, topic).at(-1)?.fate(sent, topic);
  return topic.mayBeDiscarded(sent) || fate === 'skipped' || fate === 'either';
}

function checkOverlap(subscription: Subscription, { sent, topic, member }: Attempt, others: readonly Attempt[]): void {
  const { world, settings, moves, keepsKeyOrder } = subscription;
  const running = others.filter(({ outcome }) => outcome === 'running');
  const ownCount = running.filter((other) => other.member === member).length;
  subscription.check(oneAtATime, ownCount < member.concurrency, () => `${member.name} runs ${ownCount + 1} handlers at once`);
  if (mayBeLeftOver(subscription, sent, topic)) return;
  for (const other of running) {
    if (!keepsKeyOrder || other.topic !== topic || topic.mayBeDiscarded(other.sent) || isOverdue(other, world.nowMs)) continue;
    if (subscription.wasCancelled(other.sent, topic) || subscription.sleptThrough(member, other)) continue;
    // "If a handler ignores the signal, its job and key go on without it after one more timeout." A seek aborts the signal.
    const timeoutMs = settings.ackTimeoutMs || Number.POSITIVE_INFINITY;
    if (moves.some(({ kind, fromMs, untilMs }) => kind === 'seek' && untilMs >= other.begunMs && fromMs + timeoutMs <= world.nowMs)) continue;
    const isUndisturbed =
      subscription.isKept(other) && moves.every(({ kind, untilMs }) => kind === 'start' || kind === 'cancel' || untilMs < other.begunMs);
    const text = (): string => `${member.name} got ${sent.name} while ${other.member.name} was handling ${other.sent.name}`;
    const isSameKey = sent.key !== undefined && sent.key === other.sent.key && !topic.hasGrown;
    if (isSameKey) subscription.check(oneAtATime, other.member !== member && !isUndisturbed, () => `${text()}, which has the same key`);
    if (settings.type !== 'Key_Shared' && topic.shape === 'plain') subscription.check(oneActive, other.member === member || !isUndisturbed, text);
  }
}

/** A message that has never been finished must not come after a later one of its key. */
function checkOrder(subscription: Subscription, { sent, topic, member }: Attempt, others: readonly Attempt[]): void {
  const { world, settings } = subscription;
  const move = subscription.movesOf(sent, topic).at(-1);
  // A blocked worker handles what it has prefetched before it learns of a replay.
  if (move !== undefined && subscription.wasUpset) return;
  const sinceMs = move?.fate(sent, topic) === 'owed' ? move.fromMs : -1;
  const isFinished = ({ outcome, endedMs }: Attempt): boolean => endedMs > sinceMs && ['done', 'open', 'final'].includes(outcome);
  const own = subscription.attemptsAt(sent);
  if (sent.dueMs !== undefined || mayBeLeftOver(subscription, sent, topic) || own.some(isFinished) || subscription.wasRedriven(sent, topic)) return;
  const recent = others.filter((other) => other.topic === topic && other.begunMs > (move?.untilMs ?? -1));
  const later = recent.find((other) => topic.precedes(sent, other.sent));
  const how = own.length === 0 ? 'for the first time' : `again (${own.map(({ outcome }) => outcome).join(', ')})`;
  subscription.check(
    keyOrder,
    later === undefined,
    () => `${member.name} got ${sent.name} ${how} after ${later?.member.name} got ${later?.sent.name}`,
  );
  const isSerial = settings.type !== 'Key_Shared' && subscription.members.every(({ concurrency }) => concurrency === 1);
  if (!isSerial || topic.shape !== 'plain' || others.some((other) => other.outcome !== 'done' || isOverdue(other, world.nowMs))) return;
  const passing = recent.find((other) => sent.outcome === 'confirmed' && (sent.endedMs ?? 0) < other.sent.begunMs);
  subscription.check(topicOrder, passing === undefined, () => `${member.name} got ${sent.name} after ${passing?.sent.name}`);
}
