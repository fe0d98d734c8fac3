import { comparePositions } from '@daybook/proto';
import type { MessageIds } from '../../../common/contract/topic.ts';
import { justBefore } from '../../../storage/managed-ledger-api.ts';
import type { SubscriptionHost } from '../reading/subscription-parts.ts';
import type { Settlement } from './settlement.ts';

const waitingMax = 10_000;

/**
 * Acknowledgements of trimmed entries that the books do not have, as after a failover. Each is applied once the compacted
 * view shows that its entry exists, so that invented ids cannot grow the cursor.
 */
export class TrimmedAcks {
  readonly #host: SubscriptionHost;
  readonly #settlement: Settlement;
  #waiting: MessageIds[] = [];
  #checking: Promise<void> | undefined;
  /** Why an acknowledgement was dropped since the last call of {@link applied}. Its message is redelivered. */
  #failure: unknown;

  constructor(host: SubscriptionHost, settlement: Settlement) {
    this.#host = host;
    this.#settlement = settlement;
  }

  add(id: MessageIds): void {
    if (this.#waiting.length < waitingMax) this.#waiting.push(id);
    else this.#failure = new Error(`more than ${waitingMax} acknowledgements are waiting for the compacted view`);
    this.#checking ??= this.#check();
  }

  /** Rejects if an acknowledgement was dropped. */
  async applied(): Promise<void> {
    await this.#checking;
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure !== undefined) throw failure;
  }

  /** The subscription was moved or closed. */
  clear(): void {
    this.#waiting = [];
  }

  async #check(): Promise<void> {
    for (let [id] = this.#waiting; id !== undefined; [id] = this.#waiting) {
      const view = this.#host.compactedView;
      const page = await view?.read(justBefore(id), { entriesMax: 1, bytesMax: 1 }).catch((error: unknown) => {
        if (view === this.#host.compactedView) this.#failure = error;
      });
      if (this.#waiting[0] !== id || view !== this.#host.compactedView) continue;
      this.#waiting.shift();
      const found = page?.entries[0]?.entry.position;
      if (found !== undefined && comparePositions(found, id) === 0) this.#settlement.settle(id);
    }
    this.#checking = undefined;
  }
}
