import type { Position } from '@daybook/proto';
import { type CancelledMessage, encodeMarker } from '@daybook/proto/internal';
import type { Replicator } from '../../common/contract/replication.ts';
import { beforeAll, type Cursor } from '../../storage/managed-ledger-api.ts';
import { latestOf } from '../../storage/position-order.ts';
import type { CursorProperty } from '../../storage/stored-state.ts';
import { messageIn } from '../subscriptions/base/decoded-entry.ts';
import { type Cancellation, cancellationsOf, lastCancellationKey } from '../subscriptions/jobs/cancelled-jobs.ts';
import { sourcePositionOf } from './inbound/source-position.ts';
import type { GapParts } from './snapshot-gap.ts';

const pageSize = 500;
/** Pulsar and earlier releases never confirm a page. */
const resendMs = { min: 2000, max: 3_600_000 };
/** A search for new cancellations visits all records, so the next one waits a millisecond for so many. */
const recordsPerMs = 100;

export interface CancellationSenderParts extends GapParts {
  warn(error: unknown): void;
}

/** Sends the cancellations of one cursor to one remote cluster, a page at a time, until that has confirmed them. */
export class CancellationSender {
  readonly #parts: CancellationSenderParts;
  readonly #cursor: Cursor;
  readonly #remote: Replicator;
  /** A cursor property with the serial of the last confirmed one. Persisted. */
  readonly #key: string;
  /** The unconfirmed ones, the oldest last. */
  #waiting: Cancellation[] = [];
  /** The serials that the last search has covered, and that the last page has. */
  #foundUpTo = 0;
  #sentUpTo: number | undefined;
  #isSending = false;
  #notBeforeMs = 0;
  #resendMs = resendMs.min;

  constructor(parts: CancellationSenderParts, cursor: Cursor, remote: Replicator) {
    this.#parts = parts;
    this.#cursor = cursor;
    this.#remote = remote;
    this.#key = `${'daybook.crossedCancellation' satisfies CursorProperty}:${remote.remoteCluster}`;
  }

  get isDone(): boolean {
    return this.#serialIn(this.#key) >= this.#serialIn(lastCancellationKey);
  }

  /** Sends the next page, or the last one again, if that is due. */
  send(): void {
    const { clock, warn } = this.#parts;
    if (this.isDone || this.#isSending || !this.#remote.isConnected || clock.monoMs() < this.#notBeforeMs) return;
    this.#isSending = true;
    void this.#sendPage()
      .catch(warn)
      .finally(() => {
        this.#isSending = false;
        if (this.#sentUpTo === undefined) return this.send();
        this.#notBeforeMs = clock.monoMs() + this.#resendMs;
        this.#resendMs = Math.min(resendMs.max, 2 * this.#resendMs);
      });
  }

  confirmed(upTo: number): void {
    if (upTo !== this.#sentUpTo) return;
    this.#sentUpTo = undefined;
    this.#resendMs = resendMs.min;
    while ((this.#waiting.at(-1)?.serial ?? Number.POSITIVE_INFINITY) <= upTo) this.#waiting.pop();
    this.#notBeforeMs = this.#waiting.length > 0 ? 0 : this.#parts.clock.monoMs() + this.#cursor.records.size / recordsPerMs;
    this.#cursor.setProperties(new Map(this.#cursor.properties).set(this.#key, BigInt(upTo)));
    this.send();
  }

  #serialIn(key: string): number {
    return Number(this.#cursor.properties.get(key) ?? 0);
  }

  async #sendPage(): Promise<void> {
    if (this.#waiting.length === 0) {
      this.#waiting = [...cancellationsOf(this.#cursor, this.#serialIn(this.#key))].sort((one, other) => other.serial - one.serial);
      this.#foundUpTo = this.#serialIn(lastCancellationKey);
    }
    const page = this.#waiting.slice(-pageSize);
    const cancelledUpTo = page.length < this.#waiting.length ? (page[0] as Cancellation).serial : this.#foundUpTo;
    this.#sentUpTo = cancelledUpTo;
    const cancelled: CancelledMessage[] = [];
    let last: Position = beforeAll;
    for (const cancellation of page.toReversed()) {
      const named = await this.#named(cancellation);
      if (named === undefined) continue;
      cancelled.push(named);
      last = latestOf(last, cancellation.ref);
    }
    if (cancelled.length === 0) return this.confirmed(cancelledUpTo);
    const marker = encodeMarker({ kind: 'update', subscription: this.#cursor.name, cancelled, cancelledUpTo });
    // The remote cluster gets the messages first.
    if (!(await this.#remote.sendMarker(marker, last))) this.#resendMs = resendMs.min;
  }

  /** Undefined for a trimmed message. The subscription has passed that, so its position covers it. */
  async #named({ ref, isJob }: Cancellation): Promise<CancelledMessage | undefined> {
    const { log, clusterName } = this.#parts;
    const entry = log.ledger(ref.ledgerId) === undefined ? undefined : await log.readOne(ref);
    const metadata = entry && messageIn(entry)?.metadata;
    if (metadata === undefined) return undefined;
    const { replicatedFrom, publishTimeMs } = metadata;
    const [ledgerId, entryId] = replicatedFrom === undefined ? [ref.ledgerId, ref.entryId] : (sourcePositionOf(metadata)?.map(Number) ?? []);
    if (ledgerId === undefined || entryId === undefined) return undefined;
    return { origin: replicatedFrom ?? clusterName, position: { ledgerId, entryId }, publishTimeMs, batchIndex: ref.batch?.index, isJob };
  }
}
