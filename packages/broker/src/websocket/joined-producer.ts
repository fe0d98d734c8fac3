import type { Random } from '@daybook/runtime';
import { type CloseCode, closeCodes } from '../front-end/close-codes.js';
import { PublishRequest } from '../front-end/entry-codec.js';
import { PartitionRouter } from '../front-end/partition-router.js';
import { errorAnswer } from './answer-frames.js';
import { JoinedLists } from './joined-lists.js';
import { type Attachable, JoinedSocket, type JoinedSocketOptions, type RemoteRequest } from './joined-socket.js';
import type { Link } from './link.js';
import { isMessageList, readBinaryList, readTextList } from './message-list.js';
import { readProducerFrame } from './producer-frame.js';
import { frameTooLarge, ProducerSocket } from './producer-socket.js';
import type { ProducerParameters } from './session-request.js';
import { holds, type TooLargeMessage } from './session-socket.js';

export interface JoinedProducerOptions extends JoinedSocketOptions {
  parameters: ProducerParameters;
  random: Random;
}

/** Of the frame being read. */
const request = new PublishRequest();
const key = Buffer.from('"key"');
const backslash = 0x5c;

/**
 * A producer's socket on all partitions of a topic. Messages with a key go where its hash says, as Pulsar's clients would send them; others to one partition, or to each in turn.
 * Answers come in publish order for each partition.
 */
export class JoinedProducer extends JoinedSocket {
  protected readonly needsEveryTopic = true;
  readonly #options: JoinedProducerOptions;
  readonly #lists = new JoinedLists((octets) => this.session.send(octets));
  readonly #router: PartitionRouter;
  /** Partitions that got the last frame. */
  #last: readonly Link[] = [];
  #heldCount = 0;

  constructor(options: JoinedProducerOptions) {
    super(options);
    this.#options = options;
    this.#router = new PartitionRouter(options.parameters, options.random, options.topics);
  }

  /** The partitions that got the last frame may be at their bound; whichever is at one holds up all, as nobody knows where the next message goes. */
  get isReady(): boolean {
    return this.#heldCount === 0 && this.#last.every(({ handler }) => handler?.isReady !== false);
  }

  message(data: Buffer): void {
    if (isMessageList(data)) {
      this.#publishList(data, true);
      return;
    }
    const link = [...this.links.values()][this.#router.route(keyIn(data), this.links.size)] as Link;
    this.#last = [link];
    link.handler?.message(data);
  }

  binaryMessage(data: Buffer): void {
    this.#publishList(data, false);
  }

  tooLargeMessage(message: TooLargeMessage): void {
    const { refusal, isList } = frameTooLarge(message, this.#options.limits);
    if (isList) this.#lists.refuse(refusal);
    else this.session.send(errorAnswer(refusal));
  }

  sent(link: Link, octets: string): void {
    if (octets.startsWith('[')) this.#lists.answered(link, octets);
    else this.session.send(octets);
  }

  #publishList(data: Buffer, isText: boolean): void {
    const nowMs = this.#options.clock.wallMs();
    const list = isText ? readTextList(data, nowMs) : readBinaryList(data, nowMs);
    if ('code' in list) {
      this.#lists.refuse(list);
      return;
    }
    const partitions = [...this.links.values()];
    const messages = list.map((message) => ('code' in message ? {} : message));
    const targets = this.#router.routeList(messages, partitions.length).map((index) => partitions[index] as Link);
    this.#last = [...new Set(targets)];
    this.#lists.publish(data, isText, targets);
  }

  heldChanged(link: Link): void {
    this.#heldCount += link.isHeld ? 1 : -1;
    if (this.#heldCount > 0) this.session.hold(holds.topic);
    else this.session.release(holds.topic);
  }

  override lost(link: Link, code: CloseCode, reason: string): void {
    if (link.isHeld) this.#heldCount--;
    // Whether what went to another broker was stored is known to nobody here: the client has to connect again, as with one topic.
    const isUncertain = code === closeCodes.serviceRestart && (!(link.handler instanceof ProducerSocket) || this.#lists.isAwaiting(link));
    if (isUncertain || code === closeCodes.topicDeleted) this.session.close(code, reason);
    else super.lost(link, code, reason);
  }

  protected handlerOf(link: Link): Attachable {
    return new ProducerSocket({ ...this.#options, session: link, topic: link.topic });
  }

  protected requestOf(): RemoteRequest {
    return { kind: 'producer', query: Object.fromEntries(this.#options.query) };
  }

  protected resumeAt(): undefined {}
}

/** Undefined: none, or a frame that is refused wherever it goes. Most frames have none, and are not read twice. */
function keyIn(data: Buffer): string | undefined {
  if (!data.includes(key) && !data.includes(backslash)) return undefined;
  return readProducerFrame(data, 0, request) === undefined ? request.partitionKey : undefined;
}
