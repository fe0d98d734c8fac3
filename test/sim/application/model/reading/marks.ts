import type { World } from '../../world.ts';
import type { Sent, Topic } from '../topics.ts';
import { Logs } from './log.ts';
import type { Session } from './sessions.ts';

/** A call of `markRead` or `markAllRead`. */
export interface Mark {
  readonly session: Session;
  readonly begunMs: number;
  confirmedMs: number;
  /** Whether it applies to the message: for certain once it is confirmed, or perhaps. */
  covers(sent: Sent): boolean;
  mayCover(sent: Sent): boolean;
}

/** A service has marks too, under the name of its role. */
function mayBe(session: Session, other: Session): boolean {
  const namesOf = ({ users, user }: Session): (string | undefined)[] => [...users, user];
  return session.tenant === other.tenant && namesOf(session).some((name) => namesOf(other).includes(name));
}

/** What the devices of each user have marked as read. */
export class Marks {
  readonly #world: World;
  readonly #marks: Mark[] = [];
  readonly #openings: { readonly session: Session; readonly topic: Topic; readonly atMs: number }[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** From now on, the user's unread notifications are kept. */
  opened(session: Session, topic: Topic): void {
    this.#openings.push({ session, topic, atMs: this.#world.nowMs });
  }

  add(mark: Mark): void {
    this.#marks.push(mark);
  }

  /** A call may still take effect. */
  get hasOpenCalls(): boolean {
    return this.#marks.some(({ confirmedMs }) => confirmedMs > this.#world.nowMs - 1000);
  }

  wasRead(session: Session, sent: Sent, byMs: number): boolean {
    return this.#marks.some((mark) => mark.confirmedMs <= byMs && mark.session.hasOneUser && mayBe(mark.session, session) && mark.covers(sent));
  }

  /** What has expired or was deleted counts as read. */
  mayBeRead(session: Session, topic: Topic, sent: Sent): boolean {
    const isKept = this.#openings.some(
      (one) => one.topic === topic && one.atMs < sent.begunMs && mayBe(one.session, session) && one.session.hasOneUser,
    );
    const mayBeGone = isKept && topic.deletionsMs.length === 0 && session.mustShow(sent.key, 0) ? topic.mayBeDiscarded(sent) : topic.mayBeGone(sent);
    return mayBeGone || this.#marks.some((mark) => mayBe(mark.session, session) && mark.mayCover(sent));
  }

  /** Whether a message that counts as read was sent well after every call that may have marked it. */
  isMarkedUnseen(session: Session, topic: Topic, sent: Sent): boolean {
    const marks = this.#marks.filter((mark) => mayBe(mark.session, session) && mark.mayCover(sent));
    return !topic.mayBeGone(sent) && marks.length > 0 && marks.every(({ begunMs }) => begunMs + 1000 < (sent.dueMs ?? sent.begunMs));
  }

  /** The least and the most that a count, which began then, may give. */
  unreadRange(session: Session, topic: Topic, isSelected: (sent: Sent) => boolean, begunMs: number): [number, number] {
    const logs = this.#world.part(Logs);
    const selected = topic.sent.filter((sent) => sent.outcome !== 'refused' && isSelected(sent));
    const least = selected.filter(
      (sent) => logs.dueByMs(sent) < begunMs && session.mustShow(sent.key, begunMs) && !this.mayBeRead(session, topic, sent),
    );
    const most = selected.filter(
      (sent) => (sent.dueMs ?? 0) <= this.#world.nowMs + 1 && session.mayCount(sent.key, begunMs) && !this.wasRead(session, sent, begunMs),
    );
    return [Math.min(1000, least.length), Math.min(1000, most.length)];
  }
}
