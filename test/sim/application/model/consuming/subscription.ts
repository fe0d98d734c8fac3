import type { ConsumerOptions } from '@daybook/client';
import type { Check } from '../../checks.ts';
import type { World } from '../../world.ts';
import type { Sent, Topic } from '../topics.ts';
import { circumstancesOf } from './circumstances.ts';

/** The options that all consumers of a subscription share. */
export type Settings = Omit<ConsumerOptions, 'schema' | 'name' | 'prefetchCount'>;

/** The only filter that consumers use. */
export const redOnly: string = "properties.color = 'red'";

/** One consumer, from `client.consumer()` to its end. */
export interface Member {
  readonly name: string;
  readonly openedMs: number;
  /** How it takes and acknowledges messages. */
  readonly style: string;
  readonly concurrency: number;
  readonly prefetchCount: number | undefined;
  readyMs?: number;
  /** When `close` was called, or the consumer failed or died. */
  leavingMs?: number;
  goneMs?: number;
  /** The end of its last pause; infinite during one. */
  resumedMs: number;
  /** The length of all its pauses. */
  pausedMs: number;
  hasDied?: boolean;
  /** It has tried to unsubscribe in vain. */
  wasRefused?: boolean;
  /** The broker has ended or reset it. */
  wasEnded?: boolean;
}

/** One call of a handler. */
export interface Attempt {
  readonly member: Member;
  readonly topic: Topic;
  readonly sent: Sent;
  readonly id: string;
  readonly begunMs: number;
  /** When its acknowledgement timeout ends; infinite without one. */
  leaseEndMs: number;
  extendedMs?: number;
  /** The end of the extension that the broker has confirmed. */
  extendedUntilMs?: number;
  /** Set if its handler has read it. */
  signal?: AbortSignal;
  /** Infinite while it runs. */
  endedMs: number;
  /** An `open` one has ended without `ack` or `nack`, and a `stopped` one at its signal. */
  outcome: 'running' | 'done' | 'failed' | 'final' | 'open' | 'stopped' | 'died';
  /** Of a failure. */
  reason?: string;
  /** The message of the error's `cause`. */
  cause?: string;
  delayMs?: number;
}

/**
 * What a move does to a message. It is `owed` anew, or `skipped`, or `either` of these.
 * One that is `repeatable` may come again, and stays owed if it was. An `untouched` one is not concerned.
 */
export type Fate = 'owed' | 'skipped' | 'either' | 'repeatable' | 'untouched';

/** A change of the subscription's position. */
export interface Move {
  readonly kind: 'start' | 'seek' | 'redrive' | 'unsubscribe' | 'cancel';
  readonly fromMs: number;
  /** Infinite while it may still take effect. */
  untilMs: number;
  /** Of a cancellation: it has met a running job. */
  isCertain?: boolean;
  /** Of a cancellation: what `cancel` has said, unless it has failed. */
  answer?: string;
  /** It no longer finds the messages that were sent before this time. */
  trimmedUntilMs: number;
  fate(sent: Sent, topic: Topic): Fate;
}

/** The effects of a fault, such as a topic without an owner, last no longer than this. */
export const aftermathMs: number = 45_000;

/** What the application knows of a subscription. */
export class Subscription {
  readonly world: World;
  readonly name: string;
  readonly topics: readonly Topic[];
  readonly settings: Settings;
  readonly members: Member[] = [];
  readonly moves: Move[] = [];
  /** The messages are in the order of their first attempts. */
  readonly attempts: Map<Sent, Attempt[]> = new Map();
  /** The periods in which a consumer has died, blocked or given up on its handlers. */
  readonly upsets: { readonly member: Member; readonly fromMs: number; readonly untilMs: number }[] = [];

  #hasFailed: boolean = false;

  constructor(world: World, name: string, topics: readonly Topic[], settings: Settings) {
    this.world = world;
    this.name = name;
    this.topics = topics;
    this.settings = settings;
  }

  get keepsKeyOrder(): boolean {
    return this.settings.type !== 'Shared';
  }

  get wasDeleted(): boolean {
    return this.topics.some(({ deletionsMs }) => deletionsMs.length > 0);
  }

  /** One that is not durable forgets everything with its connections. */
  get hasMemory(): boolean {
    return this.settings.isDurable !== false || (this.isCalm(0) && this.members.every(({ leavingMs }) => leavingMs === undefined));
  }

  get wasUpset(): boolean {
    return this.upsets.some(({ fromMs }) => fromMs <= this.world.nowMs);
  }

  get allAttempts(): Attempt[] {
    return [...this.attempts.values()].flat();
  }

  /** Reports only the subscription's first failure, because others follow from it. */
  check(check: Check, holds: boolean, detail: () => string): boolean {
    if (!this.#hasFailed) this.#hasFailed = !this.world.check(check, holds, () => `${detail()} (${circumstancesOf(this)})`);
    return holds;
  }

  mayHaveFailed(sent: Sent): boolean {
    return this.attemptsAt(sent).some((one) => !['done', 'running'].includes(one.outcome) || isOverdue(one, this.world.nowMs));
  }

  attemptsAt(sent: Sent): Attempt[] {
    return this.attempts.get(sent) ?? [];
  }

  /** The attempts since the last move that concerns the message. */
  recentAttemptsAt(sent: Sent, topic: Topic): Attempt[] {
    const sinceMs = Math.max(-1, ...this.movesOf(sent, topic).map(({ untilMs }) => untilMs));
    return this.attemptsAt(sent).filter(({ begunMs }) => begunMs > sinceMs);
  }

  /** Without the subscription's first start, which takes effect before any delivery. */
  movesOf(sent: Sent, topic: Topic): Move[] {
    return this.moves.filter((move) => move.kind !== 'start' && move.fate(sent, topic) !== 'untouched');
  }

  wasRedriven(sent: Sent, topic: Topic): boolean {
    return this.movesOf(sent, topic).some(({ kind }) => kind === 'redrive');
  }

  wasCancelled(sent: Sent, topic: Topic): boolean {
    return this.movesOf(sent, topic).some(({ kind }) => kind === 'cancel');
  }

  /** The cancellation that has taken the job for good. With `mayHave`, also one whose result is unknown. */
  cancellationOf(sent: Sent, topic: Topic, { mayHave = false } = {}): Move | undefined {
    return this.movesOf(sent, topic).find(({ kind, answer }) => kind === 'cancel' && (answer === undefined ? mayHave : answer !== 'finished'));
  }

  matches({ properties }: Sent): boolean {
    return this.settings.filter === undefined || properties.color === 'red';
  }

  /** Whether nothing has disturbed the consumers in this period or shortly before it. */
  isCalm(fromMs: number, untilMs: number = this.world.nowMs): boolean {
    const sinceMs = fromMs - aftermathMs;
    return this.world.isCalm(sinceMs, untilMs) && this.upsets.every((upset) => upset.untilMs < sinceMs || upset.fromMs > untilMs);
  }

  /** Whether the messages that the consumer has handed out count as running jobs. */
  reportsJobs({ style }: Member): boolean {
    return style === 'run' || style === 'for-await' || this.settings.ackTimeoutMs !== undefined;
  }

  /** While an Exclusive consumer of several partitions reconnects, another can take its place. */
  #mayBeDisplaced({ member, topic, begunMs }: Attempt): boolean {
    if (this.settings.type !== 'Exclusive' || (topic.shape === 'plain' && this.topics.length === 1)) return false;
    return this.members.some((one) => one !== member && (one.goneMs ?? this.world.nowMs) >= begunMs);
  }

  /** Failover spreads partitions anew when a consumer comes or goes, and waits only for running jobs. */
  mayBeHandedOver({ member, topic, sent, begunMs, endedMs }: Attempt): boolean {
    if (this.settings.type !== 'Failover' || topic.shape === 'plain' || this.reportsJobs(member)) return false;
    // "A Pulsar client still hands out the messages that it has prefetched."
    const heldMs = member.style === 'binary' ? Math.min(begunMs, Math.max(sent.begunMs, member.openedMs)) : begunMs;
    const overlaps = (fromMs: number, untilMs: number = this.world.nowMs): boolean =>
      fromMs <= endedMs + transitMs && untilMs >= heldMs - 4 * transitMs;
    return this.members.some(
      (one) => one !== member && (overlaps(one.openedMs, one.readyMs) || (one.leavingMs !== undefined && overlaps(one.leavingMs, one.goneMs))),
    );
  }

  /** Whether the attempt's worker must have kept its job until then, whatever has happened to the brokers and to other workers. */
  isKept(attempt: Attempt, untilMs: number = this.world.nowMs): boolean {
    const { member, begunMs } = attempt;
    if (this.mayBeHandedOver(attempt)) return false;
    if (this.isCalm(begunMs, untilMs)) return true;
    if (this.#mayBeDisplaced(attempt)) return false;
    const sinceMs = begunMs - aftermathMs;
    const wasUpset = this.upsets.some((upset) => upset.member === member && upset.untilMs >= sinceMs && upset.fromMs <= untilMs);
    return this.reportsJobs(member) && !wasUpset && this.settings.isDurable !== false && this.world.isReachable(sinceMs, untilMs);
  }

  /** Whether the broker must know how the attempt has ended. A worker repeats that after a fault, unless it has left. */
  isReported(attempt: Attempt, withinMs: number): boolean {
    const { member, begunMs, endedMs } = attempt;
    if (this.isCalm(begunMs, endedMs + withinMs)) return !this.mayBeHandedOver(attempt);
    return (member.leavingMs ?? Number.POSITIVE_INFINITY) > endedMs + aftermathMs && this.isKept(attempt, endedMs + aftermathMs);
  }

  /** Whether the worker has just woken, and so still gets what was sent to it before another's attempt. */
  sleptThrough(member: Member, attempt: Attempt): boolean {
    const isOver = (untilMs: number): boolean => Math.abs(this.world.nowMs - untilMs) < transitMs;
    return attempt.member !== member && this.upsets.some((one) => one.member === member && one.fromMs <= attempt.begunMs && isOver(one.untilMs));
  }

  /** Whether no seek or cancellation can have ended the attempt. */
  isUnmoved({ sent, topic, begunMs }: Attempt): boolean {
    const mayEnd = ({ kind, untilMs }: Move): boolean => (kind === 'seek' || kind === 'unsubscribe') && untilMs >= begunMs;
    return !this.moves.some(mayEnd) && !this.wasCancelled(sent, topic) && !this.wasDeleted && !topic.mayBeDiscarded(sent);
  }

  /** The move since which the message has to be handled, if it has to. */
  owingMove(sent: Sent, topic: Topic): Move | undefined {
    if (sent.outcome !== 'confirmed' || !this.matches(sent) || topic.mayBeDiscarded(sent) || !this.#outlivesDeletions(sent, topic)) return undefined;
    if (this.cancellationOf(sent, topic, { mayHave: true }) !== undefined) return undefined;
    const move = this.moves.findLast((one) => !['untouched', 'repeatable'].includes(one.fate(sent, topic)));
    return move?.fate(sent, topic) === 'owed' ? move : undefined;
  }

  /** The move that has passed over the message, if none can have brought it back. */
  skippingMove(sent: Sent, topic: Topic): Move | undefined {
    const move = this.moves.findLast((one) => one.fate(sent, topic) !== 'untouched');
    const hasEnded = this.moves.every(({ untilMs }) => untilMs < this.world.nowMs);
    return hasEnded && !this.wasDeleted && !this.wasRedriven(sent, topic) && move?.fate(sent, topic) === 'skipped' ? move : undefined;
  }

  /** After a deletion, only a consumer of the new topic proves that the subscription exists. */
  #outlivesDeletions({ begunMs }: Sent, { deletionsMs }: Topic): boolean {
    const deletedMs = deletionsMs.at(-1);
    if (deletedMs === undefined) return true;
    return this.members.some(
      ({ openedMs, readyMs = begunMs, wasEnded, goneMs }) => openedMs > deletedMs && readyMs < begunMs && !wasEnded && goneMs === undefined,
    );
  }
}

/** Whether the handler took longer than its acknowledgement timeout, or nearly so. */
export function isOverdue({ endedMs, leaseEndMs, outcome }: Attempt, nowMs: number): boolean {
  return (outcome === 'open' ? nowMs : Math.min(endedMs, nowMs)) > leaseEndMs - transitMs;
}

/** A message and its acknowledgement travel no longer than this, also through a second broker. */
export const transitMs: number = 500;
