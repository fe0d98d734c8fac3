import type { Clock } from '@daybook/runtime';
import { flushAtEndOfTurn, Queue } from '@daybook/runtime/internal';
import type { Delivery } from '../../../common/contract/topic.ts';
import { DecodedEntry } from '../../../features/subscriptions/base/decoded-entry.ts';
import type { StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { deliveryOf, type SharedFrame, toWireDelivery, type WireDelivery } from './peer-messages.ts';

// The entries that a topic's feed offers to many consumers cross a connection once. They get serial numbers, and the other broker keeps
// the latest ones, because a large audience is served over several turns.

const keptBytesMax = 4 * 1024 * 1024;
/** An estimate of what the other broker keeps of an entry beside its bytes. */
const entryOverheadBytes = 2048;
/** A frame with more is sent before the turn ends. */
const frameBytesMax = 256 * 1024;
const channelBytes = 8;

/** The owner's end. */
export class SharedDeliveriesOut {
  readonly #clock: Clock;
  readonly #send: (frame: SharedFrame, entries: readonly Uint8Array[]) => void;
  readonly #serials = new WeakMap<StoredEntry, number>();
  /** The sizes of the entries that the other broker keeps. The first has the serial number `#keptFrom`. */
  readonly #keptSizes = new Queue<number>();
  #keptBytes = 0;
  #keptFrom = 0;
  #entries: StoredEntry[] = [];
  #groups: { serials: number[]; deliveries: WireDelivery[]; channelIds: number[] }[] = [];
  #lastDeliveries: readonly Delivery[] | undefined;
  #frameBytes = 0;

  constructor(clock: Clock, send: (frame: SharedFrame, entries: readonly Uint8Array[]) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  add(channelId: number, deliveries: readonly Delivery[]): void {
    if (this.#groups.length === 0) flushAtEndOfTurn(this.#clock, () => this.flush());
    const last = this.#lastDeliveries;
    if (deliveries.length !== last?.length || deliveries.some((delivery, index) => delivery !== last[index])) {
      const serials = deliveries.map(({ entry }) => this.#serialOf(entry));
      this.#groups.push({ serials, deliveries: deliveries.map(toWireDelivery), channelIds: [] });
      this.#lastDeliveries = deliveries;
      this.#frameBytes += 4 * channelBytes * deliveries.length;
    }
    this.#groups.at(-1)?.channelIds.push(channelId);
    this.#frameBytes += channelBytes;
    if (this.#frameBytes >= frameBytesMax) this.flush();
  }

  /** Has to precede any other message of the connection. */
  flush(): void {
    const entries = this.#entries;
    const groups = this.#groups;
    if (groups.length === 0) return;
    this.#entries = [];
    this.#groups = [];
    this.#lastDeliveries = undefined;
    this.#frameBytes = 0;
    for (; this.#keptBytes > keptBytesMax; this.#keptFrom++) this.#keptBytes -= this.#keptSizes.shift() as number;
    this.#send(
      { added: entries.map(({ position }) => [position.ledgerId, position.entryId]), groups, keptFrom: this.#keptFrom },
      entries.map(({ payload }) => payload),
    );
  }

  #serialOf(entry: StoredEntry): number {
    const known = this.#serials.get(entry);
    if (known !== undefined && known >= this.#keptFrom) return known;
    const serial = this.#keptFrom + this.#keptSizes.length;
    const bytes = entry.payload.length + entryOverheadBytes;
    this.#serials.set(entry, serial);
    this.#entries.push(entry);
    this.#keptSizes.push(bytes);
    this.#keptBytes += bytes;
    this.#frameBytes += bytes;
    return serial;
  }
}

/** The clients' end. Their sockets share each entry's encodings, as on the owner. */
export class SharedDeliveriesIn {
  readonly #kept = new Map<number, DecodedEntry>();
  #keptFrom = 0;

  received(
    { added, groups, keptFrom }: SharedFrame,
    payloads: readonly Buffer[],
    deliver: (channelId: number, all: readonly Delivery[]) => void,
  ): void {
    for (const [index, [ledgerId, entryId]] of added.entries()) {
      // A copy, so that a small entry does not keep a large frame.
      const entry = new DecodedEntry({ position: { ledgerId, entryId }, payload: Buffer.from(payloads[index] as Buffer) });
      entry.encodings = [];
      this.#kept.set(this.#keptFrom + this.#kept.size, entry);
    }
    for (const { serials, deliveries, channelIds } of groups) {
      const all = deliveries.map((wire, index) => deliveryOf(wire, this.#kept.get(serials[index] as number) as DecodedEntry));
      for (const channelId of channelIds) deliver(channelId, all);
    }
    for (; this.#keptFrom < keptFrom; this.#keptFrom++) this.#kept.delete(this.#keptFrom);
  }
}
