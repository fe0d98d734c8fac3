import type { AssignedSegment, Assignment, GroupKind } from '../../common/contract/consumer-groups.ts';
import type { Layout, Segment, SubscriptionProgress } from '../../common/contract/scalable-topics.ts';
import { byRange, readableSegments } from '../../common/rules/segment-layout.ts';

/** A consumer whose broker has not polled for this long counts as disconnected. */
export const leaseMs = 15_000;

/**
 * A sealed segment that is stalled for this long leaves the assignment until its consumer has closed it or acknowledged.
 * After a reconnection, Java's client discards the messages whose cumulative acknowledgement was lost, and does not acknowledge them again.
 * Only a new segment consumer receives them again.
 */
export const stallMaxMs = 5000;

interface Stall {
  readonly backlog: number;
  /** When the backlog last changed. */
  readonly sinceMs: number;
  readonly isWithheld: boolean;
}

interface Member {
  /** Undefined while it is disconnected. */
  token: string | undefined;
  /** Its last sign of life, or its disconnection. */
  sinceMs: number;
}

/** The members of one group of ordered consumers, and who reads which segment. Pure: the caller supplies the time and the backlogs. */
export class ConsumerGroup {
  readonly kind: GroupKind;
  /** The sealed segments without a backlog for the group's subscription. */
  readonly drainedIds = new Set<number>();
  readonly #members = new Map<string, Member>();
  /** By segment id. */
  readonly #stalls = new Map<number, Stall>();

  /** `storedNames`: the members under the previous controller. Their grace period starts now. */
  constructor(kind: GroupKind, storedNames: readonly string[], nowMs: number) {
    this.kind = kind;
    for (const name of storedNames) this.#members.set(name, { token: undefined, sinceMs: nowMs });
  }

  get names(): string[] {
    return [...this.#members.keys()].sort();
  }

  /** False if another connected consumer has the name. */
  join(name: string, token: string, nowMs: number): boolean {
    if ((this.#members.get(name)?.token ?? token) !== token) return false;
    this.#members.set(name, { token, sinceMs: nowMs });
    return true;
  }

  /** False unless this registration is the connected one. */
  renew(name: string, token: string, nowMs: number): boolean {
    return this.#members.get(name)?.token === token && this.join(name, token, nowMs);
  }

  /** A final leave also removes a disconnected member, because a new controller knows no tokens. */
  leave(name: string, token: string, { isFinal, nowMs }: { isFinal: boolean; nowMs: number }): void {
    const connected = this.#members.get(name)?.token;
    if (isFinal && (connected ?? token) === token) this.#members.delete(name);
    else if (connected === token) this.#members.set(name, { token: undefined, sinceMs: nowMs });
  }

  /** Disconnects the silent members and removes those whose grace period is over. True if one was removed. */
  expire(nowMs: number, graceMs: number): boolean {
    const before = this.#members.size;
    for (const [name, { token, sinceMs }] of this.#members) {
      if (token !== undefined && nowMs - sinceMs >= leaseMs) this.leave(name, token, { isFinal: false, nowMs });
      else if (token === undefined && nowMs - sinceMs >= graceMs) this.#members.delete(name);
    }
    return this.#members.size < before;
  }

  /** Records the group's progress in a sealed segment: undefined if it has no subscription there. True if assignments may have changed. */
  observe(segmentId: number, progress: SubscriptionProgress | undefined, nowMs: number): boolean {
    const before = this.#stalls.get(segmentId);
    const wasDrained = this.drainedIds.has(segmentId);
    const isDrained = progress?.backlog === 0;
    const stall = this.kind === 'STREAM' && progress !== undefined && !isDrained ? nextStall(before, progress, nowMs) : undefined;
    this.drainedIds[isDrained ? 'add' : 'delete'](segmentId);
    if (stall === undefined) this.#stalls.delete(segmentId);
    else this.#stalls.set(segmentId, stall);
    return isDrained !== wasDrained || (stall?.isWithheld ?? false) !== (before?.isWithheld ?? false);
  }

  /** The segments that the group may read now, by range. */
  assignable(layout: Layout): Segment[] {
    return this.kind === 'CHECKPOINT' ? layout.segments.toSorted(byRange) : readableSegments(layout, (id) => this.drainedIds.has(id));
  }

  /** Deals the segments round robin. Surplus stream consumers share segments, at most one for each entry bucket. */
  assignments(layout: Layout): Map<string, Assignment> {
    const { names } = this;
    if (names.length === 0) return new Map();
    const seats = this.assignable(layout).map((segment, index) => ({ segment, owners: [names[index % names.length] as string] }));
    const surplus = this.kind === 'STREAM' ? names.slice(seats.length).reverse() : [];
    for (let open = seats; surplus.length > 0 && open.length > 0;) {
      open = open.filter(({ segment, owners }) => owners.length < segment.bucketsCount);
      for (const { owners } of open.slice(0, surplus.length)) owners.push(surplus.pop() as string);
    }
    const dealt = new Map(names.map((name) => [name, { epoch: layout.epoch, segments: [] as AssignedSegment[] }]));
    for (const { segment, owners } of seats) {
      const { segmentId, hashRange, isLegacy = false, bucketsCount } = segment;
      if (this.#stalls.get(segmentId)?.isWithheld) continue;
      for (const name of owners) dealt.get(name)?.segments.push({ segmentId, hashRange, isLegacy, ...(owners.length > 1 && { bucketsCount }) });
    }
    return dealt;
  }
}

function nextStall(before: Stall | undefined, { backlog, isStalled, hasPendingAcks }: SubscriptionProgress, nowMs: number): Stall | undefined {
  // Pending acknowledgements keep a segment as it is, withheld or assigned: a new segment consumer would receive their messages again.
  if (before?.isWithheld) return isStalled || hasPendingAcks ? before : undefined;
  if (!isStalled || hasPendingAcks) return undefined;
  const sinceMs = before?.backlog === backlog ? before.sinceMs : nowMs;
  return { backlog, sinceMs, isWithheld: nowMs - sinceMs >= stallMaxMs };
}
