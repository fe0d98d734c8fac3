import type { Watch } from '@daybook/metadata';
import { partitionedTopicOf } from '@daybook/proto';
import { messageIdForms } from '@daybook/proto/browser';
import { watchInbox } from '../../../admin/scan/open-inboxes.js';
import { topicErrors } from '../../../common/contract/errors.js';
import { historyLimits } from '../../../common/contract/history.js';
import { cursorsText } from '../../routing/history/history-page.js';
import { HistoryWalk } from '../../routing/history/history-walk.js';
import { numberOf, type RequestContext, StoredTopic } from '../../routing/history/stored-topic.js';
import type { Opening } from '../../routing/routes.js';
import { closeCodes } from '../../shared/close-codes.js';
import { Refused } from '../../shared/error-mapping.js';
import { type ClientMessageId, idText, parseMessageId } from '../../shared/message-id-text.js';
import type { ConsumerSocket } from '../consumer-socket.js';
import { membersOf } from '../renewal-frame.js';
import { Responder } from '../responder.js';
import type { SessionParts } from '../session-parts.js';
import type { SessionHandler } from '../session-socket.js';

const commandBytesMax = 4096;
/** How the other brokers are told of a change. */
const telling = { timeoutMs: 3000, attemptsMax: 5, pauseMs: 1000 };

export interface InboxParts extends SessionParts {
  readonly subscription: string;
  readonly filter: string | undefined;
  /** It has no permits. It creates the subscription on every partition, gives it the token's filter, and keeps it from expiring. */
  readonly consumer: ConsumerSocket;
}

/** One device's view of the read marks, which are the acknowledgements of its user's subscription: docs/internals/history.md. */
export class InboxSocket implements SessionHandler {
  readonly isReady = true;
  readonly #parts: InboxParts;
  readonly #asker: RequestContext;
  readonly #responder: Responder;
  readonly #name: { readonly topic: string; readonly subscription: string };
  readonly #sendMarks = coalesced(() => this.#readAndSend());
  readonly #tellDevices = coalesced(() => this.#tell());
  #watch: Watch | undefined;
  #isChanged = false;

  constructor(parts: InboxParts) {
    const { broker, session, topic, subscription } = parts;
    this.#parts = parts;
    this.#asker = { broker, caller: session.caller, isOver: () => session.isEnded };
    this.#responder = new Responder(parts);
    this.#name = { topic: partitionedTopicOf(topic).full, subscription };
  }

  async open(how: Opening): Promise<string | undefined> {
    const { broker, consumer } = this.#parts;
    const elsewhere = await consumer.open(how);
    if (elsewhere !== undefined) return elsewhere;
    this.#watch = watchInbox(broker, this.#name, () => this.#changed());
    this.#changed();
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
    if (this.#isChanged) this.#changed();
  }

  closed(): void {
    this.#watch?.stop();
    this.#parts.consumer.closed();
  }

  /** A client that does not read gets one frame for all changes. */
  #changed(): void {
    const { session } = this.#parts;
    this.#isChanged = true;
    if (session.isWritable)
      this.#sendMarks().catch((error: Error) => session.close(closeCodes.serviceRestart, `the read marks cannot be read: ${error.message}`));
  }

  /** The marks precede each response. */
  #respondTo({ type, messageId, context }: Record<string, unknown>): void {
    void this.#responder.run(typeof context === 'object' ? undefined : context, async () => {
      if (type === 'markRead' || type === 'markAllRead') await this.#mark(type === 'markRead' ? idIn(messageId) : undefined);
      else if (type !== 'unread')
        throw new Refused(400, `A command must be a JSON object of at most ${commandBytesMax} bytes whose type is markRead, markAllRead or unread`);
      return { unread: await this.#sendMarks() };
    });
  }

  async #mark(id: ClientMessageId | undefined): Promise<void> {
    const { subscription, filter, topic: name } = this.#parts;
    const topic = await StoredTopic.of(this.#asker, name);
    const parts = topic.parts.filter((part) => (id?.partition ?? numberOf(part)) === numberOf(part));
    try {
      await topic.each(parts, (part) => topic.call(part, 'markRead', { subscription, id, filter }));
    } catch (error) {
      // The consumer is about to create it in a new partition.
      throw topicErrors.SUBSCRIPTION_NOT_FOUND.is(error) ? new Refused(503, error.message) : error;
    } finally {
      this.#isChanged = true;
      void this.#tellDevices();
    }
  }

  /** Resolves with the number of unread messages. */
  async #readAndSend(): Promise<number> {
    const { session, subscription, filter, topic } = this.#parts;
    const isChanged = this.#isChanged;
    this.#isChanged = false;
    const walk = new HistoryWalk(await StoredTopic.of(this.#asker, topic), { filter, unreadIn: subscription });
    const unread = (await walk.take(historyLimits.messages)).map(({ id, partition }) => idText(id, partition));
    session.send(JSON.stringify({ marks: { from: cursorsText(walk.cursors), to: cursorsText(walk.ends), unread, isChanged } }));
    return unread.length;
  }

  async #tell(): Promise<void> {
    const { broker, clock } = this.#parts;
    const { timeoutMs, attemptsMax, pauseMs } = telling;
    const attempt = async (number: number, among?: readonly string[]): Promise<void> => {
      const brokerIds = (await broker.liveBrokers()).filter((id) => among?.includes(id) !== false);
      const outcomes = await broker.cluster.everywhere({}, { brokerIds, timeoutMs }).call('marksChanged', this.#name);
      const failed = outcomes.flatMap((outcome) => ('error' in outcome ? outcome.brokerId : []));
      if (failed.length > 0 && number < attemptsMax) clock.after(pauseMs, () => void attempt(number + 1, failed).catch(() => {}));
    };
    // A device that is not told catches up with its next command or connection.
    await attempt(1).catch(() => {});
  }
}

function idIn(text: unknown): ClientMessageId {
  const id = typeof text === 'string' ? parseMessageId(text) : undefined;
  if (id?.kind !== 'position' || id.position.written?.isGap) throw new Refused(400, `messageId must be ${messageIdForms}`);
  return id.position;
}

/** Each call gets the result of a run that begins after it. Calls share a run while another one is in progress. */
function coalesced<T>(run: () => Promise<T>): () => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  let next: Promise<T> | undefined;
  return () => {
    next ??= last.then(() => {
      next = undefined;
      return run();
    });
    last = next.catch(() => {});
    return next;
  };
}
