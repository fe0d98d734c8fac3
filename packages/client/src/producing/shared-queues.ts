import type { CallOptions, ProducerOptions, Schema } from '../base/types.ts';
import type { Brokers } from '../sockets/brokers.ts';
import { SendQueue } from './send-queue.ts';

export type QueueOptions = ProducerOptions & { schema?: Schema<unknown> };

/** A queue that no producer holds is closed after it has been empty for so long. */
const lingerMs = 5_000;

/** By client, then by schema. The client stands for a missing schema. */
const ofClients = new WeakMap<Brokers, WeakMap<object, Map<string, SharedQueue>>>();

export function isShareable({ name, accessMode = 'Shared' }: ProducerOptions): boolean {
  return name === undefined && accessMode === 'Shared';
}

/** A send queue, and the producers that use it. */
export class SharedQueue {
  readonly queue: SendQueue<unknown>;
  /** Counts all that have ever used it. */
  producersCount = 1;
  /** It was closed because nobody used it. */
  hasLapsed = false;
  #holdersCount = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #unlist: (() => void) | undefined;

  /** The open queue with this topic and these options, or else a new one. A named or exclusive producer has its own. */
  static join(brokers: Brokers, topic: string, options: QueueOptions): SharedQueue {
    const { schema, ...others } = options;
    if (!isShareable(options)) return new SharedQueue(brokers, topic, options);
    const ofSchemas = ofClients.get(brokers) ?? new WeakMap<object, Map<string, SharedQueue>>();
    const queues = ofSchemas.get(schema ?? brokers) ?? new Map<string, SharedQueue>();
    ofClients.set(brokers, ofSchemas.set(schema ?? brokers, queues));
    const key = JSON.stringify([topic, Object.entries(others).sort()]);
    const earlier = queues.get(key);
    if (earlier?.queue.isOpen) {
      earlier.producersCount++;
      return earlier;
    }
    const shared = new SharedQueue(brokers, topic, options);
    queues.set(key, shared);
    shared.#unlist = () => queues.get(key) === shared && queues.delete(key);
    return shared;
  }

  /** No other producer joins a queue that is made like this. */
  constructor(brokers: Brokers, topic: string, options: QueueOptions) {
    this.queue = new SendQueue(brokers, topic, options);
    this.queue.onEmpty = () => this.#linger();
    this.#linger();
  }

  /** Keeps later producers out, unless another has already joined. */
  takeOver(): boolean {
    if (this.producersCount === 1) this.#unlist?.();
    return this.producersCount === 1;
  }

  /** Keeps it open until the result is called. */
  hold(): () => void {
    this.#holdersCount++;
    this.#linger();
    return () => {
      this.#holdersCount--;
      this.#linger();
    };
  }

  /** Waits for the messages that are queued now, and closes the queue unless another producer needs it. */
  async leave(options: Pick<CallOptions, 'timeoutMs'>): Promise<void> {
    const isOwn = this.producersCount === 1;
    if (!isOwn && !this.queue.isEmpty) await this.queue.drain(options);
    if (isOwn || (this.#holdersCount === 0 && this.queue.isEmpty)) await this.#close(options);
  }

  #linger(): void {
    clearTimeout(this.#timer);
    if (this.#holdersCount > 0) return;
    this.#timer = setTimeout(() => this.queue.isEmpty && this.#close({}), lingerMs);
    (this.#timer as { unref?(): void }).unref?.();
  }

  #close(options: Pick<CallOptions, 'timeoutMs'>): Promise<void> {
    clearTimeout(this.#timer);
    this.#unlist?.();
    this.hasLapsed ||= this.queue.isOpen;
    return this.queue.close(options);
  }
}
