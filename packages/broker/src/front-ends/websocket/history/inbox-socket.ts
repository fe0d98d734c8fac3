import type { Watch } from '@daybook/metadata';
import { messageIdForms } from '@daybook/proto/browser';
import { inOneSlice } from '@daybook/runtime/internal';
import type { TopicRef } from '../../../common/contract/calls.ts';
import { topicErrors } from '../../../common/contract/errors.ts';
import { type InboxSelection, inboxLimits } from '../../../common/contract/history.ts';
import { permissionOf } from '../../../common/contract/users.ts';
import { numberOf, StoredTopic } from '../../routing/history/stored-topic.ts';
import type { Opening } from '../../routing/routes.ts';
import { closeCodes } from '../../shared/close-codes.ts';
import { Refused } from '../../shared/error-mapping.ts';
import { type ClientMessageId, cursorText, parseMessageId } from '../../shared/message-id-text.ts';
import type { ConsumerSocket } from '../consumer-socket.ts';
import { membersOf } from '../renewal-frame.ts';
import { Responder } from '../responder.ts';
import type { SessionParts } from '../session-parts.ts';
import type { SessionHandler } from '../session-socket.ts';
import { ClientClock } from './client-clock.ts';
import { PartitionMarks, type PartitionMarksParts } from './partition-marks.ts';

const commandBytesMax = 4096;

export interface InboxParts extends SessionParts {
  readonly subscription: string;
  readonly filter: string | undefined;
  readonly query: ReadonlyMap<string, string>;
  /** It has no permits. It creates the subscription on every partition, gives it the token's filter, and keeps it from expiring. */
  readonly consumer: ConsumerSocket;
}

/** One device's view of the read marks, which are the acknowledgements of its user's subscription: docs/internals/history.md. */
export class InboxSocket implements SessionHandler {
  readonly isReady = true;
  readonly #parts: InboxParts;
  readonly #responder: Responder;
  readonly #clientClock: ClientClock;
  readonly #inbox: InboxSelection & { readonly inboxId: string };
  /** The client understands `change` frames. */
  readonly #takesChanges: boolean;
  readonly #partitions = new Map<number, PartitionMarks>();
  #layoutWatch: Watch | undefined;
  #isStarted = false;
  /** The client lacks changes, and needs all marks. */
  #isBehind = true;
  #isClosed = false;

  constructor(parts: InboxParts) {
    const { clock, random, subscription, filter, query } = parts;
    this.#parts = parts;
    this.#responder = new Responder(parts);
    this.#inbox = { subscription, filter, inboxId: `${random.u32()}.${random.u32()}.${random.u32()}` };
    this.#takesChanges = query.get('changes') === 'true';
    this.#clientClock = new ClientClock(clock);
    this.#clientClock.observe(Number(query.get('sentAt')));
  }

  async open(how: Opening): Promise<string | undefined> {
    const { broker, consumer, topic, session } = this.#parts;
    // A topic with too many partitions is refused before it gets the subscription.
    await this.#storedTopic();
    const elsewhere = await consumer.open(how);
    if (elsewhere !== undefined) return elsewhere;
    const refresh = (): void => {
      this.#refresh().catch((error: Error) => session.close(closeCodes.serviceRestart, `the read marks cannot be read: ${error.message}`));
    };
    if (topic.partition === undefined) this.#layoutWatch = broker.partitionedTopics.watch(topic, refresh);
    refresh();
    return undefined;
  }

  message(data: Buffer): void {
    this.#respondTo(data.length > commandBytesMax ? {} : membersOf(data));
  }

  binaryMessage(): void {
    this.#respondTo({});
  }

  tooLargeMessage(): void {
    this.#respondTo({});
  }

  writable(): void {
    if (this.#isStarted && this.#isBehind) this.#sendAll();
  }

  closed(): void {
    this.#isClosed = true;
    this.#layoutWatch?.stop();
    for (const marks of this.#partitions.values()) marks.close();
    this.#parts.consumer.closed();
  }

  /** Null if a partition cannot tell. */
  get #count(): number | null {
    const counts = Array.from(this.#partitions.values(), ({ count }) => count);
    const sum = counts.reduce<number>((total, count) => total + (count ?? 0), 0);
    return sum < inboxLimits.unread && counts.includes(null) ? null : Math.min(sum, inboxLimits.unread);
  }

  /** A mark is still made after its page has closed, but not after its user was revoked. */
  #storedTopic({ isMarking = false } = {}): Promise<StoredTopic> {
    const { broker, session, topic } = this.#parts;
    const context = {
      broker,
      // A renewal replaces the token.
      get caller() {
        return session.caller;
      },
      isOver: () => isMarking && session.isDismissed === true,
    };
    return StoredTopic.of(context, topic);
  }

  /** Brings the list of partitions up to date, and the marks of those that may have this message, or of all. */
  async #refresh(id?: ClientMessageId): Promise<void> {
    const { clock } = this.#parts;
    const topic = await this.#storedTopic();
    if (this.#isClosed) return;
    const present = new Set(topic.parts.map(numberOf));
    for (const [partition, marks] of this.#partitions) {
      if (present.has(partition)) continue;
      marks.close();
      marks.clear();
      this.#partitions.delete(partition);
    }
    for (const ref of topic.parts.filter((part) => !this.#partitions.has(numberOf(part))))
      this.#partitions.set(numberOf(ref), new PartitionMarks({ clock, topic, ref, inbox: this.#inbox, changed: this.#changed }));
    const stale = [...this.#partitions.values()].filter(({ ref, to }) => to === undefined || mayHave(ref, id));
    await topic.each(stale, (marks) => marks.refresh());
    if (this.#isStarted) return;
    this.#isStarted = true;
    this.#sendAll();
  }

  /** A client that does not read gets one frame for all changes. */
  readonly #changed: PartitionMarksParts['changed'] = (marks, unread, removed) => {
    const { session } = this.#parts;
    if (!this.#isStarted) return;
    if (this.#takesChanges && !this.#isBehind && session.isWritable) {
      session.send(JSON.stringify({ change: { ...this.#describe([marks], unread), removed } }));
    } else if (unread.length + removed.length > 0) {
      this.#isBehind = true;
      if (session.isWritable) this.#sendAll();
    }
  };

  #sendAll(): void {
    const { session, topic } = this.#parts;
    const { user } = session.caller;
    const tokenFilter = user && permissionOf(user, topic, 'consume')?.filter;
    const marks = { ...this.#describe([...this.#partitions.values()]), tokenFilter, isChanged: this.#isBehind };
    this.#isBehind = false;
    session.send(JSON.stringify({ marks }));
  }

  /** The members that `marks` and `change` share, for these unread messages or all. */
  #describe(partitions: readonly PartitionMarks[], among?: readonly string[]): object {
    const nowMs = this.#parts.clock.monoMs();
    const unread: string[] = [];
    const delayed: Record<string, number> = {};
    for (const marks of partitions)
      for (const id of among ?? marks.unread.keys()) {
        const dueMs = marks.unread.get(id);
        unread.push(id);
        if (dueMs !== undefined) delayed[id] = Math.max(1, Math.ceil(dueMs - nowMs));
      }
    const cursorsAt = (edge: 'from' | 'to'): string =>
      partitions.flatMap(({ [edge]: cursor, ref }) => (cursor === undefined ? [] : cursorText(cursor, numberOf(ref)))).join(',');
    return { from: cursorsAt('from'), to: cursorsAt('to'), unread, delayed, count: this.#count };
  }

  /** The marks precede each response. */
  #respondTo({ type, messageId, context, sentAt, calledAt }: Record<string, unknown>): void {
    this.#clientClock.observe(sentAt);
    const calledMs = this.#clientClock.ownTime(calledAt);
    void this.#responder.run(typeof context === 'object' ? undefined : context, async () => {
      const id = type === 'markRead' ? idIn(messageId) : undefined;
      if (type === 'markRead' || type === 'markAllRead') await this.#mark(id, calledMs);
      else if (type !== 'unread')
        throw new Refused(400, `A command must be a JSON object of at most ${commandBytesMax} bytes whose type is markRead, markAllRead or unread`);
      await this.#refresh(id);
      const { clock, broker, session, topic } = this.#parts;
      if (this.#isBehind || !this.#takesChanges)
        await inOneSlice(clock, broker.accounts.of(session.caller, topic.tenant).owner, () => this.#sendAll());
      const unread = this.#count;
      if (unread === null && type === 'unread')
        throw new Refused(409, `An inbox cannot count beyond ${inboxLimits.delayed} notifications that are not due yet`);
      return { unread };
    });
  }

  async #mark(id: ClientMessageId | undefined, calledMs: number): Promise<void> {
    const { clock, broker, session } = this.#parts;
    const topic = await this.#storedTopic({ isMarking: true });
    const request = {
      ...this.#inbox,
      id,
      // The call may have to wait for a topic that moves.
      get ageMs() {
        return clock.monoMs() - calledMs;
      },
    };
    const parts = topic.parts.filter((part) => mayHave(part, id));
    const markParts = (): Promise<void> => topic.each(parts, (part) => topic.call(part, 'markRead', request));
    try {
      // A user's marks wait here and not at the owners, which do not learn of a revocation.
      await (broker.accounts.ofUser(session.caller)?.inQueue('marks', markParts) ?? markParts());
    } catch (error) {
      // The consumer is about to create it in a new partition.
      throw topicErrors.SUBSCRIPTION_NOT_FOUND.is(error) ? new Refused(503, error.message) : error;
    }
  }
}

function mayHave(part: TopicRef, id: ClientMessageId | undefined): boolean {
  return (id?.partition ?? numberOf(part)) === numberOf(part);
}

function idIn(text: unknown): ClientMessageId {
  const id = typeof text === 'string' ? parseMessageId(text) : undefined;
  if (id?.kind !== 'position' || id.position.written?.isGap) throw new Refused(400, `messageId must be ${messageIdForms}`);
  return id.position;
}
