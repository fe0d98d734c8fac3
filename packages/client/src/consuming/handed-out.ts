import type { ReceivedMessage } from '../messages/message.js';
import { comparePlaces, placeOf } from '../messages/message-ids.js';

/** For each topic. Beyond it, `ackUpToHere` relies on the order in which the broker has delivered. */
const countMax = 100_000;

/**
 * The order in which the application got its unsettled messages. The broker knows only its own order, which delays and retries
 * change, and which it forgets when a partition moves.
 */
export class HandedOut {
  /** By topic and id: the turn of the first copy, in ascending order. */
  readonly #unsettled = new Map<string, Map<string, number>>();
  readonly #turns = new WeakMap<ReceivedMessage, number>();
  #count = 0;

  add(message: ReceivedMessage): void {
    const { topic, id } = message;
    const ids = this.#unsettled.get(topic) ?? new Map<string, number>();
    this.#unsettled.set(topic, ids);
    this.#turns.set(message, ++this.#count);
    if (ids.size < countMax && !ids.has(id)) ids.set(id, this.#count);
  }

  delete({ topic, id }: { topic: string; id: string }): void {
    const ids = this.#unsettled.get(topic);
    if (ids?.delete(id) && ids.size === 0) this.#unsettled.delete(topic);
  }

  discard(matches: (message: { topic: string; id: string }) => boolean): void {
    for (const [topic, ids] of this.#unsettled) for (const id of ids.keys()) if (matches({ topic, id })) this.delete({ topic, id });
  }

  /** Removes the topic's messages up to this one. Returns the ids that do not precede it in its partition. */
  takeUpTo(message: ReceivedMessage): string[] {
    const { topic } = message;
    const [last, end] = [this.#turns.get(message) ?? 0, placeOf(message.id)];
    const uncovered: string[] = [];
    for (const [id, turn] of this.#unsettled.get(topic) ?? []) {
      if (turn > last) break;
      this.delete({ topic, id });
      const place = placeOf(id);
      if (place.partition !== end.partition || comparePlaces(place, end) > 0) uncovered.push(id);
    }
    return uncovered;
  }
}
