import { defineCheck } from '../../checks.ts';
import { placeOf } from '../../machines/pulsar-producer.ts';
import type { World } from '../../world.ts';
import type { Call } from './sends.ts';
import type { Stored } from './stored.ts';

const keysLast = defineCheck(
  'repeat-stored',
  'reference/deduplication.md',
  "whatever the repeat's `key` is, and through restarts, added partitions, splits and merges.",
);
const keysAreOwn = defineCheck(
  'duplicate-false',
  'reference/deduplication.md',
  'Each role or user has its own keys on each topic, and any number of them.',
);
const duplicateHasId = defineCheck('duplicate-id', 'client.md', "A duplicate's result has the original's id.");
const sequenceIdsCount = defineCheck(
  'sequence-id-stored',
  'reference/deduplication.md',
  "The broker drops everything at or below that name's highest id",
);

const windowMs = 3_600_000;

/** Checks the calls of one topic that have an idempotency key or a sequence id. */
export function checkRepeats(world: World, calls: readonly Call[], stored: readonly Stored[]): void {
  const storedOf = ({ sent }: Call): Stored | undefined => stored.find(({ name }) => name === sent.name);
  const wasStored = (call: Call): boolean => storedOf(call) !== undefined || call.receipt?.isDuplicate === false;
  for (const call of calls.filter(({ idempotencyKey, sequenceId }) => (idempotencyKey ?? sequenceId) !== undefined)) {
    const { topic, sent, receipt, sequenceId } = call;
    const group = calls.filter((other) => isRepeat(call, other));
    const twin = group.find((other) => other !== call && wasStored(other) && isRemembered(call, other));
    const storedOnce = sequenceId === undefined ? keysLast : sequenceIdsCount;
    world.check(storedOnce, !wasStored(call) || twin === undefined, () => `both ${sent.name} and its repeat ${twin?.sent.name} were stored`);
    if (!receipt?.isDuplicate) continue;
    const originals = group.filter((other) => mayBeOriginal(other, call) && (wasStored(other) || topic.mayBeGone(other.sent)));
    const isFirst = originals.every((other) => other === call);
    // By a sequence id, the broker cannot tell a client's resend from a program's repeat.
    const mayBeResend = sequenceId !== undefined && originals.length > 0 && !world.isCalm(sent.begunMs, call.endedMs);
    world.check(keysAreOwn, !isFirst || mayBeResend, () => `${sent.name} was called a duplicate, but no other call has stored its key`);
    const place = sequenceId === undefined && !isFirst ? placeOf(receipt.id as string) : undefined;
    const places = originals.map((other) => storedOf(other)?.id ?? (other.sent.id && placeOf(other.sent.id)));
    // The id of an original in a Pulsar client's batch is that of its entry.
    const isRight = place === undefined || places.some((one) => one === undefined || one === place || one.startsWith(`${place}:`));
    world.check(duplicateHasId, isRight, () => `the duplicate ${sent.name} got the id ${place}, and its original has ${places.join(' or ')}`);
  }
}

function isRepeat(one: Call, other: Call): boolean {
  return one.role === other.role && one.idempotencyKey === other.idempotencyKey && one.sequenceId === other.sequenceId;
}

/** Whether the topic is certain to have known the earlier one when it got the later one. */
function isRemembered(one: Call, other: Call): boolean {
  const fromMs = Math.min(one.sent.begunMs, other.sent.begunMs);
  const isAnswered = one.receipt !== undefined && other.receipt !== undefined;
  const untilMs = Math.max(one.endedMs ?? 0, other.endedMs ?? 0);
  return untilMs - fromMs < windowMs && !one.topic.deletionsMs.some((atMs) => atMs >= fromMs && (atMs <= untilMs || !isAnswered));
}

function mayBeOriginal(original: Call, duplicate: Call): boolean {
  const ageMs = duplicate.sent.begunMs - (original.endedMs ?? 0);
  const isInWindow = duplicate.sequenceId !== undefined || ageMs < 2 * windowMs;
  return original.sent.begunMs <= (duplicate.endedMs ?? 0) && original.sent.outcome !== 'refused' && isInWindow;
}
