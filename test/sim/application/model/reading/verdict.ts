import { type Check, defineCheck } from '../../checks.ts';
import type { World } from '../../world.ts';
import type { Sent } from '../topics.ts';
import { type Entry, isAhead, Logs, sharePartition } from './log.ts';
import { type Side, sidesOf } from './starts.ts';
import type { Seen, Trail } from './trail.ts';

const noLoss = defineCheck('reader-loss', 'client.md', 'A reader leaves no state on the broker, so every tab or process gets every message.');
const noRepeat = defineCheck('reader-repeat', 'client.md', 'It reconnects without a gap or a repeat.');
const inOrder = defineCheck('reader-order', 'scalable-topics.md', '| Order | Per topic | Per key, between additions of partitions | Per key |');
const tellsGap = defineCheck('gap-missing', 'retention.md', 'One that has missed deleted messages gets a gap event.');
const startChecks: Record<Trail['start']['kind'], Check> = {
  earliest: noLoss,
  latest: defineCheck('start-latest', 'client.md', 'Everything that is published after you have awaited the reader'),
  last: defineCheck('start-last', 'client.md', 'The last 1 to 1,000 matching messages of all partitions'),
  time: defineCheck(
    'start-time',
    'reference/client.md',
    'The first message that was published then or later. A time in the future starts at the end, like no option.',
  ),
  id: defineCheck(
    'start-id',
    'reference/client.md',
    'One id positions only its own partition and the others repeat, so store `position` to resume exactly.',
  ),
};

/** Compares a trail with what is known of its topic by now. */
export class Verdict {
  readonly #world: World;
  readonly #trail: Trail;
  readonly #log: Entry[];
  readonly #entries: Map<Sent, Entry>;
  readonly #sideOf: (entry: Entry) => Side;
  /** What it has seen from its start, and after each reset. */
  readonly #runs: Entry[][] = [[]];

  constructor(world: World, trail: Trail) {
    this.#world = world;
    this.#trail = trail;
    this.#log = world.part(Logs).of(trail.topic);
    this.#entries = new Map(this.#log.map((entry) => [entry.sent, entry]));
    const { openedMs, readyMs } = trail;
    const mayCount = ({ sent }: Entry): boolean => trail.maySelect(sent);
    this.#sideOf = sidesOf(
      trail.start,
      {
        openedMs,
        readyMs,
        hasSegments: trail.topic.shape === 'scalable',
        hasWrongTimes: world.part(Logs).hasWrongTimes,
        counts: (entry) => this.#counts(entry),
        mayCount,
      },
      this.#log,
    );
    const resetsMs = trail.notices('reset').map(({ atMs }) => atMs);
    for (const { sent, atMs } of trail.seen) {
      const index = resetsMs.filter((resetMs) => resetMs <= atMs).length;
      const entry = this.#entries.get(sent);
      while (this.#runs.length <= index) this.#runs.push([]);
      if (entry !== undefined && !trail.isHeld(sent)) this.#runs[index]?.push(entry);
    }
  }

  /** The messages that it has not seen, and that do not lie before its start for certain. */
  get unseen(): Entry[] {
    const seen = new Set(this.#runs.flat());
    const held = new Set(this.#trail.seen.map(({ sent }) => sent).filter((sent) => this.#trail.isHeld(sent)));
    const wasReset = this.#trail.notices('reset').length > 0;
    return this.#log.filter((entry) => !seen.has(entry) && !held.has(entry.sent) && (wasReset || this.#sideOf(entry) !== 'before'));
  }

  /** The messages that it should have had by now, or should have had a notice of. */
  get missing(): Entry[] {
    const trail = this.#trail;
    const first = this.#runs[0] ?? [];
    const last = this.#runs.at(-1) ?? [];
    return this.unseen.filter((entry) => {
      if (!Number.isFinite(entry.storedMs) || !trail.selects(entry.sent)) return false;
      const isBehindSeen = first.some((seen) => sharePartition(seen, entry) && seen.rank < entry.rank);
      const isAfterStart = this.#sideOf(entry) === 'after' || (isBehindSeen && this.#hasSteadyRights && !entry.sent.isChunked);
      const isDue = trail.isHeld(entry.sent)
        ? this.#world.part(Logs).dueByMs(entry.sent) < trail.completeMs
        : entry.storedMs < trail.completeMs || last.some((seen) => isAhead(trail.topic, entry, seen));
      return isAfterStart && isDue && !this.#isExcused(entry, isBehindSeen);
    });
  }

  get isComplete(): boolean {
    return this.missing.length === 0 && this.#trail.seen.length >= this.#dueCount;
  }

  check(): void {
    const world = this.#world;
    const trail = this.#trail;
    const [first = []] = this.#runs;
    const [lost] = this.missing;
    const lossCheck = lost && trail.mayBeGone(lost.sent) ? tellsGap : lost && lost.sent.begunMs > trail.readyMs ? noLoss : undefined;
    this.#check(
      lossCheck ?? startChecks[trail.start.kind],
      lost === undefined,
      () => `missed ${lost?.sent.name}${this.#circumstance(lost as Entry)}, and had no event gap`,
    );
    const early = first.find((entry) => this.#sideOf(entry) === 'before');
    this.#check(startChecks[trail.start.kind], early === undefined, () => `got ${early?.sent.name}, which lies before its start`);
    if (trail.start.kind === 'last') this.#checkCount(trail.start.count, first);
    for (const run of this.#runs)
      for (const [index, entry] of run.entries()) {
        if (!this.#check(noRepeat, run.indexOf(entry) === index, () => `got ${entry.sent.name} twice`)) return;
        const passed = run.slice(Math.max(0, index - 50), index).find((earlier) => isAhead(trail.topic, entry, earlier));
        this.#check(inOrder, passed === undefined, () => `got ${entry.sent.name} after ${passed?.sent.name}`);
      }
    const hasOtherId = ({ sent, id }: Seen): boolean => sent.id !== undefined && world.part(Logs).compare(id, sent.id) !== 0;
    const copy = trail.seen.find(hasOtherId);
    this.#check(noRepeat, copy === undefined, () => `got ${copy?.sent.name} with the id ${copy?.id}, and its receipt has ${copy?.sent.id}`);
  }

  #circumstance({ sent }: Entry): string {
    const { topic, readyMs } = this.#trail;
    if (topic.deletionsMs.some((atMs) => atMs > readyMs)) return ' across a recreation of its topic';
    return sent.begunMs <= readyMs ? ' from before it opened' : '';
  }

  #checkCount(count: number, run: readonly Entry[]): void {
    const trail = this.#trail;
    const oldCount = run.filter(({ storedMs }) => storedMs < trail.openedMs).length;
    const isBehindTransaction = this.#log.some(({ sent }) => trail.isHeld(sent));
    this.#check(
      startChecks.last,
      oldCount <= count || isBehindTransaction || !this.#hasSteadyRights,
      () => `got ${oldCount} old messages, and not ${count}`,
    );
    this.#check(startChecks.last, run.length >= this.#dueCount, () => `got ${run.length} messages, and not ${this.#dueCount}`);
  }

  /** How many messages `last` owes, whichever they are. */
  get #dueCount(): number {
    const trail = this.#trail;
    const isPlain = trail.completeMs >= trail.openedMs && trail.notices('gap').length + trail.notices('reset').length === 0;
    if (trail.start.kind !== 'last' || !isPlain || !this.#hasSteadyRights) return 0;
    const heldCount = this.#log.filter(({ sent }) => trail.isHeld(sent)).length;
    return Math.min(trail.start.count, this.#log.filter((entry) => entry.storedMs < trail.openedMs && this.#counts(entry)).length) - heldCount;
  }

  /** Whether it has had the same filter from its tokens all along. */
  get #hasSteadyRights(): boolean {
    return this.#log.every(({ sent }) => !this.#trail.maySelect(sent) || this.#counts({ sent }) || this.#trail.mayBeGone(sent));
  }

  #counts({ sent }: Pick<Entry, 'sent'>): boolean {
    const trail = this.#trail;
    return trail.selects(sent) && !trail.mayBeGone(sent) && trail.legs.every(({ session }) => session.mustShow(sent.key, trail.openedMs));
  }

  /** No notice is due for a message that was deleted before the reader had a position. */
  #isExcused(entry: Entry, isBehindSeen: boolean): boolean {
    const trail = this.#trail;
    const { sent } = entry;
    const { start, topic, openedMs, readyMs } = trail;
    const hasGap = trail.notices('gap').length > 0;
    if (!trail.mayBeGone(sent)) return hasGap && sent.isChunked === true;
    const origin = start.kind === 'id' ? this.#entries.get(start.sent) : undefined;
    const hadPosition = isBehindSeen || sent.begunMs > readyMs || start.kind === 'time' || (origin !== undefined && sharePartition(origin, entry));
    const isOfEarlierTopic =
      sent.begunMs <= readyMs && topic.deletionsMs.some((atMs) => atMs < readyMs && (atMs > sent.begunMs || atMs > openedMs - 60_000));
    return hasGap || trail.notices('reset').length > 0 || !hadPosition || !trail.isLive || isOfEarlierTopic;
  }

  #check(check: Check, holds: boolean, detail: () => string): boolean {
    const { name, start, filter, seen, remark } = this.#trail;
    const names = (): string => seen.map(({ sent }) => sent.name).join(' ');
    return this.#world.check(
      check,
      holds,
      () => `${name} (${start.kind}${filter ? `, ${filter}` : ''}${remark}) ${detail()}. It got: ${names().slice(0, 300)}`,
    );
  }
}
