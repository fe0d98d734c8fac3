import { callsEnd, defineCheck } from '../../checks.ts';
import type { Program } from '../../program.ts';
import type { Part, World } from '../../world.ts';
import { Sends } from '../sending/sends.ts';
import type { Sent, Topic } from '../topics.ts';
import { hasRequiredValue, isIndexed } from './filters.ts';
import { Logs } from './log.ts';
import { type Notice, Sessions } from './sessions.ts';
import type { Start } from './starts.ts';
import { endsLast, Trail } from './trail.ts';
import { Verdict } from './verdict.ts';

const trueGap = defineCheck(
  'gap-false',
  'reference/client.md',
  "If messages after the reader's position have been deleted, or a chunked message began before it, the reader gets the event `gap` and continues.",
);
const trueReset = defineCheck('reset-false', 'reference/client.md', 'If a reconnect leads elsewhere, the event is `reset` and messages may repeat.');

/** After the last fault, a view is up to date within this time. */
export const catchUpMs: number = 120_000;

/** All trails. Each is judged at the end, when most is known about the topic. */
export class Trails implements Part {
  readonly all: Trail[] = [];
  /** Each lets an open handle catch up, and closes it. */
  readonly stops: (() => Promise<void>)[] = [];
  /** Resolves when slow readers have to hurry. */
  readonly ending: Promise<void>;
  readonly #world: World;
  #end: () => void = () => {};

  constructor(world: World) {
    this.#world = world;
    this.ending = new Promise((resolve) => {
      this.#end = resolve;
    });
  }

  add(name: string, topic: Topic, start: Start, filter: string | undefined): Trail {
    this.all.push(new Trail(this.#world, name, topic, start, filter));
    return this.all.at(-1) as Trail;
  }

  /** An inbox ends only after its last delayed notification. */
  #awaitsDelayed(trail: Trail, untilMs: number): boolean {
    const logs = this.#world.part(Logs);
    const dueMsOf = (sent: Sent): number => (Number.isFinite(logs.dueByMs(sent)) ? logs.dueByMs(sent) : Number(sent.dueMs));
    return trail.topic.sent.some((sent) => sent.outcome !== 'refused' && trail.isHeld(sent) && trail.maySelect(sent) && dueMsOf(sent) > untilMs);
  }

  /** Waits until the trail has everything that is stored now. It owes that unless its handle stops. */
  async catchUp(trail: Trail, hasStopped: () => boolean): Promise<void> {
    const world = this.#world;
    await world.until(() => hasStopped() || Number.isFinite(trail.readyMs), catchUpMs);
    if (hasStopped()) return;
    const before = trail.completeMs;
    const nowMs = world.nowMs;
    trail.completeMs = nowMs;
    world.check(callsEnd, Number.isFinite(trail.readyMs), () => `${trail.name} never became ready`);
    await world.until(() => hasStopped() || new Verdict(world, trail).isComplete, catchUpMs);
    const isTerminated = world.part(Sends).terminated.has(trail.topic);
    if (isTerminated && !this.#awaitsDelayed(trail, world.nowMs + catchUpMs - 1000))
      world.check(endsLast, await world.until(hasStopped, catchUpMs), () => `${trail.name} does not end`);
    // A message too many would come now.
    await world.clock.sleep(1000);
    if (hasStopped() && trail.completeMs === nowMs) trail.completeMs = before;
  }

  windDown(): void {
    this.#end();
  }

  async finish(): Promise<void> {
    await Promise.all(this.stops.map((stop) => stop()));
    await this.#world.part(Sessions).closeAll();
    const gaps = new Map<Notice, string | undefined>();
    const resets = new Map<Notice, string | undefined>();
    const mayForget = mayForgetTrimmed(this.#world.program);
    // A notice does not name its reader, and is put down to the first one that it may concern. A filter is the likelier cause of a gap.
    for (const trail of this.all.toSorted((one, other) => Number(one.filter === undefined) - Number(other.filter === undefined))) {
      const verdict = new Verdict(this.#world, trail);
      verdict.check();
      const wasDeleted = trail.topic.deletionsMs.length > 0;
      const mayStartInPast = trail.start.kind === 'time' || trail.start.kind === 'id';
      const unseen = verdict.unseen.filter(({ sent }) => sent.isChunked || trail.mayBeGone(sent));
      const missed = unseen.filter(({ sent }) => mayStartInPast || !this.#world.part(Logs).wasDeleted(sent, trail.openedMs));
      const hasMissedMatch =
        wasDeleted ||
        missed.some(({ sent }) => trail.maySelect(sent) || hasRequiredValue(trail.filter, sent) || !mayBeIndexed(trail, sent) || mayForget);
      const innocence = unseen.length > 0 ? 'nothing was deleted since it began' : 'it has missed nothing';
      const gapFault = missed.length > 0 ? 'no deleted message matches its filter' : `${innocence}, on a ${trail.topic.shape} topic`;
      accuse(gaps, trail.notices('gap'), hasMissedMatch ? undefined : `${trail.name} had the event gap, though ${gapFault}`);
      const mayReset = wasDeleted || trail.legs.some(({ session }) => session.users.length > 1);
      accuse(resets, trail.notices('reset'), mayReset ? undefined : `${trail.name} had the event reset, with the same topic and user`);
    }
    for (const fault of gaps.values()) this.#world.check(trueGap, fault === undefined, () => fault as string);
    for (const fault of resets.values()) this.#world.check(trueReset, fault === undefined, () => fault as string);
  }
}

/** Only an index lets the broker rule out a match among deleted messages. */
function mayBeIndexed({ filter, readyMs }: Trail, { begunMs }: Sent): boolean {
  return (filter === undefined || isIndexed(filter)) && begunMs > readyMs;
}

const cuts = ['reset-connections', 'lose-responses', 'lose-all-responses', 'silent-network', 'device-sleeps', 'device-dies'];
const moves = [
  'restart-broker',
  'kill-broker',
  'kill-broker-at-write',
  'pause-broker',
  'metadata-outage',
  'unload',
  'split',
  'merge',
  'add-partition',
  'convert',
];
const unloads = ['trim', 'days-pass', 'minutes-pass'];
const deletions = ['ttl', 'backlog-quota', 'disks-fill', 'truncate'];

/** "Unless the topic moved to another broker, or was split or merged, while the reader was away." A single trim spares a reader that is cut off. */
function mayForgetTrimmed({ steps }: Program): boolean {
  const countOf = (kinds: readonly string[]): number => steps.filter(({ kind }) => kinds.includes(kind)).length;
  const isAway = countOf([...cuts, 'resume']) > 0;
  return countOf(moves) > 0 || (isAway && countOf(unloads) > 0 && countOf([...unloads, ...deletions]) > 1);
}

/** A notice is false only if none of the trails that may have caused it has a reason for it. */
function accuse(faults: Map<Notice, string | undefined>, notices: readonly Notice[], fault: string | undefined): void {
  for (const notice of notices) if (fault === undefined || !faults.has(notice)) faults.set(notice, fault);
}
