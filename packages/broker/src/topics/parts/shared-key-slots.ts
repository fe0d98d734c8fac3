import type { TopicName } from '@daybook/proto';
import type { Clock, Logger, Timer } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Queue, SlotsAnswer, SlotsQuestion } from '../../common/contract/jobs.ts';
import type { KeySlots, LocalKeys } from '../../common/rules/key-slots.ts';
import type { OtherPartitions } from '../base/topic-host.ts';
import { KeyRivals } from './key-rivals.ts';

const keysPerQuestionMax = 256;
/** A refused key asks again after a quarter of the time that it has waited, within these limits. */
const pauseMs = { min: 4, max: 512 };

/** One key's request for slots. The set that has it is its state. */
interface Claim {
  readonly key: string;
  /** By the wall clock, because other brokers compare it with theirs. It decides only who goes first. */
  sinceMs: number;
  /** The slots that are asked for or granted. */
  count: number;
  /** The key's own jobs when it was last refused. */
  refusedAtCount: number | undefined;
  state: Set<Claim>;
}

export interface SharedKeySlotsParts {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'warn'>;
  readonly others: OtherPartitions;
  readonly topic: TopicName;
  readonly subscription: string;
}

/**
 * Keeps a subscription's limit per key together with the other partitions of its queue. It reserves slots, and then asks them what they
 * hold or have reserved. Of two partitions that want a slot, at least one therefore learns of the other.
 */
export class SharedKeySlots implements KeySlots {
  readonly #parts: SharedKeySlotsParts;
  readonly #local: LocalKeys;
  readonly #rivals: KeyRivals;
  readonly #claims: Map<string, Claim> = new Map();
  /** In the order of their turns. */
  readonly #wanted: Set<Claim> = new Set();
  readonly #asked: Set<Claim> = new Set();
  readonly #granted: Set<Claim> = new Set();
  /** The refused claims, by the length of their pause. */
  readonly #paused: Map<number, { readonly claims: Set<Claim>; readonly timer: Timer }> = new Map();
  #isAsking: boolean = false;
  #isFailing: boolean = false;
  #isClosed: boolean = false;

  constructor(parts: SharedKeySlotsParts, local: LocalKeys) {
    this.#parts = parts;
    this.#local = local;
    this.#rivals = new KeyRivals(parts.others, parts.topic, parts.subscription);
  }

  get hasWork(): boolean {
    return this.#wanted.size + this.#asked.size + this.#granted.size > 0;
  }

  roomOf(key: string): number {
    this.#rivals.noteKey(key);
    if (this.#rivals.isEmpty) return Number.POSITIVE_INFINITY;
    const claim = this.#claims.get(key);
    return claim?.state === this.#granted ? claim.count : 0;
  }

  isRefused(key: string): boolean {
    const claim = this.#claims.get(key);
    return claim !== undefined && (this.#isPaused(claim) || this.#isFailing);
  }

  want(key: string): void {
    const claim = this.#claims.get(key);
    if (claim === undefined) {
      const added = { key, sinceMs: this.#parts.clock.wallMs(), count: 0, refusedAtCount: undefined, state: this.#wanted };
      this.#claims.set(key, added);
      this.#wanted.add(added);
    } else if (this.#isPaused(claim) && this.#local.lanes.demandOf(key).heldCount < (claim.refusedAtCount ?? 0)) move(claim, this.#wanted);
  }

  took(key: string): void {
    const claim = this.#claims.get(key);
    if (claim?.state !== this.#granted) return;
    claim.sinceMs = this.#parts.clock.wallMs();
    if (--claim.count === 0) this.#end(claim);
  }

  turn(countMax: number): void {
    for (const claim of this.#granted) if (this.#local.lanes.demandOf(claim.key).wantedCount === 0) this.#end(claim);
    if (this.#rivals.isEmpty) for (const claim of this.#wanted.values().take(countMax).toArray()) this.#end(claim);
    else if (!this.#isAsking && this.#granted.size < countMax) void this.#ask(countMax);
    // The keys that have had their turn may have had no jobs left.
    if (this.#rivals.isEmpty && this.#wanted.size > 0) this.#local.wake();
  }

  setQueues(queues: readonly Queue[]): void {
    this.#rivals.setQueues(queues);
  }

  async answer(question: SlotsQuestion): Promise<SlotsAnswer> {
    await this.#local.whenKnown();
    if (this.#isClosed) throw topicErrors.UNAVAILABLE(this.#parts.topic.full, 'it is being closed');
    if (!this.#rivals.admit(question) || (this.#claims.size === 0 && !this.#isAsking && !this.#local.lanes.holdsJobs)) return 'idle';
    const precedes = this.#rivals.precedes(question);
    const canDeliver = this.#local.canDeliver();
    return question.keys.map(([key, sinceMs, count]) => {
      const { heldCount, freeCount, wantedCount } = this.#local.lanes.demandOf(key);
      const claim = this.#claims.get(key);
      if (claim === undefined) return heldCount;
      const reservedCount = claim.state === this.#asked || claim.state === this.#granted ? claim.count : 0;
      if (count !== null && count + Math.max(1, reservedCount) <= freeCount) return heldCount + reservedCount;
      if (!canDeliver || !precedes(claim.sinceMs, sinceMs)) {
        if (reservedCount > 0) this.#withdraw(claim, canDeliver);
        return heldCount;
      }
      if (reservedCount > 0) return heldCount + reservedCount;
      // The question shows that a slot may be free.
      this.#askAgain(claim);
      return heldCount + wantedCount;
    });
  }

  close(): void {
    this.#isClosed = true;
    for (const { timer } of this.#paused.values()) timer.cancel();
  }

  /** Without a pause, two partitions that wait for a third could ask each other without end. */
  #withdraw(claim: Claim, canDeliver: boolean): void {
    if (canDeliver) this.#decide(claim, Number.POSITIVE_INFINITY);
    else this.#askAgain(claim);
  }

  #askAgain(claim: Claim): void {
    move(claim, this.#wanted);
    this.#local.wake();
  }

  async #ask(countMax: number): Promise<void> {
    this.#isAsking = true;
    // The turn that has begun adds its keys.
    await undefined;
    const claims = this.#reserve(countMax);
    const takenCounts = claims.length === 0 ? [] : await this.#takenCounts(claims);
    this.#isAsking = false;
    if (this.#isClosed) return;
    for (const [index, claim] of claims.entries())
      if (claim.state === this.#asked) this.#decide(claim, takenCounts?.[index] ?? Number.POSITIVE_INFINITY);
    if (claims.length > 0) this.#local.wake();
  }

  /** The keys share the consumers' room, so that none reserves more than it will use soon. */
  #reserve(countMax: number): Claim[] {
    const share = Math.ceil(countMax / this.#wanted.size);
    for (const claim of this.#wanted) {
      if (this.#asked.size === keysPerQuestionMax) break;
      claim.count = Math.min(share, this.#local.lanes.demandOf(claim.key).wantedCount);
      if (claim.count > 0) move(claim, this.#asked);
      else this.#end(claim);
    }
    return [...this.#asked];
  }

  /** Undefined if a partition has not answered. */
  async #takenCounts(claims: readonly Claim[]): Promise<number[] | undefined> {
    const { logger, topic, subscription } = this.#parts;
    const countOf = ({ key, count, refusedAtCount }: Claim): number | null =>
      refusedAtCount === undefined ? this.#local.lanes.demandOf(key).heldCount + count : null;
    try {
      const counts = await this.#rivals.ask(claims.map((claim) => [claim.key, claim.sinceMs, countOf(claim)]));
      this.#isFailing = false;
      return counts;
    } catch (error) {
      if (!this.#isFailing && !this.#isClosed)
        logger.warn({ topic: topic.full, subscription, error }, 'jobs with a key wait, because another partition of their queue does not respond');
      this.#isFailing = true;
      return undefined;
    }
  }

  #decide(claim: Claim, takenCount: number): void {
    const { heldCount, freeCount } = this.#local.lanes.demandOf(claim.key);
    claim.count = Math.min(claim.count, freeCount - takenCount);
    claim.refusedAtCount = claim.count > 0 ? undefined : heldCount;
    move(claim, claim.count > 0 ? this.#granted : this.#pauseOf(claim));
    this.#local.lanes.changed(claim.key);
  }

  /** Claims with similar pauses share a timer, and then a question. */
  #pauseOf({ sinceMs }: Claim): Set<Claim> {
    const { clock } = this.#parts;
    const delayMs = 2 ** Math.floor(Math.log2(Math.min(pauseMs.max, Math.max(pauseMs.min, (clock.wallMs() - sinceMs) / 4))));
    const begin = (): { claims: Set<Claim>; timer: Timer } => {
      const claims = new Set<Claim>();
      const timer = clock.after(delayMs, () => {
        this.#paused.delete(delayMs);
        for (const claim of claims) this.#askAgain(claim);
      });
      return { claims, timer };
    };
    return this.#paused.getOrInsertComputed(delayMs, begin).claims;
  }

  #isPaused({ state }: Claim): boolean {
    return state !== this.#wanted && state !== this.#asked && state !== this.#granted;
  }

  /** The key gets a new claim if it still has jobs that wait for a slot. */
  #end(claim: Claim): void {
    claim.state.delete(claim);
    this.#claims.delete(claim.key);
    this.#local.lanes.changed(claim.key);
  }
}

function move(claim: Claim, state: Set<Claim>): void {
  if (claim.state === state) return;
  claim.state.delete(claim);
  claim.state = state.add(claim);
}
