import { comparePositions, type Position } from '@daybook/proto';
import { creepMaxMs } from '../cluster/ownership/testing/creeping-clock.ts';
import type { SubscriptionType } from '../common/contract/topic.ts';

/** A broker from the moment it serves until it may have lost its topics; what happens to it afterwards is another tenure. */
export interface Tenure {
  readonly brokerId: string;
  /** It was killed, or cut off from the metadata: what it was told shortly before may be lost. */
  lostAtMs?: number;
  /** Killed, or ended: nobody hears from it any more. */
  isOver?: boolean;
}

/** A client's place in a subscription. */
export interface Holder {
  readonly name: string;
  readonly tenure: Tenure;
  /** Undefined: held until it is settled. */
  readonly ackTimeoutMs: number | undefined;
}

export interface Sent {
  readonly text: string;
  /** Of its producer, from 0. */
  readonly number: number;
  readonly key: string;
  readonly deliverAtMs: number | undefined;
  /** The broker said so. Otherwise it may be stored, or not. */
  isStored: boolean;
}

/** Where a message is: its entry, and which one of a batch it is; -1 when it has the entry for itself. */
export interface Place extends Position {
  readonly batchIndex: number;
}

export function comparePlaces(one: Place, other: Place): number {
  return comparePositions(one, other) || one.batchIndex - other.batchIndex;
}

/** Acknowledgements are durable a second later at the latest; a bookie that dies may hold that up. */
const durableMs = 1_000;
const durableWithFaultsMs = 6_000;

/** What was promised of one topic. */
export class TopicModel {
  readonly name: string;
  readonly sent: Map<string, Sent>;
  /** The topic from which its messages come, as dead letters. */
  readonly source: TopicModel | undefined;
  readonly #places = new Map<string, Place>();

  constructor(name: string, source?: TopicModel) {
    this.name = name;
    this.source = source;
    this.sent = source?.sent ?? new Map();
  }

  has(text: string): boolean {
    return this.#places.has(text);
  }

  /** Seen in the log. Nobody sends a text twice, so that it is there once. */
  seen(text: string, place: Place): string | undefined {
    if (!this.sent.has(text)) return `${this.name} has ${text}, which nobody sent`;
    const before = this.#places.get(text);
    if (before !== undefined && comparePlaces(before, place) !== 0)
      return `${this.name} has ${text} twice, at ${textOf(before)} and ${textOf(place)}`;
    this.#places.set(text, place);
    return undefined;
  }
}

/** Came, and is not acknowledged. */
interface Open {
  readonly sent: Sent;
  readonly place: Place;
  holder: Holder | undefined;
  readonly heldSinceMs: number;
}

interface Acknowledgement {
  readonly atMs: number;
  readonly tenure: Tenure;
}

export interface Seen {
  readonly text: string;
  readonly place: Place;
  readonly nowMs: number;
  readonly wallMs: number;
}

/**
 * What a subscription promises, judged from what its consumers see: everything stored comes until it is acknowledged, and not again afterwards; in order where that is
 * promised; never before its time; a key with one consumer at a time.
 */
export class SubscriptionModel {
  readonly topic: TopicModel;
  readonly name: string;
  readonly type: SubscriptionType;
  /** Where messages go that nobody takes. */
  readonly deadLetters: TopicModel | undefined;
  readonly #open = new Map<string, Open>();
  readonly #acknowledged = new Map<string, Acknowledgement>();
  /** Also those that came again, as their acknowledgement was lost with a broker. */
  readonly #everAcknowledged = new Set<string>();
  /** The newest that came for the first time; by key where only those are in order. */
  readonly #newest = new Map<string, Place>();
  /** Sent before the subscription was moved: they may come, again or for the first time, or not. */
  readonly #passed = new Set<string>();
  #isMoving = false;
  /** When a bookie died last: what is on its way to the disks waits for another one. */
  bookieFaultMs = Number.NEGATIVE_INFINITY;

  constructor(topic: TopicModel, { name, type, deadLetters }: { name: string; type: SubscriptionType; deadLetters?: TopicModel | undefined }) {
    this.topic = topic;
    this.name = name;
    this.type = type;
    this.deadLetters = deadLetters;
  }

  /** What is wrong with a delivery; undefined: nothing. */
  delivered(holder: Holder, seen: Seen): string | undefined {
    const { text, place, nowMs } = seen;
    const sent = this.topic.sent.get(text);
    const problem = this.topic.seen(text, place);
    if (problem !== undefined || sent === undefined) return problem;
    const open = { sent, place, holder, heldSinceMs: nowMs };
    if (this.#isMoving || this.#passed.has(text)) return undefined;
    // A broker that is cut off from the metadata goes on, and does not know what others do meanwhile.
    if (holder.tenure.lostAtMs !== undefined) {
      if (!this.#acknowledged.has(text)) this.#open.set(text, open);
      return undefined;
    }
    const broken =
      this.#dead(text) ??
      this.#early(sent, seen) ??
      this.#disorder(sent, place) ??
      this.#foreignKey(open) ??
      this.#again(open) ??
      this.#uncaused(open);
    this.#acknowledged.delete(text);
    this.#open.set(text, open);
    return broken && `${this.topic.name}, ${this.name}: ${broken}`;
  }

  acknowledged(text: string, { tenure }: Holder, atMs: number): void {
    if (!this.#open.delete(text)) return;
    this.#acknowledged.set(text, { atMs, tenure });
    this.#everAcknowledged.add(text);
  }

  /** Cumulative: with everything before it. */
  acknowledgedUpTo(text: string, holder: Holder, atMs: number): void {
    const last = this.#open.get(text);
    if (last === undefined) return;
    for (const [other, { place }] of this.#open) if (comparePlaces(place, last.place) <= 0) this.acknowledged(other, holder, atMs);
  }

  givenBack(text: string): void {
    const open = this.#open.get(text);
    if (open !== undefined) open.holder = undefined;
  }

  left(holder: Holder): void {
    for (const open of this.#open.values()) if (open.holder === holder) open.holder = undefined;
  }

  /** To another place in the topic: nobody knows which messages come from there, until it is done. */
  movingBegan(): void {
    this.#isMoving = true;
  }

  moved(): void {
    this.#isMoving = false;
    for (const text of this.topic.sent.keys()) this.#passed.add(text);
    this.#open.clear();
  }

  /** Stored, and neither acknowledged nor with the dead letters. */
  unsettled(): string[] {
    if (this.#isMoving) return [];
    // The rest of a batch may have gone to the dead letters before the broker was lost. Then all of it is done, and what was acknowledged before goes nowhere any more.
    const isDead = (text: string) => this.deadLetters !== undefined && (this.deadLetters.has(text) || this.#everAcknowledged.has(text));
    const isSettled = (text: string) => this.#acknowledged.has(text) || this.#passed.has(text) || isDead(text);
    return [...this.topic.sent.values()].filter(({ text, isStored }) => isStored && !isSettled(text)).map(({ text }) => text);
  }

  /** Only what was acknowledged shortly before the broker was lost may come again. */
  #again({ sent: { text }, holder, heldSinceMs: nowMs }: Open): string | undefined {
    const acknowledgement = this.#acknowledged.get(text);
    if (acknowledgement === undefined) return undefined;
    const { atMs, tenure } = acknowledgement;
    const lostAtMs = tenure.lostAtMs ?? Number.POSITIVE_INFINITY;
    const hasFault = lostAtMs - this.bookieFaultMs < durableWithFaultsMs;
    if (atMs > lostAtMs - (hasFault ? durableWithFaultsMs : durableMs)) return undefined;
    return `${text} came to ${holder?.name} ${(nowMs - atMs).toFixed(0)} ms after it had been acknowledged`;
  }

  /** A held message is redelivered only after a timeout. Failover also takes messages back in a handover: the lifecycle act checks that. */
  #uncaused({ sent: { text }, holder, heldSinceMs: nowMs }: Open): string | undefined {
    const before = this.#open.get(text);
    if (this.type === 'Failover' || before?.holder === undefined || before.holder.tenure !== holder?.tenure) return undefined;
    return hasTimedOut(before.holder, nowMs - before.heldSinceMs) ? undefined : `${text} was redelivered while ${before.holder.name} held it`;
  }

  #dead(text: string): string | undefined {
    return this.deadLetters?.has(text) ? `${text} came although it is a dead letter` : undefined;
  }

  get #hasDelays(): boolean {
    return this.type === 'Shared' || this.type === 'Key_Shared';
  }

  #early({ text, deliverAtMs }: Sent, { wallMs }: Seen): string | undefined {
    if (!this.#hasDelays || deliverAtMs === undefined || wallMs + creepMaxMs >= deliverAtMs) return undefined;
    return `${text} came ${deliverAtMs - wallMs} ms too early`;
  }

  #disorder({ text, key, deliverAtMs }: Sent, place: Place): string | undefined {
    if (this.type === 'Shared' || this.#open.has(text) || this.#acknowledged.has(text)) return undefined;
    if (this.type === 'Key_Shared' && deliverAtMs !== undefined) return undefined;
    const order = this.type === 'Key_Shared' ? key : '';
    const newest = this.#newest.get(order);
    if (newest !== undefined && comparePlaces(place, newest) < 0) return `${text} at ${textOf(place)} came after ${textOf(newest)}`;
    this.#newest.set(order, place);
    return undefined;
  }

  #foreignKey({ sent: { text, key, deliverAtMs }, holder, heldSinceMs: nowMs }: Open): string | undefined {
    if (this.type !== 'Key_Shared' || deliverAtMs !== undefined) return undefined;
    for (const { sent, holder: other, heldSinceMs } of this.#open.values()) {
      if (sent.key !== key || sent.deliverAtMs !== undefined || other === undefined || other === holder) continue;
      if (other.tenure !== holder?.tenure || hasTimedOut(other, nowMs - heldSinceMs)) continue;
      return `${text} of ${key} came to ${holder.name} while ${other.name} held ${sent.text}`;
    }
    return undefined;
  }
}

const textOf = ({ ledgerId, entryId, batchIndex }: Place) => `${ledgerId}:${entryId}:${batchIndex}`;

const hasTimedOut = ({ ackTimeoutMs }: Holder, heldMs: number): boolean => ackTimeoutMs !== undefined && heldMs + creepMaxMs >= ackTimeoutMs;
