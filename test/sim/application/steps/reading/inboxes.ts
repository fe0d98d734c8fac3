import type { Inbox, Message } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { matches } from '../../model/reading/filters.ts';
import { Logs } from '../../model/reading/log.ts';
import { type Mark, Marks } from '../../model/reading/marks.ts';
import { aftermathMs, type Session, Sessions, type Who } from '../../model/reading/sessions.ts';
import type { Seen, Trail } from '../../model/reading/trail.ts';
import { catchUpMs, Trails } from '../../model/reading/trails.ts';
import { type Sent, type Topic, Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { World } from '../../world.ts';
import { drawFilter, drawWho, printFilter } from './choices.ts';
import { take, type Way } from './taking.ts';

const sharesMarks = defineCheck('inbox-marks', 'client.md', "with read marks that the user's devices share");
const waitsForDelay = defineCheck('inbox-early', 'reference/client.md', 'A delayed notification appears, and counts, when it is due.');
const countsUnread = defineCheck('inbox-unread', 'reference/client.md', 'Counts stop at 1,000');
const tellsChanges = defineCheck('inbox-change', 'client.md', 'The broker keeps `unreadCount` up to date, whatever changes it.');

export interface Open extends Who {
  readonly name: string;
  readonly last?: number;
  readonly filter?: string;
  readonly way: Way;
}

/** An inbox on a page, which redraws its marks and its count at each change. */
export class InboxView {
  readonly trail: Trail;
  readonly #world: World;
  readonly #session: Session;
  readonly #inbox: Inbox;
  #drawnAsRead: Seen[] = [];
  #badge: number | undefined;
  #isClosed: boolean = false;
  #hasEnded: boolean = false;

  constructor(world: World, topic: Topic, { name, last, filter, way, ...who }: Open) {
    this.#world = world;
    this.#session = world.part(Sessions).of(who);
    this.trail = world.part(Trails).add(name, topic, { kind: 'last', count: last ?? 50 }, filter);
    this.trail.holdsDelayed = true;
    this.#inbox = this.#session.client.inbox(topic.name, { ...(last && { last }), ...(filter && { filter }) });
    if (way === 'loop') this.#inbox.on('change', () => this.#redraw());
    else this.#inbox.onChange(() => this.#redraw());
    world.part(InboxViews).byName.set(name, this);
    world.part(Trails).stops.push(() => this.#stop());
    void this.#read(way);
  }

  get isOver(): boolean {
    return this.#isClosed || this.#hasEnded || this.#session.isOver;
  }

  async markRead(number: number): Promise<void> {
    const one = this.trail.seen[number % this.trail.seen.length];
    if (one === undefined) return;
    const isIt = (sent: Sent): boolean => sent === one.sent;
    const isMarked = await this.#mark('markRead', { covers: isIt, mayCover: isIt }, () => this.#inbox.markRead(one));
    const holds = !isMarked || !this.#isPlain || this.#inbox.isRead(one) || this.trail.topic.mayBeGone(one.sent);
    this.#world.check(sharesMarks, holds, () => `${this.trail.name}.isRead(${one.sent.name}) is false after markRead`);
  }

  async markAllRead(): Promise<void> {
    const world = this.#world;
    const session = this.#session;
    const { filter, topic } = this.trail;
    const begunMs = this.#world.nowMs;
    let endedMs = Number.POSITIVE_INFINITY;
    const passes = (sent: Sent): boolean => matches(filter, sent) && topic.sent.includes(sent);
    const covers = (sent: Sent): boolean => passes(sent) && world.part(Logs).dueByMs(sent) < begunMs && session.mustShow(sent.key, begunMs);
    const mayCover = (sent: Sent): boolean => passes(sent) && sent.begunMs <= endedMs && session.mayCount(sent.key, this.trail.openedMs);
    if (await this.#mark('markAllRead', { covers, mayCover }, () => this.#inbox.markAllRead())) endedMs = world.nowMs;
  }

  async unread(): Promise<number | 'failed'> {
    const begunMs = this.#world.nowMs;
    const count = await this.#call('unread', () => this.#inbox.unread());
    if (count === 'failed' || !this.#session.hasOneUser) return count;
    const [least, most] = this.#range(begunMs);
    this.#world.check(countsUnread, count >= least && count <= most, () => `${this.trail.name}.unread() is ${count}, and not ${least} to ${most}`);
    return count;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#world.whileAlive(this.#session.device, this.#inbox.close());
  }

  /** It is open, and has had one user and the same rights. */
  get #isPlain(): boolean {
    return !this.isOver && this.#session.hasSameRights;
  }

  #range(begunMs: number): [number, number] {
    const { topic, filter } = this.trail;
    return this.#world.part(Marks).unreadRange(this.#session, topic, (sent) => matches(filter, sent), begunMs);
  }

  async #read(way: Way): Promise<void> {
    const world = this.#world;
    const session = this.#session;
    const inbox = this.#inbox;
    const { trail } = this;
    const leg = trail.begin(session, `reader of ${trail.topic.name}`);
    const ready = (): void => {
      trail.ready();
      world.part(Marks).opened(session, trail.topic);
    };
    void session.whenReady(trail.name, trail.topic, inbox, ready);
    const taker = {
      name: trail.name,
      device: session.device,
      show: (message: Message) => trail.show(leg, message, true),
      rest: () => undefined,
    };
    const result = await this.#call('receive', () => take(world, inbox, way, taker));
    if (result !== 'failed' && !this.isOver) trail.reachEnd();
    trail.end(leg);
    this.#hasEnded = true;
  }

  #redraw(): void {
    const world = this.#world;
    const session = this.#session;
    const { trail } = this;
    this.#drawnAsRead = trail.seen.filter((one) => this.#inbox.isRead(one));
    const remark = session.hasSameRights ? '' : ', after a change of rights';
    const wrong = this.#drawnAsRead.find(({ sent }) => session.hasOneUser && !world.part(Marks).mayBeRead(session, trail.topic, sent));
    world.check(sharesMarks, wrong === undefined, () => `${trail.name}.isRead(${wrong?.sent.name}) is true, though no device has marked it${remark}`);
    const later = this.#drawnAsRead.find(({ sent }) => session.hasSameRights && world.part(Marks).isMarkedUnseen(session, trail.topic, sent));
    world.check(sharesMarks, later === undefined, () => `${trail.name} shows ${later?.sent.name} as read, which was sent after markAllRead()`);
    const early = trail.seen.find(({ sent, atMs }) => atMs + 1 < (sent.dueMs ?? 0));
    world.check(waitsForDelay, early === undefined, () => `${trail.name} got the delayed notification ${early?.sent.name} before its time`);
    this.#badge = this.#inbox.unreadCount;
  }

  async #mark(what: string, scope: Pick<Mark, 'covers' | 'mayCover'>, call: () => Promise<void>): Promise<boolean> {
    const mark = { ...scope, session: this.#session, begunMs: this.#world.nowMs, confirmedMs: Number.POSITIVE_INFINITY };
    this.#world.part(Marks).add(mark);
    if ((await this.#call(what, call)) !== 'failed') mark.confirmedMs = this.#world.nowMs;
    return Number.isFinite(mark.confirmedMs);
  }

  async #call<T>(what: string, call: () => Promise<T>): Promise<T | 'failed'> {
    const world = this.#world;
    const session = this.#session;
    const { trail } = this;
    try {
      const result = await world.whileAlive(session.device, call());
      world.note(`${trail.name}.${what}() gives ${result}`);
      return session.device.isAlive ? (result as T) : 'failed';
    } catch (error) {
      const isClosed = (this.isOver || trail.topic.terminatedMs !== undefined) && (error as { code?: string }).code === 'CLOSED';
      if (!isClosed) session.failed(`${trail.name}.${what}()`, trail.topic, trail.openedMs, error);
      return 'failed';
    }
  }

  /** The model only has a range after an expiry or a deletion. What the broker has sent by itself must be what it answers. */
  async #checkCount(): Promise<void> {
    const world = this.#world;
    const { trail } = this;
    const isSteady = (): boolean => trail.topic.ageLimits.size === 0 && trail.topic.sent.every((sent) => !trail.isHeld(sent));
    const sent = this.#badge;
    const isCalm = world.isCalm(world.nowMs - aftermathMs);
    const asked = await this.unread();
    const holds = asked === 'failed' || asked === sent || !isCalm || !isSteady() || world.part(Marks).hasOpenCalls;
    world.check(tellsChanges, holds, () => `${trail.name} was sent the count ${sent}, but unread() is ${asked}`);
  }

  /** Also one that precedes the `last` notifications appears, and none appears twice. */
  async #checkDelayed(byMs: number): Promise<void> {
    const world = this.#world;
    const session = this.#session;
    const { trail } = this;
    const timesShown = (sent: Sent): number => trail.seen.filter((one) => one.sent === sent).length;
    const delayed = trail.notices('reset').length === 0 ? trail.topic.sent.filter((sent) => trail.isHeld(sent) && trail.selects(sent)) : [];
    const isOwed = (sent: Sent): boolean =>
      Number(sent.dueMs) > trail.readyMs + 1 && world.part(Logs).dueByMs(sent) < byMs && !world.part(Marks).mayBeRead(session, trail.topic, sent);
    const wrong = (): Sent | undefined => delayed.find((sent) => timesShown(sent) > 1 || (timesShown(sent) === 0 && isOwed(sent)));
    await world.until(() => !this.#isPlain || wrong() === undefined, catchUpMs);
    const one = this.#isPlain ? wrong() : undefined;
    world.check(waitsForDelay, one === undefined, () => `${trail.name} got the delayed notification ${one?.name} ${timesShown(one as Sent)} times`);
  }

  async #stop(): Promise<void> {
    const world = this.#world;
    const session = this.#session;
    const { trail } = this;
    await world.part(Trails).catchUp(trail, () => this.isOver);
    const nowMs = world.nowMs;
    const marked = trail.seen.filter(({ sent }) => world.part(Marks).wasRead(session, sent, nowMs) && !trail.topic.mayBeGone(sent));
    const undrawn = (): Seen | undefined => marked.find((one) => !this.#drawnAsRead.includes(one));
    const hasBadge = (): boolean => {
      const [least, most] = this.#range(nowMs);
      return this.#badge !== undefined && this.#badge >= least && this.#badge <= most;
    };
    await world.until(() => !this.#isPlain || (undrawn() === undefined && hasBadge()), catchUpMs);
    const stale = undrawn();
    if (this.#isPlain && stale !== undefined)
      world.check(this.#inbox.isRead(stale) ? tellsChanges : sharesMarks, false, () => `${trail.name} still shows ${stale.sent.name} as unread`);
    const badge = (): string => `the last count of ${trail.name} was ${this.#badge}, and not ${this.#range(nowMs).join(' to ')}`;
    world.check(tellsChanges, !this.#isPlain || hasBadge(), badge);
    if (this.#isPlain) await this.#checkCount();
    if (this.#isPlain) await this.#checkDelayed(nowMs + 30_000);
    await this.close();
  }
}

class InboxViews {
  readonly byName: Map<string, InboxView> = new Map();
}

export const openInbox: StepKind<Open> = {
  name: 'inbox',
  role: 'feature',
  needs: ['use-inbox'],
  draw: (draft) => ({
    ...drawWho(draft),
    ...(draft.random.chance(0.5) && drawFilter(draft)),
    ...(draft.random.chance(0.5) && { last: draft.pick([1, 3, 1000]) }),
    name: draft.name('inbox'),
    way: draft.pick(['loop', 'loop', 'timeout']),
  }),
  run: (world, args) => void new InboxView(world, world.part(Topics).of(args.tenant), args),
  print: ({ name, device, tenant, last, filter }) =>
    `const ${name} = ${device}.inbox('${tenant}/shop/orders', { ${[...(last ? [`last: ${last}`] : []), ...printFilter(filter)].join(', ')} });`,
};

const uses = ['markRead', 'markAllRead', 'unread', 'close'] as const;

interface Use {
  readonly tenant: Tenant;
  readonly name: string;
  readonly variant: (typeof uses)[number];
  /** Chooses among the received messages. */
  readonly number: number;
}

export const useInbox: StepKind<Use> = {
  name: 'use-inbox',
  role: 'feature',
  variants: uses,
  weight: 2,
  needs: ['inbox'],
  draw({ earlier, pick, integer }) {
    const one = pick(earlier(openInbox));
    return one && { tenant: one.tenant, name: one.name, variant: pick([...uses, 'markRead', 'markRead']), number: integer(0, 9) };
  },
  async run(world, { name, variant, number }) {
    const view = world.part(InboxViews).byName.get(name);
    if (view !== undefined && !view.isOver) await view[variant](number);
  },
  print: ({ name, variant, number }) => `${name}.${variant}(${variant === 'markRead' ? `received[${number} % received.length]` : ''});`,
};
