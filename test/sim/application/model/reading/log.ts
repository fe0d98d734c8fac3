import type { World } from '../../world.ts';
import { storedIn } from '../sending/stored.ts';
import type { Sent, Topic } from '../topics.ts';

/** A message that may be stored, with what receipts and readers have told of its place. */
export interface Entry {
  readonly sent: Sent;
  readonly id: string | undefined;
  /** It was stored by then. `Infinity` if nobody knows that it is stored. */
  readonly storedMs: number;
  /** The start of the earliest send that may have been stored after it. */
  floorMs: number;
  /** The entries of its partition, in their order. */
  partition?: Entry[];
  rank: number;
}

/** What all readers together have learnt about the stored messages. */
export class Logs {
  readonly #world: World;
  readonly #sightings: Map<Sent, { readonly id: string; readonly atMs: number }> = new Map();
  readonly #deletionsMs: Map<Sent, number> = new Map();

  constructor(world: World) {
    this.#world = world;
  }

  /** A Pulsar client sets the publish time itself, perhaps by a wrong clock. */
  get hasWrongTimes(): boolean {
    const { steps } = this.#world.program;
    return (
      steps.some(({ kind }) => kind === 'wrong-clock') && steps.some(({ args }) => /^(single|batch|compressed|chunks)$/.test(args.variant ?? ''))
    );
  }

  saw(sent: Sent, id: string): void {
    if (!this.#sightings.has(sent)) this.#sightings.set(sent, { id, atMs: this.#world.nowMs });
  }

  /** Finds out which messages have been deleted. It learns nothing if the search fails. */
  async survey(topic: Topic): Promise<void> {
    const confirmed = topic.sent.filter(({ outcome }) => outcome === 'confirmed');
    const stored = this.#world.isCalm(this.#world.nowMs) ? await storedIn(this.#world, topic).catch(() => undefined) : undefined;
    for (const sent of confirmed)
      if (stored?.every(({ name }) => name !== sent.name) && !this.#deletionsMs.has(sent)) this.#deletionsMs.set(sent, this.#world.nowMs);
  }

  wasDeleted(sent: Sent, byMs: number): boolean {
    return (this.#deletionsMs.get(sent) ?? Number.POSITIVE_INFINITY) <= byMs;
  }

  storedMs(sent: Sent): number {
    const confirmedMs = sent.outcome === 'confirmed' ? sent.endedMs : undefined;
    return Math.min(confirmedMs ?? Number.POSITIVE_INFINITY, this.#sightings.get(sent)?.atMs ?? Number.POSITIVE_INFINITY);
  }

  /** It is stored and due by then. A delay may count from the message's arrival. */
  dueByMs(sent: Sent): number {
    return this.storedMs(sent) + (sent.dueMs === undefined ? 0 : sent.dueMs - sent.begunMs + 2);
  }

  /** Undefined for ids of different partitions. */
  compare(a: string, b: string): number | undefined {
    try {
      return this.#world.device('operator').library.compareIds(a, b);
    } catch {
      return undefined;
    }
  }

  /** The messages that are not known to be refused. */
  of(topic: Topic): Entry[] {
    const log = topic.sent.filter(({ outcome }) => outcome !== 'refused').map((sent) => this.#entryOf(sent));
    const stored = log.filter(({ storedMs }) => Number.isFinite(storedMs));
    for (const entry of log)
      entry.floorMs = Math.min(entry.floorMs, stored.find(({ storedMs }) => storedMs >= entry.sent.begunMs)?.sent.begunMs ?? entry.floorMs);
    if (this.hasWrongTimes) for (const entry of log) entry.floorMs = -1;
    const partitions: Entry[][] = [];
    for (const entry of log.filter(({ id }) => id !== undefined)) {
      entry.partition = partitions.find(([first]) => this.compare(first?.id as string, entry.id as string) !== undefined) ?? [];
      if (entry.partition.push(entry) === 1) partitions.push(entry.partition);
    }
    for (const partition of partitions) {
      partition.sort((a, b) => this.compare(a.id as string, b.id as string) ?? 0);
      for (const [rank, entry] of partition.entries()) entry.rank = rank;
    }
    return log;
  }

  #entryOf(sent: Sent): Entry {
    return { sent, id: this.#sightings.get(sent)?.id ?? sent.id, storedMs: this.storedMs(sent), floorMs: sent.begunMs, rank: 0 };
  }
}

export function sharePartition(a: Entry, b: Entry): boolean {
  return a.partition !== undefined && a.partition === b.partition;
}

/** Whether the first is older for certain. Different partitions have only their publish times, in whole milliseconds. */
export function isOlder(a: Entry, b: Entry): boolean {
  return sharePartition(a, b) ? a.rank < b.rank : a.storedMs + 1 < b.floorMs;
}

/** Whether every reader gets the first before the second: in one partition, or with one key. */
export function isAhead(topic: Topic, a: Entry, b: Entry): boolean {
  return sharePartition(a, b) ? a.rank < b.rank : a.sent.key === b.sent.key && a.sent.begunMs <= b.sent.begunMs && topic.precedes(a.sent, b.sent);
}
