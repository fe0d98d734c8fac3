import type { LedgerId } from '@daybook/proto';
import type { Delivery } from '../../common/contract/topic.ts';
import type { ClientMessageId } from '../shared/message-id-text.ts';
import type { Route } from './routes.ts';

const ledgersPerTopicMax = 64;

/**
 * Finds the topic of a message id. An id names its partition but not its topic, so the ledgers that each topic has recently
 * delivered from tell several topics apart.
 */
export class MessageSources<R extends Route> {
  readonly #byLedger = new Map<LedgerId, R>();
  readonly #ledgers = new Map<R, LedgerId[]>();
  /** The messages of non-persistent topics all have one position, so they can only be counted. */
  readonly #unsettledCounts = new Map<R, number>();

  delivered(route: R, deliveries: readonly Delivery[]): void {
    const isPersistent = route.topic.domain === 'persistent';
    for (const { entry, message } of deliveries) {
      if (!isPersistent) this.#unsettledCounts.set(route, (this.#unsettledCounts.get(route) ?? 0) + (message?.metadata.messagesInBatch ?? 1));
      else if (this.#byLedger.get(entry.position.ledgerId) !== route) this.#remember(route, entry.position.ledgerId);
    }
  }

  /** Undefined unless a route has recently delivered from the message's ledger. */
  sourceOf({ ledgerId }: ClientMessageId): R | undefined {
    return this.#byLedger.get(ledgerId);
  }

  /** The routes that the message may be from. Topics ignore ids that are not theirs. */
  candidates({ ledgerId, partition }: ClientMessageId, all: readonly R[]): readonly R[] {
    const known = this.#byLedger.get(ledgerId);
    if (known !== undefined) return [known];
    const matching = all.filter(({ topic }) => topic.partition === partition);
    return matching.length > 0 ? matching : all;
  }

  /** The same for a message that the client acknowledges, positively or negatively. */
  settle(id: ClientMessageId, all: readonly R[]): readonly R[] {
    const routes = this.candidates(id, all);
    if (this.#unsettledCounts.size === 0) return routes;
    const holder = routes.find((route) => (this.#unsettledCounts.get(route) ?? 0) > 0);
    if (holder === undefined) return routes;
    this.#unsettledCounts.set(holder, (this.#unsettledCounts.get(holder) ?? 0) - 1);
    return routes.filter((route) => route === holder || route.topic.domain === 'persistent');
  }

  forget(route: R): void {
    for (const ledgerId of this.#ledgers.get(route) ?? []) if (this.#byLedger.get(ledgerId) === route) this.#byLedger.delete(ledgerId);
    this.#ledgers.delete(route);
    this.#unsettledCounts.delete(route);
  }

  #remember(route: R, ledgerId: LedgerId): void {
    const ledgers = this.#ledgers.getOrInsertComputed(route, () => []);
    this.#byLedger.set(ledgerId, route);
    if (ledgers.push(ledgerId) > ledgersPerTopicMax) this.#byLedger.delete(ledgers.shift() as LedgerId);
  }
}
