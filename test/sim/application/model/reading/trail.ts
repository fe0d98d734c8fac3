import { type Check, defineCheck } from '../../checks.ts';
import type { World } from '../../world.ts';
import type { Sent, Topic } from '../topics.ts';
import { matches } from './filters.ts';
import { Logs } from './log.ts';
import { aftermathMs, type Notice, type Session } from './sessions.ts';
import type { Start } from './starts.ts';

const isGenuine = defineCheck('reader-message', 'client.md', 'A message also has `id`, `topic`, `key`, `properties` and `publishTime`.');
const isSelected = defineCheck('reader-filter', 'client.md', 'The option `filter` selects messages of a persistent topic in the broker.');
const isPermitted = defineCheck('wrong-user', 'browser.md', 'The user receives only what matches this filter, and any filter of its own.');

const isPrompt = defineCheck('reader-late', 'client.md', 'Later messages pass it, and readers get it at once.');
export const endsLast: Check = defineCheck('reader-ends', 'client.md', 'The loop ends after the last message of a terminated topic.');

/** What the library and server-sent events have in common. */
export interface Shown {
  readonly id: string;
  readonly text: string;
  readonly key: string | undefined;
  readonly properties: Readonly<Record<string, string>>;
}

export interface Seen {
  readonly sent: Sent;
  readonly id: string;
  readonly atMs: number;
}

/** The part of a trail that one handle has read. */
export interface Leg {
  readonly session: Session;
  /** As in the connection events. */
  readonly of: string;
  readonly fromMs: number;
  untilMs: number;
}

/** The messages that one view of an application has shown, through all of its reconnects and saved positions. */
export class Trail {
  readonly name: string;
  readonly topic: Topic;
  readonly filter: string | undefined;
  readonly openedMs: number;
  readonly seen: Seen[] = [];
  readonly legs: Leg[] = [];
  start: Start;
  /** The start was chosen by then. */
  readyMs: number = Number.POSITIVE_INFINITY;
  /** It has to have everything that was stored by then. */
  completeMs: number = -1;
  /** What was sent by then may have been deleted before the trail ended. */
  goneUntilMs: number | undefined;
  /** A circumstance that its failures mention. */
  remark: string = '';
  /** History owes no notice of deleted messages. */
  isLive: boolean = true;
  /** An inbox shows a delayed message when it is due, out of its order. */
  holdsDelayed: boolean = false;
  readonly #world: World;

  constructor(world: World, name: string, topic: Topic, start: Start, filter: string | undefined) {
    this.#world = world;
    this.name = name;
    this.topic = topic;
    this.start = start;
    this.filter = filter;
    this.openedMs = world.nowMs;
  }

  begin(session: Session, of: string): Leg {
    const leg = { session, of, fromMs: this.#world.nowMs, untilMs: Number.POSITIVE_INFINITY };
    this.legs.push(leg);
    this.goneUntilMs = undefined;
    return leg;
  }

  end(leg: Leg): void {
    leg.untilMs = Math.min(leg.untilMs, this.#world.nowMs);
    this.goneUntilMs = Math.max(this.topic.trimmedUntilMs, this.topic.discardedUntilMs);
  }

  ready(atMs: number = this.#world.nowMs): void {
    this.readyMs = Math.min(this.readyMs, atMs);
  }

  /** Its handle says that no more messages will come. */
  reachEnd(): void {
    this.#world.check(endsLast, this.topic.terminatedMs !== undefined, () => `${this.name} has ended, though its topic goes on`);
    this.completeMs = this.#world.nowMs;
  }

  /** The handles of one client on one topic have the same name, so an event may be another one's. */
  notices(kind: Notice['kind']): Notice[] {
    return this.legs.flatMap(({ session, of, fromMs, untilMs }) =>
      session.notices.filter((one) => one.kind === kind && one.of === of && one.atMs >= fromMs && one.atMs <= untilMs),
    );
  }

  isHeld(sent: Sent): boolean {
    return this.holdsDelayed && sent.dueMs !== undefined;
  }

  mayBeGone(sent: Sent): boolean {
    return this.goneUntilMs === undefined ? this.topic.mayBeGone(sent) : sent.begunMs <= this.goneUntilMs;
  }

  /** Whether the message passes the filter, and that of every token. */
  selects(sent: Sent): boolean {
    return matches(this.filter, sent) && this.legs.every(({ session }) => session.mustShow(sent.key, Math.max(this.openedMs, sent.begunMs)));
  }

  maySelect(sent: Sent): boolean {
    return matches(this.filter, sent) && this.legs.some(({ session }) => session.mayCount(sent.key, this.openedMs));
  }

  /** `isEager` says that the program takes each message at once. */
  show(leg: Leg, message: Shown, isEager: boolean): void {
    const world = this.#world;
    const seen = this.inspect(leg, message);
    if (seen === undefined) return;
    this.seen.push(seen);
    const sinceMs = Math.max(
      leg.fromMs,
      this.readyMs,
      this.isHeld(seen.sent) ? world.part(Logs).dueByMs(seen.sent) : world.part(Logs).storedMs(seen.sent),
    );
    const isPlain = isEager && world.isCalm(sinceMs - aftermathMs) && leg.session.hasSameRights && !leg.session.mayBeRefused(0);
    const waitedMs = Math.round(world.nowMs - sinceMs);
    world.check(isPrompt, !isPlain || waitedMs < 10_000, () => `${this.name} got ${seen.sent.name} ${waitedMs} ms late, without a fault`);
  }

  /** Checks what can be said of one message by itself. */
  inspect({ session, fromMs }: Leg, { id, text, key, properties }: Shown): Seen | undefined {
    const world = this.#world;
    const sent = this.topic.find(text);
    const got = `${this.name} on ${session.device.name} got ${text.slice(0, 12)}`;
    world.note(`${got} with key ${key} and id ${id}`);
    world.check(isGenuine, sent !== undefined && sent.outcome !== 'refused', () => `${got}, which was not stored in ${this.topic.name}`);
    if (sent === undefined) return undefined;
    const isIntact = key === sent.key && Object.entries(sent.properties).every(([name, value]) => properties[name] === value);
    world.check(isGenuine, isIntact, () => `${got} with the key ${key} and the properties ${JSON.stringify(properties)}`);
    world.check(isSelected, matches(this.filter, sent), () => `${got}, which does not match ${this.filter}`);
    const mayShow = session.mayShow(key, Math.max(fromMs, sent.begunMs));
    world.check(isPermitted, mayShow, () => `${got} with the key ${key}, which no valid token of ${session.user} allows`);
    world.part(Logs).saw(sent, id);
    return { sent, id, atMs: world.nowMs };
  }
}
