import { comparePositions, type Position, type TopicName } from '@daybook/proto';
import type { Clock, Timer } from '@daybook/runtime';
import type { Delivery } from '../../../common/contract/topic.ts';

/** The order is given up if its next message takes longer: it may have been deleted, or the client's window may be full. */
const stallMaxMs = 5000;

interface Due {
  readonly partition: number;
  readonly id: Position;
}

/** The last messages, oldest first. If there were none, a function finds the message that has to precede the first one to arrive. */
export type Order = readonly Due[] | ((partition: number, entry: Position) => Promise<Due | undefined>);

export interface OrderedClient {
  deliver(topic: TopicName, deliveries: readonly Delivery[]): void;
  /** Partitions that were held back may deliver again. */
  released(): void;
}

/** Delivers a reader's last messages from several partitions in the order of their history, so that a page can end at the first one. */
export class OpeningOrder {
  readonly #clock: Clock;
  readonly #client: OrderedClient;
  /** The next one is the last. A batch is listed once. */
  #due: Due[] = [];
  /** Set until the first message is known. */
  #findFirst: Exclude<Order, readonly Due[]> | undefined;
  /** By partition, in the order of their first deliveries, which puts a segment before its children. */
  readonly #held = new Map<number, { readonly topic: TopicName; readonly deliveries: Delivery[] }>();
  #timer: Timer | undefined;

  constructor(clock: Clock, order: Order, client: OrderedClient) {
    this.#clock = clock;
    this.#client = client;
    if (typeof order === 'function') this.#findFirst = order;
    else this.#due = order.filter(({ id }, at) => at === 0 || comparePositions(id, order[at - 1]?.id ?? id) !== 0).reverse();
  }

  /** Such a partition should deliver no more for now. */
  holds({ partition = -1 }: TopicName): boolean {
    return Boolean(this.#held.get(partition)?.deliveries.length);
  }

  deliver(topic: TopicName, deliveries: readonly Delivery[]): void {
    if (this.#due.length === 0 && this.#findFirst === undefined) {
      this.#client.deliver(topic, deliveries);
      return;
    }
    const { partition = -1 } = topic;
    if (this.#held.get(partition)?.deliveries.push(...deliveries) === undefined) this.#held.set(partition, { topic, deliveries: [...deliveries] });
    if (this.#findFirst === undefined) {
      this.#advance();
      return;
    }
    if (this.#timer !== undefined) return;
    this.#timer = this.#clock.after(stallMaxMs, () => this.end());
    const found = (first?: Due): void => {
      if (this.#findFirst === undefined) return;
      this.#findFirst = undefined;
      if (first !== undefined) this.#due = [first];
      this.#advance();
    };
    this.#findFirst(partition, (deliveries[0] as Delivery).entry.position).then(found, () => found());
  }

  #advance(): void {
    const { length } = this.#due;
    this.#release();
    if (this.#due.length === 0) {
      this.end();
      return;
    }
    if (this.#due.length === length && this.#timer !== undefined) return;
    this.#timer?.cancel();
    this.#timer = this.#clock.after(stallMaxMs, () => this.end());
    this.#client.released();
  }

  /** Delivers what it holds, and all later messages as they come. */
  end(): void {
    const held = [...this.#held.values()];
    this.close();
    for (const { topic, deliveries } of held) if (deliveries.length > 0) this.#client.deliver(topic, deliveries);
    if (held.length > 0) this.#client.released();
  }

  close(): void {
    this.#timer?.cancel();
    this.#due = [];
    this.#findFirst = undefined;
    this.#held.clear();
  }

  #release(): void {
    for (let next = this.#due.at(-1); next !== undefined; next = this.#due.at(-1)) {
      const held = this.#held.get(next.partition);
      const [first] = held?.deliveries ?? [];
      if (held === undefined || first === undefined) return;
      const lead = comparePositions(first.entry.position, next.id);
      if (lead >= 0) this.#due.pop();
      if (lead <= 0) this.#client.deliver(held.topic, held.deliveries.splice(0, 1));
    }
  }
}
