import type { TopicName } from '@daybook/proto';
import type { Flow, InitialPosition, MessageIds, SeekTarget } from '../../common/contract/topic.js';
import { Prefetch } from '../routing/prefetch.js';
import type { ConsumerListener, Ending, PartitionConsumer, Question } from '../routing/topic-owner.js';
import { Refused } from '../shared/error-mapping.js';
import { parseMessageId, startText } from '../shared/message-id-text.js';
import { deliveryOf, type MessageFrame } from './legacy-delivery.js';
import type { LegacySession, LegacySocket } from './legacy-socket.js';

interface Request {
  /** The member that its response has. An unsubscribe has no response: the socket closes. */
  readonly member: 'seek' | 'endOfTopic' | 'caughtUp' | undefined;
  resolve(value: unknown): void;
  reject(error: Error): void;
}

/** A consumer or reader on a WebSocket to an older broker. */
export class LegacyConsumer implements PartitionConsumer, LegacySession {
  readonly #socket: LegacySocket;
  readonly #topic: TopicName;
  readonly #listener: ConsumerListener;
  readonly #prefetch: Prefetch;
  readonly #requests = new Set<Request>();
  #isClosed = false;

  constructor(socket: LegacySocket, topic: TopicName, flow: Flow, listener: ConsumerListener) {
    this.#socket = socket;
    this.#topic = topic;
    this.#listener = listener;
    this.#prefetch = new Prefetch(flow, listener, (count) => this.permit(count));
    this.#prefetch.start();
    listener.attached(this);
  }

  get hasBacklog(): boolean {
    return !this.#prefetch.isEmpty;
  }

  permit(permitMessages: number): void {
    this.#send({ type: 'permit', permitMessages });
  }

  writable(): void {
    this.#prefetch.release();
    this.#socket.resume();
  }

  acknowledge(ids: readonly MessageIds[], options?: { readonly isCumulative?: boolean }): void {
    for (const id of ids) this.#send({ type: options?.isCumulative ? 'acknowledgeCumulative' : undefined, messageId: this.#textOf(id) });
  }

  negativeAcknowledge(ids: readonly MessageIds[], delayMs?: number): void {
    for (const id of ids) this.#send({ type: 'negativeAcknowledge', messageId: this.#textOf(id), delayMs });
  }

  async seek(to: SeekTarget): Promise<undefined> {
    const target = typeof to === 'object' && 'publishTimeMs' in to ? { publishTime: to.publishTimeMs } : { messageId: startText(to, this.#topic) };
    const seeking = this.#call({ type: 'seek', ...target }, 'seek');
    // These brokers do not report when a seek takes effect. The permits of the discarded messages must follow the seek.
    this.#prefetch.discard();
    await seeking;
  }

  async query(type: Question): Promise<boolean> {
    return (await this.#call({ type }, type === 'isEndOfTopic' ? 'endOfTopic' : 'caughtUp')) === true && this.#prefetch.isEmpty;
  }

  async unsubscribe(): Promise<void> {
    await this.#call({ type: 'unsubscribe' }, undefined);
  }

  close(how?: { readonly isClean: boolean }): void {
    this.#isClosed = true;
    // The other broker reads the close frame only while its messages are being taken.
    this.#socket.resume();
    if (how?.isClean) this.#socket.close();
    else this.#socket.terminate();
  }

  received(frame: Record<string, unknown>): void {
    if (this.#isClosed) return;
    if ('messageId' in frame) this.#prefetch.add([deliveryOf(frame as unknown as MessageFrame)]);
    else if ('start' in frame) this.#listener.starting(startIn(String(frame.start)));
    else {
      const request = [...this.#requests].find(({ member }) => member !== undefined && member in frame);
      if (request !== undefined && this.#requests.delete(request)) request.resolve(frame[request.member as string]);
    }
    if ('messageId' in frame && this.#prefetch.isEmpty && !this.#listener.isWritable) this.#socket.pause();
  }

  ended(ending: Ending): void {
    for (const { member, resolve, reject } of this.#requests) {
      if (member === undefined && ending.kind === 'subscriptionDeleted') resolve(undefined);
      else reject(new Refused(503, ending.reason));
    }
    if (!this.#isClosed) this.#listener.ended(ending);
  }

  #call(command: object, member: Request['member']): Promise<unknown> {
    this.#send(command);
    return new Promise((resolve, reject) => this.#requests.add({ member, resolve, reject }));
  }

  #send(command: object): void {
    this.#socket.send(JSON.stringify(command));
  }

  #textOf(position: MessageIds): string {
    return startText({ position, isInclusive: true }, this.#topic);
  }
}

function startIn(text: string): InitialPosition {
  const id = parseMessageId(text);
  if (id.kind === 'position') return { position: id.position, isInclusive: false };
  return text === 'earliest' || id.kind === 'earliest' ? 'earliest' : 'latest';
}
