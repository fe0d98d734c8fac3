import { decodeMessageIdText, type LedgerId, type Position, positionOf } from '@daybook/proto';
import { topicErrors } from '../contract/errors.js';
import type { CreditPool, InitialPosition } from '../contract/topic.js';
import { type CloseCode, closeCodes } from '../front-end/close-codes.js';
import { caughtUpAnswer, endOfTopicAnswer, placeIn, seekAnswer, startAnswer, startHead } from './answer-frames.js';
import type { SessionParts } from './attach-session.js';
import { type Command, scanAcknowledgement } from './command-frame.js';
import { ConsumerSocket, type ConsumerSocketOptions } from './consumer-socket.js';
import { isMessage, messageIdsIn } from './delivered-frame.js';
import { type Attachable, JoinedSocket, type JoinedSocketOptions, type RemoteRequest } from './joined-socket.js';
import type { Link } from './link.js';
import { startOf, startText } from './session-request.js';
import { holds, type TooLargeMessage } from './session-socket.js';

/** Commands for topics that are moving are kept, up to so many. */
const waitingFramesMax = 10_000;
/** Of the ledgers whose messages went out: the oldest are forgotten. */
const ledgersMax = 10_000;
/** Where the id begins in a message's frame. */
const idAt = '{"messageId":"'.length;

/** Questions that are answered with yes when all topics say yes. */
const answers = { 'is-end-of-topic': endOfTopicAnswer, 'is-caught-up': caughtUpAnswer };
type Question = keyof typeof answers;
const questions = Object.keys(answers) as Question[];

export interface JoinedConsumerOptions extends JoinedSocketOptions, Omit<ConsumerSocketOptions, keyof SessionParts> {
  kind: 'consumer' | 'reader';
  /** Of partitions that do not begin where the others do. */
  partitionStarts?: ReadonlyMap<number, InitialPosition> | undefined;
}

/** Permits of a client in pull mode. */
class Pool implements CreditPool {
  available = 0;

  take(count: number): void {
    this.available -= count;
  }

  add(count: number): void {
    this.available = Math.min(this.available + count, Number.MAX_SAFE_INTEGER);
  }
}

/** A consumer's or reader's socket on several topics. A message's ledger says which of them it is from, so that acknowledgements find their way. */
export class JoinedConsumer extends JoinedSocket {
  protected readonly needsEveryTopic = false;
  readonly #options: JoinedConsumerOptions;
  readonly #pool: Pool | undefined;
  /** For frames that concern no topic. */
  readonly #itself: ConsumerSocket;
  /** The topics' names by the ledgers of messages that went out. */
  readonly #topics = new Map<LedgerId, string>();
  /** How the ids of a link's last ledger begin: whatever begins so is of that ledger. */
  readonly #idStarts = new WeakMap<Link, string>();
  /** Of each reader's topic that another broker serves, the id of the last message, or where it began. */
  readonly #last = new WeakMap<Link, string>();
  readonly #waiting = new Map<string, Buffer[]>();
  #waitingCount = 0;
  /** Who has not answered yet, and how often the client has asked meanwhile. */
  readonly #asked = new Map<Question, { readonly links: Set<Link>; isYes: boolean; count: number }>();
  /** Topics that have not answered yet, for each seek. */
  readonly #seeks: Set<Link>[] = [];
  /** Where each topic began, until all have said it and the client was told. */
  #starts: Map<string, string> | undefined;
  /** With which topic the next permits begin, so that each gets its turn. */
  #firstIndex = 0;

  constructor(options: JoinedConsumerOptions) {
    super(options);
    this.#options = options;
    this.#pool = options.subscribe.flow.kind === 'credit' ? new Pool() : undefined;
    this.#itself = new ConsumerSocket(options);
    this.#starts = options.isStartTold ? new Map() : undefined;
  }

  get isReady(): boolean {
    if (this.#waitingCount < waitingFramesMax) return true;
    this.session.hold(holds.topic);
    return false;
  }

  message(data: Buffer): void {
    const acknowledged = scanAcknowledgement(data);
    if (acknowledged !== undefined) this.#pass(data, this.#linksOf([acknowledged], data));
    else this.#obey(this.#options.readCommand(data), data);
  }

  binaryMessage(): void {
    this.#itself.binaryMessage();
  }

  tooLargeMessage(message: TooLargeMessage): void {
    this.#itself.tooLargeMessage(message);
  }

  sent(link: Link, octets: string, isBinary: boolean): void {
    const frame = { octets, isBinary };
    if (octets === seekAnswer) {
      this.#sought(link);
      return;
    }
    if (!isMessage(frame)) {
      if (octets.startsWith(startHead)) {
        this.#began(link, placeIn(octets));
        return;
      }
      const question = questions.find((one) => octets === answers[one](true) || octets === answers[one](false));
      if (question !== undefined) this.#answered(question, link, octets === answers[question](true));
      return;
    }
    const idStart = this.#idStarts.get(link);
    if (idStart === undefined || isBinary || !octets.startsWith(idStart, idAt)) this.#learn(link, messageIdsIn(frame));
    if (this.#options.kind === 'reader' && !(link.handler instanceof ConsumerSocket)) this.#last.set(link, messageIdsIn(frame).at(-1) as string);
    if (isBinary) this.session.sendBinary(octets);
    else this.session.send(octets);
  }

  heldChanged(link: Link): void {
    const frames = this.#waiting.get(link.topic.full);
    if (link.isHeld || frames === undefined) return;
    this.#waiting.delete(link.topic.full);
    this.#waitingCount -= frames.length;
    for (const frame of frames) this.#pass(frame, [link]);
    this.session.release(holds.topic);
  }

  override lost(link: Link, code: CloseCode, reason: string): void {
    for (const question of questions) this.#answered(question, link, false);
    if (this.#seeks.some((links) => links.has(link))) this.session.close(code, `seek failed: ${reason}`);
    else super.lost(link, code, reason);
  }

  protected handlerOf(link: Link, start: InitialPosition | undefined): Attachable {
    const { subscribe } = this.#options;
    const flow = this.#pool === undefined ? ({ kind: 'window', size: this.#windowSize } as const) : ({ kind: 'credit', pool: this.#pool } as const);
    return new ConsumerSocket({
      ...this.#options,
      session: link,
      topic: link.topic,
      subscribe: { ...subscribe, flow, initial: start ?? this.#givenStart(link) ?? subscribe.initial },
    });
  }

  protected requestOf(link: Link, start: InitialPosition | undefined): RemoteRequest {
    const { kind, query, subscribe } = this.#options;
    const given = new Map(query);
    // They named several topics, and may have been left to us.
    for (const name of ['topics', 'topicsPattern']) given.delete(name);
    if (this.#pool === undefined) given.set('receiverQueueSize', String(this.#windowSize));
    if (subscribe.consumerName !== undefined) given.set('consumerName', subscribe.consumerName);
    if (subscribe.deadLetters !== undefined) given.set('deadLetterTopic', subscribe.deadLetters.topic.full);
    const place = start ?? this.#givenStart(link) ?? subscribe.initial;
    if (kind === 'reader' || start !== undefined) given.set(...startParameter(kind, place, link));
    if (kind === 'reader') given.set('tellStart', 'true');
    return { kind, query: Object.fromEntries(given), pool: this.#pool, ...(kind === 'reader' ? {} : { subscription: subscribe.subscription }) };
  }

  protected resumeAt(lost: Link): InitialPosition | undefined {
    const { subscribe } = this.#options;
    if (subscribe.isDurable) return undefined;
    if (lost.handler instanceof ConsumerSocket) return lost.handler.resumeAt;
    const last = this.#last.get(lost);
    if (last !== undefined) return startOf(last);
    // What was "the end" when it began is known to nobody any more.
    if (subscribe.initial === 'latest') throw topicErrors.UNAVAILABLE(lost.topic.full, 'the broker that served it is unavailable');
    return undefined;
  }

  #began(link: Link, place: string): void {
    this.#last.set(link, place);
    const starts = this.#starts;
    // One whose topic has moved begins later.
    if (starts === undefined || starts.has(link.topic.full)) return;
    starts.set(link.topic.full, place);
    if (starts.size < this.links.size) return;
    this.#starts = undefined;
    // Of a partition that comes later the client wants all.
    this.session.send(startAnswer(['earliest', ...[...starts.values()].filter((one) => one !== 'earliest')].join(',')));
  }

  #givenStart({ topic }: Link): InitialPosition | undefined {
    return this.#options.partitionStarts?.get(topic.partition ?? -1);
  }

  /** Each topic has its share, so that a busy one leaves room for the others; a message at least. */
  get #windowSize(): number {
    const { flow } = this.#options.subscribe;
    return flow.kind === 'window' ? Math.max(1, Math.floor(flow.size / Math.max(1, this.links.size))) : 1;
  }

  #obey(command: Command, data: Buffer): void {
    const all = () => [...this.links.values()];
    switch (command.kind) {
      case 'malformed':
        this.session.close(command.code, command.reason);
        break;
      case 'permit':
        this.#permit(command.count);
        break;
      case 'is-end-of-topic':
      case 'is-caught-up': {
        const asked = this.#asked.get(command.kind);
        if (asked !== undefined) asked.count++;
        else {
          this.#asked.set(command.kind, { links: new Set(all()), isYes: true, count: 1 });
          this.#pass(data, all());
        }
        break;
      }
      case 'unsubscribe':
        this.#pass(data, all());
        break;
      case 'seek':
        if (typeof command.to === 'string' || 'publishTimeMs' in command.to) this.#seekOn(all(), data);
        else this.#seek(command.to.position, data);
        break;
      case 'nothing':
        break;
      default:
        this.#pass(data, this.#linksOf(command.ids, data));
    }
  }

  /** Those that the messages are from. An id that did not go out here goes to all: where it is none, nothing happens. */
  #linksOf(positions: readonly Position[], data: Buffer): Iterable<Link> {
    // There all messages have one id, but for the partition.
    if (this.options.topic.domain === 'non-persistent') return this.#linksOfPartition(data).slice(0, 1);
    const links = new Set<Link>();
    for (const { ledgerId } of positions) {
      const link = this.links.get(this.#topics.get(ledgerId) ?? '');
      if (link === undefined) return this.links.values();
      links.add(link);
    }
    return links;
  }

  /** Of a message that did not go out here its id says the partition, which is enough for the partitions of one topic. */
  #seek(position: Position, data: Buffer): void {
    const known = this.links.get(this.#topics.get(position.ledgerId) ?? '');
    const found = known === undefined ? this.#linksOfPartition(data) : [known];
    if (found.length === 1) this.#seekOn(found, data);
    else this.session.close(closeCodes.commandFailed, 'seek failed: the message id does not identify its topic: seek to a time, or on one topic');
  }

  #seekOn(links: readonly Link[], data: Buffer): void {
    this.#seeks.push(new Set(links));
    this.#pass(data, links);
    this.#answerSeeks();
  }

  #sought(link: Link): void {
    this.#seeks.find((links) => links.has(link))?.delete(link);
    this.#answerSeeks();
  }

  /** When all of its topics have answered. */
  #answerSeeks(): void {
    while (this.#seeks[0]?.size === 0) {
      this.#seeks.shift();
      this.session.send(seekAnswer);
    }
  }

  #linksOfPartition(data: Buffer): Link[] {
    const partition = partitionIn(data);
    return [...this.links.values()].filter(({ topic }) => (topic.partition ?? -1) === partition);
  }

  #permit(count: number): void {
    if (this.#pool === undefined || count === 0) return;
    this.#pool.add(count);
    const links = [...this.links.values()];
    this.#firstIndex = (this.#firstIndex + 1) % Math.max(1, links.length);
    for (const link of [...links.slice(this.#firstIndex), ...links.slice(0, this.#firstIndex)]) link.handler?.writable();
  }

  #pass(data: Buffer, links: Iterable<Link>): void {
    for (const link of links) {
      if (!link.isHeld) {
        link.handler?.message(data);
        continue;
      }
      const frames = this.#waiting.get(link.topic.full);
      // The buffer is the reader's.
      if (frames === undefined) this.#waiting.set(link.topic.full, [Buffer.from(data)]);
      else frames.push(Buffer.from(data));
      this.#waitingCount++;
    }
  }

  /** The client is told when all have answered: the end of all is the end. */
  #answered(question: Question, link: Link, isYes: boolean): void {
    const asked = this.#asked.get(question);
    if (asked === undefined || !asked.links.delete(link)) return;
    asked.isYes &&= isYes;
    if (asked.links.size > 0) return;
    this.#asked.delete(question);
    for (let i = 0; i < asked.count; i++) this.session.send(answers[question](asked.isYes));
  }

  #learn(link: Link, ids: readonly string[]): void {
    let idStart = '';
    for (const id of ids) {
      if (idStart !== '' && id.startsWith(idStart)) continue;
      const { ledgerId } = positionOfId(id);
      // The ledger has a byte before it and one behind it; the letters that these fill say which one it is.
      const bytes = 2 + Math.max(1, Math.ceil(Math.log2(ledgerId + 1) / 7));
      idStart = id.slice(0, Math.floor((bytes * 8) / 6));
      this.#topics.delete(ledgerId);
      this.#topics.set(ledgerId, link.topic.full);
      const [oldest] = this.#topics.keys();
      if (this.#topics.size > ledgersMax && oldest !== undefined) this.#topics.delete(oldest);
    }
    this.#idStarts.set(link, idStart);
  }
}

/** Of the first message that a command names; undefined when that cannot be told. */
function partitionIn(command: Buffer): number | undefined {
  try {
    const { messageId, messageIds } = JSON.parse(command.toString('utf8')) as { messageId?: unknown; messageIds?: unknown[] };
    return decodeMessageIdText(String(messageId ?? messageIds?.[0])).partition;
  } catch {
    return undefined;
  }
}

function positionOfId(id = ''): Position {
  return positionOf(decodeMessageIdText(id)) as Position;
}

function startParameter(kind: 'consumer' | 'reader', start: InitialPosition, { topic }: Link): [string, string] {
  if (kind === 'consumer') {
    if (typeof start === 'object') throw topicErrors.UNAVAILABLE(topic.full, 'it is served by another broker now');
    return ['subscriptionInitialPosition', start === 'earliest' ? 'Earliest' : 'Latest'];
  }
  return ['messageId', startText(start, topic)];
}
